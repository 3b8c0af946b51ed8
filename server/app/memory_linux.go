package app

import "syscall"

// systemMemory returns the size of the machine's memory and the process's limit on it (ulimit -d),
// in bytes. Each is 0 if it is unknown or unlimited.
func systemMemory() (machine, dataLimit int64) {
	var info syscall.Sysinfo_t
	if syscall.Sysinfo(&info) == nil {
		machine = int64(info.Totalram) * int64(info.Unit)
	}
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_DATA, &limit) == nil && limit.Cur < 1<<60 {
		dataLimit = int64(limit.Cur)
	}
	return machine, dataLimit
}
