package readset_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func point(n int) readset.Span {
	key := fmt.Appendf(nil, "%06d", n)
	return readset.Span{Lo: key, Hi: append(slices.Clone(key), 0)}
}

func TestSet_Add_coversEveryKeyInBoundedMemory(t *testing.T) {
	var set readset.Set
	for n := range 10_000 {
		set.Add(readset.Target{Table: 1}, point(n), point(0))
		keys := set.All()[0].Keys
		if n < 4096 && len(keys) != n+1 {
			t.Fatalf("%d keys have %d spans", n+1, len(keys))
		}
		for _, wanted := range []int{0, n / 2, n} {
			key := point(wanted).Lo
			covers := func(s readset.Span) bool { return s.Contains(key) }
			if len(keys) > 0 && !slices.ContainsFunc(keys, covers) {
				t.Fatalf("key %d is not covered after key %d", wanted, n)
			}
		}
		if set.Bytes() > 512<<10 || set.All()[0].IsSmall() && set.Bytes() > 64<<10 {
			t.Fatalf("%d keys take %d bytes", n+1, set.Bytes())
		}
	}
}

func TestCover_Contains_matchesTheSpans(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	bound := func() []byte { return []byte{byte(r.IntN(6)), 0}[:r.IntN(3)] }
	for range 20_000 {
		keys := make(readset.Keys, r.IntN(6))
		for i := range keys {
			keys[i] = readset.Span{Index: ident.IndexID(r.IntN(2)), Lo: bound(), Hi: bound()}
		}
		index, key := ident.IndexID(r.IntN(2)), bound()
		want := slices.ContainsFunc(keys, func(s readset.Span) bool { return s.Index == index && s.Contains(key) })
		if keys.Cover().Contains(index, key) != want {
			t.Fatalf("%v has key %v of index %d: want %t", keys, key, index, want)
		}
	}
}

func TestSet_Implies(t *testing.T) {
	var set readset.Set
	span, grown := point(1), point(1)
	grown.Entries++
	at := readset.Target{Table: 1, Since: 5}
	set.Add(at, span)
	if !set.Implies(readset.Target{Table: 1, Since: 6}, span) {
		t.Error("a later read of the same span is not implied")
	}
	if set.Implies(at, grown) || set.Implies(at, point(2)) ||
		set.Implies(readset.Target{Table: 1, Since: 4}, span) ||
		set.Implies(readset.Target{Table: 2, Since: 5}, span) {
		t.Error("a different or earlier read is implied")
	}
}

func FuzzParseCondition(f *testing.F) {
	f.Add(readset.Condition{AnyOwner: true}.Append(nil))
	f.Add(readset.Condition{Keys: readset.Keys{point(1), {Index: 3, Entries: 7}}}.Append(nil))
	f.Add(readset.Condition{Large: true}.Append(nil))
	f.Add([]byte{0, 0, 0, 9, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		c, ok := readset.ParseCondition(b)
		if !ok {
			return
		}
		if again, ok := readset.ParseCondition(c.Append(nil)); !ok || !reflect.DeepEqual(again, c) {
			t.Errorf("%+v became %+v", c, again)
		}
	})
}
