package listing

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

func statementRows() (rows [][]value.Value) {
	for _, k := range append(dialect.Kinds(), dialect.Wrappers()...) {
		rows = append(rows, []value.Value{
			result.Text(k.Text), result.Text(k.Area), result.Text(k.Form), result.Text(k.Who),
		})
	}
	return rows
}

func errorCodeRows() (rows [][]value.Value) {
	for _, i := range fault.Table() {
		rows = append(rows, []value.Value{
			result.Text(i.Code), value.NewInt(value.Int32, int64(i.HTTP)),
			value.NewInt(value.Int32, int64(i.Close)), value.NewBool(i.Retryable),
			result.Text(i.Summary), result.Int(int(i.Code.MySQL())),
			result.Text(i.Code.MySQL().SQLState()),
		})
	}
	return rows
}

func dataTypeRows() (rows [][]value.Value) {
	for _, k := range value.Kinds() {
		if k.Column {
			rows = append(rows, []value.Value{
				result.Text(k.Name), result.Text(k.SQL),
				result.TextOrNull(strings.Join(k.Alias, ", ")), value.NewBool(k.Key),
				result.Text(k.Limits),
			})
		}
	}
	return rows
}
