package cold

import (
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/manifest"
)

// Tables returns the tables whose rows may go cold.
func (t *Tier) Tables() []*ddl.Table {
	return slices.DeleteFunc(t.Catalog.Snapshot().All(), func(def *ddl.Table) bool {
		return def.State != ddl.Ready || !def.HasColdTier()
	})
}

// FlushTable moves the hot rows of a table to the cold tier: those of a user, or of all
// for "".
func (t *Tier) FlushTable(
	ctx context.Context, ns ident.NamespaceID, name ident.TableName, u ident.UserID,
) (sum Report, err error) {
	err = t.eachShard(ns, name, u, func(def *ddl.Table, s ident.ShardID) error {
		users := []ident.UserID{u}
		if def.PerUser() && u == "" {
			users = nil
			err := t.EachHot(ctx, def, s, func(h Hot) error {
				users = append(users, h.User)
				return nil
			})
			if err != nil {
				return err
			}
		}
		for _, user := range users {
			r, err := t.Rewrite(ctx, def.ID, s, user, Which{Hot: true}, nil)
			if sum.Add(r); err != nil {
				return err
			}
		}
		return nil
	})
	return sum, err
}

// CompactTable rewrites all segments of a user's rows of a table into as few as they
// fit in; u is "" for a shared table.
func (t *Tier) CompactTable(
	ctx context.Context, ns ident.NamespaceID, name ident.TableName, u ident.UserID,
) (sum Report, err error) {
	err = t.eachShard(ns, name, u, func(def *ddl.Table, s ident.ShardID) error {
		part, ok := t.DB.Partition(def.Partition(s))
		if !ok {
			return nil
		}
		v := t.DB.View()
		defer v.Release()
		var all []ident.SegmentID
		err := manifest.Of(v, part, u, func(g *manifest.Entry) error {
			if g.State == manifest.There {
				all = append(all, g.ID)
			}
			return nil
		})
		if err != nil || len(all) == 0 {
			return err
		}
		sum, err = t.Rewrite(ctx, def.ID, s, u, Which{Segments: all}, nil)
		return err
	})
	return sum, err
}

// SweepTable takes away the files of a table that nothing points to, and returns
// how many.
func (t *Tier) SweepTable(ctx context.Context, ns ident.NamespaceID, name ident.TableName) (
	deleted int, err error,
) {
	err = t.eachShard(ns, name, "", func(def *ddl.Table, s ident.ShardID) error {
		for {
			n, more, err := t.Sweep(ctx, def, s)
			if deleted += n; err != nil || !more {
				return err
			}
		}
	})
	return deleted, err
}

// eachShard calls f with a table and the shard of a user, or every one for "".
func (t *Tier) eachShard(ns ident.NamespaceID, name ident.TableName, u ident.UserID,
	f func(def *ddl.Table, s ident.ShardID) error,
) error {
	def, err := t.Catalog.Snapshot().Table(ns, string(name))
	if err != nil {
		return err
	}
	shards := def.ShardsIn(t.DB.Layout())
	if u != "" {
		shards = []ident.ShardID{def.ShardIn(t.DB.Layout(), u)}
	}
	for _, s := range shards {
		if err := f(def, s); err != nil {
			return err
		}
	}
	return nil
}
