// Package futuretime recognizes stored times that a wrong clock has put in the future, so that they
// don't stall work after the clock is corrected.
//
// It can't tell which reading was wrong: the stored one, or the present one. So callers must do
// nothing irreversible, such as ending a wait early, that would be wrong if the clock is now
// behind. It has no state and no goroutines.
package futuretime

import "time"

const (
	// maxSkew is more than the clocks of a cluster's nodes differ.
	maxSkew = time.Minute
	// maxCorrection is the largest step back of the clock that schedules wait out.
	maxCorrection = 3 * time.Hour
)

// IsAhead reports whether a time that should be in the past is more than a minute after now.
func IsAhead(past, now time.Time) bool { return past.Sub(now) > maxSkew }

// IsFarAhead reports whether a time that should be in the past is more than three hours after now.
// A schedule ignores such a last run. It waits for a nearer one, so that no time runs twice.
func IsFarAhead(past, now time.Time) bool { return past.Sub(now) > maxCorrection }
