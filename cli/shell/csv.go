package shell

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// writeCSV writes RFC 4180 that kalam import reads back as the same rows, unless safe is set.
// encoding/csv would change line ends in values, and has no form for NULL.
func writeCSV(b *bytes.Buffer, r *client.Result, safe bool) {
	columns := r.Schema.Columns()
	for i, c := range columns {
		name := c.Name
		if safe {
			name = escapeFormulas(name)
		}
		writeField(b, i, name, false)
	}
	b.WriteString("\r\n")
	for _, row := range r.Rows {
		for i := range row.Len() {
			text, null := fieldText(row, i, &columns[i])
			if safe && !plainNumber.MatchString(text) {
				text = escapeFormulas(text)
			}
			// With one column there is no comma to show the separator, and a spreadsheet may guess.
			splits := (safe || len(columns) == 1) && strings.ContainsAny(text, ";|\t")
			writeField(b, i, text, !null && (splits || isAmbiguous(text, columns[i].Name)))
		}
		b.WriteString("\r\n")
	}
}

// fieldText returns a value as CSV has it. A JSON column keeps its JSON text, so that the string
// "5" stays distinct from the number 5. Servers before release 0.4 don't mark JSON's null, which
// is then recognized only in a NOT NULL column.
func fieldText(row client.Row, i int, c *wire.Column) (text string, null bool) {
	raw := row.Raw(i)
	null = len(raw) == 0 || string(raw) == "null" && !row.IsJSONNull(i)
	if c.DataType == value.JSON.String() && (!null || slices.Contains(c.Flags, wire.NotNull)) {
		return string(raw), false
	}
	return row.Text(i), null
}

// isAmbiguous reports whether a reader could take unquoted text for NULL, padding, damage or a
// header.
func isAmbiguous(text, column string) bool {
	return text == "" || text == "NULL" || text == `\N` || text == column ||
		strings.TrimSpace(text) != text || strings.Contains(text, "\x00")
}

func writeField(b *bytes.Buffer, i int, text string, quote bool) {
	if i > 0 {
		b.WriteByte(',')
	}
	if quote || strings.ContainsAny(text, ",\"\r\n") {
		text = `"` + strings.ReplaceAll(text, `"`, `""`) + `"`
	}
	b.WriteString(text)
}

var (
	plainNumber = regexp.MustCompile(`^-?\d+(\.\d+)?(e[+-]?\d+)?$`)
	// formulaStart matches a formula's first character wherever a cell can begin. A spreadsheet that
	// splits at semicolons or tabs, as in much of Europe, does not see the quotes around a field,
	// so a cell can also begin inside one.
	formulaStart = regexp.MustCompile(`(^|[;\t\r\n])([\p{Zs}"\x00]*[=+\-@＝＋－＠])`)
)

// escapeFormulas puts an apostrophe before everything that a spreadsheet could run as a formula.
func escapeFormulas(text string) string { return formulaStart.ReplaceAllString(text, "$1'$2") }
