package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// checkStoredHints refuses to store SQL that a node of the previous release could not parse.
func (r *run) checkStoredHints(ctx context.Context) error {
	if !plan.Summarize(r.st.Text).HasHintsOf05() {
		return nil
	}
	return upgrade.Release05.Require(ctx, r.x.Reader.Tables, "this form of index hint")
}
