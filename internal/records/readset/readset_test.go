package readset_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/records/readset"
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
		if n < 10 && len(keys) != n+1 {
			t.Fatalf("%d keys have %d spans", n+1, len(keys))
		}
		for _, wanted := range []int{0, n / 2, n} {
			covers := func(s readset.Span) bool { return s.Contains(point(wanted).Lo) }
			if len(keys) > 0 && !slices.ContainsFunc(keys, covers) {
				t.Fatalf("key %d is not covered after key %d", wanted, n)
			}
		}
		if set.Bytes() > 64<<10 {
			t.Fatalf("%d keys take %d bytes", n+1, set.Bytes())
		}
	}
}

func FuzzParseCondition(f *testing.F) {
	f.Add(readset.Condition{AnyOwner: true}.Append(nil))
	f.Add(readset.Condition{Keys: readset.Keys{point(1), {Index: 3, Entries: 7}}}.Append(nil))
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
