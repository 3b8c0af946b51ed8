package backup

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// requireGroupPayers refuses to restore groups that pay for themselves, until CLUSTER UPGRADE. The
// previous release would charge them to their creators, and drop the option.
func (r *restoring) requireGroupPayers(ctx context.Context) error {
	if r.Scope != (Scope{}) || upgrade.Release06.IsStored(r.DB) {
		return nil
	}
	groups, err := decodeDocs[group.Group](r.chain, catalog.KeptGroups, hasOwner)
	if err != nil {
		return err
	}
	for _, g := range groups {
		if g.value.SelfPaying && g.value.Dropped == nil {
			return upgrade.Release06.Require(ctx, r.Tables, "the backup's groups that pay for themselves")
		}
	}
	return nil
}
