package shell

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// Format is how rows are printed.
type Format string

// The formats. Table is for people; it shows control characters escaped, so
// that stored text can't steer the terminal. JSON is one array of objects for
// each statement, NDJSON one object a line, and CSV RFC 4180 with a header,
// where NULL is an empty field and an empty text one in quotes. SafeCSV is CSV
// for spreadsheets: text that could run as a formula gets an apostrophe before it.
const (
	Table   Format = "table"
	JSON    Format = "json"
	NDJSON  Format = "ndjson"
	CSV     Format = "csv"
	SafeCSV Format = "csv-safe"
)

var formats = []Format{Table, JSON, NDJSON, CSV, SafeCSV}

// ParseFormat reads the name of a format.
func ParseFormat(s string) (Format, error) {
	f := Format(strings.ToLower(s))
	if !slices.Contains(formats, f) {
		return "", fault.New(fault.InvalidParameter,
			"unknown format %q; use table, json, ndjson, csv or csv-safe", s)
	}
	return f, nil
}

// render returns what is printed of a statement's result. What a statement
// without rows says is printed in a table only: the other formats are read by
// programs.
func render(r *client.Result, f Format, l layout) []byte {
	if len(r.Schema.Columns()) == 0 {
		if f != Table {
			return nil
		}
		return []byte(outcome(r) + "\n")
	}
	var b bytes.Buffer
	switch f {
	case JSON:
		writeJSON(&b, r)
	case NDJSON:
		for _, row := range r.Rows {
			b.Write(append(row.AppendJSON(nil), '\n'))
		}
	case CSV, SafeCSV:
		writeCSV(&b, r, f == SafeCSV)
	default:
		footer := units.Count(len(r.Rows), "row")
		if omitted := l.write(&b, r.Schema, r.Rows); omitted > 0 {
			footer += "; " + units.Count(omitted, "column") + ` hidden, use \x or --format json to see all`
		}
		fmt.Fprintf(&b, "(%s)\n", footer)
	}
	return b.Bytes()
}

func outcome(r *client.Result) string {
	if r.Message != "" {
		return r.Message
	}
	return "OK, " + units.Count(r.RowCount, "row") + " affected"
}

func writeJSON(b *bytes.Buffer, r *client.Result) {
	b.WriteByte('[')
	for i, row := range r.Rows {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString("\n  ")
		b.Write(row.AppendJSON(nil))
	}
	if len(r.Rows) > 0 {
		b.WriteByte('\n')
	}
	b.WriteString("]\n")
}

// timing is the line that \timing adds.
func timing(server, total time.Duration) string {
	ms := func(d time.Duration) string {
		return fmt.Sprintf("%.3f ms", float64(d.Microseconds())/1000)
	}
	if server == 0 {
		return "time: " + ms(total)
	}
	return "time: " + ms(total) + " (" + ms(server) + " in the server)"
}
