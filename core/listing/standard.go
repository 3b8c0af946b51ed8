package listing

import (
	"cmp"
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// The tables of information_schema, with the columns and words of MySQL's: programs look
// there for what a database has.

// standardCatalog is the one catalogue that MySQL has.
const standardCatalog = "def"

func (r *Rows) standardTables() (rows [][]value.Value, err error) {
	err = r.by.Rights.EachTable(func(t *ddl.Table) error {
		kind := "BASE TABLE"
		if t.Kind == ddl.SystemTable {
			kind = "SYSTEM VIEW"
		}
		rows = append(rows, []value.Value{
			result.Text(standardCatalog), result.Text(t.Namespace), result.Text(t.Name),
			result.Text(kind), result.Text(t.Comment),
		})
		return nil
	})
	for _, v := range r.views() {
		rows = append(rows, []value.Value{
			result.Text(standardCatalog), result.Text(v.Namespace), result.Text(v.Name),
			result.Text("VIEW"), result.Text("VIEW"),
		})
	}
	return rows, err
}

func (r *Rows) standardColumns(ctx context.Context) (rows [][]value.Value, err error) {
	add := func(t *ddl.Table) error {
		described := ddl.Describe(t) // name, type, NULL, key, default, extra, comment
		for i, c := range declaredColumns(t) {
			d := described[i]
			columnType := strings.ReplaceAll(strings.ToLower(c.Type.SQL()), ", ", ",")
			if c.Type.Kind == value.Enum {
				columnType = c.Type.SQL()
			}
			length, precision, scale := measures(c.Type)
			rows = append(rows, []value.Value{
				result.Text(standardCatalog), result.Text(t.Namespace), result.Text(t.Name), d[0],
				value.NewInt(value.Int32, int64(i+1)), d[4], d[2], result.Text(dataType(columnType)),
				length, precision, scale, result.Text(columnType), d[3], d[5], d[6],
			})
		}
		return nil
	}
	err = r.by.Rights.EachTable(add)
	for _, v := range r.views() {
		if t, invalid := r.lister().ViewTable(ctx, v); invalid == nil {
			err = cmp.Or(err, add(t))
		}
	}
	return rows, cmp.Or(err, ctx.Err())
}

// dataType returns the name alone of a type, such as "decimal" of "decimal(9,2)".
func dataType(columnType string) string {
	if i := strings.IndexAny(columnType, " ("); i >= 0 {
		columnType = columnType[:i]
	}
	return strings.ToLower(columnType)
}

// digits are those of the largest number of a kind.
var digits = map[value.Kind]int{
	value.Int8: 3, value.Uint8: 3, value.Int16: 5, value.Uint16: 5, value.Int32: 10,
	value.Uint32: 10, value.Int64: 19, value.Uint64: 20,
}

// measures returns the most characters of a text, and the digits of a number and how many
// of them stand behind the point; NULL for what a type does not have.
func measures(t ddl.Type) (length, precision, scale value.Value) {
	number := func(n int) value.Value { return value.NewBigInt(int64(n)) }
	switch t.Kind {
	case value.Text, value.Bytes:
		if t.Length > 0 {
			length = number(t.Length)
		}
	case value.Decimal:
		return length, number(t.Precision), number(t.Scale)
	default:
		if n, ok := digits[t.Kind]; ok {
			return length, number(n), number(0)
		}
	}
	return length, precision, scale
}
