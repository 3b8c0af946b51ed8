package webhookstmt

import (
	"cmp"
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func listColumns() []result.Column {
	return []result.Column{
		{Name: "name", Kind: value.Text}, {Name: "verify", Kind: value.Text},
		{Name: "procedure", Kind: value.Text}, {Name: "created_by", Kind: value.Text},
		{Name: "created", Kind: value.Timestamp}, {Name: "problem", Kind: value.Text},
		{Name: "handled", Kind: value.Int64}, {Name: "duplicates", Kind: value.Int64},
		{Name: "refused", Kind: value.Int64}, {Name: "failed", Kind: value.Int64},
		{Name: "last_refusal", Kind: value.Text}, {Name: "last_refusal_at", Kind: value.Timestamp},
		{Name: "last_failure", Kind: value.Text}, {Name: "last_failure_at", Kind: value.Timestamp},
	}
}

// list is SHOW WEBHOOKS.
func (p *Parts) list(ctx context.Context, _ *statement.Call, _ *ast.ShowWebhooks) (
	*statement.Answer, error,
) {
	all, err := webhook.All(p.Tables.DB)
	if err != nil {
		return nil, err
	}
	var rows [][]value.Value
	for i, s := range p.Receiver.Stats(ctx, all) {
		d := &all[i]
		row := []value.Value{
			result.Text(d.Name), result.Text(d.Verify), result.Text(d.ProcedureName()),
			result.TextOrNull(d.By), result.Time(d.Created), result.TextOrNull(p.problem(ctx, d)),
			value.NewBigInt(s.Handled), value.NewBigInt(s.Duplicates), value.NewBigInt(s.Refused),
			value.NewBigInt(s.Failed),
		}
		for _, last := range []webhook.Incident{s.LastRefusal, s.LastFailure} {
			if last.Cause == "" {
				row = append(row, value.NullValue, value.NullValue)
			} else {
				row = append(row, result.Text(last.Cause), result.Time(last.At))
			}
		}
		rows = append(rows, row)
	}
	return &statement.Answer{Columns: listColumns(), Rows: result.Given(rows)}, nil
}

// problem returns why every new event would fail, or "".
func (p *Parts) problem(ctx context.Context, d *webhook.Definition) string {
	called, err := p.callableProcedure(d)
	if err == nil {
		err = p.checkSteps(ctx, d, called)
	}
	err = cmp.Or(err, p.Receiver.CheckSecret(d),
		webhook.CheckEventsTable(p.Schema.Catalog.Snapshot(), d.Namespace))
	if err == nil {
		return ""
	}
	return fault.From(err).Message
}

// storedBinder is implemented by a query engine that can check stored SQL without running it.
type storedBinder interface {
	BindStored(context.Context, *catalog.Snapshot, ident.NamespaceID, string) dependant.Binding
}

// checkSteps returns an error if the webhook's procedure does not fit the present tables.
func (p *Parts) checkSteps(ctx context.Context, d *webhook.Definition, called *procedure.Procedure,
) error {
	binder, ok := p.Schema.Checks.(storedBinder)
	if !ok {
		return nil
	}
	tables := p.Schema.Catalog.Snapshot()
	return d.CheckSteps(called.Definition.Bind(tables,
		func(ns ident.NamespaceID, sql string) dependant.Binding {
			return binder.BindStored(ctx, tables, ns, sql)
		}))
}
