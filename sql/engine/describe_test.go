package engine_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/engine"
)

func (w *world) describe(sql string) (engine.Description, error) {
	env := w.env // without a view
	return w.engine.Describe(w.t.Context(), &dialect.Statement{Text: sql}, &env)
}

func TestDescribe(t *testing.T) {
	w := newWorld(t)
	for _, c := range []struct{ sql, params, columns string }{
		{"SELECT id, body AS b FROM messages WHERE author = ? AND ? < id", "[Text BigInt]", "id:BigInt b:Text "},
		{"SELECT COUNT(*) FROM kinds WHERE day BETWEEN $2 AND $3 AND uid IN ($1)", "[Uuid Date Date]", "COUNT(*):BigInt "},
		{"SELECT id FROM rooms WHERE title LIKE ? LIMIT ? OFFSET ?", "[Text BigInt BigInt]", "id:Int "},
		{"SELECT 1 AS one FROM messages WHERE (conversation_id, author) > (?, ?) FOR UPDATE", "[BigInt Text]", "one:TinyInt "},
		{"SELECT ? AS x", "[Null]", "x:Text "},
		{"INSERT INTO rooms VALUES (?, ?), (?, 'x')", "[Int Text Int]", ""},
		{"INSERT INTO rooms (title, id) VALUES (?, ? + 1) RETURNING id", "[Text Null]", "id:Int "},
		{"UPDATE kinds SET raw = ? WHERE flag = ? RETURNING price", "[Bytes Boolean]", "price:Decimal "},
		{"DELETE FROM rooms WHERE id IN (SELECT id FROM messages WHERE body = ?)", "[Text]", ""},
	} {
		d, err := w.describe(c.sql)
		columns := ""
		for _, column := range d.Columns {
			columns += fmt.Sprintf("%s:%s ", column.Name, column.Kind)
		}
		if params := fmt.Sprint(d.Params); err != nil || params != c.params || columns != c.columns {
			t.Errorf("%s: got %s, %q, %v; want %s, %q", c.sql, params, columns, err, c.params, c.columns)
		}
	}
}

func TestDescribe_AgreesWithRun(t *testing.T) {
	w := appWorld(t)
	for _, q := range boundedQueries {
		d, err := w.describe(q.sql)
		if want := w.run(q.sql).Columns; err != nil || !reflect.DeepEqual(d.Columns, want) {
			t.Errorf("%s: got %v, %v; want %v", q.sql, d.Columns, err, want)
		}
	}
}

func TestDescribe_RefusesWhatRunRefuses(t *testing.T) {
	w := newWorld(t)
	for sql, code := range map[string]fault.Code{
		"SELECT * FROM chat.bob.messages WHERE id = ?": fault.PermissionDenied,
		"SELECT nothing FROM chat.bob.messages":        fault.PermissionDenied,
		"SELECT nothing FROM messages":                 fault.ColumnNotFound,
		"DELETE FROM nothing":                          fault.TableNotFound,
		"SELECT ? FROM":                                fault.InvalidSQL,
	} {
		if _, err := w.describe(sql); !fault.Is(err, code) {
			t.Errorf("%s: got %v, want %s", sql, err, code)
		}
	}
}
