package live

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Outcome describes how one subscription handled a change to a row.
type Outcome string

// The values of [Outcome].
const (
	InSnapshot Outcome = "snapshot"  // the initial snapshot or cursor already covers the change
	InLoading  Outcome = "loading"   // the snapshot that will include the change is still loading
	Filtered   Outcome = "filtered"  // the row matches neither before nor after the change
	Unchanged  Outcome = "unchanged" // the row matches, but no selected column changed
	Queued     Outcome = "queued"    // the event is in the subscriber's queue
	Lagging    Outcome = "lagging"   // the change will be delivered from history
	Conflated  Outcome = "conflated" // a later change to the row superseded this one
	Delivered  Outcome = "delivered" // Poll has returned the event

	// The remaining outcomes apply only to materialized results. For those, Conflated
	// means that a row in a window changed again before the result was updated.
	Pending   Outcome = "pending"   // the result does not include the change yet
	Evaluated Outcome = "evaluated" // the result includes the change; its events are not logged
	Shown     Outcome = "shown"     // the row, or its GROUP BY group, is in the result
	Hidden    Outcome = "hidden"    // the row, or its GROUP BY group, is not in the result
)

// Step describes one change to a row, and how a subscription handled it. [Hub.Trace] returns them.
type Step struct {
	Seq     clock.Seq
	Op      ChangeType // the change to the row itself
	Outcome Outcome
	Type    ChangeType  // the change to the query's result; "" if none
	Reason  MatchReason // whether an existing row entered or left the result; "" if neither
	// At is when the change was delivered. It is zero if the change was not delivered,
	// or the time is no longer known.
	At time.Time
	// Evaluated is when a materialized result was updated to include the change.
	Evaluated time.Time
	// Position is the row's index in an ordered result, if the outcome is Shown.
	Position *int
}

type delivery struct {
	seq clock.Seq
	at  time.Time
}

// maxLogEntries is the number of recent event deliveries or result updates that a subscription
// retains, so that [Hub.Trace] can report what happened to a row's changes.
const maxLogEntries = 32

// deliveryLog is a ring buffer of the times at which a subscription's latest events were delivered,
// which [Hub.Trace] reports. It grows on demand, up to maxLogEntries.
type deliveryLog struct {
	entries []delivery
	next    int // the index to overwrite next, once entries is full
}

func (l *deliveryLog) add(d delivery) {
	if len(l.entries) < maxLogEntries {
		l.entries = append(l.entries, d)
		return
	}
	l.entries[l.next] = d
	l.next = (l.next + 1) % maxLogEntries
}

// find returns when the change with this seq was delivered, or the zero time if
// it is not in the log. reaches reports whether the log goes back that far.
func (l *deliveryLog) find(seq clock.Seq) (at time.Time, reaches bool) {
	reaches = len(l.entries) < maxLogEntries
	for _, d := range l.entries {
		if d.seq == seq {
			return d.at, true
		}
		reaches = reaches || d.seq < seq
	}
	return time.Time{}, reaches
}

// Trace reports how a subscription handled the changes to the row with primary key pk.
// It reads the latest changes that history retains, up to most of them, and returns
// them oldest first. It returns NOT_FOUND if the subscription does not exist.
//
// For a materialized result, each step's Type and Reason describe the event for the row
// or its group; for a re-evaluated query, they are not known per row. A final step with
// an empty Op reports whether the row or its group is in the result.
func (h *Hub) Trace(ctx context.Context, id ident.LiveID, pk []byte, most int) ([]Step, error) {
	s, ok := h.Get(id)
	if !ok || s.query() == nil {
		return nil, fault.New(fault.NotFound, "live query %q does not exist", id)
	}
	if s.call != nil {
		return nil, fault.New(fault.PermissionDenied, "live query %q is a CALL, which shows only its "+
			"result; trace a live query of its SELECT instead", id)
	}
	if s.reader {
		return nil, fault.New(fault.PermissionDenied, "live query %q reads another user's rows, "+
			"whose history is private; trace a live query of that user instead", id)
	}
	if !h.beginRead() {
		return nil, fault.New(fault.ShuttingDown, "the server is shutting down")
	}
	defer h.reads.Done()
	r, err := s.openRead(ctx)
	if err != nil {
		return nil, fault.New(fault.NotFound, "the table of live query %q no longer exists", id)
	}
	defer r.close()
	r.work.poller = nil
	t := &tracer{storeRead: r, pk: pk, im: r.images()}
	steps, err := t.trace(ctx, most)
	if errors.Is(err, errSchemaChanged) {
		err = fault.New(fault.Unsupported,
			"the table's schema has changed since live query %q was compiled; try again", id)
	}
	return steps, err
}

type tracer struct {
	*storeRead
	pk      []byte
	im      images
	was, is bool // whether the row in im matches before and after its change
}

func (t *tracer) trace(ctx context.Context, most int) (steps []Step, err error) {
	versions, err := t.versions(ctx, t.pk, most+1)
	if err != nil {
		return nil, err
	}
	floor, err := t.rows.Trimmed(t.view)
	if err != nil {
		return nil, err
	}
	var last *row.Record
	for i := range versions {
		before := last
		last = &versions[i]
		if i == 0 && (len(versions) > most || last.Seq <= floor) {
			continue // the row's earlier state is unknown, so its oldest change is left out
		}
		next := clock.Seq(0)
		if i+1 < len(versions) {
			next = versions[i+1].Seq
		}
		step, err := t.traceChange(before, last, next)
		if err != nil {
			return nil, err
		}
		steps = append(steps, step)
	}
	if t.sub.resultSub != nil {
		step, known, err := t.finalStep(last)
		if err != nil {
			return nil, err
		}
		if known {
			steps = append(steps, step)
		}
	}
	return steps, nil
}

// versions returns the latest versions of a row, up to most of them, oldest first.
func (r *storeRead) versions(ctx context.Context, pk []byte, most int) (
	out []row.Record, err error,
) {
	now, found, err := r.rows.Get(ctx, r.view, r.user, pk)
	if err != nil || !found {
		return nil, err
	}
	floor, err := r.rows.Trimmed(r.view)
	if err != nil {
		return nil, err
	}
	for rec := now; ; {
		if err := r.work.memory.Grow(int64(len(rec.Payload))); err != nil {
			return nil, err
		}
		out = append(out, rec)
		if len(out) == most || rec.Seq <= floor {
			break
		}
		rec, found, err = r.rows.AsOf(r.view, r.user, pk, now, rec.Seq-1)
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return nil, err
		}
		if !found {
			break
		}
	}
	slices.Reverse(out)
	return out, nil
}

// traceChange reports how the subscription handled a row's change from before to after. next is the
// seq of the row's next change, or 0 if there is none.
func (t *tracer) traceChange(before, after *row.Record, next clock.Seq) (Step, error) {
	step := Step{Seq: after.Seq, Op: Update}
	before = unlessDeleted(before)
	switch {
	case after.Deleted:
		step.Op = Delete
	case before == nil:
		step.Op = Insert
	}
	t.im.set(after.Seq, before, unlessDeleted(after))
	if t.sub.resultSub != nil {
		err := t.traceResultChange(&step, next)
		return step, err
	}
	e, err := eventOf(t.query, &t.im)
	if err != nil {
		return step, err
	}
	if e != nil && !e.unchanged {
		step.Type, step.Reason = e.Type, e.Reason
		step.Outcome, step.At = t.sub.outcome(after.Seq)
		return step, nil
	}
	step.Outcome = Filtered
	if is, err := matches(t.query, t.im.new, t.im.after); is || err != nil {
		step.Outcome = Unchanged
		return step, err
	}
	return step, nil
}

// outcome returns the delivery status of a change that causes an event for the
// query, and the time of its delivery if that is known.
func (s *Subscription) outcome(seq clock.Seq) (Outcome, time.Time) {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	at, reaches := s.log.find(seq)
	switch {
	case !at.IsZero():
		return Delivered, at
	case s.state == resuming || s.state == loading || s.state == waiting:
		return InLoading, at
	case seq <= s.base:
		return InSnapshot, at
	case s.state == lagging && seq > s.pos:
		return Lagging, at
	case s.state == live &&
		(seq > s.shard.queuedSeq || s.queuePos.event != nil && seq >= s.queuePos.event.Seq):
		return Queued, at
	case s.opts.Policy == Conflate && reaches:
		return Conflated, at
	}
	return Delivered, at
}
