//go:build !linux

package main

import "time"

func exactCPU(int) (time.Duration, bool) { return 0, false }
