package engine

import "github.com/kalamdb/kalamdb-go/sql/plan"

// WrapQueryEngine replaces the query engine with what wrap returns. No statement may be running.
func (e *Engine) WrapQueryEngine(wrap func(plan.Engine) plan.Engine) { e.exec.SQL = wrap(e.exec.SQL) }
