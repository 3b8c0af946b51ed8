package dispatch

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// maxDiagnostics is the default of MySQL's max_error_count.
const maxDiagnostics = 1024

// maxDiagnosticBytes bounds the messages that a session keeps, and maxMessageBytes a single one,
// which may quote the statement.
const (
	maxDiagnosticBytes = 64 << 10
	maxMessageBytes    = 4 << 10
)

// diagnostic is a row of SHOW WARNINGS.
type diagnostic struct {
	isError bool
	code    fault.MySQLNumber
	message string
}

func (m *mysqlState) note(d diagnostic) {
	size := 0
	for _, earlier := range m.diagnostics {
		size += len(earlier.message)
	}
	if len(m.diagnostics) < maxDiagnostics && size < maxDiagnosticBytes {
		d.message = strings.Clone(fault.Excerpt(d.message, maxMessageBytes))
		m.diagnostics = append(m.diagnostics, d)
	}
}

// noteWarnings records the warnings of a result from an index on.
func (m *mysqlState) noteWarnings(res *Result, from int) {
	for _, message := range res.Warnings[from:] {
		m.note(diagnostic{code: fault.MySQLUnknownError, message: message})
	}
}

func (m *mysqlState) noteError(err error) {
	e := fault.From(err)
	m.note(diagnostic{isError: true, code: e.MySQL(), message: e.Message})
	m.settings.RowCount = -1
}

func onlyErrors(all []diagnostic) []diagnostic {
	return slices.DeleteFunc(slices.Clone(all), func(d diagnostic) bool { return !d.isError })
}

func (m *mysqlRequest) showWarnings(n *ast.ShowWarnings) *Result {
	list, counter := m.diagnostics, "@@session.warning_count"
	if n.ErrorsOnly {
		list, counter = onlyErrors(list), "@@session.error_count"
	}
	res := &Result{Kind: dialect.MySQLControl}
	if n.Count {
		res.Columns = []result.Column{{Name: counter, Kind: value.Int64, NotNull: true}}
		res.Rows = result.Given([][]value.Value{{value.NewBigInt(int64(len(list)))}})
		return res
	}
	if list = list[min(n.Offset, len(list)):]; n.Limit >= 0 {
		list = list[:min(n.Limit, len(list))]
	}
	var rows [][]value.Value
	for _, d := range list {
		level := "Warning"
		if d.isError {
			level = "Error"
		}
		rows = append(rows, []value.Value{
			value.NewText(level), value.NewUint(value.Uint32, uint64(d.code)), value.NewText(d.message),
		})
	}
	res.Columns = []result.Column{
		{Name: "Level", Kind: value.Text, NotNull: true},
		{Name: "Code", Kind: value.Uint32, NotNull: true},
		{Name: "Message", Kind: value.Text, NotNull: true},
	}
	res.Rows = result.Given(rows)
	return res
}
