package backup

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// pendingAtOnce is how many changes eachPending sorts in memory.
const pendingAtOnce = 1 << 18

// changeSpot locates a restored change. Those from different old shards may have the same seq.
type changeSpot struct {
	seq   clock.Seq
	table ident.TableID // the old id
	owner ident.UserID
}

func (a changeSpot) compare(b changeSpot) int {
	return cmp.Or(cmp.Compare(a.seq, b.seq), cmp.Compare(a.table, b.table),
		cmp.Compare(a.owner, b.owner))
}

// eachPending calls do with each owner's changes after a position, in the order of their seqs.
// position returns clock.MaxSeq for none. Changes up to historyFrom are missing.
//
// REQUIRES: restoreHistory has run.
func (f *filling) eachPending(position func(was *ddl.Table, owner ident.UserID) clock.Seq,
	do func(was *ddl.Table, c *feed.Change) error,
) error {
	if f.history == nil {
		return nil
	}
	after := func(was *ddl.Table, owner ident.UserID) clock.Seq {
		if was.Restore != "" { // as in package feed, the history from RESTORE TABLE triggers nothing
			return max(position(was, owner), was.Since)
		}
		return position(was, owner)
	}
	tables := make(map[*target]bool)
	err := f.history.placeChanges(func(was *ddl.Table, owner ident.UserID) clock.Seq {
		seq := after(was, owner)
		if seq < clock.MaxSeq {
			tables[f.tables[was.ID]] = true
		}
		return seq
	})
	for last := (changeSpot{}); err == nil; {
		var spots []changeSpot
		spots, err = f.oldestChanges(tables, func(s changeSpot) bool {
			return s.compare(last) > 0 && s.seq > after(f.tables[s.table].was, s.owner)
		})
		if err == nil && len(spots) > 0 {
			last, err = spots[len(spots)-1], f.readChanges(spots, do)
		}
		if len(spots) < pendingAtOnce {
			break
		}
	}
	return err
}

// oldestChanges returns up to pendingAtOnce of the wanted changes, in order.
func (f *filling) oldestChanges(tables map[*target]bool, wanted func(changeSpot) bool) (
	spots []changeSpot, err error,
) {
	keepOldest := func() {
		slices.SortFunc(spots, changeSpot.compare)
		spots = spots[:min(len(spots), pendingAtOnce)]
	}
	for t := range tables {
		err := f.eachShard(t, func(in filledShard) error {
			return eachEntry(in.view, in.rows.Part, func(u ident.UserID, e table.Entry) error {
				if s := (changeSpot{e.Seq, t.was.ID, u}); wanted(s) {
					if spots = append(spots, s); len(spots) == 2*pendingAtOnce {
						keepOldest()
					}
				}
				return f.ctx.Err()
			})
		})
		if err != nil {
			return nil, err
		}
	}
	keepOldest()
	return spots, nil
}

func (f *filling) readChanges(spots []changeSpot, do func(*ddl.Table, *feed.Change) error) error {
	v, err := f.openView(f.ctx, f.allShards()...)
	if err != nil {
		return err
	}
	defer v.Release()
	for _, s := range spots {
		t := f.tables[s.table]
		p, err := restoredPartition(v, t.is, t.is.ShardIn(v.Layout(), s.owner))
		if err != nil {
			return err
		}
		c := feed.Change{Table: t.is, Owner: s.owner, Seq: s.seq}
		edited, err := c.Load(f.ctx, v, f.rowsIn(v, p), f.Catalog.Snapshot())
		if edited && err == nil {
			err = do(t.was, &c)
		}
		if err != nil {
			return err
		}
	}
	return remoteshard.CheckLocal(v)
}
