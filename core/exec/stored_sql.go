package exec

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// checkStoredSQL refuses to store SQL that a node of the previous release could not parse.
func (r *run) checkStoredSQL(ctx context.Context) error {
	summary := plan.Summarize(r.st.Text)
	if summary.Calls("TRY_EMBED") {
		return upgrade.Release05.Require(ctx, r.x.Reader.Tables, "TRY_EMBED")
	}
	if !summary.HasHintsOf05() {
		return nil
	}
	return upgrade.Release05.Require(ctx, r.x.Reader.Tables, "this form of index hint")
}
