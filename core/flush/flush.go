package flush

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Flusher runs the jobs. It is safe for concurrent use.
type Flusher struct {
	DB      *store.DB
	Catalog *catalog.Catalog
	Tier    *cold.Tier
	Held    *cold.Holdings
	Parts   *job.Parts
	Policy  Policy
	Now     func() time.Time

	walks walks
}

// Kind returns the kind of the jobs. One that was interrupted begins anew and does what is
// left. It is called once.
func (f *Flusher) Kind() job.Kind {
	f.Policy = f.Policy.withDefaults()
	f.Parts.Add(job.Flush, f.shard)
	return job.Kind{Name: job.Flush, Resume: true, Run: f.run}
}

// run moves the hot rows of a table, or of one user or group.
func (f *Flusher) run(ctx context.Context, w *job.Work) error {
	return f.Parts.OfTable(w, func(t *ddl.Table) error {
		message := func(all *job.Done) string { return flushed(t, all) }
		if owner, ok := job.OwnerOf(w.Params); ok {
			s := t.ShardIn(f.DB.Layout(), owner)
			return f.Parts.Run(ctx, w, []ident.ShardID{s}, message)
		}
		total := int64(0)
		err := f.Held.Each(ctx, t.ShardsIn(f.DB.Layout()), cold.HeldOf{Tables: []ident.TableID{t.ID}},
			func(_ ident.ShardID, h cold.Held) error {
				total += h.Rows
				return nil
			})
		if err != nil && !fault.Is(err, fault.NoQuorum) { // of some shards: the others go on
			return err
		}
		w.Expect(total)
		return f.Parts.Run(ctx, w, t.ShardsIn(f.DB.Layout()), message)
	})
}

func flushed(t *ddl.Table, all *job.Done) string {
	m := fmt.Sprintf("%d rows of %d users in %d segments", all.Rows, all.Users, all.Files)
	if !t.PerUser() {
		m = fmt.Sprintf("%d rows in %d segments", all.Rows, all.Files)
	}
	if all.Waiting > 0 {
		m += fmt.Sprintf("; %d users were skipped until they have more rows", all.Waiting)
	}
	return m
}

// shard moves the hot rows of a shard, or of one user of it.
func (f *Flusher) shard(ctx context.Context, p *job.Part) error {
	t, err := p.Table()
	if err != nil {
		return err
	}
	f.walks.keep(func(id ident.TableID) bool {
		_, ok := f.Catalog.Snapshot().TableByID(id)
		return ok
	})
	one := &flushing{Flusher: f, part: p, t: t}
	if owner, ok := job.OwnerOf(p.Request.Params); ok {
		return one.user(ctx, owner)
	}
	return one.all(ctx)
}

// flushing is a flush of one shard.
type flushing struct {
	*Flusher
	part  *job.Part
	t     *ddl.Table
	found waiting
}

func (f *flushing) all(ctx context.Context) error {
	part, ok := f.DB.Partition(f.t.Partition(f.part.Shard))
	if !ok {
		return job.ErrGone
	}
	at := shardOf{f.t.ID, f.part.Shard}
	if idle, err := f.idle(at, part); idle || err != nil {
		return err
	}
	f.found = waiting{at: f.Now()}
	next, _ := row.RowSpace()
	for next != nil {
		var users []hotUser
		var read int
		var err error
		before := f.found.users
		users, next, read, err = look(f.DB, part, next, f.Policy.MinRows, f.due)
		if err != nil {
			return err
		}
		for _, u := range users {
			read -= u.rows // they are told when they are written
		}
		f.part.Tell(job.Done{Walked: int64(read), Waiting: f.found.users - before})
		for _, u := range users {
			if err := f.user(ctx, u.id); err != nil {
				return err
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	if f.sparing() {
		f.walks.put(at, f.found)
	}
	return nil
}

// sparing reports whether users with few rows are left alone: it is so by the
// policy. Who asks for a flush has the rows of all moved.
func (f *flushing) sparing() bool { return f.part.ByPolicy() && f.t.PerUser() }

// idle reports whether nobody's rows in a shard are due, as far as that is known
// without a walk over them.
func (f *flushing) idle(s shardOf, part store.Partition) (bool, error) {
	last, ok := f.walks.get(s)
	if !ok || !f.sparing() {
		return false, nil
	}
	v := f.DB.View()
	defer v.Release()
	h, err := f.Tier.Holds(v, part, &cold.HeldOf{})
	if err != nil || !last.idle(f.Policy, h.Rows-h.Cold, f.Now()) {
		return false, err
	}
	f.part.Tell(job.Done{Walked: h.Rows, Waiting: last.users})
	return true, nil
}

// due reports whether the rows of a user are moved now, which small users wait
// for.
func (f *flushing) due(u hotUser) bool {
	p := f.Policy
	if !f.sparing() || u.rows >= p.MinRows ||
		u.oldest < clock.SeqAt(f.Now().Add(-p.MaxAge)) {
		return true
	}
	f.found.add(u)
	return false
}

func (f *flushing) user(ctx context.Context, u ident.UserID) error {
	before := int64(0)
	report, err := f.Tier.Over(f.part.Log).Rewrite(ctx, f.t.ID, f.part.Shard, u, cold.Which{Hot: true},
		func(rows, bytes int64) {
			before += bytes
			f.part.Tell(job.Done{Walked: rows, Rows: rows, Bytes: bytes})
		})
	if f.part.ByPolicy() && errors.Is(err, cold.ErrNoFiles) { // the user has no storage of their own
		err = nil
	}
	// The bytes of the files are known now.
	d := job.Done{Bytes: report.Bytes - before, Files: report.Segments}
	if report.Rows > 0 {
		d.Users = 1
	}
	f.part.Tell(d)
	return err
}
