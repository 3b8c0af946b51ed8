package live

import (
	"bytes"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// round brings a conflated subscription from the result at one seq to the
// result at another: of each row that changed in between, the last change
// until the goal tells the difference between the two. Both states are read
// from the versions that history keeps, so a round needs no memory of the rows
// it has passed, however long it is.
type round struct {
	base clock.Seq // what the subscriber has
	goal clock.Seq // what it will have
	pos  clock.Seq // changes up to it were looked at
}

// conflate goes on with the subscription's round, or begins one, until it has
// composed most events or read enough. At the end of a round that has reached
// all that was published, the subscription becomes live.
//
// When it fails, or ctx ends, nothing has changed and it is done again.
func (r *reading) conflate(ctx context.Context, most int) error {
	s := r.sub
	s.shard.mu.Lock()
	base := s.pos
	s.shard.mu.Unlock()
	if s.round != nil {
		base = s.round.base
	}
	if err := r.covers(base); err != nil {
		return err
	}
	gone, err := r.expiries(base)
	if err != nil {
		return err
	}
	c := &conflation{reading: r, held: s.held, gone: gone}
	if s.round != nil {
		c.round = *s.round
	} else {
		c.round = round{base: base, goal: max(r.applied, base), pos: base}
		if err := c.remove(); err != nil {
			return err
		}
	}
	whole, err := c.follow(ctx, most)
	if err != nil {
		return err
	}
	if whole && c.held != nil {
		c.held.Commit, c.held.Seq = true, c.goal
		c.events, c.held = append(c.events, c.held), nil
	}
	for _, e := range c.events {
		s.tell(e)
	}
	if s.sight.lost() {
		s.restart(StateNotKept)
		return nil
	}
	s.held, s.round = c.held, &c.round
	s.shard.mu.Lock()
	s.conflated += c.superseded
	s.shard.mu.Unlock()
	if whole {
		s.round = nil
		s.settle(c.goal)
		s.advance(c.goal, true)
	}
	return nil
}

// conflation is one reading's part of a round.
type conflation struct {
	*reading
	round
	events     []*Event
	held       *Event // the last one, which ends the round if no other follows
	superseded uint64 // changes with a later one of the same row
	gone       []goneRow
}

// remove tells of the rows of a stream that had expired and were removed since the base.
// Others may have come in their places, so this is done first.
func (c *conflation) remove() error {
	im := c.images()
	for i := range c.gone {
		g := &c.gone[i]
		if !c.had(g) {
			c.sub.sight.passed = true
		} else if g.removed {
			if err := c.judge(&im, g.seq, g.pk, &g.old, nil, true); err != nil {
				return err
			}
		}
	}
	return nil
}

// had reports whether the subscriber had a row at the base that has gone since.
func (c *conflation) had(g *goneRow) bool {
	return g.seq <= c.goal && g.old.Seq <= c.base && c.sub.sight.has(g)
}

// follow looks at the changes from pos to the goal, and reports whether those
// were all.
func (c *conflation) follow(ctx context.Context, most int) (whole bool, err error) {
	opts := &c.sub.hub.opts
	im := c.images()
	changes := c.rows.Changes(ctx, c.view, c.user, c.pos)
	defer func() {
		if closed := changes.Close(); err == nil {
			err = closed
		}
	}()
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
		if err := c.take(ctx, &im, entry); err != nil {
			return false, err
		}
		c.pos = entry.Seq
		if c.held != nil {
			size += c.held.size
		}
		if n >= opts.ScanRows || len(c.events) >= most || size >= opts.TakeBytes ||
			c.work.hasLargeRows() {
			return false, nil
		}
	}
	return true, changes.Err()
}

// take tells of a row if it was changed for the last time at seq.
func (c *conflation) take(ctx context.Context, im *images, entry table.Entry) error {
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
	v, expired := c.sub.sight, false
	if had && (v == nil || !v.lacks(before.Seq)) {
		old = &before
	}
	for i := range c.gone {
		if g := &c.gone[i]; !g.removed && bytes.Equal(g.pk, pk) && c.had(g) {
			old, expired = &g.old, true
		}
	}
	// What had expired when another took its place is kept as deleted.
	after.Deleted = entry.Op == row.Delete
	if !after.Deleted && (v == nil || !v.lacks(seq)) {
		new = &after
	}
	return c.judge(im, seq, pk, old, new, expired)
}

// judge tells of the difference between two states of a row.
func (c *conflation) judge(
	im *images, seq clock.Seq, pk []byte, old, new *row.Record, expired bool,
) error {
	im.set(seq, old, new)
	im.expired = expired
	e, err := judge(c.query, im)
	if err == nil && im.hasRedactedAuthor(c.query.Table) {
		return errTrimmed
	}
	if err != nil || e == nil {
		return err
	}
	if e.Type == Update && im.respellsKey(c.query) {
		var removal *Event
		if removal, e, err = splitUpdate(c.query, im, e); err != nil {
			return err
		}
		c.hold(removal, pk)
	}
	c.hold(e, pk)
	return nil
}

func (c *conflation) hold(e *Event, pk []byte) {
	e.setID(pk)
	if c.held != nil {
		c.events = append(c.events, c.held)
	}
	c.held = e
}
