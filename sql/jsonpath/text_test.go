package jsonpath_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

func mustParse(t testing.TB, text string) jsonpath.Path {
	t.Helper()
	path, err := jsonpath.Parse(text)
	if err != nil {
		t.Fatalf("Parse(%q): %v", text, err)
	}
	return path
}

func mustDecode(t *testing.T, text string) (v any) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&v); err != nil {
		t.Fatalf("decoding %q: %v", text, err)
	}
	return v
}

// FuzzFindText checks that FindText agrees with Find on the document that encoding/json decodes.
func FuzzFindText(f *testing.F) {
	for _, text := range []string{
		doc, ` 1 `, `[ ]`, `{}`, `[[1],"]",{"a":"\\"}]`, `{"a":1,"a":[2]}`, `{"a":1,"\u0061":2}`, `{"x":{"a":"}\""},"":0,"a":true}`,
		`{"a`, `{"`, `[,}`, `{"a":`,
	} {
		for _, path := range []string{
			`$`, `$.a`, `$.""`, `$."d e"`, `$.o.é`, `$.a[2].c[0]`, `$.a[last]`, `$[0]`, `$[1]`, `$[2].a`, `$[last-2][0][0]`, `$[last-3]`,
		} {
			f.Add(text, path)
		}
	}
	f.Fuzz(func(t *testing.T, text, pathText string) {
		path, err := jsonpath.Parse(pathText)
		if err != nil || path.Wild() {
			return
		}
		part, ok := path.FindText(text) // must return for invalid text too
		if !json.Valid([]byte(text)) || !utf8.ValidString(text) {
			return
		}
		want, err := path.Find(mustDecode(t, text), 1)
		if err != nil || ok != (len(want) == 1) || ok && (!json.Valid([]byte(part)) || !reflect.DeepEqual(mustDecode(t, part), want[0])) {
			t.Errorf("%s in %s: got %q, %v; want %v, %v", pathText, text, part, ok, want, err)
		}
	})
}

func TestPath_FindText_DoesNotAllocate(t *testing.T) {
	path := mustParse(t, "$.a[last].c[0]")
	if n := testing.AllocsPerRun(10, func() { path.FindText(doc) }); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}

func BenchmarkPath_FindText(b *testing.B) {
	path := mustParse(b, "$.q")
	for b.Loop() {
		path.FindText(`{"limit":10,"q":"weather in Paris","filters":{"lang":"en","tags":["a","b"]}}`)
	}
}
