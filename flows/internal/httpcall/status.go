package httpcall

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// StatusError is a response whose status fails the step.
type StatusError struct {
	Err        error
	Status     int
	RetryAfter time.Duration // 0 if the response names no time
	UserWaits  bool          // free retries with a growing backoff would take too long
}

// Error implements error.
func (e *StatusError) Error() string { return e.Err.Error() }

// Unwrap returns the error with its code.
func (e *StatusError) Unwrap() error { return e.Err }

// IsFinal reports whether the status makes a dead letter at once, given the option final.
func (e *StatusError) IsFinal(option string) bool {
	ranges, _ := ParseStatuses(option) // checked when it was set
	return e.Status == http.StatusGone || slices.ContainsFunc(ranges, func(s StatusRange) bool {
		return s.from <= e.Status && e.Status <= s.to
	})
}

// IsBusy reports whether the service asks to be called again later.
func (e *StatusError) IsBusy() bool {
	return e.Status == http.StatusTooManyRequests && (e.RetryAfter > 0 || !e.UserWaits) ||
		e.Status == http.StatusServiceUnavailable && e.RetryAfter > 0
}

// StatusRange is a range of statuses that includes both ends.
type StatusRange struct{ from, to int }

// ParseStatuses parses the option final, such as "400-499, 501".
func ParseStatuses(text string) (ranges []StatusRange, err error) {
	if text == "" {
		return nil, nil
	}
	for item := range strings.SplitSeq(text, ",") {
		first, last, isRange := strings.Cut(item, "-")
		if !isRange {
			last = first
		}
		from, errFrom := strconv.Atoi(strings.TrimSpace(first))
		to, errTo := strconv.Atoi(strings.TrimSpace(last))
		if errors.Join(errFrom, errTo) != nil || from < 300 || to < from || to > 599 {
			return nil, fault.New(fault.InvalidParameter, "option final must list HTTP statuses "+
				"from 300 to 599, such as '400-499, 501', not %q", fault.Excerpt(text, 60))
		}
		ranges = append(ranges, StatusRange{from, to})
	}
	return ranges, nil
}
