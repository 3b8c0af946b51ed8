package modelstmt

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// list is SHOW MODELS. Only a dba gets more than the first column.
func (p *Parts) list(ctx context.Context, c *statement.Call, _ *ast.ShowModels) (
	*statement.Answer, error,
) {
	all, err := model.All(p.Tables.DB)
	if err != nil {
		return nil, err
	}
	columns := []result.Column{
		{Name: "model", Kind: value.Text}, {Name: "api", Kind: value.Text},
		{Name: "url", Kind: value.Text}, {Name: "name", Kind: value.Text},
		{Name: "has_secret", Kind: value.Bool}, {Name: "dimensions", Kind: value.Int64},
		{Name: "max_tokens", Kind: value.Int64}, {Name: "options", Kind: value.Text},
		{Name: "grants", Kind: value.Text}, {Name: "changed_by", Kind: value.Text},
		{Name: "changed", Kind: value.Timestamp}, {Name: "daily_tokens", Kind: value.Int64},
		{Name: "tokens_today", Kind: value.Int64}, {Name: "headers", Kind: value.Text},
		{Name: "query", Kind: value.Text},
		{Name: "problem", Kind: value.Text}, // the doctor of every release reads the last column
	}
	manages := c.ID.As == "" && access.Manages(c.ID.Role)
	if !manages {
		columns = columns[:1]
	}
	var rows [][]value.Value
	for i := range all {
		if d := &all[i]; manages {
			rows = append(rows, p.row(ctx, d))
		} else if d.Admits(model.Caller{Rights: c.ID}) {
			rows = append(rows, []value.Value{result.Text(d.Name)})
		}
	}
	if manages {
		rows = append(rows, p.missingRows(all, len(columns))...)
	}
	// Programs may read the released columns by position, so the later ones appear only when in use.
	if manages && !slices.ContainsFunc(all, usesLaterColumns) {
		const first = 11
		end := len(columns) - 1
		columns = slices.Delete(columns, first, end)
		for i := range rows {
			rows[i] = slices.Delete(rows[i], first, end)
		}
	}
	return &statement.Answer{Columns: columns, Rows: result.Given(rows)}, nil
}

func usesLaterColumns(d model.Definition) bool {
	return d.DailyTokens > 0 || d.Headers != "" || d.Query != ""
}

// missingRows returns a row with only a name and a problem for each model that doesn't exist
// although an embedding column waits for it, as after the restore of a namespace.
func (p *Parts) missingRows(all []model.Definition, width int) (rows [][]value.Value) {
	problems := p.Service.Filling().Problems
	for _, name := range slices.Sorted(maps.Keys(problems)) {
		if slices.ContainsFunc(all, func(d model.Definition) bool { return d.Name == name }) {
			continue
		}
		row := slices.Repeat([]value.Value{value.NullValue}, width)
		row[0], row[width-1] = result.Text(name), result.Text(problems[name])
		rows = append(rows, row)
	}
	return rows
}

func (p *Parts) row(ctx context.Context, d *model.Definition) []value.Value {
	problem, today := value.NullValue, value.NullValue
	if err := p.Service.Check(d); err != nil {
		problem = result.Text(fault.From(err).Message)
	} else if text := p.Service.Filling().Problems[d.Name]; text != "" {
		problem = result.Text(text)
	}
	if d.DailyTokens > 0 {
		if n, err := p.Service.TokensToday(ctx, d.Name); err != nil {
			problem = result.Text("its cap can't be checked: " + fault.From(err).Message)
		} else {
			today = value.NewBigInt(n)
		}
	}
	return []value.Value{
		result.Text(d.Name), result.Text(d.API), result.Text(d.URL), result.Text(d.RemoteName),
		value.NewBool(d.Sealed != nil), countOrNull(d.Dimensions), countOrNull(d.MaxTokens),
		result.TextOrNull(d.Options), result.TextOrNull(strings.Join(d.Grants, ", ")),
		result.TextOrNull(d.By), result.Time(d.Changed), countOrNull(d.DailyTokens), today,
		result.TextOrNull(d.Headers), result.TextOrNull(d.Query), problem,
	}
}

func countOrNull(n int) value.Value {
	if n == 0 {
		return value.NullValue
	}
	return value.NewBigInt(int64(n))
}
