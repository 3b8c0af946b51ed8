package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// checkForwarding refuses statements that a node of release 0.2 would misread, while the cluster
// may have one. The node that runs a statement checks this too, but only if it has this release.
func (x *Executor) checkForwarding(ctx context.Context, stmts []dialect.Statement) error {
	for i := range stmts {
		st := &stmts[i]
		if st.Kind == dialect.ClusterUpgrade {
			return nil
		}
		newSyntax := x.row(st).NewSyntax
		if newSyntax == nil {
			continue
		}
		feature := newSyntax(st.Node)
		if feature == "" || x.owners.Upgraded.Require(feature) == nil {
			continue
		}
		// This node may not have applied a CLUSTER UPGRADE that was just answered.
		if err := x.Reader.Log.Barrier(ctx, ident.SystemShard); err != nil {
			return err
		}
		if err := x.owners.Upgraded.Require(feature); err != nil {
			return err
		}
	}
	return nil
}
