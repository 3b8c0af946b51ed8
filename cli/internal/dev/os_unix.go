//go:build unix

package dev

import (
	"errors"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// tryLock reports whether it has locked a file, which lasts until the file is closed.
func tryLock(f *os.File, exclusive bool) (bool, error) {
	how := syscall.LOCK_SH
	if exclusive {
		how = syscall.LOCK_EX
	}
	err := syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return false, nil
	}
	return err == nil, err
}

// isOwn reports whether a file belongs to the current user.
func isOwn(f *os.File) bool {
	var stat syscall.Stat_t
	return syscall.Fstat(int(f.Fd()), &stat) == nil && int(stat.Uid) == os.Getuid()
}

// runTree runs a command that has a context, and leaves none of its child processes behind.
//
// They share a process group with a shell, which kills the group when its input ends. That happens
// even if this process is killed, which no signal handler could achieve.
func runTree(cmd *exec.Cmd) error {
	guard := exec.Command("/bin/sh", "-c", `trap "" TERM HUP; read line; kill -KILL 0`)
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := guard.StdinPipe(); err != nil {
		return err
	}
	if err := guard.Start(); err != nil {
		return err
	}
	group := guard.Process.Pid
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	cmd.Cancel = func() error { return syscall.Kill(-group, syscall.SIGTERM) }
	err := cmd.Run()
	_ = syscall.Kill(-group, syscall.SIGKILL) // fails only if none is left
	_ = guard.Wait()                          // reports that signal
	return err
}

// hasInput reports whether a terminal can be read without waiting. It fails in a background job,
// which a read would suspend.
func hasInput(terminal *os.File) (bool, error) {
	fd := int(terminal.Fd())
	if group, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP); err == nil && group != syscall.Getpgrp() {
		return false, errNoTerminal
	}
	var set unix.FdSet
	set.Set(fd)
	n, err := unix.Select(fd+1, &set, nil, nil, new(unix.Timeval))
	if errors.Is(err, unix.EINTR) {
		return hasInput(terminal)
	}
	return n > 0, err
}
