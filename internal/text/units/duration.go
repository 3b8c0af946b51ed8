package units

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

var errInvalid = errors.New("not a duration, such as 30s, 10m, 12h or 7d")

// ParseDuration is [time.ParseDuration] with an optional whole number of days in front, as in "7d"
// or "1d12h". A day is always 24 hours.
func ParseDuration(s string) (time.Duration, error) {
	digits, rest, hasDays := strings.Cut(s, "d")
	if !hasDays {
		return time.ParseDuration(s)
	}
	days, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || strings.ContainsAny(rest, "+-") {
		return 0, errInvalid
	}
	var d time.Duration
	if rest != "" {
		if d, err = time.ParseDuration(rest); err != nil {
			return 0, errInvalid
		}
	}
	if days > uint64((math.MaxInt64-d)/day) {
		return 0, errInvalid
	}
	return time.Duration(days)*day + d, nil
}
