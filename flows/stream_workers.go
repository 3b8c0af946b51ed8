package flows

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/flows/internal/httpcall"
	"github.com/kalamdb/kalamdb-go/flows/internal/literals"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// lane is the runs of one owner, which start in their order. A run keeps its place while it is
// retried, and gives it up when it ends or waits.
type lane struct {
	working []*run // each has a goroutine
	queue   []*run
}

// laneName returns the name of a run's lane.
func (r *run) laneName() string {
	if r.of.Overlap == ast.OverlapAllow {
		return r.ID
	}
	if r.Tool != nil { // or all who ask in a SHARED table would wait for each other
		return string(r.AskerID())
	}
	return string(r.Event.Owner)
}

// add takes a run into memory, unless it is there, and queues it after those of its owner.
func (t *stream) add(r *run) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.runs[r.ID] != nil {
		return
	}
	t.runs[r.ID] = r
	r.share, r.used = t.shareOf(flowrun.KeyOf(r.Event.Owner)), usage{runs: 1, bytes: r.Size()}
	if t.count(r.share, r.used, 1); r.share.turnstile == nil {
		r.share.turnstile = make(chan struct{}, 1)
	}
	if r.State.Ended() {
		t.settle(r)
		return
	}
	r.State = flowrun.Queued
	name := r.laneName()
	if t.lanes[name] == nil {
		t.lanes[name] = new(lane)
	}
	t.lanes[name].queue = append(t.lanes[name].queue, r)
	t.start(name)
}

// next takes the run that may start in a lane, nil for none. REQUIRES: t.mu is held.
func (t *stream) next(name string) *run {
	l := t.lanes[name]
	switch {
	case l == nil:
		return nil
	case len(l.queue)+len(l.working) == 0:
		delete(t.lanes, name)
		return nil
	case len(l.queue) == 0 || len(l.working) >= max(l.queue[0].of.OwnerConcurrency, 1):
		return nil
	}
	r := l.queue[0]
	l.queue[0], l.queue, l.working = nil, l.queue[1:], append(l.working, r)
	r.ctx, r.stop = context.WithCancel(t.ctx)
	return r
}

// start gives a goroutine to each run that may start in a lane. REQUIRES: t.mu is held.
func (t *stream) start(name string) {
	for r := t.next(name); r != nil; r = t.next(name) {
		t.goWorker(func() { t.work(name, r) })
	}
}

// goWorker starts one of the stream's goroutines.
func (t *stream) goWorker(do func()) {
	t.working.Add(1)
	t.workers.Go(func() {
		defer t.working.Done()
		do()
	})
}

// work does a run, and then further ones of its lane.
func (t *stream) work(name string, r *run) {
	for r != nil && t.finish(r) {
		t.mu.Lock()
		l := t.lanes[name]
		l.working = slices.DeleteFunc(l.working, func(other *run) bool { return other == r })
		t.settle(r)
		r = t.next(name)
		t.start(name)
		t.mu.Unlock()
	}
}

// finish tries a run until it ends, waits or is cancelled. It returns false if the stream ended
// first.
func (t *stream) finish(r *run) bool {
	for {
		place, ok := t.takePlace(r)
		if !ok {
			return t.ctx.Err() == nil
		}
		t.mu.Lock()
		r.State, r.place = flowrun.Running, place
		t.mu.Unlock()
		locksChanged := t.Catalog.Snapshot().MigrationLocksChanged()
		err := t.attempt(r)
		r.place.release() // a call may have exchanged it; see awaitTurn
		if migrationlock.Refused(err) {
			if err = t.awaitUnlock(r.ctx, r, locksChanged); err == nil {
				continue
			}
		}
		held, err := t.holdIfSuspended(r, err)
		if t.ctx.Err() != nil {
			return false
		}
		if held || errors.Is(err, errPaused) || err != nil && r.ctx.Err() != nil {
			continue // a cancelled run gets no place
		}
		again := t.judge(r, err)
		if again == 0 {
			return true
		}
		t.countersOf(r).retries.Add(1)
		if err := t.record(r); err == nil {
			if t.sleepUnlessStopped(r.ctx, r, again) == nil { // else the next round sees why
				t.mu.Lock()
				r.NotBefore = time.Time{} // it has passed, even if the clock was set back
				t.mu.Unlock()
			}
		} else if t.ctx.Err() == nil && t.judge(r, err) == 0 {
			return true
		}
	}
}

// attempt executes the remaining steps of a run, up to the first that fails or waits. The owner's
// next run may start then, so anything that was read and may still be used is stored first.
func (t *stream) attempt(r *run) error {
	err := t.steps(r)
	if r.unsavedRead && (err != nil || r.Parent != "") && t.ctx.Err() == nil {
		if err := t.record(r); err != nil {
			return err
		}
	}
	return err
}

// place is the right to execute steps: a token of the flow and, for a user's own flow, of the user.
type place struct{ ofFlow, ofUser chan struct{} }

func (p place) release() {
	for _, tokens := range []chan struct{}{p.ofUser, p.ofFlow} {
		if tokens != nil {
			<-tokens
		}
	}
}

// takePlace waits until the flow is not paused, and both the flow and its user may have another run
// at work on this node. ok is false if the run's context ended first.
func (t *stream) takePlace(r *run) (p place, ok bool) {
	if r.isRound() { // it waits for runs that need the places
		return p, r.ctx.Err() == nil
	}
	select {
	case r.share.turnstile <- struct{}{}:
		defer func() { <-r.share.turnstile }()
	case <-r.ctx.Done():
		return p, false
	}
	for r.ctx.Err() == nil {
		defs := t.defs.Load()
		var tokens chan struct{} // nil has no room
		if f := defs.flow(t.flowID); f != nil && !f.Paused {
			tokens = t.places(f)
		}
		if !takeToken(r.ctx, defs, tokens) {
			continue
		}
		p, ok = place{ofFlow: tokens}, true
		// A program's steps are the embedding program's own code, which may block on one another.
		if b := defs.budgetOf(t.flowID); b != nil && !r.of.Steps[0].Program {
			if ok = takeToken(r.ctx, defs, b.working); ok {
				p.ofUser = b.working
			}
		}
		if ok && t.flow(t.flowID) == defs.flow(t.flowID) {
			return p, true
		}
		p.release()
	}
	return place{}, false
}

// takeToken adds a token, unless the definitions are replaced or ctx ends first.
func takeToken(ctx context.Context, defs *definitions, tokens chan struct{}) bool {
	select {
	case tokens <- struct{}{}:
		return true
	case <-defs.current.Done():
	case <-ctx.Done():
	}
	return false
}

// places returns the tokens of the runs of a flow that are at work.
func (s *Service) places(f *Flow) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.running[f.ID]
	if cap(c) != f.Concurrency {
		c = make(chan struct{}, f.Concurrency)
		if s.flow(f.ID) != nil { // install removes a dropped flow's entry only once
			s.running[f.ID] = c
		}
	}
	return c
}

// judge notes what a try has come to. again is how long to wait before the next, 0 for none.
func (t *stream) judge(r *run, err error) (again time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var wait errWait
	switch {
	case err == nil:
		r.State, r.Ended, r.Next = flowrun.Completed, t.Now().UTC(), time.Time{}
		r.Planned = time.Time{}
		return 0
	case errors.As(err, &wait):
		r.State, r.Next, r.Attempts, r.Error, r.ErrorMarks = flowrun.Waiting, wait.until.UTC(), 0, "", ""
		r.Planned = t.Now().UTC()
		r.countWait(wait.until)
		return 0
	case r.isToolRefusal(err):
		r.fail(t.Now(), err)
		r.markCancelled(t.Now())
		return 0
	}
	r.unchanged = false
	if t.refreshOptions(r); r.isLastAttempt(err) {
		r.Attempts++
		r.fail(t.Now(), err)
		return 0
	}
	if status, ok := errors.AsType[*httpcall.StatusError](err); ok {
		return t.judgeStatus(r, status)
	}
	if fault.Is(err, fault.RateLimitExceeded) && r.refusals < freeRefusals {
		r.refusals++
		return t.retryAfter(r, busyBackoff.Delay(r.refusals), err)
	}
	r.Attempts++
	backoff := retry.Backoff{Min: max(r.of.Backoff, time.Millisecond), Max: mostBackoff}
	return t.retryAfter(r, backoff.Delay(r.Attempts), err)
}

// refreshOptions gives a run the options that ALTER FLOW has set meanwhile. REQUIRES: t.mu is held.
func (t *stream) refreshOptions(r *run) {
	if f := t.flow(t.flowID); f != nil && f.Number == r.Version {
		r.of = &f.Version
	}
}

// isLastAttempt reports whether a step that has just failed with err is not tried again.
func (r *run) isLastAttempt(err error) bool {
	busy := fault.Is(err, fault.RateLimitExceeded)
	if status, ok := errors.AsType[*httpcall.StatusError](err); ok {
		if status.IsFinal(r.of.Final) {
			return true
		}
		busy = status.IsBusy()
	}
	return fault.Is(err, fault.InvalidSQL) || errors.As(err, new(errStuck)) ||
		r.wouldBlockOthers(err) || r.hasNothingToCopy(err) ||
		r.Attempts >= r.of.Retries && (!busy || r.refusals >= freeRefusals)
}

// hasNothingToCopy reports whether err says that the file or an owner of a COPY FILE step is gone.
// Retries would let anybody who deletes their upload hold up the receiver's other runs.
func (r *run) hasNothingToCopy(err error) bool {
	switch fault.CodeOf(err) {
	case fault.FileNotFound, fault.UserNotFound, fault.GroupNotFound:
		return r.Step < len(r.of.Steps) && literals.BeginsWith(r.of.Steps[r.Step].SQL, "COPY")
	}
	return false
}

// freeRefusals is how often a busy server may refuse a step before that uses up the flow's retries,
// which are meant for the step's own errors. They are not endless, because a statement that needs
// more than the memory budget is refused every time.
const freeRefusals = 10

var busyBackoff = retry.Backoff{Min: 100 * time.Millisecond, Max: 15 * time.Second}

// retryAfter marks a run for another attempt, and returns the delay. REQUIRES: t.mu is held.
func (t *stream) retryAfter(r *run, delay time.Duration, err error) time.Duration {
	delay = withJitter(delay)
	r.Planned = t.Now().UTC()
	r.State, r.Next = flowrun.Retrying, r.Planned.Add(delay)
	r.Error, r.ErrorMarks = detail.Excerpt(err, maxErrorBytes)
	return delay
}

// settle hands a run that has ended or waits to the stream's goroutine. REQUIRES: t.mu is held.
func (t *stream) settle(r *run) {
	t.endWork(r)
	if r.State == flowrun.Waiting && r.unchanged { // its document says so already
		t.forget(r)
		t.kick()
		return
	}
	if t.settled = append(t.settled, r); len(t.settled) == 1 {
		t.keepAt = time.Now().Add(keepAfter)
	}
	if len(t.settled) == 1 || len(t.settled) == pageRuns {
		t.kick()
	}
}

// forget takes a run whose document is written out of memory. REQUIRES: t.mu is held.
func (t *stream) forget(r *run) {
	delete(t.runs, r.ID)
	if r.State == flowrun.Waiting {
		t.setAlarm(alarmOf(r))
	}
	t.count(r.share, r.used, -1)
}

const maxJitter = time.Minute

// withJitter lengthens a delay by up to a quarter, so that runs which failed together don't retry
// together. It never shortens one, which may come from Retry-After.
func withJitter(d time.Duration) time.Duration { return d + rand.N(min(d/4, maxJitter)+1) }
