package engine

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
)

// raiseBarrier shuts out the releases that this one can't share data with. In a cluster,
// member.Self has already checked that no node runs one.
func (e *Engine) raiseBarrier(ctx context.Context) error {
	return upgrade.Start(ctx, e.tables, cmp.Or(e.self.Reads, command.MaxVersion()), e.opts.Logger)
}

// Features returns the fields of requests that clients may send, as in wire.HealthResponse.
func (e *Engine) Features() []string { return []string{wire.FeatureDryRun, wire.FeatureLabel} }
