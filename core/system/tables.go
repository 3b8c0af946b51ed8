// Package system keeps rows of the server's own: documents in the stored
// system tables, which package catalog lists. They are read from the store and
// written through the log, as rows of users are. The names of all system
// tables, those that are made on request among them, are in commons/system.
package system

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// Tables reads and writes the stored system tables of one shard: with the
// fields alone those of the system group, which are what all nodes share; see
// On for others. It is safe for concurrent use.
type Tables struct {
	DB    *store.DB
	Log   replica.Log
	Clock *clock.Clock
	Guard *timeguard.Guard // for deleting by age; may be nil

	shard ident.ShardID
}

// On returns the tables as another shard has them, with rows that belong to what is
// there, and move with it. A shard of users is told of a table with its first row.
func (t *Tables) On(s ident.ShardID) *Tables {
	return &Tables{DB: t.DB, Log: t.Log, Clock: t.Clock, Guard: t.Guard, shard: s}
}

// Over returns the tables written through another log, as one that carries a term.
func (t *Tables) Over(log replica.Log) *Tables {
	next := *t
	next.Log = log
	return &next
}

// Get reads a document as it is stored now. Its seq is 0 when there is none.
func (t *Tables) Get(k *catalog.Kept, name string, doc any) (clock.Seq, error) {
	v := t.DB.View()
	defer v.Release()
	return k.On(t.shard).Get(t.DB, v, name, doc)
}

// Put stores a document on the condition that its row still has seq, together
// with other writes.
func (t *Tables) Put(ctx context.Context, k *catalog.Kept, name string, doc any,
	seq clock.Seq, also ...writeset.Write,
) error {
	w, err := k.Put(name, doc, seq)
	if err != nil {
		return err
	}
	return t.Write(ctx, append(also, w)...)
}

// Write commits writes of the tables, all or none. A refusal is an error.
func (t *Tables) Write(ctx context.Context, writes ...writeset.Write) error {
	r, work := applied.Pending(ctx)
	if r == nil || t.shard != ident.SystemShard {
		_, err := t.Commit(ctx, nil, writes...)
		return err
	}
	if err := r.Check(); err != nil { // a copy that changed nothing has left a result, but no mark
		return err
	}
	mark := &command.Request{ID: r.MarkID(), Hash: r.Hash, Result: []byte(work)}
	out, err := t.Commit(ctx, mark, writes...)
	if out.Repeat {
		return applied.ErrRepeated
	}
	r.Marked.Store(err == nil)
	return err
}

// Commit is Write for a request that may come again, nil for none. Its outcome says whether it
// has come before.
func (t *Tables) Commit(ctx context.Context, r *command.Request, writes ...writeset.Write) (
	apply.Outcome, error,
) {
	c := &command.Command{Request: r, Writes: Planned(writes)}
	out, err := t.outcome(ctx, c)
	if err == nil && out.Stale && t.shard != ident.SystemShard {
		if err = t.propose(ctx, &command.Command{Fences: t.fences(writes)}); err != nil {
			return out, err
		}
		next := *c
		out, err = t.outcome(ctx, &next)
	}
	if err == nil {
		err = out.Err
	}
	return out, err
}

// Tell has the shard know of a table before its first row, for who writes that by a command of
// their own.
func (t *Tables) Tell(ctx context.Context, k *catalog.Kept) error {
	if _, ok := t.DB.Partition(k.Table().Partition(t.shard)); ok {
		return nil
	}
	return t.propose(ctx, &command.Command{
		Fences: t.fences([]writeset.Write{{Table: k.Table()}}),
	})
}

// fences tell the shard of the tables that are written. To be told again changes nothing.
func (t *Tables) fences(writes []writeset.Write) (list []command.Fence) {
	for i := range writes {
		def := writes[i].Table
		f := command.Fence{Table: def.ID, Min: def.Version, Partition: def.Partition(t.shard)}
		if !slices.Contains(list, f) {
			list = append(list, f)
		}
	}
	return list
}

// Raise allows commands of a newer format in the cluster, for good.
func (t *Tables) Raise(ctx context.Context, to command.Version) error {
	return t.propose(ctx, &command.Command{Barrier: to})
}

func (t *Tables) propose(ctx context.Context, c *command.Command) error {
	out, err := t.outcome(ctx, c)
	if err != nil {
		return err
	}
	return out.Err
}

func (t *Tables) outcome(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	c.Shard, c.Clock = t.shard, t.Clock.Now()
	return replica.Propose(ctx, t.Log, c)
}

// Planned returns writes as a command has them. They are to be on one shard.
func Planned(writes []writeset.Write) []command.Write {
	list := make([]command.Write, len(writes), len(writes)+1) // most commands get a condition
	for i := range writes {
		w := &writes[i]
		list[i] = command.Write{
			Table: w.Table.ID, Schema: w.Table.Version, Codec: w.Table.Codec, Op: w.Op,
			User: w.User, Expect: w.Expect, PK: w.PK, Payload: w.Payload,
			Old: w.Old, Tail: w.Tail,
		}
	}
	return list
}

// mostTries bounds how often Retry plans a change.
const mostTries = 20

// Retry does f anew while others are faster to change the same rows.
func Retry(ctx context.Context, f func() error) (err error) {
	for range mostTries {
		err = f()
		if !fault.Is(err, fault.TransactionConflict) && !fault.Is(err, fault.DuplicateKey) ||
			ctx.Err() != nil || migrationlock.Refused(err) { // which has waited already
			return err
		}
	}
	return err
}

// Again reports whether a write that failed is to be tried again: another node was
// faster, or leads now.
func Again(err error) bool {
	for _, code := range []fault.Code{
		fault.TransactionConflict, fault.DuplicateKey, fault.NoQuorum, fault.NotLeader,
	} {
		if fault.Is(err, code) {
			return true
		}
	}
	return false
}
