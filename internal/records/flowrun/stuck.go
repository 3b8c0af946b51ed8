package flowrun

import "fmt"

// StuckError fails a run at once, because a retry can't help.
type StuckError string

// Error implements error.
func (e StuckError) Error() string { return string(e) }

// Permanent returns a StuckError that has the code and message of err.
func Permanent(err error) error { return fmt.Errorf("%w%w", err, StuckError("")) }
