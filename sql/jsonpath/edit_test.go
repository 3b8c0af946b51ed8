package jsonpath_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

func TestPath_Edits(t *testing.T) {
	edits := map[string]func(jsonpath.Path, any, any) any{
		"Set": jsonpath.Path.Set, "Insert": jsonpath.Path.Insert, "Replace": jsonpath.Path.Replace,
		"ArrayAppend": jsonpath.Path.ArrayAppend, "ArrayInsert": jsonpath.Path.ArrayInsert,
		"Remove": func(p jsonpath.Path, doc, _ any) any { return p.Remove(doc) },
	}
	for _, test := range []struct{ edit, doc, path, want string }{
		{"Set", `1`, `$`, `9`},
		{"Set", `{"a":1}`, `$.a`, `{"a":9}`},
		{"Set", `{"a":1}`, `$.b`, `{"a":1,"b":9}`},
		{"Set", `{"a":1}`, `$.b.c`, `{"a":1}`},
		{"Set", `{"a":1}`, `$.a[0]`, `{"a":9}`},
		{"Set", `{"a":1}`, `$.a[5]`, `{"a":[1,9]}`},
		{"Set", `[1,2]`, `$[last-5]`, `[9,1,2]`},
		{"Set", `[1,2]`, `$[*]`, `[1,2]`},
		{"Insert", `{"a":null}`, `$.a`, `{"a":null}`},
		{"Insert", `1`, `$[0]`, `1`},
		{"Insert", `[]`, `$[last]`, `[9]`},
		{"Replace", `[1,2]`, `$[last]`, `[1,9]`},
		{"Replace", `[1,2]`, `$[2]`, `[1,2]`},
		{"Remove", `[1,[2,3]]`, `$[1][0]`, `[1,[3]]`},
		{"Remove", `{"a":1,"":2}`, `$[0]`, `{"a":1,"":2}`},
		{"Remove", `{"a":1,"b":2}`, `$.a`, `{"b":2}`},
		{"Remove", `{"a":1,"b":2}`, `$.a[0][last]`, `{"b":2}`},
		{"ArrayAppend", `{"a":1}`, `$.a`, `{"a":[1,9]}`},
		{"ArrayAppend", `[1]`, `$`, `[1,9]`},
		{"ArrayInsert", `[1,2]`, `$[last]`, `[1,9,2]`},
		{"ArrayInsert", `[1,2]`, `$[7]`, `[1,2,9]`},
		{"ArrayInsert", `{"a":1}`, `$.a[0]`, `{"a":1}`},
	} {
		got := edits[test.edit](mustParse(t, test.path), mustDecode(t, test.doc), json.Number("9"))
		if !reflect.DeepEqual(got, mustDecode(t, test.want)) {
			t.Errorf("%s %s in %s = %v, want %s", test.edit, test.path, test.doc, got, test.want)
		}
	}
}
