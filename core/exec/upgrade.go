package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// requireUpgrade refuses a feature while the cluster may have nodes of release 0.2.
func (x *Executor) requireUpgrade(ctx context.Context, feature string) error {
	if x.owners.Upgraded.Require(feature) == nil {
		return nil
	}
	// This node may not have applied a CLUSTER UPGRADE that was just answered.
	if err := x.Reader.Log.Barrier(ctx, ident.SystemShard); err != nil {
		return err
	}
	return x.owners.Upgraded.Require(feature)
}
