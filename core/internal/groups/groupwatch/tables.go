package groupwatch

import (
	"context"
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// VirtualShard is the shard of all live queries on system.groups. It stores nothing.
const VirtualShard ident.ShardID = math.MaxUint16

// The tables that these live queries follow. They have rows per owner, as the hub requires, and the
// ids of stored system tables, which no table of a user has.
var (
	// Members changes with a group's member documents.
	Members = followedTable(system.GroupMembers, catalog.KeptMembers)
	// groupsWithCounts changes with any column of a user's groups, and groupsWithoutCounts with any
	// column but members and admins. In a large group, these two change far more than the others.
	groupsWithCounts    = followedTable(system.Groups, catalog.KeptGroups)
	groupsWithoutCounts = followedTable(system.Groups, catalog.KeptJoined)
)

func followedTable(name system.Table, stored *catalog.Kept) *ddl.Table {
	all := catalog.SystemTables()
	t := *all[slices.IndexFunc(all, func(t *ddl.Table) bool { return system.Table(t.Name) == name })]
	t.ID, t.Kind = stored.Table().ID, ddl.UserTable
	return &t
}

// Groups returns the table to follow for a query that reads these columns of system.groups.
func Groups(columns []int) *ddl.Table {
	t := groupsWithCounts
	if slices.Contains(columns, t.Column("members")) || slices.Contains(columns, t.Column("admins")) {
		return t
	}
	return groupsWithoutCounts
}

// TableByID returns the followed table with an id, or nil if the id is of another table.
func TableByID(id ident.TableID) *ddl.Table {
	for _, t := range [...]*ddl.Table{Members, groupsWithCounts, groupsWithoutCounts} {
		if t.ID == id {
			return t
		}
	}
	return nil
}

// IsVirtual reports whether t is one of the tables that Groups returns.
func IsVirtual(t *ddl.Table) bool { return t == groupsWithCounts || t == groupsWithoutCounts }

// MemberRows returns one group's rows of system.group_members in a view, up to group.MaxListed.
func MemberRows(ctx context.Context, db *store.DB, v *store.View, g ident.GroupID) (
	[][]value.Value, error,
) {
	var all []group.Belongs
	members := catalog.KeptMembers.On(Members.ShardIn(v.Layout(), g.Owner())).Of(g.Owner())
	err := members.Each(db, v, func(decode func(any) error) error {
		if len(all) == group.MaxListed {
			return fault.New(fault.ResultTooLarge, "group %s has more than %d members, too many for "+
				"a live query; subscribe to the column members of system.groups instead", g, len(all))
		}
		all = append(all, group.Belongs{Group: g})
		if err := decode(&all[len(all)-1].Member); err != nil {
			return err
		}
		return fair.Yield(ctx)
	})
	return group.Rows(all), err
}

// source adds the followed tables and VirtualShard to a live.Source.
type source struct {
	live.Source
	watcher *Watcher
}

// Source returns a live.Source that also knows this package's tables.
func (w *Watcher) Source(inner live.Source) live.Source { return source{inner, w} }

// View implements live.Source.
func (s source) View(shard ident.ShardID) (*store.View, clock.Seq) {
	if shard != VirtualShard {
		return s.Source.View(shard)
	}
	return s.watcher.db.View(), clock.Seq(s.watcher.position.Load())
}

// Partition implements live.Source.
func (s source) Partition(t *ddl.Table, shard ident.ShardID) (store.Partition, bool) {
	if t != Members && !IsVirtual(t) {
		return s.Source.Partition(t, shard)
	}
	stored := catalog.KeptMembers.Table()
	if p, ok := s.Source.Partition(stored, shard); ok {
		return p, true
	}
	// The shard has no members yet, or is virtual. The system shard's partition is always empty.
	return s.Source.Partition(stored, ident.SystemShard)
}

// Shard implements live.Source.
func (s source) Shard(t *ddl.Table, u ident.UserID) ident.ShardID {
	if IsVirtual(t) {
		return VirtualShard
	}
	return s.Source.Shard(t, u)
}

// Covered implements live.Source.
func (s source) Covered(t *ddl.Table, shard ident.ShardID, u ident.UserID, cursor clock.Seq) error {
	switch {
	case IsVirtual(t):
		return fault.New(fault.CursorTooOld,
			"system.groups has no history; subscribe again without the from option")
	case t == Members:
		t = catalog.KeptMembers.Table()
	}
	return s.Source.Covered(t, shard, u, cursor)
}
