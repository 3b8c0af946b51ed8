package jsondoc_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
)

func mustParse(t *testing.T, text string) any {
	t.Helper()
	doc, err := jsondoc.Parse(text, nil)
	if err != nil {
		t.Fatalf("Parse(%q): %v", text, err)
	}
	return doc
}

// FuzzParse checks that Parse agrees with encoding/json, and that formatting preserves documents.
func FuzzParse(f *testing.F) {
	for _, text := range []string{
		`null`, ` true `, "\t\r\nfalse", `0`, `-0`, `-1.50`, `1e2`, `1.0E-20`, `12345678901234567890123`, `[]`, `{}`, `[ [ ] , { } ]`,
		`""`, `"é\u00e9\n\b\f\r\t\/\\\""`, `"\ud83d\ude0a"`, `"\ud83d"`, `"\ude0a\ud83d\u0041"`, "\"\xff\xc3\"", `"\u0000"`,
		`{"b": 1, "aa": [1.0, {"c": null}], "b": 2, "\u0062": 3}`,
		``, ` `, `nul`, `nulll`, `01`, `-`, `+1`, `1.`, `.5`, `1e`, `1e+`, `[1,]`, `[,1]`, `[1 2]`, `[1`, `{"a"}`, `{"a":}`, `{a:1}`,
		`{"a":1,}`, `{"a":1]`, `"a`, `"\`, `"\x"`, `"\u12g4"`, "\"\n\"", "1\x00", `1 1`,
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := jsondoc.Parse(text, nil)
		if other := jsondoc.Validate(text, nil); !reflect.DeepEqual(err, other) {
			t.Fatalf("Parse(%q) returns %v, but Validate returns %v", text, err, other)
		}
		if fault.Is(err, fault.ValueOutOfRange) {
			return // encoding/json has other limits
		}
		if valid := json.Valid([]byte(text)); valid != (err == nil) {
			t.Fatalf("Parse(%q) returns %v, but json.Valid returns %v", text, err, valid)
		}
		if err != nil {
			return
		}
		var want any
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.UseNumber()
		if err := decoder.Decode(&want); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("Parse(%q) = %#v, want %#v (%v)", text, got, want, err)
		}
		if s, ok := got.(string); ok && jsondoc.Unquote(strings.TrimSpace(text)) != s {
			t.Errorf("Unquote(%q) differs from %q", text, s)
		}
		for _, formatted := range []string{
			jsondoc.Value(got).Str(), string(jsondoc.AppendText(nil, got)), string(jsondoc.AppendPretty(nil, got)),
		} {
			again := mustParse(t, formatted)
			if !jsondoc.Equal(got, again) || !bytes.Equal(jsondoc.AppendKey(nil, got), jsondoc.AppendKey(nil, again)) {
				t.Errorf("formatting changed %q to %q", text, formatted)
			}
		}
	})
}

func TestParse_Limits(t *testing.T) {
	nested := func(depth int) string { return strings.Repeat("[", depth) + strings.Repeat("]", depth) }
	if got := jsondoc.Depth(mustParse(t, nested(jsondoc.MaxDepth))); got != jsondoc.MaxDepth {
		t.Errorf("Depth = %d, want %d", got, jsondoc.MaxDepth)
	}
	for _, text := range []string{nested(jsondoc.MaxDepth + 1), strings.Repeat(`{"a":`, 1e6), `[1e999]`, strings.Repeat("9", 309)} {
		if _, err := jsondoc.Parse(text, nil); !fault.Is(err, fault.ValueOutOfRange) {
			t.Errorf("Parse(%.20q) returns %v, want VALUE_OUT_OF_RANGE", text, err)
		}
	}
}

func TestParse_StopsWhenTickReturnsFalse(t *testing.T) {
	ticks := 0
	_, err := jsondoc.Parse("["+strings.Repeat("1,", 10_000)+"1]", func() bool {
		ticks++
		return ticks < 3
	})
	if !fault.Is(err, fault.Cancelled) || ticks != 3 {
		t.Errorf("got %v after %d ticks, want CANCELLED after 3", err, ticks)
	}
}

func TestMemorySize_CoversParsedDocuments(t *testing.T) {
	liveBytes := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	for _, element := range []string{
		`0`, `"a"`, `{}`, `[[[[0]]]]`, `{"a":1}`, `{"a":1,"b":1,"c":1,"d":1,"e":1,"f":1,"g":1,"h":1,"i":1}`,
		strings.Repeat(`{"":`, 50) + "0" + strings.Repeat("}", 50),
	} {
		text := "[" + strings.Repeat(element+",", 100_000/len(element)) + "0]"
		before := liveBytes()
		doc := mustParse(t, text)
		used := liveBytes() - before
		runtime.KeepAlive(doc)
		if estimate := jsondoc.MemorySize(text); used > estimate || used > jsondoc.MemoryFactor*len(text) {
			t.Errorf("%d bytes of %.20s take %d bytes, and the estimate is %d", len(text), element, used, estimate)
		}
	}
}
