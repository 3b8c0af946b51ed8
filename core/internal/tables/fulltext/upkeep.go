package fulltext

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Schedule returns the settler's periodic tasks. declarePacked changes the definitions of indexes
// that are not packed yet, if the release gate allows it.
func (s *Settler) Schedule(declarePacked func(context.Context) error) []schedule.Entry {
	pack := func(effort Effort) func(context.Context) error {
		return func(ctx context.Context) error { return s.Pack(ctx, effort) }
	}
	convert := func(ctx context.Context) (err error) {
		if replica.Leads(s.Tables.Log, ident.SystemShard) {
			err = declarePacked(ctx)
		}
		return cmp.Or(err, s.Convert(ctx))
	}
	return []schedule.Entry{
		{Name: "index appended text", Times: schedule.Every(quietTime),
			Place: schedule.EveryNode, Run: s.Run},
		{Name: "find appended text to index", Times: schedule.Every(time.Hour), First: time.Minute,
			Place: schedule.ShardLeaders, Run: s.Sweep},
		{Name: "pack busy full-text indexes", Times: schedule.Every(quietTime),
			Place: schedule.EveryNode, Run: pack(PackBusy)},
		{Name: "pack quiet full-text indexes", Times: schedule.Every(5 * time.Minute),
			First: schedule.AtOnce, Place: schedule.EveryNode, Run: pack(PackAll)},
		{Name: "convert full-text indexes", Times: schedule.Every(30 * time.Second),
			Place: schedule.EveryNode, Run: convert},
	}
}

// bulkRows is the number of written rows after which packing does not wait for its schedule.
const bulkRows = 4096

// CountWrite records that a row gets a recent entry. s may be nil.
func (s *Settler) CountWrite() {
	if s != nil && s.written.Add(1)%bulkRows == 0 {
		select {
		case s.bulkLoad() <- struct{}{}:
		default:
		}
	}
}

func (s *Settler) bulkLoad() chan struct{} {
	s.makeBulk.Do(func() { s.bulk = make(chan struct{}, 1) })
	return s.bulk
}

// PackBulkLoads packs while many rows are being written, until ctx ends. A search reads all recent
// entries of its owner, and a load adds 100,000 between two scheduled runs.
func (s *Settler) PackBulkLoads(ctx context.Context) {
	for {
		select {
		case <-s.bulkLoad():
			_ = s.Pack(ctx, PackBusy) // the scheduled run repeats it, and reports the error
		case <-ctx.Done():
			return
		}
	}
}

// eachOwner calls f with groups of the owners who have entries under a number. It returns the first
// error, but continues with the others.
func (in shardIndex) eachOwner(
	ctx context.Context, space ident.IndexID, f func([]ident.UserID) error,
) (failed error) {
	var owners []ident.UserID
	for from := []byte(nil); ctx.Err() == nil; {
		v := in.Tables.DB.View()
		owner, next, err := NextOwner(v, in.part, space, from)
		if v.Release(); err != nil || next == nil {
			return cmp.Or(failed, err, f(owners))
		}
		if owners, from = append(owners, owner), next; len(owners) == ownersAtOnce {
			owners, failed = nil, cmp.Or(failed, f(owners))
		}
	}
	return ctx.Err()
}

// Sweep is like Run for all owners: it finds the rows that became pending before a restart, a
// restore or a change of leader. It then packs with the greatest effort.
func (s *Settler) Sweep(ctx context.Context) error {
	err := s.eachIndex(ctx, func(in shardIndex) error {
		return in.eachOwner(ctx, in.index.PendingEntry().Index, func(owners []ident.UserID) error {
			var failed error
			for _, owner := range owners {
				done, err := s.settle(ctx, in.table, owner)
				if failed = cmp.Or(failed, err); !done {
					s.Note(in.table.ID, owner)
				}
			}
			return failed
		})
	})
	return cmp.Or(err, s.Pack(ctx, Purge))
}

// Convert packs the loose entries of converted indexes. A shard that has none left records that as
// the completion of the index's recent entries.
func (s *Settler) Convert(ctx context.Context) error {
	return s.eachIndex(ctx, func(in shardIndex) error {
		if !in.index.Converted {
			return nil
		}
		v, mark := s.Tables.DB.View(), textblock.RecentIndex(in.index.ID)
		done, err := table.Table{Part: in.part}.IndexComplete(v, mark)
		fenced, unknown := in.isFenced(v)
		if v.Release(); done || !fenced || err != nil {
			return cmp.Or(err, unknown)
		}
		done = true
		err = in.eachOwner(ctx, in.index.ID, func(owners []ident.UserID) error {
			complete, err := in.pack(ctx, owners, false)
			done = done && complete
			return err
		})
		if !done || err != nil {
			return err
		}
		out, err := replica.Propose(ctx, s.Tables.Log, &command.Command{Shard: in.shard,
			Clock: s.Tables.Clock.Now(), Indexes: []command.Index{{Table: in.table.ID, Index: mark}}})
		if err = cmp.Or(err, out.Err); err == nil && s.Logger != nil {
			s.Logger.Info("converted a full-text index", "table", in.table.FullName(),
				"index", in.index.Name, "shard", in.shard)
		}
		return err
	})
}

// PurgeOwner removes the words and keys of an owner's earlier rows from all packed indexes, on the
// leader of the owner's shard. REQUIRES: UseNodes was called.
func (s *Settler) PurgeOwner(ctx context.Context, owner ident.UserID) error {
	if !slices.ContainsFunc(s.Catalog.Snapshot().All(), HasPacked) {
		return nil
	}
	_, err := s.purgeOnLeader.List(ctx, []ident.ShardID{s.Tables.DB.Layout().Of(owner)}, owner)
	return err
}

// HasPacked reports whether a table has a packed full-text index.
func HasPacked(t *ddl.Table) bool {
	return slices.ContainsFunc(t.Indexes, func(x ddl.Index) bool { return x.Packed })
}

func (s *Settler) purgeHere(
	ctx context.Context, shard ident.ShardID, owner ident.UserID, _ func(struct{}) error,
) error {
	if err := s.Tables.Log.Barrier(ctx, shard); err != nil {
		return err
	}
	isShard := func(other ident.ShardID) bool { return other == shard }
	return s.eachIndexIn(ctx, isShard, func(in shardIndex) error {
		if !in.index.Packed {
			return nil
		}
		if complete, err := in.pack(ctx, []ident.UserID{owner}, true); complete || err != nil {
			return err
		}
		return fault.New(fault.TransactionConflict,
			"the table changed while old words were removed; try again")
	})
}
