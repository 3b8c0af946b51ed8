//go:build !linux

package app

// systemMemory returns zeros: the sizes are known only on Linux.
func systemMemory() (machine, dataLimit int64) { return 0, 0 }
