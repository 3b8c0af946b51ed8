package importer

import (
	"context"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/internal/tablescan"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// tableRows reads the caller's rows of a table of the same server.
type tableRows struct {
	ctx     context.Context
	client  *client.Client
	name    string
	layout  *tablescan.Layout
	names   []string
	scanner *tablescan.Scanner
	rec     record
}

// openTable makes Options.FromTable the source.
func (j *job) openTable(ctx context.Context) error {
	name := j.FromTable
	parts := sqltext.NameParts(name)
	if len(parts) != 2 {
		return fault.New(fault.InvalidParameter, "%q is not a table name such as old.notes", name)
	}
	id, err := tableID(ctx, j.Client, &Options{Table: name})
	if err != nil {
		return err
	}
	if id != "" && id == j.table.id {
		return fault.New(fault.InvalidParameter, "cannot import %s into itself; create another table",
			name)
	}
	layout, err := tablescan.Describe(ctx, j.Client, name)
	if err != nil {
		return err
	}
	t := &tableRows{ctx: ctx, client: j.Client, name: name, layout: layout}
	for _, c := range layout.Columns {
		t.names = append(t.names, c.Name)
	}
	j.name, j.source = name, t
	return t.rewind()
}

func (t *tableRows) fields() []string { return t.names }
func (t *tableRows) unit() string     { return "row" }
func (t *tableRows) head() []byte     { return headCSV(t.names) }

func (t *tableRows) rewind() error {
	t.scanner, t.rec.line = t.layout.Scan(t.client, t.name), 0
	return nil
}

func (t *tableRows) next() (*record, error) {
	row, err := t.scanner.Next(t.ctx)
	if err != nil {
		return nil, err
	}
	t.rec.line, t.rec.cells = t.rec.line+1, t.rec.cells[:0]
	for i := range t.layout.Columns {
		c := cell{form: null}
		if !tablescan.IsNull(row, i) {
			c = cell{t.layout.Columns[i].Text(row, i), exact}
		}
		t.rec.cells = append(t.rec.cells, c)
	}
	return &t.rec, nil
}

func (t *tableRows) appendRecord(dst []byte, r *record) []byte { return appendExact(dst, r) }
