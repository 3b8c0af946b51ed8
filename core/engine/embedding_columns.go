package engine

import "github.com/kalamdb/kalamdb-go/core/internal/integrations/embedfill"

// newFiller returns the task that fills the columns with EMBED.
func (e *Engine) newFiller() *embedfill.Filler {
	return embedfill.New(embedfill.Dependencies{
		Tables: e.tables, Machine: e.machine, Catalog: e.catalog, Cold: e.cold, Models: e.models,
		CallsPerHour: e.models.CallsPerHour(), Account: e.auth.Target, TryCommit: e.exec.TryCommit,
		Logger: e.opts.Logger,
	})
}
