// Package explain has EXPLAIN, for statements and live queries.
package explain

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Statements returns the statement. hub knows what live queries cost.
func Statements(hub *live.Hub) statement.Table {
	e := &explainer{hub}
	return statement.Table{dialect.Explain: {Run: statement.Run(e.explain)}}
}

type explainer struct{ hub *live.Hub }

// columns are a line of the plan and, of a line that reads a table, which and how.
var columns = []result.Column{
	{Name: "plan", Kind: value.Text, NotNull: true},
	{Name: "table_name", Kind: value.Text}, {Name: "access", Kind: value.Text},
	{Name: "key_name", Kind: value.Text}, {Name: "key_range", Kind: value.Text},
}

// explain tells how a SELECT is run, with the rights of running it.
func (e *explainer) explain(ctx context.Context, c *statement.Call, n *ast.Explain) (
	*statement.Answer, error,
) {
	if n.Live {
		answer, err := e.live(ctx, c, n.Query)
		return answer, statement.Moved(err, n.Offset)
	}
	steps, err := c.Explain(ctx, n.Query, n.Analyze)
	if err != nil {
		return nil, statement.Moved(err, n.Offset)
	}
	if n.JSON {
		return asJSON(steps)
	}
	rows := make([][]value.Value, len(steps))
	for i, s := range steps {
		rows[i] = []value.Value{
			value.NewText(strings.Repeat("  ", s.Depth) + s.Text), result.TextOrNull(s.Table),
			result.TextOrNull(s.Access), result.TextOrNull(s.Key), result.TextOrNull(s.Range),
		}
	}
	return &statement.Answer{Columns: columns, Rows: result.Given(rows)}, nil
}

// jsonStep has the columns of a line of the plan, and its depth instead of the indentation.
type jsonStep struct {
	Depth  int           `json:"depth"`
	Text   string        `json:"plan"`
	Table  string        `json:"table_name,omitempty"`
	Access result.Access `json:"access,omitempty"`
	Key    string        `json:"key_name,omitempty"`
	Range  string        `json:"key_range,omitempty"`
}

// asJSON returns the plan as one value. As in MySQL it is text, in a column named EXPLAIN.
func asJSON(steps []result.Step) (*statement.Answer, error) {
	list := make([]jsonStep, len(steps))
	for i, s := range steps {
		list[i] = jsonStep(s)
	}
	text, err := json.MarshalIndent(map[string]any{"steps": list}, "", "  ")
	if err != nil {
		return nil, err
	}
	return &statement.Answer{
		Columns: []result.Column{{Name: "EXPLAIN", Kind: value.Text, NotNull: true}},
		Rows:    result.Given([][]value.Value{{value.NewText(string(text))}}),
	}, nil
}
