package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

// Any read of a row with invalid JSON fails the query, so each must do with the other rows.
func TestLive_readsOnlyTheRowsThatItNeeds(t *testing.T) {
	t.Parallel()
	b := liveBench(t, live.Options{})
	b.Run(root, "CREATE TABLE chat.m (id INT PRIMARY KEY, room INT, sent INT, doc TEXT, "+
		"tag VARCHAR(9) COLLATE utf8mb4_0900_ai_ci ENFORCED, INDEX (room), INDEX (room, sent), INDEX (tag))")
	// Room 1 has valid rows at both ends, and room 2 only valid ones.
	b.Run(alice, "INSERT INTO chat.m WITH RECURSIVE g (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM g WHERE i < 900) "+
		"SELECT i, i % 3, i DIV 6, IF(i % 3 = 2 OR i % 3 = 1 AND i NOT BETWEEN 400 AND 500, '1', '{'), "+
		"CONCAT('Room', i % 3) FROM g")
	const from = " FROM chat.m WHERE JSON_LENGTH(doc) > 0 AND "
	for _, tier := range []string{"hot", "cold"} {
		var viewers []*viewer
		for _, sql := range []string{
			"SELECT id" + from + "room = 2", "SELECT id" + from + "tag = 'ROOM2'",
			"SELECT id" + from + "room = 1 AND sent < 20", "SELECT id" + from + "id IN (2, 800)",
			"SELECT id" + from + "room = 1 ORDER BY id DESC LIMIT 10",
			"SELECT id, sent" + from + "room = 1 ORDER BY sent DESC, id LIMIT 10",
			"SELECT id" + from + "(id = 4 OR tag = 'ROOM2')", "SELECT COUNT(*)" + from + "(room = 2 OR tag = 'x')",
			"SELECT MIN(sent), MAX(id)" + from + "room = 1",
			"SELECT sent, COUNT(*)" + from + "room = 2 GROUP BY sent",
		} {
			viewers = append(viewers, b.view(alice, sql, strings.Contains(sql, "ORDER BY")))
		}
		for range 2 {
			for _, v := range viewers {
				v.check()
			}
			b.Run(alice, "DELETE FROM chat.m WHERE room = 1 ORDER BY id DESC LIMIT 25") // more than a reserve
		}
		last := &viewer{bench: b, who: alice, sql: "SELECT id" + from + "room = 1"}
		last.open(live.SubscribeOptions{LastRows: new(2)}, nil)
		if last.drain(); len(last.rows) != 2 {
			t.Errorf("%s: the last rows are %s", tier, texts(last.rows))
		}
		for _, v := range append(viewers, last) {
			v.sub.Close(live.Unsubscribed)
		}
		b.MoveRows("m", "alice", false)
	}
}

var (
	pathIndexes = []string{"n", "n, conv", "n, conv, id", "topic", "topic(1), n DESC", "conv, n", "n DESC, d", "d", "id"}
	pathFilters = []string{"TRUE", "n = 2", "n IN (1, 4)", "n > 2", "n IS NULL", "n = 3 AND conv = 1 AND id > 2",
		"topic = 'b'", "topic = 'a' AND n < 4", "conv = 2", "id IN (1, 7)", "(conv, id) IN ((1, 1), (2, 7))", "n = NULL",
		"(n = 2 OR conv = 1)", "(n = 4 OR topic = 'b' OR conv = 2 AND id = 7)",
		"conv IN (1, 2)", "n IN (0, 2, 3) AND conv IN (1, 2)", "topic IN ('a', 'B') AND n > 0", "(n = 1 OR n IS NULL) AND d > 0",
		"id > 1 AND (n = 2 AND topic = 'a' OR conv = 1 AND n < 3)"}
	pathOrders = []string{"conv, id", "conv DESC, id DESC", "n, conv, id", "n DESC, conv, id", "n DESC, conv DESC, id DESC",
		"n DESC, d, conv, id", "topic, conv, id", "d DESC, conv, id", "id, conv", "id DESC, n, conv"}
)

// Snapshots are read in small pages between the writes, so that their indexes are newer than they.
func TestLive_pathsAgreeWithSELECT(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	for round := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, round))
		pick := func(list ...string) string { return list[r.IntN(len(list))] }
		b := liveBench(t, live.Options{ScanRows: 2 + r.IntN(30)})
		b.Run(root, "DROP TABLE chat.notes; CREATE TABLE chat.notes (conv INT, id INT, n INT, topic VARCHAR(9) "+
			pick("", "COLLATE utf8mb4_0900_ai_ci ENFORCED")+", d DECIMAL(8, 2), PRIMARY KEY (conv, id), "+
			fmt.Sprintf("INDEX (%s), INDEX (%s), INDEX (%s))", pick(pathIndexes[:3]...), pick(pathIndexes[3:6]...), pick(pathIndexes[6:]...)))
		var viewers []*viewer
		for range 250 {
			if b.mayRun(alice, randomWrite(r)); r.IntN(30) == 0 {
				b.MoveRows("notes", "alice", false)
			}
			from := " FROM chat.notes WHERE " + pick(pathFilters...)
			sql := pick("SELECT *"+from, "SELECT *"+from, "SELECT "+pick("MIN(n), MAX(n)", "MAX(id)", "MIN(conv)", "COUNT(*)")+from,
				fmt.Sprintf("SELECT *%s ORDER BY %s LIMIT %d", from, pick(pathOrders...), r.IntN(4)))
			viewers = append(viewers, b.view(alice, sql, strings.Contains(sql, "ORDER BY")))
			for _, v := range viewers {
				v.poll(2)
			}
			if len(viewers) > 8 {
				viewers[0].check()
				viewers[0].sub.Close(live.Unsubscribed)
				viewers = viewers[1:]
			}
			checkLastRows(b, alice, "SELECT *"+from, r.IntN(4))
		}
	}
}

func checkLastRows(b *bench, who engine.Identity, sql string, n int) {
	b.T.Helper()
	v := &viewer{bench: b, who: who, sql: sql}
	v.open(live.SubscribeOptions{LastRows: &n, BatchSize: 2}, nil)
	defer v.sub.Close(live.Unsubscribed)
	v.drain()
	all := texts(b.Run(who, sql+" ORDER BY conv, id").Rows)
	if got, want := texts(v.rows), all[max(len(all)-n, 0):]; !slices.Equal(got, want) {
		b.T.Fatalf("the last %d rows of %s: %q, want %q", n, sql, got, want)
	}
}

func TestLive_columnsThatShareAName(t *testing.T) {
	t.Parallel()
	b := liveBench(t, live.Options{RerunInterval: -1})
	b.Run(alice, "INSERT INTO chat.notes (conv, id, n) VALUES (1, 3, 4); INSERT INTO chat.tags VALUES (4, 'x')")
	join := b.view(alice, "SELECT a.id, t.id, a.n AS id_1 FROM chat.notes a JOIN chat.tags t ON t.id = a.n", false)
	rows := b.view(alice, "SELECT conv AS id, n FROM chat.notes", false)
	window := b.view(alice, "SELECT conv AS id, n FROM chat.notes ORDER BY n LIMIT 5", true)
	for _, n := range []int{5, 4, 6} {
		for _, v := range []*viewer{join, rows, window} {
			v.check() // the viewer refuses old values that its row does not have
		}
		b.Run(alice, "UPDATE chat.notes SET n = $1", n)
	}
	if got := fmt.Sprint(join.columns[0].Name, " ", join.columns[1].Name, " ", join.columns[2].Name); got != "id_2 id id_1" {
		t.Errorf("the columns are %s", got)
	}
}
