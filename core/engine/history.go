package engine

// KeepsHistory reports whether any table has the option HISTORY. If not, nothing can be undone.
func (e *Engine) KeepsHistory() bool { return e.catalog.Snapshot().LongestHistory() > 0 }

// AcceptsLabels returns true.
//
// Deprecated: all callers can write with a label.
func (e *Engine) AcceptsLabels() bool { return true }
