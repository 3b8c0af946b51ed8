package live

import (
	"bytes"
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// conflationRound takes a subscriber with the policy Conflate from the result at
// one seq to the result at a later one. Each row that changed in between gets one
// event, at its last change. Both states of the row are read from history, so a
// round needs no memory for the rows that it has passed.
type conflationRound struct {
	base clock.Seq // the subscriber has the result at this seq
	goal clock.Seq // the round ends with the result at this seq
	pos  clock.Seq // the changes up to this seq have been processed
}

// conflate catches up a slow subscriber with one event per changed row. It continues the current
// conflationRound or starts one, until it has built most events or reached a limit on reading. If
// the round ends and nothing newer was published, the subscription receives queued events again.
//
// If it fails or ctx ends, the position is unchanged and the call can be repeated.
func (r *storeRead) conflate(ctx context.Context, most int) error {
	s := r.sub
	s.shard.mu.Lock()
	base := s.pos
	s.shard.mu.Unlock()
	if s.round != nil {
		base = s.round.base
	}
	if err := r.checkHistory(base); err != nil {
		return err
	}
	expired, err := r.expiredAfter(base)
	if err != nil {
		return err
	}
	c := &conflation{storeRead: r, expired: expired,
		builder: eventBuilder{query: r.query, needsRowKeys: true, held: s.held}}
	if s.round != nil {
		c.conflationRound = *s.round
	} else {
		c.conflationRound = conflationRound{base: base, goal: max(r.applied, base), pos: base}
		if err := c.addExpired(); err != nil {
			return err
		}
	}
	whole, err := c.addChanges(ctx, most)
	if err != nil {
		return err
	}
	if whole && c.builder.held != nil {
		c.builder.held.Seq = c.goal
		c.events = c.builder.flush(c.events)
	}
	for _, e := range c.events {
		s.emit(e)
	}
	if s.visible.needsResync() {
		s.restart(StateNotKept)
		return nil
	}
	s.held, s.round = c.builder.held, &c.conflationRound
	s.shard.mu.Lock()
	s.conflated += c.superseded
	s.shard.mu.Unlock()
	if whole {
		s.round = nil
		s.endCommit(c.goal)
		s.advanceReplay(c.goal, true)
	}
	return nil
}

// conflation is the part of a conflationRound that one Poll does.
type conflation struct {
	*storeRead
	conflationRound
	events     []*Event
	builder    eventBuilder // delays the latest event, so that the last can be marked Commit
	superseded uint64       // changes skipped because the same row changed again
	expired    []expiredRow
}

// addExpired builds the Delete events for the expired STREAM rows that were removed since
// c.base. It runs first in a round, because their keys may have been inserted again.
func (c *conflation) addExpired() error {
	im := c.images()
	for i := range c.expired {
		x := &c.expired[i]
		if !c.hadAtBase(x) {
			c.sub.visible.skippedRemoval = true
		} else if x.removed {
			if err := c.addEvent(&im, x.seq, x.pk, &x.old, nil, true); err != nil {
				return err
			}
		}
	}
	return nil
}

// hadAtBase reports whether the subscriber had the expired row x at the seq c.base, and x was
// removed or replaced by the seq c.goal.
func (c *conflation) hadAtBase(x *expiredRow) bool {
	return x.seq <= c.goal && x.old.Seq <= c.base && c.sub.visible.has(x)
}

// addChanges processes the changes after c.pos, and reports whether it has reached c.goal.
func (c *conflation) addChanges(ctx context.Context, most int) (whole bool, err error) {
	opts := &c.hub.opts
	im := c.images()
	changes := c.rows.Changes(ctx, c.view, c.user, c.pos)
	defer func() { err = cmp.Or(err, changes.Close()) }()
	size := 0
	for n := 1; changes.Next(); n++ {
		if n%yieldEvery == 0 && fair.Yield(ctx) != nil {
			return false, ctx.Err()
		}
		c.rowsRead++
		entry := changes.Entry()
		if entry.Seq > c.goal {
			return true, nil
		}
		if err := c.addChange(ctx, &im, entry); err != nil {
			return false, err
		}
		c.pos = entry.Seq
		size += c.builder.held.memorySize()
		if n >= opts.ScanRows || len(c.events) >= most || size >= opts.TakeBytes ||
			c.work.hasLargeRows() {
			return false, nil
		}
	}
	return true, changes.Err()
}

// addChange builds the event for a change, unless the same row changes again by the seq c.goal.
func (c *conflation) addChange(ctx context.Context, im *images, entry table.Entry) error {
	seq, pk := entry.Seq, bytes.Clone(entry.PK)
	now, found, err := c.rows.Get(ctx, c.view, c.user, pk)
	if err != nil || !found {
		return err
	}
	after, _, err := c.asOf(c.goal, pk, now)
	if err != nil {
		return err
	}
	if after.Seq != seq {
		c.superseded++
		return nil
	}
	var old, new *row.Record
	before, had, err := c.asOf(c.base, pk, now)
	if err != nil {
		return err
	}
	v, expired := c.sub.visible, false
	if had && (v == nil || !v.lacks(before.Seq)) {
		old = &before
	}
	for i := range c.expired {
		if x := &c.expired[i]; !x.removed && bytes.Equal(x.pk, pk) && c.hadAtBase(x) {
			old, expired = &x.old, true
		}
	}
	// History also marks an expired row that was replaced as deleted, so trust entry.Op instead.
	after.Deleted = entry.Op == row.Delete
	if !after.Deleted && (v == nil || !v.lacks(seq)) {
		new = &after
	}
	return c.addEvent(im, seq, pk, old, new, expired)
}

func (c *conflation) addEvent(
	im *images, seq clock.Seq, pk []byte, old, new *row.Record, expired bool,
) (err error) {
	im.set(seq, old, new)
	im.pk, im.expired = pk, expired
	c.events, err = c.builder.add(c.events, im, false)
	if err == nil && im.hasRedactedAuthor(c.query.Table) {
		return errTrimmed
	}
	return err
}
