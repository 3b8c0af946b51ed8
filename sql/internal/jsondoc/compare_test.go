package jsondoc_test

import (
	"bytes"
	"cmp"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
)

func TestAppendKey_OrdersAsMySQL(t *testing.T) {
	ascending := [][]string{ // the documents of one group are equal
		{`null`}, {`-1e30`}, {`-10`, `-1e1`}, {`-1.55`}, {`-1.5`}, {`-0.001`}, {`0`, `-0`, `0.00`, `0e9`}, {`1e-400`},
		{`0.05`, `5e-2`, `0.50E-1`}, {`1`, `1.0`, `10e-1`}, {`1.05`}, {`2`}, {`100`, `1e+2`, `100.0`}, {`100.5`},
		{`9007199254740992`}, {`9007199254740993`},
		{`""`}, {`"B"`}, {`"a"`, `"\u0061"`}, {`"a\u0000"`}, {`"a\u0001"`}, {`"ab"`}, {`"b"`},
		{`{}`}, {`{"a":1}`, `{"a":2,"a":1.0}`}, {`{"a":2}`}, {`{"b":0}`}, {`{"a":1,"b":2}`, `{"b":2,"a":1}`},
		{`[]`}, {`[null]`}, {`[1]`}, {`[1,1]`}, {`[2]`}, {`["a","b"]`}, {`["ab"]`}, {`[[],1]`}, {`[[1]]`},
		{`false`}, {`true`},
	}
	for i, groupA := range ascending {
		for j, groupB := range ascending {
			for _, textA := range groupA {
				for _, textB := range groupB {
					a, b := mustParse(t, textA), mustParse(t, textB)
					if got := bytes.Compare(jsondoc.AppendKey(nil, a), jsondoc.AppendKey(nil, b)); got != cmp.Compare(i, j) {
						t.Errorf("keys of %s and %s compare as %d", textA, textB, got)
					}
					if got := jsondoc.Equal(a, b); got != (i == j) {
						t.Errorf("Equal(%s, %s) = %v", textA, textB, got)
					}
				}
			}
		}
	}
}

func TestContainsAndOverlaps(t *testing.T) {
	for _, test := range []struct {
		a, b               string
		contains, overlaps bool
	}{
		{`1`, `1.0`, true, true},
		{`"1"`, `1`, false, false},
		{`1`, `[1]`, false, true},
		{`[null]`, `null`, true, true},
		{`[1,2]`, `[]`, true, false},
		{`[1,2]`, `[2,3]`, false, true},
		{`[1,[2,3]]`, `[2]`, true, false},
		{`[{"a":1,"b":2}]`, `{"a":1}`, true, false},
		{`{"a":1,"b":2}`, `{"a":1,"c":3}`, false, true},
		{`{"a":{"b":1}}`, `{"a":{}}`, true, false},
		{`{}`, `[]`, false, false},
	} {
		a, b := mustParse(t, test.a), mustParse(t, test.b)
		if got := jsondoc.Contains(a, b, func() bool { return true }); got != test.contains {
			t.Errorf("Contains(%s, %s) = %v", test.a, test.b, got)
		}
		if got := jsondoc.Overlaps(a, b); got != test.overlaps {
			t.Errorf("Overlaps(%s, %s) = %v", test.a, test.b, got)
		}
	}
}

func TestContains_StopsWhenTickReturnsFalse(t *testing.T) {
	doc, ticks := mustParse(t, `[1,2,3,4]`), 0
	got := jsondoc.Contains(doc, doc, func() bool {
		ticks++
		return ticks < 3
	})
	if got || ticks != 3 {
		t.Errorf("got %v after %d ticks, want false after 3", got, ticks)
	}
}

func TestMerge(t *testing.T) {
	for _, test := range []struct{ a, b, patched, preserved string }{
		{`1`, `2`, `2`, `[1,2]`},
		{`[1]`, `{"a":{"b":null}}`, `{"a":{}}`, `[1,{"a":{"b":null}}]`},
		{`{"a":1,"b":2}`, `{"a":null,"c":3}`, `{"b":2,"c":3}`, `{"a":[1,null],"b":2,"c":3}`},
		{`{"a":{"x":[1]}}`, `{"a":{"x":[2]}}`, `{"a":{"x":[2]}}`, `{"a":{"x":[1,2]}}`},
	} {
		if got := jsondoc.Value(jsondoc.MergePatch(mustParse(t, test.a), mustParse(t, test.b))).Str(); got != test.patched {
			t.Errorf("MergePatch(%s, %s) = %s, want %s", test.a, test.b, got, test.patched)
		}
		if got := jsondoc.Value(jsondoc.MergePreserve(mustParse(t, test.a), mustParse(t, test.b))).Str(); got != test.preserved {
			t.Errorf("MergePreserve(%s, %s) = %s, want %s", test.a, test.b, got, test.preserved)
		}
	}
}
