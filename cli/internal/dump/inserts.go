package dump

import (
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/internal/tablescan"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Bounds of an INSERT, well within the server's default limits of 1 MiB and 100,000 tokens.
const (
	statementBytes  = 512 << 10
	statementValues = 20_000
)

// inserts writes the rows of one owner and table.
type inserts struct {
	*dumper
	table         *table
	head, leading string // see dialect.insertInto

	pending []string // rows of the next statement
	size    int
}

// writes reports whether INSERTs have a value for a column. For MySQL, all columns are plain.
func (d *dumper) writes(c *tablescan.Column) bool { return d.MySQL || !c.Generated }

// columnList returns the names of the columns that INSERTs have values for.
func (d *dumper) columnList(t *table) string {
	var names []string
	for i := range t.Columns {
		if d.writes(&t.Columns[i]) {
			names = append(names, sqltext.Ident(t.Columns[i].Name))
		}
	}
	return strings.Join(names, ", ")
}

func (w *inserts) add(row client.Row) error {
	var values []string
	for i := range w.table.Columns {
		c := &w.table.Columns[i]
		if !w.writes(c) {
			continue
		}
		literal, err := c.Literal(row, i)
		if err != nil {
			return err
		}
		if c.Counter && literal == "0" && !w.MySQL {
			return fault.New(fault.Unsupported, "a row has 0 in the AUTO_INCREMENT column %s, which "+
				"loading would replace; give the row another id, or use a backup", c.Name)
		}
		values = append(values, literal)
	}
	text := "(" + w.leading + strings.Join(values, ",") + ")"
	if w.size+len(text) > statementBytes || len(w.pending)*len(w.table.Columns) >= statementValues {
		if err := w.flush(); err != nil {
			return err
		}
	}
	if len(text) > statementBytes && !w.MySQL {
		return w.writeBound(row)
	}
	w.pending, w.size = append(w.pending, text), w.size+len(text)
	return nil
}

func (w *inserts) flush() error {
	if len(w.pending) == 0 {
		return nil
	}
	_, err := w.out.WriteString(w.head + "\n" + strings.Join(w.pending, ",\n") + ";\n")
	w.pending, w.size = w.pending[:0], 0
	return err
}

// writeBound writes a row that is too large for the text of a statement, with parameters.
func (w *inserts) writeBound(row client.Row) error {
	var values, params []string
	for i := range w.table.Columns {
		c := &w.table.Columns[i]
		if !w.writes(c) {
			continue
		}
		literal, err := c.Literal(row, i)
		if err != nil {
			return err
		}
		if len(literal) > statementBytes/len(w.table.Columns) {
			literal, params = "?", append(params, c.Text(row, i))
		}
		values = append(values, literal)
	}
	w.printf(`\bind `)
	encoder := json.NewEncoder(w.out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(append([]string{}, params...)); err != nil {
		return err
	}
	w.printf("%s (%s);\n", w.head, strings.Join(values, ","))
	return nil
}
