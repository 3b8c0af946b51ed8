//go:build !linux

package cputime

import "time"

// Of returns false, because only Linux has a clock for each process.
func Of(int) (time.Duration, bool) { return 0, false }
