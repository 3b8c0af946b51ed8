package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"runtime/pprof"
)

// profileVariable names a folder for a profile of the server's processor time. Unlike
// GET /v1/api/profile, it covers the whole run, which make profile needs.
const profileVariable = "KALAM_CPU_PROFILES"

// withProfile calls f. If profileVariable is set, it records a profile of the call in a new file.
func withProfile(f func() error) error {
	dir := os.Getenv(profileVariable)
	if dir == "" {
		return f()
	}
	file, err := os.CreateTemp(dir, "cpu-*.pprof")
	if err != nil {
		return fmt.Errorf("%s must name an existing, writable folder: %w", profileVariable, err)
	}
	w := bufio.NewWriter(file) // pprof ignores write errors, and Flush returns the first one
	if err := pprof.StartCPUProfile(w); err != nil {
		return errors.Join(err, file.Close())
	}
	err = f()
	pprof.StopCPUProfile()
	return errors.Join(err, w.Flush(), file.Close())
}
