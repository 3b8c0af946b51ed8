package engine_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// TestSort_TopRowsAgreeWithAModel compares pages with a full sort. The rows have many ties, and an
// index provides the order by a.
func TestSort_TopRowsAgreeWithAModel(t *testing.T) {
	type item struct{ id, a, b int } // -1 is NULL
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	items := make([]item, 700)
	w := newWorld(t)
	w.create("CREATE USER TABLE items (id INT PRIMARY KEY, a INT, b INT, pad TEXT, INDEX (a))")
	w.insert("items", len(items), func(i int) string {
		items[i] = item{i, r.IntN(12) - 1, r.IntN(5) - 1}
		return fmt.Sprintf("%d, NULLIF(%d, -1), NULLIF(%d, -1), REPEAT('x', %[1]d %% 40)", i, items[i].a, items[i].b)
	})
	for order, compare := range map[string]func(x, y item) int{
		"b":                   func(x, y item) int { return x.b - y.b }, // ties stay in key order
		"b DESC, a":           func(x, y item) int { return cmp.Or(y.b-x.b, x.a-y.a) },
		"b, id DESC":          func(x, y item) int { return cmp.Or(x.b-y.b, y.id-x.id) },
		"a, b DESC":           func(x, y item) int { return cmp.Or(x.a-y.a, y.b-x.b) },
		"a, id DESC":          func(x, y item) int { return cmp.Or(x.a-y.a, y.id-x.id) },
		"a DESC, b, id":       func(x, y item) int { return cmp.Or(y.a-x.a, x.b-y.b) },
		"LENGTH(pad) DESC, b": func(x, y item) int { return cmp.Or(y.id%40-x.id%40, x.b-y.b) },
	} {
		sorted := slices.SortedStableFunc(slices.Values(items), compare)
		for _, count := range []int{0, 1, 2, 7, 58, 257, 699, 700, 1 << 62, 1<<63 - 1} {
			for _, offset := range []int{0, 1, 60, 700} {
				var want []string
				for _, it := range sorted[offset:][:min(count, len(sorted)-offset)] {
					want = append(want, fmt.Sprintf("%d|%s", it.id, strings.Repeat("x", it.id%40)))
				}
				res := w.run("SELECT id, pad FROM items ORDER BY "+order+" LIMIT ? OFFSET ?", count, offset)
				if show(res.rows) != strings.Join(want, "; ") {
					t.Fatalf("ORDER BY %s LIMIT %d OFFSET %d:\n got %.300s\nwant %.300s",
						order, count, offset, show(res.rows), strings.Join(want, "; "))
				}
				if order[0] == 'a' && count < 8 && offset < 2 && res.read > 100 {
					t.Errorf("ORDER BY %s LIMIT %d read %d rows, want only those with the first a", order, count, res.read)
				}
			}
		}
	}
}
