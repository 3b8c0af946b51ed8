package engine

import "github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"

// Settler returns what indexes appended text, so that a test need not wait for its schedule.
func (e *Engine) Settler() *fulltext.Settler { return e.settler }
