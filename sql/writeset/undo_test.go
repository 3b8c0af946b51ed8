package writeset_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// contents describes all that can be read of a set.
func contents(s *writeset.Set) string {
	var b strings.Builder
	fmt.Fprint(&b, s.Len(), s.Bytes())
	for _, w := range s.Range(1, "u", nil, nil) {
		fmt.Fprintf(&b, " %s=%d%s,%v", w.PK, w.Op, w.Payload, s.Lookup(1, "u", w.PK) == w)
	}
	for _, h := range s.HeldIn(1, "u", 1, nil, nil) {
		fmt.Fprintf(&b, " %s:%s", h.Key, h.Write.PK)
	}
	for _, h := range s.HeldIn(1, "u", 2, nil, nil) {
		fmt.Fprintf(&b, " %s:%v", h.Key, s.Holder(1, "u", row.Entry{Index: 2, Columns: h.Key, Unique: true}) == h.Write)
	}
	return b.String()
}

func TestSet_RollbackAndSortedListsAgreeWithCopies(t *testing.T) {
	r, table := rand.New(rand.NewPCG(testkit.Seed(t), 0)), &ddl.Table{ID: 1}
	var s writeset.Set
	var marks []writeset.Mark
	var states []string
	for step := range 3000 {
		switch n := r.IntN(20); {
		case n == 0:
			marks, states = append(marks, s.Mark()), append(states, contents(&s))
		case n == 1 && len(marks) > 0:
			i := r.IntN(len(marks))
			marks, states = marks[:i+1], states[:i+1]
			if s.RollbackTo(marks[i]); contents(&s) != states[i] {
				t.Fatalf("step %d:\n got %s\nwant %s", step, contents(&s), states[i])
			}
		case n == 2 && r.IntN(10) == 0:
			s.ForgetMarks()
			marks, states = nil, nil
		default:
			w := writeset.Write{Table: table, User: "u", Op: row.Delete, PK: fmt.Append(nil, 100+r.IntN(1+step/40))}
			unique := row.Entry{Index: 2, Columns: fmt.Append(nil, r.IntN(90)), Unique: true}
			if r.IntN(4) > 0 && s.Holder(1, "u", unique) == nil {
				w.Op, w.Payload = row.Insert, fmt.Append(nil, step)
				w.Entries = []row.Entry{{Index: 1, Columns: fmt.Append(nil, r.IntN(5))}, unique}
			}
			s.Add(w)
		}
		if got, want := contents(&s), contents(s.Clone()); got != want {
			t.Fatalf("step %d:\n got %s\nwant %s", step, got, want)
		}
	}
}

// A savepoint, a write and a read of an index allocate the same in a small set and a large one.
func TestSet_SavepointsDoNotCopyTheSet(t *testing.T) {
	allocations := func(rows int) float64 {
		var s writeset.Set
		table := &ddl.Table{ID: 1}
		add := func(i int) {
			key := fmt.Appendf(nil, "%06d", i)
			s.Add(writeset.Write{Table: table, User: "u", Op: row.Insert, PK: key,
				Entries: []row.Entry{{Index: 1, Columns: key}}})
		}
		for i := range rows {
			add(i)
		}
		return testing.AllocsPerRun(20, func() {
			m := s.Mark()
			add(999_999)
			s.HeldIn(1, "u", 1, []byte("999"), nil)
			s.RollbackTo(m)
		})
	}
	if small, large := allocations(100), allocations(10_000); large > small+2 {
		t.Errorf("%v allocations with 100 rows, and %v with 10,000", small, large)
	}
}
