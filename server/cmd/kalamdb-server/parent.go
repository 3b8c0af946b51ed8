package main

import (
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// stopWithStdin calls stop when standard input ends, if KALAM_STOP_WITH_STDIN is set. A program
// that starts the server keeps a pipe to it open, so the server stops even if it is killed.
// The returned function ends the watching.
func stopWithStdin(stop func()) (release func()) {
	if os.Getenv("KALAM_STOP_WITH_STDIN") == "" {
		return func() {}
	}
	signal.Ignore(syscall.SIGPIPE) // the reader of the log is gone too

	// This lets Close interrupt the read. It fails only for a closed input, whose read ends at once.
	_ = syscall.SetNonblock(syscall.Stdin, true)
	input := os.NewFile(uintptr(syscall.Stdin), "stdin")
	var reading sync.WaitGroup
	reading.Go(func() {
		_, _ = io.Copy(io.Discard, input) // an error also means that the input has ended
		stop()
	})
	return func() {
		_ = input.Close() // nothing was written
		reading.Wait()
	}
}
