package jsondoc_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/jsondoc"
)

func TestLossless_keepsUnknownMembers(t *testing.T) {
	var d jsondoc.Lossless[flowrun.Run]
	const stored = `{"id":"1-1-1","x":9007199254740993,"error":"old","event":{"y":[1]},"steps":[{"name":"a","z":true}]}`
	if err := json.Unmarshal([]byte(stored), &d); err != nil {
		t.Fatal(err)
	}
	d.Value.ID, d.Value.Error = "2-1-1", ""
	text, err := json.Marshal(d)
	for _, want := range []string{`"id":"2-1-1"`, `"x":9007199254740993`, `"y":[1]`, `"z":true`} {
		if err != nil || !strings.Contains(string(text), want) || strings.Contains(string(text), "old") {
			t.Errorf("got %s, %v; want %s and no error member", text, err, want)
		}
	}
}
