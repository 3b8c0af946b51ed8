package exec

import (
	"context"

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
		if feature := newSyntax(st.Node); feature != "" {
			if err := x.requireUpgrade(ctx, feature); err != nil {
				return err
			}
		}
	}
	return nil
}
