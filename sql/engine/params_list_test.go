package engine_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

const someUUID = "0190f6a0-0000-7000-8000-00000000000a"

func listWorld(t *testing.T) *world {
	w := newWorld(t)
	w.run("INSERT INTO kinds (id, name, tiny, doc, near, uid) VALUES " +
		"(1, 'a', 1, '[1, 2]', '[1, 2]', '" + someUUID + "'), (2, 'b', 2, '1', '[0, 1]', NULL), " +
		"(9007199254740993, 'it''s', NULL, '2', NULL, NULL)")
	return w
}

func TestIn_ArrayParameterIsTheList(t *testing.T) {
	const big = "9007199254740993"
	w := listWorld(t)
	for _, x := range []struct {
		where string
		array []any
		want  string
	}{
		{"id IN ($1)", []any{1, 2}, "1; 2"},
		{"id IN (?)", []any{2}, "2"},
		{"id IN (($1), 2)", []any{1}, "1; 2"},
		{"id NOT IN ($1)", []any{"1", "2"}, big},
		{"id IN ($1)", []any{int64(9007199254740993)}, big},
		{"id IN ($1)", []any{"9007199254740992"}, ""},
		{"id IN ($1) AND tiny IN ($1)", []any{2, 3}, "2"},
		{"name IN ($1)", []any{"it's", "a"}, "1; " + big},
		{"uid IN ($1)", []any{"0190F6A0-0000-7000-8000-00000000000A"}, "1"},
		{"tiny IN ($1)", []any{}, ""},
		{"tiny NOT IN ($1)", []any{}, "1; 2; " + big},
		{"NOT (id, name) IN ($1)", []any{}, "1; 2; " + big},
		{"id NOT IN ($1)", []any{1, nil}, ""},
		{"(id, name) IN ($1)", []any{[]any{1, "a"}, []any{2, "a"}}, "1"},
		{"doc->>'$' IN ($1)", []any{"1", "2"}, "2; " + big},
		// For JSON the array is one value.
		{"doc IN ($1)", []any{1, 2}, "1"},
		{"doc->'$' IN ($1)", []any{1, 2}, "1"},
		{"JSON_EXTRACT(doc, '$') IN ($1)", []any{1, 2}, "1"},
	} {
		sql := "SELECT id FROM kinds WHERE " + x.where
		w.want(x.want, sql+" ORDER BY id", x.array)
	}
	pair := []any{1, 2}
	w.want("1; 2", "SELECT n FROM (SELECT id AS n FROM kinds) d WHERE n IN ($1) ORDER BY n", pair)
	w.want("1", "WITH c AS (SELECT id, doc AS j FROM kinds) "+
		"SELECT id FROM (SELECT * FROM c) d WHERE j IN ($1)", pair)
	w.want(show(w.run("SELECT id FROM kinds WHERE near = $1", pair).rows),
		"SELECT id FROM kinds WHERE near IN ($1)", pair)

	w.fails(fault.InvalidParameter, "DELETE FROM kinds WHERE id NOT IN ($1)", []any{pair})
	w.fails(fault.InvalidParameter, "DELETE FROM kinds WHERE (id, tiny) NOT IN ($1)", pair)
	w.fails(fault.InvalidParameter, "DELETE FROM kinds WHERE id NOT IN ($1)", make([]any, 1<<16))
	w.fails(fault.ColumnNotFound, "DELETE FROM kinds WHERE missing NOT IN ($1)", []any{})

	w.run("UPDATE kinds SET name = ? WHERE id IN (?) AND tiny > ?", "new", pair, 1)
	w.run("DELETE FROM kinds WHERE id NOT IN ($1)", pair)
	w.want("1|a; 2|new", "SELECT id, name FROM kinds ORDER BY id")
}

func TestCompileLive_ArrayParameterIsTheList(t *testing.T) {
	w := listWorld(t)
	for _, query := range []string{
		"SELECT id FROM kinds WHERE id IN ",
		"SELECT COUNT(*) FROM kinds WHERE id IN ",
		"SELECT DISTINCT name FROM kinds WHERE id IN ",
	} {
		got, _, err := w.live(query+"($1)", []any{1, 2})
		if err != nil {
			t.Fatal(err)
		}
		other, _, err := w.live(query+"($1)", []any{1, 3})
		if err != nil {
			t.Fatal(err)
		}
		if got.Text == other.Text {
			t.Errorf("two arrays have the text %q", got.Text)
		}
		for id := int64(0); id < 4 && got.Match != nil; id++ {
			row := make([]value.Value, len(got.Table.Columns)+len(system.Columns))
			row[0] = value.NewBigInt(id)
			if matches, err := got.Match(row); err != nil || matches != (id == 1 || id == 2) {
				t.Errorf("%s(1, 2) for id %d: %v, %v", query, id, matches, err)
			}
		}
		if _, _, err := w.live(query+"($1)", []any{}); err != nil {
			t.Errorf("%s with an empty array: %v", query, err)
		}
	}
}
