package engine_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

// foldedQueries are over rooms whose names ignore case. posts.exact has the name of the room too,
// but is compared exactly.
var foldedQueries = []string{
	"SELECT id FROM chat.posts WHERE room = 'ROOM1'",
	"SELECT room, COUNT(*), SUM(n) FROM chat.posts GROUP BY room",
	"SELECT room, MAX(id) FROM chat.posts GROUP BY room",
	"SELECT n, MAX(room) FROM chat.posts GROUP BY n",
	"SELECT MAX(room) FROM chat.posts",
	"SELECT DISTINCT room FROM chat.posts",
	"SELECT r.name, COUNT(p.id) FROM chat.rooms r LEFT JOIN chat.posts p ON p.room = r.name GROUP BY r.name",
	"SELECT r.name, (SELECT MAX(n) FROM chat.posts WHERE room = r.name) FROM chat.rooms r ORDER BY r.name LIMIT 3",
	"SELECT p.id, r.name, r.seen FROM chat.posts p JOIN chat.rooms r ON r.name = p.room",
	"SELECT COUNT(*), MAX(p.id) FROM chat.rooms r JOIN chat.posts p ON p.room = r.name AND p.n > r.seen",
	"SELECT room, n FROM chat.posts WHERE id IN (SELECT MAX(id) FROM chat.posts GROUP BY room)",
	"SELECT r.name, p.n FROM chat.rooms r LEFT JOIN chat.posts p ON p.id = (SELECT MAX(id) FROM chat.posts WHERE room = r.name)",
	"SELECT id, RANK() OVER (PARTITION BY room ORDER BY n) FROM chat.posts",
	"SELECT r.name, (SELECT COUNT(*) FROM chat.posts WHERE exact = r.name) FROM chat.rooms r",
	"SELECT p.id, (SELECT seen FROM chat.rooms WHERE name = p.exact) FROM chat.posts p",
	"SELECT p.room, COUNT(*) FROM chat.posts p JOIN chat.posts q ON q.exact = p.room GROUP BY p.room",
	"SELECT q.id, (SELECT COUNT(*) FROM chat.rooms r JOIN chat.posts p ON p.room = r.name WHERE r.name = q.exact) FROM chat.posts q",
}

// foldedApp has n rooms with four posts each.
func foldedApp(t *testing.T, n int) (*bench, *readMeter) {
	const folded = "VARCHAR(9) COLLATE utf8mb4_0900_ai_ci ENFORCED"
	b, meter := chatApp(t, 0, 0)
	b.Run(root, "CREATE TABLE chat.rooms (name "+folded+" PRIMARY KEY, seen INT)")
	b.Run(root, "CREATE TABLE chat.posts (id INT PRIMARY KEY, room "+folded+", n INT, "+
		"exact VARCHAR(9) COLLATE utf8mb4_0900_bin ENFORCED, INDEX (room), INDEX (exact), INDEX (n, room))")
	for i := range n {
		b.Run(alice, "INSERT INTO chat.rooms VALUES ($1, 1)", fmt.Sprint("Room", i))
	}
	for i := range 4 * n {
		b.Run(alice, "INSERT INTO chat.posts VALUES ($1, $2, $3, $2)", i, fmt.Sprint("room", i%n), i/n)
	}
	return b, meter
}

func TestLive_foldedColumnsAgreeWithSELECT(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testkit.Seed(t), 52))
	b, _ := foldedApp(t, 5)
	var viewers []*viewer
	for _, sql := range foldedQueries {
		viewers = append(viewers, b.view(alice, sql, strings.Contains(sql, "LIMIT")))
	}
	name := func() string {
		return fmt.Sprintf("'%s%d'", []string{"room", "Room", "ROOM"}[r.IntN(3)], r.IntN(6))
	}
	// Which spelling stands for a group is not defined.
	lower := func(rows []string) []string {
		return slices.Sorted(strings.SplitSeq(strings.ToLower(strings.Join(rows, "\n")), "\n"))
	}
	for range 150 {
		id := r.IntN(25)
		writes := []string{
			fmt.Sprintf("REPLACE INTO chat.posts VALUES (%d, %s, %d, %s)", id, name(), r.IntN(4), name()),
			fmt.Sprintf("UPDATE chat.posts SET room = UPPER(room) WHERE id = %d", id),
			fmt.Sprintf("UPDATE chat.posts SET room = NULL WHERE id = %d", id),
			fmt.Sprintf("DELETE FROM chat.posts WHERE id = %d", id),
			fmt.Sprintf("REPLACE INTO chat.rooms VALUES (%s, %d)", name(), r.IntN(3)),
			fmt.Sprintf("UPDATE chat.rooms SET name = %[1]s WHERE name = %[1]s", name()),
			"DELETE FROM chat.rooms WHERE name = " + name(),
		}
		write := writes[max(r.IntN(len(writes)+2)-2, 0)]
		b.Run(alice, write)
		for _, v := range viewers {
			v.drain()
			if got, want := lower(texts(v.rows)), lower(texts(b.Run(alice, v.sql).Rows)); !slices.Equal(got, want) {
				t.Fatalf("%s after %s\ngot  %q\nwant %q", v.sql, write, got, want)
			}
		}
	}
}

func TestLive_foldedColumnsAreUpdatedIncrementally(t *testing.T) {
	t.Parallel()
	const rooms = 60
	b, meter := foldedApp(t, rooms)
	for i, sql := range foldedQueries[:13] { // the others join on exact spellings
		v := b.view(alice, sql, strings.Contains(sql, "LIMIT"))
		v.drain()
		_, rows := meter.measure(func() {
			b.Run(alice, "INSERT INTO chat.posts VALUES ($1, 'ROOM0', 2, NULL)", 1000+i)
			v.drain()
		})
		if rows >= rooms {
			t.Errorf("%s read %d rows after one insert", sql, rows)
		}
		v.sub.Close(live.Unsubscribed)
	}
}

func TestLive_extremesOfGroupsStartWithSeeks(t *testing.T) {
	t.Parallel()
	b, meter := chatApp(t, 5, 100)
	var v *viewer
	for _, step := range []func(){
		func() {
			v = b.view(alice, "SELECT conversation, MAX(id) FROM chat.messages GROUP BY conversation", false)
		},
		func() { b.Run(alice, "DELETE FROM chat.messages WHERE id = 2100") },
	} {
		if _, rows := meter.measure(func() { step(); v.drain() }); rows == 0 || rows > 5 {
			t.Errorf("read %d rows, want one for each of at most 5 groups", rows)
		}
		v.check()
	}
}
