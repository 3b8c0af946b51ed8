package audit

import (
	"context"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// ledger counts the acts that one shard keeps, and writes them there.
type ledger struct {
	log      *Log
	shard    ident.ShardID
	tables   *system.Tables // of the shard
	flushing chan struct{}  // holds a token: one flush at a time
	seen     seen           // used by who has the token

	mu   sync.Mutex
	acts map[act]*count // not written yet
}

func newLedger(l *Log, s ident.ShardID) *ledger {
	g := &ledger{log: l, shard: s, tables: l.Tables.On(s), flushing: make(chan struct{}, 1),
		seen: newSeen(), acts: make(map[act]*count)}
	g.flushing <- struct{}{}
	return g
}

// act is what entries have in common that are counted in one row.
type act struct {
	minute           int64
	actor, actingFor ident.UserID
	kind, object     string
	outcome, remote  string
}

type count struct {
	first     time.Time
	requestID string // of the first
	n         int64
}

// Bounds of what waits to be written to a shard.
const (
	maxWaiting = 1024 // rows; whoever adds one more writes them out
	flushChunk = 512  // rows in one command
)

// add counts c and reports whether too much waits. When twice the bound wait,
// because they can't be written, a new one is told to the server's log only.
func (g *ledger) add(a act, c count) (tooMuch bool) {
	g.mu.Lock()
	known, n := g.acts[a], len(g.acts)
	switch {
	case known != nil:
		known.n += c.n
	case n < 2*maxWaiting:
		g.acts[a] = &c
	}
	g.mu.Unlock()
	if known == nil && n >= 2*maxWaiting {
		g.log.Logger.Error("dropped an audit entry, because the audit log can't be written",
			"actor", a.actor, "acting_for", a.actingFor, "statement", a.kind, "object", a.object)
	}
	return n >= maxWaiting
}

// alone calls f while nobody else writes to the shard's part of the log from here.
func (g *ledger) alone(ctx context.Context, f func(context.Context) error) error {
	select {
	case <-g.flushing:
	case <-ctx.Done():
		return fault.From(ctx.Err())
	}
	defer func() { g.flushing <- struct{}{} }()
	return f(ctx)
}

// flush writes what waits and returns when it is kept.
func (g *ledger) flush(ctx context.Context) error { return g.alone(ctx, g.write) }

// write is flush for who has the token.
func (g *ledger) write(ctx context.Context) error {
	g.mu.Lock()
	waiting := g.acts
	if len(waiting) == 0 {
		g.mu.Unlock()
		return nil
	}
	g.acts = make(map[act]*count)
	g.mu.Unlock()
	err := g.store(ctx, waiting, g.tables.Log.Holds(g.shard))
	if replica.IsElsewhere(err) { // the shard has just left
		err = g.store(ctx, waiting, false)
	}
	for a, c := range waiting { // none unless it failed
		g.add(a, *c)
	}
	return err
}

// store writes acts to the shard, which may be here, and takes them out of waiting.
func (g *ledger) store(ctx context.Context, waiting map[act]*count, here bool) error {
	if err := g.pack(ctx, waiting, here); err != nil {
		return err
	}
	return g.writeRows(ctx, waiting)
}

// writeRows writes acts in chunks, a row each, and takes them out of waiting.
func (g *ledger) writeRows(ctx context.Context, waiting map[act]*count) error {
	chunk := make([]act, 0, min(len(waiting), flushChunk))
	for a := range waiting {
		if chunk = append(chunk, a); len(chunk) < min(len(waiting), flushChunk) {
			continue
		}
		if err := g.insist(ctx, waiting, chunk); err != nil {
			return err
		}
		g.written(waiting, chunk)
		chunk = chunk[:0]
	}
	return nil
}

func (g *ledger) written(waiting map[act]*count, acts []act) {
	for _, a := range acts {
		g.seen.add(a)
		delete(waiting, a)
	}
}

// conflicts bounds how often a chunk is written again because another node of a cluster
// has counted the same acts of the same minute in between.
const conflicts = 10

// insist is writeChunk, again while others count, or begin to, at the same time: what they
// wrote is seen then, since it was applied here before this was refused.
func (g *ledger) insist(ctx context.Context, counts map[act]*count, chunk []act) (err error) {
	for range conflicts {
		err = g.writeChunk(ctx, counts, chunk)
		if !fault.Is(err, fault.TransactionConflict) && !fault.Is(err, fault.DuplicateKey) {
			break
		}
	}
	return err
}

// writeChunk adds the counts of a chunk to what is stored of the same minute.
func (g *ledger) writeChunk(ctx context.Context, counts map[act]*count, chunk []act) error {
	v := g.tables.DB.View()
	defer v.Release()
	stored := catalog.KeptAudit.On(g.shard)
	writes := make([]writeset.Write, len(chunk))
	for i, a := range chunk {
		c, key := counts[a], g.keyOf(a)
		e := a.entry()
		e.ID, e.Time, e.RequestID = key, c.first.UTC(), c.requestID
		seq, err := stored.Get(g.tables.DB, v, key, &e)
		if err != nil {
			return err
		}
		if e.Count += c.n; e.Count > 1 {
			e.RequestID = ""
		}
		if writes[i], err = stored.Put(key, e, seq); err != nil {
			return err
		}
	}
	return g.tables.Write(ctx, writes...)
}

func (a act) entry() Entry {
	return Entry{Actor: a.actor, ActingFor: a.actingFor, Kind: a.kind, Object: a.object,
		Outcome: a.outcome, Remote: a.remote, Marked: a.actingFor != "" && a.object != ""}
}

// keyOf returns the key of an act's row. A shard that a split has added has keys of its own, since
// its parent may have counted the same act in that minute, and a restore must keep both rows.
func (g *ledger) keyOf(a act) string {
	if g.shard > g.tables.DB.Layout().Shared() {
		a.remote += "\x00" + g.shard.String()
	}
	return a.key()
}
