package procedurestmt

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func textColumns(names ...string) []result.Column {
	columns := make([]result.Column, len(names))
	for i, name := range names {
		columns[i] = result.Column{Name: name, Kind: value.Text}
	}
	return columns
}

// list is SHOW PROCEDURES. A user sees those that have a grant, without their definers.
func (p *Parts) list(ctx context.Context, c *statement.Call, n *ast.ShowProcedures) (
	*statement.Answer, error,
) {
	if _, ok := c.Rights().Catalog.Namespace(n.Namespace); !ok && n.Namespace != "" {
		return nil, statement.NoNamespace(n.Namespace)
	}
	v := p.Tables.DB.View()
	defer v.Release()
	var rows [][]value.Value
	err := catalog.KeptProcedures.Each(p.Tables.DB, v, func(decode func(any) error) error {
		var d procedure.Definition
		if err := decode(&d); err != nil {
			return err
		}
		isUser := c.ID.Role == ident.RoleUser
		if n.Namespace != "" && d.Namespace != n.Namespace || isUser && len(d.Grants) == 0 {
			return nil
		}
		program, err := d.Compile()
		if err != nil {
			return err
		}
		security := "DEFINER"
		if program.Invoker {
			security = "INVOKER"
		}
		if isUser {
			d.By = ""
		}
		types, err := p.typesOf(ctx, c, &d, &program)
		if err != nil {
			return err
		}
		rows = append(rows, []value.Value{
			result.Text(d.FullName()), result.Text(program.Signature()), result.Text(security),
			result.TextOrNull(d.By), result.Text(strings.Join(d.Grants, ", ")), result.Time(d.DefinedAt()),
			types,
		})
		return ctx.Err()
	})
	if err != nil {
		return nil, err
	}
	columns := append(textColumns("name", "parameters", "security", "definer", "grantees"),
		result.Column{Name: "defined_at", Kind: value.Timestamp},
		result.Column{Name: "types", Kind: value.JSON})
	return &statement.Answer{Columns: columns, Rows: result.Given(rows)}, nil
}

func (p *Parts) existing(c *statement.Call, ref ast.ProcedureRef) (*stored, error) {
	d, err := p.read(c, ref)
	if err == nil && d.seq == 0 {
		return nil, procedure.NotFound(d.FullName())
	}
	return d, err
}

// showCreate returns statements that create the procedure and its grants again.
func (p *Parts) showCreate(_ context.Context, c *statement.Call, n *ast.ShowProcedure) (
	*statement.Answer, error,
) {
	d, err := p.existing(c, n.ProcedureRef)
	if err != nil {
		return nil, err
	}
	text := d.Statement()
	if len(d.Grants) > 0 {
		text += ";\nGRANT EXECUTE ON PROCEDURE " + d.SQLName() + " TO " + strings.Join(d.Grants, ", ")
	}
	return &statement.Answer{
		Columns: textColumns("procedure_name", "create_procedure"),
		Rows:    result.Given([][]value.Value{{result.Text(d.Name), result.Text(text)}}),
	}, nil
}

func (p *Parts) showGrants(_ context.Context, c *statement.Call, n *ast.ShowProcedure) (
	*statement.Answer, error,
) {
	d, err := p.existing(c, n.ProcedureRef)
	if err != nil {
		return nil, err
	}
	var rows [][]value.Value
	for _, grantee := range d.Grants {
		rows = append(rows, []value.Value{result.Text(grantee), result.Text("EXECUTE")})
	}
	return &statement.Answer{Columns: textColumns("grantee", "privilege"), Rows: result.Given(rows)},
		nil
}
