package livemerge

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

const (
	partsAtOnce  = 64      // that one Poll asks
	pollMost     = 32      // messages per poll of the anchor
	defaultBatch = 1000    // rows of a batch, where nobody says how many
	batchBytes   = 1 << 20 // what a batch may have, beside the last rows of it
)

// Poll implements live.Follower.
func (g *Query) Poll(ctx context.Context, most int) (msgs []live.Message, more bool, err error) {
	msgs, end, err := g.pollAnchor(ctx)
	if err != nil {
		return nil, false, err
	}
	msgs, g.first = append(g.first, msgs...), nil
	if end == nil && g.anchor.Regrouped() {
		g.regroup()
	}
	g.mu.Lock()
	waiting, failed, opened, gone := g.waiting, g.failed, g.opened, g.gone
	if opened {
		g.gone = nil
	}
	g.mu.Unlock()
	if end == nil && failed != nil {
		end = &live.Ended{Reason: live.Failed, Err: fault.From(failed)}
	}
	if end == nil && !opened { // a cursor says of all groups what the subscriber has of them
		return msgs, false, nil
	}
	before := len(msgs)
	for _, id := range gone {
		msgs = g.left(&followed{group: id, shown: true}, msgs)
	}
	for range partsAtOnce {
		if end != nil || waiting || g.full() || len(msgs) >= max(most, 1) {
			break
		}
		p := g.next()
		if p == nil {
			break
		}
		if msgs, end, err = g.pollPart(ctx, p, msgs, most); err != nil {
			g.wake(p)
			end = nil
			break // ctx has ended, which the next call says
		}
	}
	if err := g.chargeWaitingRows(); err != nil && end == nil {
		end = &live.Ended{Reason: live.Failed, Err: err}
	}
	if end != nil {
		if cursor := g.tell(); !g.snapshot { // a partial snapshot can't be resumed
			end.Groups = cursor
		}
		g.release(live.Unsubscribed)
		return append(msgs, *end), false, nil
	}
	g.mu.Lock()
	read, omitted := g.unread == 0, g.omitted
	g.mu.Unlock()
	g.regrouped = g.regrouped || omitted != g.reportedOmitted
	g.cursorDue = g.cursorDue || slices.ContainsFunc(msgs[before:], needsCursor)
	more = g.more()
	switch {
	case waiting:
		return msgs, false, nil
	case g.snapshot && (read || g.full()):
		return append(msgs, g.nextBatch(read)), !g.snapshot, nil
	case !g.snapshot && !more && g.amid == nil && (g.cursorDue || g.regrouped):
		msgs = append(msgs, live.Progress{Groups: g.tell(), Regrouped: g.regrouped,
			OmittedGroups: omitted})
		g.cursorDue, g.regrouped, g.reportedOmitted = false, false, omitted
	}
	return msgs, more, nil
}

// needsCursor reports whether a new cursor follows a message at once. A cursor is larger than a
// piece of streamed text, so that waits for the next periodic one.
func needsCursor(m live.Message) bool {
	c, ok := m.(live.Changed)
	return !ok || c.Append == nil
}

// full reports whether the next batch of the snapshot has its size.
func (g *Query) full() bool {
	return g.snapshot && (len(g.rows) >= g.batch || g.size >= batchBytes)
}

// chargeWaitingRows charges for the rows that stay in memory until the subscriber asks for more.
func (g *Query) chargeWaitingRows() error {
	size := RowsSize(g.rows)
	if g.amid != nil && g.amid.last != nil {
		size += RowsSize(g.amid.last.Rows)
	}
	return g.memory.Resize(size)
}

// RowsSize returns the memory that the values of rows use, in bytes.
func RowsSize(rows [][]value.Value) (size int64) {
	for _, row := range rows {
		for i := range row {
			size += int64(row[i].Size())
		}
	}
	return size
}

// pollAnchor returns what the anchor tells of the query as a whole, and its end.
func (g *Query) pollAnchor(ctx context.Context) (
	msgs []live.Message, end *live.Ended, err error,
) {
	for more := true; more; {
		var some []live.Message
		if some, more, err = g.anchor.Poll(ctx, pollMost); err != nil {
			return nil, nil, err
		}
		for _, m := range some {
			switch m := m.(type) {
			case live.Ack:
				g.batch = m.BatchSize
				msgs = append(msgs, g.withOmitted(m))
			case live.Schema:
				msgs = append(msgs, m)
			case live.Ended:
				end = &m
				return msgs, end, nil
			default:
				continue
			}
			g.mu.Lock()
			g.known.Note(m)
			g.mu.Unlock()
		}
	}
	return msgs, nil, nil
}

// pollPart appends what a part tells, and returns an end that is that of the whole.
func (g *Query) pollPart(ctx context.Context, p *followed, msgs []live.Message, most int) (
	_ []live.Message, end *live.Ended, err error,
) {
	if g.snapshot && p.loaded {
		g.hold(p)
		return msgs, nil, nil
	}
	before, more := len(msgs), len(p.msgs) > 0
	if !more {
		if p.msgs, more, err = p.source.Poll(g.withReadAhead(ctx, p), most); err != nil {
			return msgs, nil, err
		}
	}
	if more {
		defer g.wake(p)
	}
	for len(p.msgs) > 0 {
		m := p.msgs[0]
		switch m.(type) {
		case live.Resync, live.Ended:
			if g.snapshot && p.shown { // its rows are in the snapshot, and go behind it
				g.loaded(p)
			}
		}
		if g.snapshot && p.loaded {
			g.hold(p)
			return msgs, nil, nil
		}
		p.msgs = p.msgs[1:]
		if msgs, end = g.take(p, m, msgs); end != nil {
			return msgs, end, nil
		}
		p.known.Note(m)
	}
	if len(msgs) > before {
		g.amid = nil
		if c, ok := msgs[len(msgs)-1].(live.Changed); ok && !c.Commit {
			g.amid = p
		}
	}
	return msgs, nil, nil
}

// hold has a part wait for the end of the snapshot.
func (g *Query) hold(p *followed) {
	if !p.held {
		p.held, g.held = true, append(g.held, p)
	}
}

// loaded notes that the snapshot of a part was taken.
func (g *Query) loaded(p *followed) {
	if p.loaded {
		return
	}
	p.loaded, p.entering, g.regrouped = true, false, true
	g.mu.Lock()
	g.unread--
	g.mu.Unlock()
}

// take appends what a message of a part is for the whole.
func (g *Query) take(p *followed, m live.Message, msgs []live.Message) (
	_ []live.Message, end *live.Ended,
) {
	switch m := m.(type) {
	case live.Batch:
		if g.snapshot && len(m.Rows) > 0 && !sameColumns(p.source.Columns(), g.Columns()) {
			// The table was altered, and only one of the two nodes knows it yet.
			return msgs, &live.Ended{Reason: live.SchemaChanged}
		}
		p.shown = p.shown || len(m.Rows) > 0
		if g.snapshot {
			g.rows = append(g.rows, m.Rows...)
			for _, row := range m.Rows {
				for i := range row {
					g.size += row[i].Size()
				}
			}
		} else {
			if len(m.Rows) > 0 && !p.loaded && p.last == nil && !p.entering {
				// Who has a part of the group only learns so first.
				p.entering = true
				msgs = append(msgs, live.Progress{Groups: g.tell(), OmittedGroups: g.omittedGroups()})
			}
			msgs = p.enter(m, msgs)
		}
		if m.Status == live.Ready {
			g.loaded(p)
		} else {
			p.source.NextBatch()
		}
	case live.Changed:
		p.shown, msgs = true, append(msgs, m)
	case live.Resync:
		msgs = g.left(p, msgs)
		if p.loaded {
			p.loaded = false
			g.mu.Lock()
			g.unread++
			g.mu.Unlock()
		}
	case live.Ended:
		left := m.Reason == live.Revoked || fault.Is(m.Err, fault.GroupNotFound)
		if !left && m.Reason != live.Unsubscribed && !g.omitFailed(p, m) {
			return msgs, &live.Ended{Reason: m.Reason, Err: m.Err}
		}
		msgs = g.left(p, msgs)
		g.loaded(p)
		g.regrouped = true
		g.mu.Lock()
		delete(g.parts, p.group)
		g.mu.Unlock()
		if g.amid == p {
			g.amid = nil
		}
		g.regroup() // the user may belong to the group again
	}
	return msgs, nil
}

func sameColumns(a, b []result.Column) bool {
	return slices.EqualFunc(a, b, func(a, b result.Column) bool {
		return a.Name == b.Name && a.Kind == b.Kind
	})
}

// enter tells of the rows of a batch as changes. The last of all of them ends the commit, and has
// the seq up to which the rows were read.
func (p *followed) enter(b live.Batch, msgs []live.Message) []live.Message {
	for _, row := range b.Rows {
		if p.last != nil {
			msgs = append(msgs, live.Changed{Event: p.last})
		}
		p.last = &live.Event{Type: live.Insert, Reason: live.Enter, Columns: p.source.Columns(),
			Rows: [][]value.Value{row}}
		p.last.OfRow()
	}
	if b.Status == live.Ready && p.last != nil {
		p.last.Seq, p.last.Commit = b.LastSeq, true
		msgs = append(msgs, live.Changed{Event: p.last})
		p.last = nil
	}
	return msgs
}

// ownerColumn is the column of a Delete that is about all rows of a group.
var ownerColumn = []result.Column{
	{Name: system.ColOwner, Kind: value.Text, Key: true, NotNull: true},
}

// left tells that the rows of a group are none of the result any more.
func (g *Query) left(p *followed, msgs []live.Message) []live.Message {
	if p.last = nil; !p.shown {
		return msgs
	}
	p.shown = false
	e := &live.Event{Type: live.Delete, Reason: live.Leave, OldColumns: ownerColumn,
		Old: [][]value.Value{{value.NewText(string(p.group))}}, Seq: p.known.Cursor, Commit: true}
	e.OfRow()
	return append(msgs, live.Changed{Event: e})
}

// nextBatch returns the next batch of the snapshot, the last one when all was read and fits.
func (g *Query) nextBatch(read bool) live.Batch {
	n := min(len(g.rows), g.batch)
	b := live.Batch{Rows: g.rows[:n:n], Num: g.number, HasMore: true, Status: live.LoadingBatch}
	if g.number == 0 {
		b.Status = live.Loading
	}
	g.number++
	g.rows, g.size = slices.Clone(g.rows[n:]), 0 // a copy, which does not keep the rows of b
	g.memory.Set(RowsSize(g.rows))
	if !read || len(g.rows) > 0 {
		g.mu.Lock()
		g.waiting = true
		g.mu.Unlock()
		return b
	}
	b.HasMore, b.Status = false, live.Ready
	held := g.held
	g.snapshot, g.held, g.rows, g.regrouped = false, nil, nil, false
	b.Groups = g.tell()
	for _, p := range held {
		p.held = false
		g.wake(p)
	}
	return b
}

// tell returns the cursor behind all that was told, and notes that it is told.
func (g *Query) tell() string {
	g.mu.Lock()
	parts := make([]*followed, 0, len(g.parts))
	for _, p := range g.parts {
		parts = append(parts, p)
	}
	g.mu.Unlock()
	var at place
	layout := g.env.Layout()
	for _, p := range parts {
		seq, all := g.env.Settled(p.source)
		switch {
		case !p.loaded && (p.entering || p.shown):
			at.addApart(p.group, p.since, 0)
		case !p.loaded:
		case all && len(p.msgs) == 0:
			p.known.Cursor = seq
			if s := p.source.Shard(); s == layout.Of(p.group.Owner()) {
				at.add(p.group, p.since, s, seq)
			} else { // it is on its way to a new shard
				at.addApart(p.group, p.since, seq)
			}
		default:
			at.addApart(p.group, p.since, p.known.Cursor)
		}
	}
	cursor := at.String()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.known.Groups, g.known.Part = cursor, g.snapshot
	return cursor
}

// Progress implements live.Follower.
func (g *Query) Progress() (live.Progress, bool) {
	g.mu.Lock()
	quiet, before := !g.snapshot && len(g.due) == 0, g.known.Groups
	g.mu.Unlock()
	if !quiet {
		return live.Progress{}, false
	}
	cursor := g.tell()
	return live.Progress{Groups: cursor, OmittedGroups: g.omittedGroups()}, cursor != before
}

// NextBatch implements live.Follower.
func (g *Query) NextBatch() {
	g.mu.Lock()
	asked := g.waiting
	g.waiting = false
	g.mu.Unlock()
	if asked {
		g.notify()
	}
}

// Close implements live.Follower.
func (g *Query) Close(why live.EndReason) { g.release(why) }

// release ends all that is followed.
func (g *Query) release(why live.EndReason) {
	g.anchor.Close(why)
	g.cancel()
	g.memory.Close()
	g.mu.Lock()
	var open []*live.Subscription
	for _, p := range g.parts {
		open = append(open, p.source)
	}
	g.mu.Unlock()
	for _, s := range open {
		s.Close(why)
	}
}

// Known implements live.Follower.
func (g *Query) Known() live.Known {
	g.mu.Lock()
	defer g.mu.Unlock()
	return live.Known{Version: g.known.Version, Groups: g.known.Groups, Part: g.known.Part}
}

// Info implements live.Follower.
func (g *Query) Info() live.Info { return g.anchor.Info() }

// ID implements live.Follower.
func (g *Query) ID() ident.LiveID { return g.anchor.ID() }

// Shard implements live.Follower.
func (g *Query) Shard() ident.ShardID { return g.anchor.Shard() }

// Columns implements live.Follower.
func (g *Query) Columns() []result.Column { return g.anchor.Columns() }

// LoadOlder implements live.Follower.
func (g *Query) LoadOlder(count int) error { return g.anchor.LoadOlder(count) }
