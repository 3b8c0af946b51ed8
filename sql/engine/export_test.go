package engine

import (
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// NewWithout returns an engine that does not take some shortcuts.
func NewWithout(s expr.Shortcuts) *Engine {
	e := New(Options{})
	e.without = s
	return e
}

// CachedBytes returns the memory that the cached texts and plans count for.
func (e *Engine) CachedBytes() int { return e.texts.Bytes() + e.plans.Bytes() }
