package main

import (
	"io"
	"os"
	"os/signal"
	"syscall"
)

// stopWithStdin calls stop when standard input ends, if KALAM_STOP_WITH_STDIN is set. A program
// that starts the server keeps a pipe to it open, so the server stops even if it is killed.
func stopWithStdin(stop func()) {
	if os.Getenv("KALAM_STOP_WITH_STDIN") == "" {
		return
	}
	signal.Ignore(syscall.SIGPIPE) // the reader of the log is gone too

	go func() { // ends with the process
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also means that the input has ended
		stop()
	}()
}
