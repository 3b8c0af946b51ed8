package cold

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// compact runs a compaction, which merges the segments of users who have many
// small ones and rewrites those with many rows that nothing points to, or a
// retention, which rewrites those with such rows from before the time for which
// deleted ones are kept. When somebody asked for a compaction, users with two
// segments or a single such row are enough, and the values of dropped columns are removed.
func (u *Upkeep) compact(ctx context.Context, w *job.Work) error {
	return u.Parts.OfTable(w, func(t *ddl.Table) error {
		return u.Parts.Run(ctx, w, t.ShardsIn(u.Tier.DB.Layout()), func(all *job.Done) string {
			message := fmt.Sprintf("%d segments of %d users compacted into %d, %d rows written",
				all.Old, all.Users, all.Files, all.Rows)
			if all.Waiting > 0 {
				message += fmt.Sprintf("; warning: %d row versions still have the values of dropped "+
					"columns, because a backup or the history needs them; "+
					"run COMPACT TABLE again after live.history_retention", all.Waiting)
			}
			return message
		})
	})
}

// lookUsers bounds the users whose segments are known at once.
const lookUsers = 1_000

// compactShard rewrites segments of one shard.
func (u *Upkeep) compactShard(ctx context.Context, p *job.Part) error {
	t, err := p.Table()
	if err != nil {
		return err
	}
	if p.Request.Kind == job.Retain {
		if err := u.Purge(ctx, t, p.Shard); err != nil {
			return err
		}
	}
	part, ok := u.Tier.DB.Partition(t.Partition(p.Shard))
	if !ok {
		return job.ErrGone
	}
	tier := u.Tier.Over(p.Log)
	choice := u.choice(t, p.Request.Kind, !p.ByPolicy())
	from, more := ident.UserID(""), true
	for more {
		var users []worn
		v := u.Tier.DB.View()
		users, from, more, err = choice.find(ctx, v, part, from, lookUsers)
		if v.Release(); err != nil {
			return err
		}
		for _, user := range users {
			report, err := tier.Rewrite(ctx, t.ID, p.Shard, user.id, Which{Segments: user.segments}, nil)
			d := job.Done{Rows: report.Rows, Bytes: report.Bytes, Files: report.Segments}
			if err == nil {
				d.Old, d.Users = len(user.segments), 1
			}
			if p.Tell(d); err != nil {
				return err
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	if len(choice.stale) == 0 {
		return nil
	}
	return u.finishPurge(ctx, p, t, part, choice.stale)
}
