package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/engine"
)

const ignoreCase = "COLLATE utf8mb4_0900_ai_ci ENFORCED"

// roomWorld has 20 rooms with 50 messages each, and keys of the given collation.
func roomWorld(t *testing.T, collation string) *world {
	w := newWorld(t)
	w.define()
	w.create(strings.ReplaceAll(`CREATE TABLE rooms (name KEY_TYPE PRIMARY KEY, open INT, INDEX (open));
		CREATE TABLE messages (id KEY_TYPE PRIMARY KEY, room KEY_TYPE NOT NULL, sent INT NOT NULL, body TEXT,
			INDEX (room, sent), INDEX (room, id))`, "KEY_TYPE", "VARCHAR(20) "+collation))
	w.insert("rooms", 20, func(i int) string { return fmt.Sprintf("'Room%02d', %d", i, i) })
	w.insert("messages", 1000, func(i int) string { return fmt.Sprintf("'M%04d', 'Room%02d', %[1]d, 'x'", i, i%20) })
	return w
}

func TestRun_ReadsAsFewRowsUnderACollation(t *testing.T) {
	exact, folded := roomWorld(t, ""), roomWorld(t, ignoreCase)
	for _, sql := range []string{
		"SELECT MIN(room), MAX(id) FROM messages",
		"SELECT MAX(id) FROM messages WHERE room = 'Room03'",
		"SELECT DISTINCT room FROM messages",
		"SELECT DISTINCT room FROM messages ORDER BY room DESC LIMIT 2",
		"SELECT room, MAX(sent) FROM messages GROUP BY room",
		"SELECT room, MAX(id) FROM messages GROUP BY room",
		"SELECT room, COUNT(*) FROM messages GROUP BY room ORDER BY room LIMIT 2",
		"SELECT COUNT(*) FROM messages GROUP BY sent, room ORDER BY room, sent LIMIT 2",
		"SELECT n FROM (SELECT room, COUNT(*) n FROM messages GROUP BY room) d WHERE room = 'Room03'",
		"SELECT * FROM (SELECT DISTINCT room, body FROM messages) d WHERE room = 'Room03'",
		"SELECT id FROM (SELECT id, room, RANK() OVER (PARTITION BY room ORDER BY sent) r FROM messages) d " +
			"WHERE room = 'Room03' AND r = 1",
		"SELECT body FROM messages WHERE room = 'Room03' AND id IN (SELECT MAX(id) FROM messages GROUP BY room)",
		"SELECT body FROM messages WHERE (room, sent) > ('Room03', 500) ORDER BY room, sent LIMIT 3",
		"SELECT body FROM messages WHERE id LIKE 'M001%' OR room = 'Room03'",
		"SELECT body FROM messages WHERE id BETWEEN 'M0010' AND 'M0020' ORDER BY id DESC",
		"SELECT body FROM messages WHERE room IN (SELECT name FROM rooms WHERE open = 3)",
		"SELECT body FROM messages m WHERE EXISTS (SELECT 1 FROM rooms r WHERE r.name = m.room AND open = 3)",
		"SELECT name FROM rooms WHERE open < 3 AND name IN (SELECT room FROM messages)",
		"SELECT COUNT(*) FROM rooms WHERE open < 3 AND name NOT IN (SELECT room FROM messages)",
		"SELECT m.body FROM rooms r JOIN messages m ON m.room = r.name ORDER BY m.id DESC LIMIT 3",
		"SELECT (SELECT MAX(id) FROM messages WHERE room = name) FROM rooms",
		"SELECT * FROM (SELECT id FROM messages UNION SELECT name FROM rooms) d WHERE id = 'M0001'",
	} {
		if got, want := folded.same(sql, exact, sql).read, exact.run(sql).read; got > want {
			t.Errorf("%s read %d rows, and %d without a collation:\n%s", sql, got, want, folded.explain(sql, false))
		}
	}
}

// Ids are compared exactly, also with a column that ignores case.
func TestRun_SearchesAFoldedIndexForIDs(t *testing.T) {
	w := roomWorld(t, ignoreCase)
	plain := w.with(engine.Options{}).withoutIndexes()
	for _, condition := range []string{"room IN ($1, $2)", "room = (SELECT $1)", "room IN (SELECT $1 UNION SELECT $2)"} {
		sql := "SELECT COUNT(*) FROM messages WHERE $2 = $2 AND " + condition
		plain.want("50", sql, value.NewID("Room03"), value.NewID("room04"))
		if res := w.want("50", sql, value.NewID("Room03"), value.NewID("room04")); res.read > 100 {
			t.Errorf("%s read %d rows", sql, res.read)
		}
	}
}

func TestRun_GreatestFollowsTheOrderOfACollation(t *testing.T) {
	const ci = " COLLATE utf8mb4_0900_ai_ci"
	newWorld(t).want("1|_|st", "SELECT GREATEST('_'"+ci+", '1'), LEAST('_'"+ci+", '1'), GREATEST('ß'"+ci+", 'st')")
}
