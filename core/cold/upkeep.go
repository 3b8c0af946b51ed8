package cold

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Upkeep is the kinds of jobs that keep segments few and in use: compaction, retention and
// sweeps. It is safe for concurrent use.
type Upkeep struct {
	Tier  *Tier
	Wear  Wear
	Now   func() time.Time
	Guard *timeguard.Guard // may be nil
	Parts *job.Parts
	// Purge removes what a shard keeps of a table's deleted rows beyond their retention.
	Purge func(context.Context, *ddl.Table, ident.ShardID) error
	// Deprecated: UpgradedTo04 is ignored, since every node runs release 0.4 or later.
	UpgradedTo04 func() bool
	// Orphans deletes files that no manifest names; see storage.Registry.
	Orphans func(ctx context.Context, id ident.StorageID, before time.Time,
		strike func(map[ident.SegmentID][]string) error) (storage.Orphans, error)

	due   *remote.Func[ident.TableID, string]
	named *remote.Func[[]ident.SegmentID, ident.SegmentID]
	// nextCheck has a time.Time for each store.PartitionID with many segments; see dueRewrites.
	nextCheck sync.Map
}

// Wear says when a user's segments are rewritten.
type Wear struct {
	CompactSegments  int           // when so many of them are small
	SmallRows        int           // those with fewer rows
	DeadPercent      int           // or when so many of their rows have nothing that points to them
	DeletedRetention time.Duration // or when such rows are older
}

// Kinds returns the kinds of jobs, and has other nodes know what this one can do for
// theirs. All begin anew after an interruption and do what is left. It is called once.
func (u *Upkeep) Kinds(nodes *remote.Nodes) []job.Kind {
	u.due = remote.New(nodes, "due", u.dueOn)
	u.named = remote.New(nodes, "segments", u.namedOn)
	u.Parts.Add(job.Compact, u.compactShard)
	u.Parts.Add(job.Retain, u.compactShard)
	u.Parts.Add(job.Sweep, u.sweepShard)
	return []job.Kind{
		{Name: job.Compact, Group: rewriting, Resume: true, Run: u.compact},
		{Name: job.Retain, Group: rewriting, Resume: true, Run: u.compact},
		{Name: job.Sweep, Resume: true, Run: u.sweep},
	}
}

// rewriting groups the kinds that rewrite segments: a row is rewritten by one at
// a time.
const rewriting = "rewrite"

// Writers are the kinds of jobs that write files of a table.
var Writers = []string{job.Flush, job.Compact, job.Retain, job.Sweep}

// sweep deletes files that no row points to and nobody reads any more: of a table
// those that its manifest knows, of a storage those that no manifest does.
func (u *Upkeep) sweep(ctx context.Context, w *job.Work) error {
	if id, ok := w.Params[job.OfStorage]; ok {
		return u.sweepStorage(ctx, w, ident.StorageID(id))
	}
	return u.Parts.OfTable(w, func(t *ddl.Table) error {
		deleted := 0
		err := u.Parts.Run(ctx, w, t.ShardsIn(u.Tier.DB.Layout()), func(all *job.Done) string {
			deleted = all.Files
			return fmt.Sprintf("%d files deleted", all.Files)
		})
		if errors.Is(err, job.ErrLate) {
			w.Say("%d files deleted; others are still being read", deleted)
			return nil
		}
		return err
	})
}

// sweepShard sweeps one shard. What is still read is left to the next sweep.
func (u *Upkeep) sweepShard(ctx context.Context, p *job.Part) error {
	t, err := p.Table()
	if err != nil {
		return err
	}
	tier := u.Tier.Over(p.Log)
	waiting, cancel := context.WithTimeout(ctx, sweepWait)
	defer cancel()
	for more := true; more && err == nil; {
		var n int
		n, more, err = tier.Sweep(waiting, t, p.Shard)
		p.Tell(job.Done{Files: n})
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		p.Tell(job.Done{Late: true})
		return nil
	}
	return err
}
