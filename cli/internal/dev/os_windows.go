package dev

import (
	"errors"
	"os"
	"os/exec"
	"strconv"

	"golang.org/x/sys/windows"
)

// tryLock reports whether it has locked a file, which lasts until the file is closed.
func tryLock(f *os.File, exclusive bool) (bool, error) {
	how := uint32(windows.LOCKFILE_FAIL_IMMEDIATELY)
	if exclusive {
		how |= windows.LOCKFILE_EXCLUSIVE_LOCK
	}
	err := windows.LockFileEx(windows.Handle(f.Fd()), how, 0, 1, 0, new(windows.Overlapped))
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return false, nil
	}
	return err == nil, err
}

// isOwn does not check a file's owner on Windows.
func isOwn(*os.File) bool { return true }

// runTree runs a command, and ends its child processes too when its context is cancelled.
func runTree(cmd *exec.Cmd) error {
	cmd.Cancel = func() error {
		return exec.Command("taskkill", "/T", "/F", "/PID", strconv.Itoa(cmd.Process.Pid)).Run()
	}
	return cmd.Run()
}

// hasInput reports whether a key was pressed. A read then waits for the rest of the line.
func hasInput(*os.File) (bool, error) {
	if err := keyPressed.Find(); err != nil {
		return false, err
	}
	pressed, _, _ := keyPressed.Call() // it can't fail
	return int32(pressed) != 0, nil
}

var keyPressed = windows.NewLazySystemDLL("msvcrt.dll").NewProc("_kbhit")
