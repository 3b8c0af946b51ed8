package engine_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestHybridScore_ScalesOverTheRowsOfTheQuery(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, s INT, d DOUBLE, note TEXT)")
	b.Run(alice, "INSERT INTO app.t (id, s, d) VALUES (1, 0, 1), (2, 4, 0.5), (3, 8, 2), (4, NULL, 0), (5, 2, NULL), (6, NULL, NULL)")
	for _, c := range [][2]string{
		{"SELECT HYBRID_SCORE(s, d) FROM app.t ORDER BY id", "0.5|1.25|1|1|0.25|0"},
		{"SELECT id FROM app.t ORDER BY HYBRID_SCORE(s, d) DESC, id DESC LIMIT 2 OFFSET 1", "4|3"},
		{"SELECT id, HYBRID_SCORE(s, d) AS h FROM app.t WHERE id IN (1, 2) ORDER BY h DESC", "2 2|1 0"},
		{"SELECT h FROM (SELECT id, HYBRID_SCORE(s, d) AS h FROM app.t) x WHERE id = 2", "1.25"},
		{"SELECT HYBRID_SCORE(s, d) FROM app.t WHERE id = 2", "2"},
		{"SELECT HYBRID_SCORE(s, d) FROM app.t WHERE id = 1", "1"},
		{"SELECT HYBRID_SCORE(s, d) FROM app.t WHERE id = 9", ""},
		{"SELECT HYBRID_SCORE(NULL, NULL), HYBRID_SCORE(1, NULL)", "0 1"},
		{"SELECT HYBRID_SCORE(SUM(s), MIN(d)) FROM app.t GROUP BY id % 2 ORDER BY id % 2", "1|1"},
		{"SELECT HYBRID_SCORE(IF(id = 1, -1e308, 1e308), NULL) FROM app.t WHERE id < 3 ORDER BY id", "0|1"},
		{"SELECT COUNT(*) OVER (), HYBRID_SCORE(s, d) h, HYBRID_SCORE(s, NULL) FROM app.t ORDER BY h DESC LIMIT 1", "6 1.25 0.5"},
		{"SELECT (SELECT HYBRID_SCORE(s, d) h FROM app.t WHERE id <= o.id ORDER BY h DESC LIMIT 1) FROM app.t o WHERE id < 4 ORDER BY id",
			"1|2|1.5"},
	} {
		b.Want(alice, strings.ReplaceAll(c[1], "|", "\n"), c[0])
	}
	for _, sql := range []string{
		"SELECT id FROM app.t WHERE HYBRID_SCORE(s, d) > 1", "SELECT HYBRID_SCORE(s, d) h FROM app.t HAVING h > 1",
		"SELECT SUM(HYBRID_SCORE(s, d)) FROM app.t", "SELECT HYBRID_SCORE(HYBRID_SCORE(s, d), d) FROM app.t",
		"SELECT HYBRID_SCORE(s) FROM app.t", "SELECT HYBRID_SCORE(note, d) FROM app.t", "UPDATE app.t SET d = HYBRID_SCORE(s, d)",
		"DELETE FROM app.t ORDER BY HYBRID_SCORE(s, d) LIMIT 1",
	} {
		b.Fails(alice, fault.InvalidSQL, sql)
	}
	err := b.Fails(alice, fault.InvalidSQL, "SELECT HYBRID_SCORE(s, d) h FROM app.t HAVING h > 1")
	if !strings.Contains(fmt.Sprint(err), "HYBRID_SCORE") {
		t.Errorf("the error does not name the function: %v", err)
	}

	// A row outside the result changes the scale, and so the scores of a live query.
	live := follow(b, "SELECT id, HYBRID_SCORE(s, d) AS h FROM app.t ORDER BY h DESC LIMIT 1")
	testkit.Eventually(t, "the first score", func() bool { return live.rows() == "2 1.25" })
	b.Run(alice, "INSERT INTO app.t (id, s, d) VALUES (7, 0, 2.5)")
	testkit.Eventually(t, "the rescaled score", func() bool { return live.rows() == "2 1.3" })
}

// With a LIMIT, rows are dropped before the scales are known. The result must not change.
func TestHybridScore_AgreesWithAModel(t *testing.T) { testHybridScoreAgreesWithAModel(t, true) }

func TestHybridScore_AgreesWithAModel_system(t *testing.T) {
	testkit.SkipIfShort(t)
	testHybridScoreAgreesWithAModel(t, false)
}

func testHybridScoreAgreesWithAModel(t *testing.T, small bool) {
	t.Parallel()
	b := inMemory(t)
	r := rand.New(rand.NewPCG(testkit.Seed(t), 1))
	b.Run(root, "CREATE NAMESPACE app")
	rounds := [][2]int{{1, 1}, {2, 3}, {1, 1000}, {1000, 1}, {5, 1000}, {1000, 1000}}
	if small {
		rounds = rounds[4:]
	}
	for round, distinct := range rounds {
		const rows, null = 2500, -1
		var parts [rows][2]float64
		var values []string
		low, high := [2]float64{math.Inf(1), math.Inf(1)}, [2]float64{}
		for id := range parts {
			cells := [2]string{"NULL", "NULL"}
			for i := range 2 {
				if parts[id][i] = null; r.IntN(8) > 0 {
					x := float64(r.IntN(distinct[i]))
					parts[id][i], cells[i], low[i], high[i] = x, fmt.Sprint(x), min(low[i], x), max(high[i], x)
				}
			}
			values = append(values, fmt.Sprintf("(%d, %s, %s)", id, cells[0], cells[1]))
		}
		table := fmt.Sprint("app.t", round)
		b.Run(root, "CREATE TABLE "+table+" (id INT PRIMARY KEY, s DOUBLE, d DOUBLE)")
		b.Run(alice, "INSERT INTO "+table+" VALUES "+strings.Join(values, ", "))
		score := func(id int) (sum float64) {
			if s := parts[id][0]; s != null && high[0] > low[0] {
				sum = (s - low[0]) / (high[0] - low[0])
			}
			if d := parts[id][1]; d != null && high[1] > low[1] {
				sum += (high[1] - d) / (high[1] - low[1])
			} else if d != null {
				sum++
			}
			return sum
		}
		ids := r.Perm(rows)
		slices.SortFunc(ids, func(x, y int) int { return cmp.Or(cmp.Compare(score(y), score(x)), y-x) })
		for _, page := range [][2]int{{1, 0}, {10, 0}, {7, 40}, {600, 0}} {
			got := b.Run(alice, "SELECT id, HYBRID_SCORE(s, d) FROM "+table+" ORDER BY HYBRID_SCORE(s, d) DESC, id DESC LIMIT ? OFFSET ?",
				page[0], page[1]).Rows
			for i, id := range ids[page[1]:][:page[0]] {
				if i >= len(got) || got[i][0].Int() != int64(id) || got[i][1].Float() != score(id) {
					t.Fatalf("%v distinct values, page %v: row %d of %d is not %d with %v", distinct, page, i, len(got), id, score(id))
				}
			}
		}
	}
}

func TestHybridScore_WithALimitNeedsLittleMemory(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, SQL: engine.SQLOptions{MaxMemoryBytes: 2 << 20}})
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, body TEXT)")
	for batch := range 40 {
		var values []string
		for i := range 100 {
			values = append(values, fmt.Sprintf("(%d, REPEAT('x', 1000))", batch*100+i))
		}
		b.Run(alice, "INSERT INTO app.t VALUES "+strings.Join(values, ", "))
	}
	const sql = "SELECT *, HYBRID_SCORE(id % 7, CRC32(id)) AS h FROM app.t ORDER BY h"
	b.Run(alice, sql+" DESC LIMIT 10")
	b.Fails(alice, fault.ResultTooLarge, sql+" LIMIT 10")
	b.Run(alice, "SELECT id FROM app.t ORDER BY HYBRID_SCORE(id, LENGTH(body))") // does not store body
}

func TestHybridScore_CombinesWordsAndMeaning(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, body TEXT, e EMBEDDING(2), FULLTEXT INDEX words (body))")
	b.Run(alice, "INSERT INTO app.t VALUES (1, 'Ann''s flights', '[1, 1]'), (2, 'a plane', '[1, 0]'), (3, 'lunch', '[0, 1]'), "+
		"(4, 'the flight was late', NULL), (5, 'dinner', '[0, 1]'), (6, 'flight', '[1, 0]')")
	b.Want(alice, "1 Ann&#39;s <mark>flights</mark>\n2 a plane\n4 the <mark>flight</mark> was late",
		"SELECT id, SNIPPET(body, $1) FROM app.t WHERE id < 6 "+
			"ORDER BY HYBRID_SCORE(MATCH (body) AGAINST ($1), COSINE_DISTANCE(e, $2)) DESC LIMIT 3", "Which flight?", []float32{1, 0})
}
