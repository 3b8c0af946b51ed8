package main

import (
	"time"

	"golang.org/x/sys/unix"
)

// processTime returns the processor time of a running process, or false if it has ended. /proc
// rounds it down to ticks, which loses much of the time of a server with a process for each client.
func processTime(pid int) (time.Duration, bool) {
	const schedulerClock = 2 // the kind of clock that clock_getcpuclockid returns
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &t)
	return time.Duration(t.Nano()), err == nil
}
