package rowcheck

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// ownerSearch asks whether a table has rows of groups, or else of users. If Except is set, it
// asks for the rows of any owner but that one.
type ownerSearch struct {
	Table  ident.TableID `json:"table"`
	Groups bool          `json:"groups"`
	Except ident.UserID  `json:"except,omitempty"`
	// SkipDropped leaves out dropped users and groups.
	SkipDropped bool `json:"skip_dropped,omitempty"`
}

// HasExcludedRows reports whether t has rows of the kind of owner that its option OWNERS excludes.
//
// REQUIRES: t.Owners != ddl.BothOwners
func (v *Verifier) HasExcludedRows(ctx context.Context, t *ddl.Table) (bool, error) {
	return v.hasRows(ctx, t, ownerSearch{Table: t.ID, Groups: t.Owners == ddl.UserOwners})
}

// HasRows reports whether t has any row.
func (v *Verifier) HasRows(ctx context.Context, t *ddl.Table) (bool, error) {
	return v.hasRows(ctx, t, ownerSearch{Table: t.ID, Except: principal.Visitor}) // who has none
}

// HasRowsOfOthers reports whether t has rows that belong to a user or group other than owner.
//
// REQUIRES: t.PerUser()
func (v *Verifier) HasRowsOfOthers(ctx context.Context, t *ddl.Table, owner ident.UserID) (
	bool, error,
) {
	return v.hasRows(ctx, t, ownerSearch{Table: t.ID, Except: owner})
}

// HasRowsOfActiveOthers is HasRowsOfOthers without the rows of dropped users and groups.
func (v *Verifier) HasRowsOfActiveOthers(ctx context.Context, t *ddl.Table, owner ident.UserID) (
	bool, error,
) {
	return v.hasRows(ctx, t, ownerSearch{Table: t.ID, Except: owner, SkipDropped: true})
}

func (v *Verifier) hasRows(ctx context.Context, t *ddl.Table, search ownerSearch) (bool, error) {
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
	s := &shardScan{rows: table.Table{Part: part}}
	s.expired = v.Guard.ExpiredBelow(v.Clock.Time(), t.TTL)
	for _, keys := range search.ranges() {
		for s.next, s.end = keys.Lo, keys.Hi; s.next != nil; {
			if err := ctx.Err(); err != nil {
				return fault.From(err)
			}
			view := v.DB.View()
			owners, err := s.nextKeys(view)
			view.Release()
			if err != nil {
				return err
			}
			for _, o := range owners {
				if dropped, err := v.IsDropped(o.owner); err != nil {
					return err
				} else if !dropped || !search.SkipDropped {
					return emit(struct{}{})
				}
			}
		}
	}
	return nil
}

// ranges returns the keys of the rows that are searched for.
func (s ownerSearch) ranges() []store.Range {
	lo, hi := row.RowSpace()
	if s.Except != "" {
		own := row.UserPrefix(s.Except, 0)
		return []store.Range{{Lo: lo, Hi: own}, {Lo: row.PrefixEnd(own), Hi: hi}}
	}
	// The keys of groups begin with a mark that sorts before every user id.
	firstUser := row.PrefixEnd([]byte(string(lo) + string(ident.GroupID("").Owner())))
	if s.Groups {
		return []store.Range{{Lo: lo, Hi: firstUser}}
	}
	return []store.Range{{Lo: firstUser, Hi: hi}}
}
