package flush

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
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
	// Wiring has the services of newer features. Only package engine can set it.
	Wiring wiring.Flush

	largeOwners ownerCache
}

// These parameters carry the policy from a job to its shards, so that they agree even if the nodes'
// settings differ.
const (
	keepParam = "keep_rows"
	idleParam = "idle_time"
)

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
		message := func(all *job.Done) string { return flushed(t, all, w.Params[idleParam]) }
		if owner, ok := job.OwnerOf(w.Params); ok {
			s := t.ShardIn(f.DB.Layout(), owner)
			return f.Parts.Run(ctx, w, []ident.ShardID{s}, message)
		}
		if w.Params[job.ByPolicy] != "" {
			w.Params = maps.Clone(w.Params)
			policy := f.Policy.of(t)
			w.Params[keepParam] = strconv.Itoa(max(policy.KeepRows, 0))
			if policy.IdleTime > 0 {
				w.Params[idleParam] = policy.IdleTime.String()
			}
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
		shards := t.ShardsIn(f.DB.Layout())
		err = f.Parts.Run(ctx, w, shards, message)
		if t.UserStorage && fault.Is(err, fault.StorageUnavailable) {
			// One user's storage has stopped all shards. Flush the other users before the retry.
			for _, s := range shards {
				_ = f.Parts.Run(ctx, w, []ident.ShardID{s}, message) // the retry reports errors
			}
		}
		return err
	})
}

func flushed(t *ddl.Table, all *job.Done, idleTime string) string {
	m := fmt.Sprintf("%d rows of %d users in %d segments", all.Rows, all.Users, all.Files)
	if !t.PerUser() {
		m = fmt.Sprintf("%d rows in %d segments", all.Rows, all.Files)
	}
	if all.Waiting > 0 {
		m += fmt.Sprintf("; %d users were skipped until they have more rows", all.Waiting)
	}
	if idleTime != "" && all.Rows == 0 {
		m += "; rows stay hot until they have been idle for " + idleTime
	}
	return m
}

// shard moves the hot rows of a shard, or of one user of it.
func (f *Flusher) shard(ctx context.Context, p *job.Part) error {
	t, err := p.Table()
	if err != nil {
		return err
	}
	part, ok := f.DB.Partition(t.Partition(p.Shard))
	if !ok {
		return job.ErrGone
	}
	one := &shardFlush{Flusher: f, job: p, t: t, part: part, now: f.Now(), rule: rule{MinRows: 1},
		reporting: make(chan struct{}, 1), failed: make(map[ident.StorageID]bool)}
	if owner, ok := job.OwnerOf(p.Request.Params); ok {
		return one.moveOwner(ctx, &hotOwner{id: owner})
	}
	keep, _ := strconv.Atoi(p.Request.Params[keepParam])       // release 0.4 sends none
	idle, _ := time.ParseDuration(p.Request.Params[idleParam]) // 0 if there is none
	if p.ByPolicy() && (t.PerUser() || keep > 0 || idle > 0) {
		one.rule = rule{MinRows: f.Policy.MinRows, KeepRows: keep, IdleTime: idle}
	}
	if idle > 0 {
		if short, err := f.shortOfRoom(); err != nil {
			return err
		} else if short {
			one.rule.IdleTime = 0
		}
	}
	return one.run(ctx)
}
