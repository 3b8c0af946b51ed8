package checks

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/check"
	"github.com/kalamdb/kalamdb-go/core/job"
)

// Comparison returns the kind of jobs that compare the replicas of all shards, of which there are
// so many for users.
func Comparison(parts *job.Parts, shards int) job.Kind {
	return ComparisonOf(parts, func() keyspace.Layout {
		return keyspace.Layout{Initial: shards, Count: shards}
	})
}

// ComparisonOf is Comparison for a database whose shards may be split.
func ComparisonOf(parts *job.Parts, layout func() keyspace.Layout) job.Kind {
	run := func(ctx context.Context, w *job.Work) error {
		all := layout().All()
		return parts.Run(ctx, w, all, func(d *job.Done) string {
			if d.Away > 0 {
				return fmt.Sprintf("%d keys match; %d replicas did not respond", d.Walked, d.Away)
			}
			return fmt.Sprintf("%d keys match on all nodes", d.Walked)
		})
	}
	return job.Kind{Name: job.Compare, Resume: true, Run: run}
}

// compareShard is a part of the job.
func (r *replicas) compareShard(ctx context.Context, p *job.Part) error {
	keys, away, err := check.Compare(ctx, r, p.Shard)
	if err == nil {
		p.Tell(job.Done{Walked: keys, Away: away})
	}
	return err
}
