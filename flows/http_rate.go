package flows

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// A flow's calls are spaced evenly on each node. A run that is too early gives up its share of the
// flow's concurrency, but stays in its lane, so the owner's runs stay in order. It then queues
// twice: with the owner's other runs, and then with one run of each other owner. So owners take
// turns, whatever their backlogs and owner_concurrency.
//
// The first run in the queue gets its concurrency back before it takes its turn. Reserving times in
// advance was rejected: runs that then wait for the concurrency would all call at once.

// rateSlack is how much of a late start the next call may make up for. Without it, inexact timers
// would keep a flow well below a high rate.
const rateSlack = 5 * time.Millisecond

// rateLimiter spaces the calls of one flow.
type rateLimiter struct {
	first chan struct{} // has a token while a run is first in the queue
	last  time.Time     // when the previous call was due; belongs to the holder of the token
}

// take uses up the current turn.
func (l *rateLimiter) take(interval time.Duration) {
	if l.last = l.last.Add(interval); time.Since(l.last) > rateSlack {
		l.last = time.Now().Add(-rateSlack)
	}
}

// tryTake takes a turn if one is free and no run waits for it.
func (l *rateLimiter) tryTake(interval time.Duration) (ok bool) {
	select {
	case l.first <- struct{}{}:
		if ok = time.Since(l.last) >= interval; ok {
			l.take(interval)
		}
		<-l.first
	default:
	}
	return ok
}

// parseRate returns the time between two calls for a rate such as "10/s" or "100/15m". It is 0 for
// "", which means no limit.
func parseRate(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	count, unit, _ := strings.Cut(strings.ReplaceAll(text, " ", ""), "/")
	if len(unit) == 1 {
		unit = "1" + unit
	}
	calls, err := strconv.Atoi(count)
	period, errPeriod := units.ParseDuration(unit)
	if err != nil || errPeriod != nil || calls < 1 || period < time.Duration(calls) {
		return 0, fault.New(fault.InvalidParameter, "option rate must be a number of calls per "+
			"time, such as '10/s', '500/m' or '100/15m', not %q", fault.Excerpt(text, 60))
	}
	return period / time.Duration(calls), nil
}

// callInterval returns the time between two calls of a flow, or 0 if it has no rate limit.
func (d *definitions) callInterval(flow int) (interval time.Duration) {
	if f := d.flow(flow); f != nil {
		interval, _ = parseRate(f.Rate) // checked when it was set
	}
	return interval
}

func (s *Service) limiterOf(flow int) *rateLimiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.limiters[flow]
	if l == nil {
		l = &rateLimiter{first: make(chan struct{}, 1)}
		if s.flow(flow) != nil { // install removes a dropped flow's entry only once
			s.limiters[flow] = l
		}
	}
	return l
}

// awaitTurn waits until a run may make its call: after the time in Retry-After, which is still
// ahead only after a restart, and within the flow's rate.
func (t *stream) awaitTurn(ctx context.Context, r *run) (waited bool, err error) {
	early, interval := r.NotBefore.Sub(t.Now()), t.defs.Load().callInterval(t.flowID)
	if early <= 0 && (interval == 0 || t.limiterOf(t.flowID).tryTake(interval)) {
		return false, nil
	}
	r.place.release()
	t.setPlace(r, place{})
	if r.Step > 0 { // the wait may outlast the request ids of earlier steps
		if err := t.record(r); err != nil {
			return true, err
		}
	}
	if early > 0 {
		t.setState(r, flowrun.Retrying, false)
		if err := t.sleepUnlessStopped(ctx, r, early); err != nil {
			return true, err
		}
	}
	t.setState(r, flowrun.Queued, true)
	defer t.setState(r, flowrun.Running, false)
	return true, t.awaitRate(ctx, r)
}

func (t *stream) setState(r *run, state flowrun.State, throttled bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.State, r.throttled = state, throttled
}

func (t *stream) setPlace(r *run, p place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.place = p
}

// awaitRate queues a run for the flow's rate, and then for its concurrency.
func (t *stream) awaitRate(ctx context.Context, r *run) error {
	t.mu.Lock()
	if r.share.rateTurnstile == nil {
		r.share.rateTurnstile = make(chan struct{}, 1)
	}
	ofOwner := r.share.rateTurnstile
	t.mu.Unlock()
	l := t.limiterOf(t.flowID)
	for _, queue := range []chan struct{}{ofOwner, l.first} {
		select {
		case queue <- struct{}{}:
			defer func() { <-queue }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for {
		defs := t.defs.Load()
		interval := defs.callInterval(t.flowID)
		if wait := interval - time.Since(l.last); interval > 0 && wait > 0 {
			select {
			case <-time.After(wait):
			case <-defs.current.Done(): // the rate may have changed
			case <-ctx.Done():
				return ctx.Err()
			}
			continue
		}
		p, ok := t.takePlace(r)
		if !ok {
			return context.Canceled
		}
		t.setPlace(r, p)
		l.take(interval)
		return ctx.Err()
	}
}
