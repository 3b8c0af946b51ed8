package engine_test

import (
	"fmt"
	"testing"
)

func TestRun_SemiJoinsDoNotGrowWithTheInnerTable(t *testing.T) {
	w := newWorld(t)
	w.define()
	w.create(`CREATE TABLE rooms (id INT PRIMARY KEY, owner INT, INDEX (owner));
		CREATE TABLE posts (id INT PRIMARY KEY, room INT, kind INT, INDEX (room))`)
	w.insert("rooms", 40, func(i int) string { return fmt.Sprintf("%d, NULLIF(%d, 0)", i, i%10) })
	w.insert("posts", 5000, func(i int) string { return fmt.Sprintf("%d, NULLIF(%d, 0), %d", i+5, i%31, i%2) })
	plain := w.withoutIndexes()
	for _, rest := range []string{
		"WHERE owner = 3 AND id IN (SELECT room FROM posts)",
		"WHERE owner = 3 AND id IN (SELECT room FROM posts WHERE kind = 1)",
		"WHERE owner = 3 AND id IN (SELECT id FROM posts)",
		"WHERE id IN (SELECT room FROM posts)",
		"WHERE id IN (SELECT room FROM posts WHERE kind = 1) ORDER BY id LIMIT 5",
		"WHERE id NOT IN (SELECT room FROM posts)",
		"WHERE id NOT IN (SELECT room FROM posts WHERE room IS NOT NULL)",
		"WHERE owner NOT IN (SELECT id FROM posts)",
		"WHERE (id IN (SELECT room FROM posts)) IS NULL",
		"LEFT JOIN posts ON room = rooms.id WHERE room IS NULL",
	} {
		sql := "SELECT COUNT(*), SUM(id) FROM (SELECT rooms.id FROM rooms " + rest + ") d"
		if res := w.same(sql, plain, sql); res.read > 200 {
			t.Errorf("%s read %d rows:\n%s", sql, res.read, w.explain(sql, false))
		}
	}
}
