package jsondoc_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
)

func TestFormats(t *testing.T) {
	doc := mustParse(t, `{"b": [1.00, 12.50, 100, 1.0e10], "aa": "<\u00e9\n", "c": {}}`)
	if got, want := jsondoc.Value(doc), `{"aa":"<é\n","b":[1.0,12.5,100,1.0e10],"c":{}}`; got != value.NewString(value.JSON, want) {
		t.Errorf("Value = %s, want %s", got.Str(), want)
	}
	if got, want := jsondoc.AppendText(nil, doc), `{"b": [1.0, 12.5, 100, 1.0e10], "c": {}, "aa": "<é\n"}`; string(got) != want {
		t.Errorf("AppendText = %s, want %s", got, want)
	}
	doc = mustParse(t, `{"b": [true, []], "aa": null}`)
	want := "{\n  \"b\": [\n    true,\n    []\n  ],\n  \"aa\": null\n}"
	if got := jsondoc.AppendPretty(nil, doc); string(got) != want {
		t.Errorf("AppendPretty = %s, want %s", got, want)
	}
	if got := jsondoc.TextSize(doc, jsondoc.PrettyIndent); got < len(want)*4/5 || got > len(want)*6/5 {
		t.Errorf("TextSize = %d, want about %d", got, len(want))
	}
}

func TestFromValue(t *testing.T) {
	for _, test := range []struct {
		kind       value.Kind
		text, want string
	}{
		{value.Bool, "true", `true`},
		{value.Int8, "-3", `-3`},
		{value.Int64, "9007199254740993", `9007199254740993`},
		{value.Uint64, "18446744073709551615", `18446744073709551615`},
		{value.Float32, "1.1", `1.1`},
		{value.Decimal, "0.5000", `0.5`},
		{value.Decimal, "100", `100`},
		{value.Decimal, "9007199254740990.00", `9007199254740990`},
		{value.Text, `{"a"}`, `"{\"a\"}"`},
		{value.Bytes, "\x00\xff", `"base64:type15:AP8="`},
		{value.JSON, `{"b":1,"a":2}`, `{"b":1,"a":2}`},
		{value.Date, "2026-03-04", `"2026-03-04"`},
		{value.Time, "10:11:12", `"10:11:12.000000"`},
		{value.DateTime, "2026-03-04 05:06:07", `"2026-03-04T05:06:07Z"`},
		{value.Embedding, "[1,0.5]", `[1,0.5]`},
	} {
		v, err := value.Parse(test.kind, test.text)
		if err != nil {
			t.Fatal(err)
		}
		if got := jsondoc.FromValue(v); got != value.NewString(value.JSON, test.want) {
			t.Errorf("FromValue(%s %q) = %s, want %s", test.kind, test.text, got.Str(), test.want)
		}
	}
	if got := jsondoc.FromValue(value.NullValue); got != value.NewString(value.JSON, "null") {
		t.Errorf("FromValue(NULL) = %v, want JSON null", got)
	}
}
