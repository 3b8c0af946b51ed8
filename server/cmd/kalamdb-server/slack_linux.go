package main

import (
	"syscall"
	"time"
)

const (
	defaultTimerSlack = 50 * time.Microsecond
	timerSlack        = 500 * time.Microsecond
)

// relaxTimers lets the kernel end the threads' sleeps a little later, unless the operator has
// chosen a slack, as with systemd's TimerSlackNSec. Otherwise the runtime's monitor wakes every
// 70 µs while a thread waits for the disk, which takes a fifth of a lone write's processor time.
func relaxTimers() {
	slack, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_GET_TIMERSLACK, 0, 0)
	if errno == 0 && time.Duration(slack) == defaultTimerSlack {
		// This fails in a build with cgo, which then only wakes more often.
		_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK,
			uintptr(timerSlack), 0)
	}
}
