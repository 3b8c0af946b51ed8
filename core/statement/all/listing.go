package all

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/listing"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// systemRows gives the rows of system tables to who has rights. Few statements ask for any, so
// nothing is made before.
type systemRows struct {
	x      *Executor
	rights *access.Rights
	state  *reading.State
}

func (x *Executor) system(rights *access.Rights, s *reading.State) result.SystemRows {
	return &systemRows{x, rights, s}
}

// SystemRows implements result.SystemRows.
func (s *systemRows) SystemRows(ctx context.Context, t system.Table) ([][]value.Value, error) {
	if t == system.Transactions {
		return s.x.Transactions(s.rights.ID), nil
	}
	return s.rows().SystemRows(ctx, t)
}

// ModelUsage returns the rows of system.model_usage for a user and some days, or all for "".
func (s *systemRows) ModelUsage(ctx context.Context, user, first, last string) (
	[][]value.Value, error,
) {
	if s.x.Models == nil {
		return nil, nil
	}
	return s.x.Models.UsageRows(ctx, s.rights.ID, user, first, last)
}

// MembersOf returns the rows of system.group_members for one group.
func (s *systemRows) MembersOf(ctx context.Context, group string) ([][]value.Value, error) {
	return s.rows().MembersOf(ctx, group)
}

func (s *systemRows) rows() *listing.Rows {
	return s.x.listing.For(listing.Viewer{
		ID: s.rights.ID, Rights: s.rights, Catalog: s.state.Catalog, View: s.state.View,
		Engine: s.x.SQL,
	})
}
