package schema

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// admitFlushPolicy refuses a policy that the previous release would ignore.
func (s *steps) admitFlushPolicy(ctx context.Context, t *ddl.Table) error {
	if !t.Flush.HasKeep {
		return nil
	}
	return upgrade.Release05.Require(ctx, s.Tables, "keep in FLUSH_POLICY")
}
