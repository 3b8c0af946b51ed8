package cold

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
)

// choice says which segments of a user are to be rewritten.
type choice struct {
	wear    Wear
	expired clock.Seq // rows that died before are to be gone; 0 for none
	merge   bool      // small and worn ones are chosen
	asked   bool      // somebody asked for it
	// stale are the schema versions whose segments are rewritten to remove dropped columns.
	stale map[ident.SchemaVersion]bool

	entries int // of manifests, that find has read
}

func (u *Upkeep) choice(t *ddl.Table, kind string, asked bool) choice {
	c := choice{wear: u.Wear, merge: kind == job.Compact, asked: asked}
	if c.merge && asked {
		c.stale = versionsWithDropped(t)
	}
	if kind == job.Retain {
		retention := cmp.Or(t.DeletedRetention, u.Wear.DeletedRetention)
		c.expired = clock.SeqAt(u.Guard.RemovableBefore(u.Guard.Settled(u.Now()), retention))
	}
	return c
}

// of returns those of a user's segments that are to be rewritten.
func (c *choice) of(all []manifest.Entry) (list []ident.SegmentID) {
	small := 0
	for i := range all {
		if int(all[i].Rows) < c.wear.SmallRows {
			small++
		}
	}
	merge := c.merge && (small >= c.wear.CompactSegments || c.asked && small > 1)
	for i := range all {
		e := &all[i]
		dead := int64(e.Rows) - int64(e.Live)
		worn := dead > 0 && (c.asked || dead*100 >= int64(e.Rows)*int64(c.wear.DeadPercent))
		switch {
		case merge && int(e.Rows) < c.wear.SmallRows, c.merge && worn, c.stale[e.Schema],
			e.DeadSince != 0 && e.DeadSince < c.expired:
			list = append(list, e.ID)
		}
	}
	return list
}

// worn is a user whose segments are to be rewritten.
type worn struct {
	id       ident.UserID
	segments []ident.SegmentID
}

// find returns the next users whose segments are to be rewritten, most of them at
// most, and the user to go on from when there may be more.
func (c *choice) find(ctx context.Context, v *store.View, part store.Partition,
	from ident.UserID, most int,
) (users []worn, next ident.UserID, more bool, err error) {
	var id ident.UserID
	var of []manifest.Entry
	end := func() {
		if list := c.of(of); len(list) > 0 {
			users = append(users, worn{id, list})
		}
		of = of[:0]
	}
	err = manifest.All(v, part, from, func(u ident.UserID, e *manifest.Entry) error {
		if u != id && len(of) > 0 {
			end()
			if len(users) >= most {
				next, more = u, true
				return errEnough
			}
		}
		id = u
		c.entries++
		if e.State == manifest.There && e.Live > 0 {
			kept := *e
			kept.MinKey, kept.MaxKey, kept.Path = nil, nil, ""
			of = append(of, kept)
		}
		return ctx.Err()
	})
	if more {
		return users, next, true, nil
	}
	end()
	return users, "", false, err
}

// Due returns the kinds of jobs that a table's segments ask for by its policy:
// Compact, Retain and Sweep. Each node walks the manifests of the shards that it leads.
func (u *Upkeep) Due(ctx context.Context, t *ddl.Table) (kinds []string, err error) {
	due := map[string]bool{}
	err = u.due.Within(lookPatience).Each(ctx, t.ShardsIn(u.Tier.DB.Layout()), t.ID,
		func(_ ident.ShardID, kind string) error {
			due[kind] = true
			return nil
		})
	for _, kind := range []string{job.Compact, job.Retain, job.Sweep} {
		if due[kind] {
			kinds = append(kinds, kind)
		}
	}
	return kinds, err
}

// dueOn emits the kinds of jobs that the segments of a shard ask for.
func (u *Upkeep) dueOn(
	ctx context.Context, s ident.ShardID, id ident.TableID, emit func(string) error,
) error {
	t, ok := u.Tier.Catalog.Snapshot().TableByID(id)
	if !ok {
		return nil
	}
	part, ok := u.Tier.DB.Partition(t.Partition(s))
	if !ok {
		return nil // it was dropped
	}
	v := u.Tier.DB.View()
	defer v.Release()
	if err := u.dueRewrites(ctx, v, t, part, emit); err != nil {
		return err
	}
	err := manifest.Unsettled(v, part, func(ident.UserID, *manifest.Entry) error { return errEnough })
	if errors.Is(err, errEnough) {
		return emit(job.Sweep)
	}
	return err
}

// Compactions are not urgent, and checking for them reads a partition's whole manifest. So a check
// that finds nothing pauses for a minute per entriesPerMinute that it has read.
const (
	entriesPerMinute = 1000
	maxCheckPause    = time.Hour
)

// dueRewrites emits job.Compact and job.Retain if segments of a partition need them.
func (u *Upkeep) dueRewrites(ctx context.Context, v *store.View, t *ddl.Table,
	part store.Partition, emit func(string) error,
) error {
	if next, ok := u.nextCheck.Load(part.ID); ok {
		// A longer pause was set by a clock that was ahead.
		if left := next.(time.Time).Sub(u.Now()); left > 0 && left <= maxCheckPause {
			return nil
		}
	}
	entries, due := 0, false
	for _, kind := range []string{job.Compact, job.Retain} {
		c := u.choice(t, kind, false)
		users, _, _, err := c.find(ctx, v, part, "", 1)
		if err == nil && len(users) > 0 {
			due, err = true, emit(kind)
		}
		if err != nil {
			return err
		}
		entries += c.entries
	}
	if pause := time.Duration(entries/entriesPerMinute) * time.Minute; pause > 0 && !due {
		u.nextCheck.Store(part.ID, u.Now().Add(min(pause, maxCheckPause)))
	}
	return nil
}
