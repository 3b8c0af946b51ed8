package plan

import "github.com/kalamdb/kalamdb-go/sql/internal/syntax"

// Summarize returns the summary of a SQL text, whose size the caller must have limited. It is for
// KalamDB's own modules, and its result is not a stable API.
func Summarize(sql string) *syntax.Summary { return syntax.Summarize(sql) }
