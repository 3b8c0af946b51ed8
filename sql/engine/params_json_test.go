package engine_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func TestWrite_ArrayOrObjectParameterIsNoScalar(t *testing.T) {
	w := listWorld(t)
	array, object := []any{1, 2}, map[string]any{"0": 1}
	for _, where := range []string{
		"id <> $1", "id = $1", "$1 > id", "NOT id <=> $1", "name <> $1", "id + 1 <> $1",
		"id NOT BETWEEN 0 AND $1", "(id, tiny) <> ($1, 1)", "id <> COALESCE($1, NULL)",
		"CASE id WHEN $1 THEN 0 ELSE 1 END", "NULLIF(id, $1) IS NOT NULL",
		"id NOT IN (SELECT $1)", "id <> (SELECT $1)", "id <> ALL (SELECT $1)",
		"id NOT IN (SELECT x FROM (SELECT $1 AS x) d)",
		"id IN (SELECT id FROM kinds WHERE id <> $1)",
	} {
		for _, param := range []any{array, object} {
			w.fails(fault.TypeMismatch, "DELETE FROM kinds WHERE "+where, param)
			w.fails(fault.TypeMismatch, "UPDATE kinds SET tiny = 9 WHERE "+where, param)
		}
	}
	w.fails(fault.TypeMismatch, "DELETE FROM kinds WHERE id NOT IN ($1)", object)
	w.want("3|3", "SELECT COUNT(*), SUM(tiny) FROM kinds")

	for _, where := range []string{
		"doc = $1", "near = $1", "doc IN (SELECT $1)", "(id, doc) = (1, $1)",
		"id = JSON_EXTRACT($1, '$[0]')",
	} {
		w.run("UPDATE kinds SET tiny = tiny + 10 WHERE "+where, array)
	}
	w.want("51; 2", "SELECT tiny FROM kinds WHERE id < 3 ORDER BY id")
}

func TestBitNot_TextParameter(t *testing.T) {
	w := listWorld(t)
	w.run("UPDATE kinds SET tiny = 7 & ~$1 WHERE id = 1", "2")
	w.fails(fault.TypeMismatch, "UPDATE kinds SET tiny = tiny & ~$1 WHERE id = 1", "two")
	w.fails(fault.TypeMismatch, "UPDATE kinds SET tiny = tiny & $1 WHERE id = 1", "two")
	w.want("5", "SELECT tiny FROM kinds WHERE id = 1")
}

func TestCoalesce_DecodesAParameterBesideBytes(t *testing.T) {
	w := newWorld(t)
	w.create("CREATE TABLE chat.blobs (id INT PRIMARY KEY, y BLOB)")
	w.run("INSERT INTO blobs VALUES (1, x'00')")
	env := w.envWith([]any{"YWJj"})
	env.JSONParams = true
	got, err := w.execute(t.Context(), "SELECT HEX(COALESCE($1, y)), HEX(CONCAT(y, $1)) FROM blobs", env)
	if w.must(err); show(got.rows) != "616263|00616263" {
		t.Errorf("got %s", show(got.rows))
	}
}

func TestOrderBy_IntegerParameterIsAPosition(t *testing.T) {
	w := newWorld(t)
	const sql = "SELECT a, b FROM (SELECT 1 a, 4 b UNION ALL SELECT 2, 3) d ORDER BY $1 DESC"
	w.want("2|3; 1|4", sql, 1)
	w.want("1|4; 2|3", sql, 2)
}

func TestSelect_NamesAColumnInParenthesesAsWritten(t *testing.T) {
	columns := newWorld(t).run("SELECT (id), +id FROM rooms").Columns
	if columns[0].Name != "(id)" || columns[1].Name != "+id" {
		t.Errorf("the columns are %v", columns)
	}
}
