package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
)

// Settler returns what indexes appended text, so that a test need not wait for its schedule.
func (e *Engine) Settler() *fulltext.Settler { return e.settler }

// PackTextIndexes marks the indexes of release 0.4 as packed, as a periodic task would.
func (e *Engine) PackTextIndexes(ctx context.Context) error { return e.exec.PackTextIndexes(ctx) }

// StopPeriodicTasks leaves all periodic work to the test.
func (e *Engine) StopPeriodicTasks() { e.schedule.Close() }
