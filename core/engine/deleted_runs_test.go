package engine_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func queueBench(t *testing.T, rows int) *bench {
	b := open(t, "", engine.Options{Storage: engine.Memory})
	b.Run(root, "CREATE NAMESPACE chat; CREATE TABLE chat.jobs (id INT PRIMARY KEY, n INT)")
	b.Run(alice, "INSERT INTO chat.jobs WITH RECURSIVE g (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM g WHERE i < $1) "+
		"SELECT i, i % 2 FROM g", rows-1)
	return b
}

func TestScan_jumpsOverDeletedRows(t *testing.T) {
	t.Parallel()
	b := queueBench(t, 5000)
	b.Run(alice, "DELETE FROM chat.jobs WHERE id NOT BETWEEN 2500 AND 2520")
	for _, order := range []string{"ASC", "DESC"} {
		next := "SELECT * FROM chat.jobs ORDER BY id " + order + " LIMIT 1"
		b.Run(alice, next)
		for range 5 {
			b.Run(alice, "DELETE FROM chat.jobs WHERE id = $1", b.Run(alice, next).Rows[0][0].Int())
			plan := b.Rows(alice, "EXPLAIN ANALYZE "+next)
			read, err := strconv.Atoi(regexp.MustCompile(`Rows read: (\d+)`).FindStringSubmatch(plan)[1])
			if err != nil || read > 140 {
				t.Fatalf("%s:\n%s", next, plan)
			}
		}
	}
}

func TestScan_findsRowsAmongDeletedOnes(t *testing.T) {
	t.Parallel()
	const size = 1500
	b, r := queueBench(t, size), rand.New(rand.NewPCG(testkit.Seed(t), 0))
	b.Run(alice, "DELETE FROM chat.jobs")
	exists := make([]bool, size)
	for step := range 400 {
		switch id := r.IntN(size); r.IntN(8) {
		case 0, 1:
			b.Run(alice, "REPLACE INTO chat.jobs VALUES ($1, $1 % 2)", id)
			exists[id] = true
		case 2:
			b.Run(alice, "DELETE FROM chat.jobs WHERE id BETWEEN $1 AND $1 + 599", id)
			clear(exists[id:min(id+600, size)])
		case 3:
			b.MoveRows("jobs", "alice", false)
		}
		lo, hi, odd := r.IntN(2)*200, size-r.IntN(2)*400, r.IntN(2)
		var want []string
		for id := lo; id < hi; id++ {
			if exists[id] && id%2 >= odd {
				want = append(want, strconv.Itoa(id))
			}
		}
		sql := fmt.Sprintf("SELECT id FROM chat.jobs WHERE id >= %d AND id < %d AND n >= %d ORDER BY id", lo, hi, odd)
		if r.IntN(2) == 0 {
			sql += " DESC"
			slices.Reverse(want)
		}
		if got := b.Rows(alice, sql); got != strings.Join(want, "\n") {
			t.Fatalf("step %d, %s: %q, want %q", step, sql, got, want)
		}
	}
}
