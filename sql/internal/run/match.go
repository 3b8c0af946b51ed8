package run

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Scorer returns a function that computes MATCH for a row, from the call's arguments after the
// query.
func (x *Execution) Scorer(m *expr.Match, query string) func(row []value.Value) float64 {
	return x.Sources[m.Table].Search(&x.Frame, m, query).Score
}

// matchStep describes a scan of the rows that a word search finds.
func (e *explainer) matchStep(op *rel.Scan) result.Step {
	step := result.Step{Table: op.Table.Def.FullName(), Access: result.AccessRange,
		Key: op.Match.Match().Index.Name, Range: e.format(op.Match)}
	step.Text = "Word search in " + step.Table + " by " + step.Key + ": " + step.Range
	if op.ByScore {
		step.Text += ", best first"
	} else if op.Reverse {
		step.Text += ", backward"
	}
	var filters []*expr.Expr
	for _, c := range op.Filters {
		// WHERE MATCH ... is bound as MATCH ... <> 0, which the search implies.
		if c.Op != expr.OpCompare || c.Cmp != expr.Ne || c.Args[0] != op.Match {
			filters = append(filters, c)
		} else if !e.redacted && e.format(c.Args[1]) != "0" {
			filters = append(filters, c)
		}
	}
	if filters != nil {
		step.Text += ", filter " + strings.ReplaceAll(e.list(filters, " AND "), op.Table.Alias+".", "")
	}
	return step
}
