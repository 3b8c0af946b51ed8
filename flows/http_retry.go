package flows

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

const maxJitter = time.Minute

// statusError is a response whose status fails the step.
type statusError struct {
	error
	status     int
	retryAfter time.Duration // 0 if the response names no time
	userWaits  bool          // free retries with a growing backoff would take too long
}

// Unwrap returns the error with its code.
func (e *statusError) Unwrap() error { return e.error }

// isFinal reports whether the status makes a dead letter at once.
func (e *statusError) isFinal(v *Version) bool {
	ranges, _ := parseStatuses(v.Final) // checked when it was set
	return e.status == http.StatusGone || slices.ContainsFunc(ranges, func(s statusRange) bool {
		return s.from <= e.status && e.status <= s.to
	})
}

// isBusy reports whether the service asks to be called again later.
func (e *statusError) isBusy() bool {
	return e.status == http.StatusTooManyRequests && (e.retryAfter > 0 || !e.userWaits) ||
		e.status == http.StatusServiceUnavailable && e.retryAfter > 0
}

// judgeStatus is stream.judge for a call that is retried after a status. REQUIRES: t.mu is held.
func (t *stream) judgeStatus(r *run, e *statusError) (again time.Duration) {
	if e.isBusy() && r.refusals < freeRefusals {
		r.refusals++
	} else {
		r.Attempts++
	}
	backoff := retry.Backoff{Min: max(r.of.Backoff, time.Millisecond), Max: mostBackoff}
	if e.retryAfter == 0 {
		return t.retryAfter(r, backoff.Delay(r.Attempts+r.refusals), e)
	}
	r.NotBefore = t.Now().Add(e.retryAfter).UTC()
	return t.retryAfter(r, max(e.retryAfter, backoff.Delay(r.Attempts)), e)
}

// withJitter lengthens a delay by up to a quarter, so that runs which failed together don't retry
// together. It never shortens one, which may come from Retry-After.
func withJitter(d time.Duration) time.Duration { return d + rand.N(min(d/4, maxJitter)+1) }

type statusRange struct{ from, to int }

// parseStatuses parses the option final, such as "400-499, 501".
func parseStatuses(text string) (ranges []statusRange, err error) {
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
		ranges = append(ranges, statusRange{from, to})
	}
	return ranges, nil
}

// setCallOptions takes over the options final and rate.
func (v *Version) setCallOptions(o *ast.FlowOptions) error {
	if o.Final != nil {
		if _, err := parseStatuses(*o.Final); err != nil {
			return err
		}
		v.Final = *o.Final
	}
	if o.Rate != nil {
		if _, err := parseRate(*o.Rate); err != nil {
			return err
		}
		v.Rate = *o.Rate
	}
	return nil
}
