package client

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

const twoColumns = `[{"name":"id","data_type":"BigInt","index":0,"flags":["pk","nn"]},{"name":"v","data_type":"Json","index":1}]`

func responseWith(rows string) string {
	return `{"status":"success","results":[{"schema":` + twoColumns + `,"rows":[` + rows + `],"row_count":2,"as_user":"ann"}],` +
		`"took":0.25,"request_id":"r"}`
}

// usualResponses must not need encoding/json.
var usualResponses = []string{
	responseWith(""),
	responseWith(`["1","plain"],["2",null]`),
	responseWith(`["\\","\"],[\""],["\\\"",{"a": [1, {"b": "}]"}], "c": {}}],[-1.5e3,true]`),
	responseWith(strings.Repeat(`["1",[]],`, 200) + `["2","é"]`),
	`{"status":"success","results":[{"schema":[],"rows":[],"row_count":1,"message":"\"t\" created","seq":"1:2"},` +
		`{"schema":[],"rows":[],"row_count":0}]}` + "\n",
}

var unusualResponses = []string{
	``, `null`, `<html>`, responseWith(`["1"]`), responseWith(`["1",2,3]`), responseWith(`["1", 2]`), responseWith(`["1,2]`),
	responseWith(`["1",2]`) + "{}", `{"status":"success","results":[]}`,
	`{"status":"success","results":[{"schema":[],"rows":[[]],"row_count":1}]}`,
	`{"status":"success","results":[{"schema":[],"rows":[],"row_count":1,"warnings":["w"]}]}`,
	`{"status":"success","results":[{"schema":[],"rows":[],"row_count":1}],"from_a_later_release":1}`,
	`{"status":"error","results":[{"schema":[],"rows":[],"row_count":1}],"error":{"code":"INTERNAL"}}`,
}

func scan(data string) (rs Results, ok bool) {
	s := responseScanner{rest: []byte(data), schemas: new(schemaCache)}
	ok = s.response(&rs)
	return rs, ok
}

func TestResponseScanner_takesOnlyUsualResponses(t *testing.T) {
	for want, list := range map[bool][]string{true: usualResponses, false: unusualResponses} {
		for _, data := range list {
			if _, ok := scan(data); ok != want {
				t.Errorf("scanned: %t, want %t: %s", ok, want, data)
			}
		}
	}
}

func FuzzResponseScanner_agreesWithEncodingJSON(f *testing.F) {
	for _, data := range append(usualResponses, unusualResponses...) {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data string) {
		got, ok := scan(data)
		if !ok || !json.Valid([]byte(data)) {
			return
		}
		var a answer
		if err := json.Unmarshal([]byte(data), &a); err != nil {
			t.Fatalf("scanned what encoding/json refuses: %v", err)
		}
		if want := a.results(""); !reflect.DeepEqual(&got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestSchemaCache_isBounded(t *testing.T) {
	var c schemaCache
	if first := c.get([]byte(twoColumns)); first == nil || first != c.get([]byte(twoColumns)) {
		t.Error("a schema was not cached")
	}
	for i := range 3 * maxCachedSchemas {
		name := fmt.Sprint("c", i)
		if s := c.get([]byte(`[{"name":"` + name + `"}]`)); s.columns[0].Name != name || len(c.byJSON) > maxCachedSchemas {
			t.Fatalf("got %v for %s, and %d schemas are cached", s.columns, name, len(c.byJSON))
		}
	}
}
