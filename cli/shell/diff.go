package shell

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// maxUnchangedBytes limits what a diff shows of a value that did not change.
const maxUnchangedBytes = 60

// renderDiff prints each change with a line per column, marked "-" if old and "+" if new. Values
// are JSON, so that text can't be mistaken for NULL or for another line.
func renderDiff(changes []client.RowChange) []byte {
	var b bytes.Buffer
	for _, c := range changes {
		b.WriteString(Printable(diffTitle(c)) + "\n")
		shown := c.New
		if shown == nil {
			shown = c.Old
		}
		if shown == nil {
			b.WriteString("  (you may not read this row)\n")
			continue
		}
		for i, column := range shown.Schema().Columns() {
			line := func(mark, value string) {
				fmt.Fprintf(&b, "%s %s: %s\n", mark, Printable(column.Name), Printable(value))
			}
			before, after := rawValue(c.Old, i), rawValue(c.New, i)
			if before == after {
				line(" ", fault.Excerpt(after, maxUnchangedBytes))
				continue
			}
			if before != "" {
				line("-", before)
			}
			if after != "" {
				line("+", after)
			}
		}
	}
	fmt.Fprintf(&b, "(%s)\n", units.Count(len(changes), "change"))
	return b.Bytes()
}

func diffTitle(c client.RowChange) string {
	parts := []string{c.Operation + " " + c.Table}
	if !c.ChangedAt.IsZero() {
		parts = append(parts, "at "+c.ChangedAt.UTC().Format(time.RFC3339Nano))
	}
	if c.Author != "" {
		parts = append(parts, "by "+c.Author)
	}
	if c.Label != "" {
		parts = append(parts, "with label "+c.Label)
	}
	return strings.Join(parts, " ")
}

// rawValue returns the JSON of a column, or "" if there is no row.
func rawValue(row *client.Row, i int) string {
	if row == nil || i >= row.Len() {
		return ""
	}
	return string(row.Raw(i))
}

// renderDryRun prints the changes of a dry run. The formats for programs have the server's fields.
func renderDryRun(changes []client.RowChange, f Format) ([]byte, error) {
	type record struct {
		Table     string      `json:"table_name"`
		Operation string      `json:"operation"`
		Old       *client.Row `json:"old_row"`
		New       *client.Row `json:"new_row"`
	}
	var b bytes.Buffer
	switch f {
	case JSON, NDJSON:
		enc := json.NewEncoder(&b)
		enc.SetEscapeHTML(false)
		records := make([]record, len(changes))
		for i, c := range changes {
			records[i] = record{c.Table, c.Operation, c.Old, c.New}
		}
		if f == JSON {
			err := enc.Encode(records)
			return b.Bytes(), err
		}
		for _, r := range records {
			if err := enc.Encode(r); err != nil {
				return nil, err
			}
		}
		return b.Bytes(), nil
	case CSV, SafeCSV:
		b.WriteString("table_name,operation,old_row,new_row\r\n")
		for _, c := range changes {
			for i, text := range []string{c.Table, c.Operation, rowJSON(c.Old), rowJSON(c.New)} {
				if f == SafeCSV {
					text = escapeFormulas(text)
				}
				writeField(&b, i, text, false)
			}
			b.WriteString("\r\n")
		}
		return b.Bytes(), nil
	}
	return renderDiff(changes), nil
}

func rowJSON(row *client.Row) string {
	if row == nil {
		return ""
	}
	return string(row.AppendJSON(nil))
}
