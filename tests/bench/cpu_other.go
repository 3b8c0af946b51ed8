//go:build !linux

package main

import "time"

// processTime returns false, because only Linux has a clock for each process.
func processTime(int) (time.Duration, bool) { return 0, false }
