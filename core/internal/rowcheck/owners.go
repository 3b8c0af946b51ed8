package rowcheck

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// ownerSearch asks whether a table has rows of groups, or else of users.
type ownerSearch struct {
	Table  ident.TableID `json:"table"`
	Groups bool          `json:"groups"`
}

// HasExcludedRows reports whether t has rows of the kind of owner that its option OWNERS excludes.
//
// REQUIRES: t.Owners != ddl.BothOwners
func (v *Verifier) HasExcludedRows(ctx context.Context, t *ddl.Table) (bool, error) {
	search := ownerSearch{Table: t.ID, Groups: t.Owners == ddl.UserOwners}
	err := v.ownerSearches.Each(ctx, t.ShardsIn(v.DB.Layout()), search,
		func(ident.ShardID, struct{}) error { return errFound })
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

// searchOwners emits once if a shard that this node leads has such a row.
func (v *Verifier) searchOwners(
	ctx context.Context, shard ident.ShardID, search ownerSearch, emit func(struct{}) error,
) error {
	if err := v.Log.Barrier(ctx, shard); err != nil {
		return err
	}
	t, ok := v.Catalog.Snapshot().TableByID(search.Table)
	if !ok {
		return nil
	}
	part, ok := v.DB.Partition(t.Partition(shard))
	if !ok {
		return nil
	}
	s := &shardScan{rows: table.Table{Part: part}, expired: clock.ExpiredBelow(v.Clock.Time(), t.TTL)}
	s.next, s.end = row.RowSpace()
	// The keys of groups begin with a mark that sorts before every user id.
	firstUser := row.PrefixEnd([]byte(string(s.next) + string(ident.GroupID("").Owner())))
	if search.Groups {
		s.end = firstUser
	} else {
		s.next = firstUser
	}
	for s.next != nil {
		if err := ctx.Err(); err != nil {
			return fault.From(err)
		}
		view := v.DB.View()
		owners, err := s.nextKeys(view)
		view.Release()
		if err != nil {
			return err
		}
		if len(owners) > 0 {
			return emit(struct{}{})
		}
	}
	return nil
}
