package flowrun_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

func TestRun_Redact_findsUsersByPredicate(t *testing.T) {
	const alias = "erased-1"
	for _, id := range []string{"ana", "ana b", "a&b@x.org", `a"b`, "-1-"} {
		quoted := string(value.AppendJSONString(nil, id))
		escaped, _ := json.Marshal(id)
		text := func(s string) flowrun.Cell { return flowrun.CellOf(value.NewText(s)) }
		marked := func(s string) flowrun.Cell { return flowrun.CellOf(value.NewID(s)) }
		for name, r := range map[string]flowrun.Run{
			"an id":           {Event: flowrun.Event{New: flowrun.Record{"a": marked(id)}}},
			"a text":          {Event: flowrun.Event{About: flowrun.Record{"a": text(id)}}},
			"a JSON string":   {Loops: []flowrun.Loop{{Rows: []flowrun.Record{{"a": text(`{"x":"\"","y":` + quoted + "}")}}}}},
			"computed":        {Outputs: map[string]flowrun.Record{"s": {"a": marked("hello " + id + "!")}}},
			"escaped":         {Outputs: map[string]flowrun.Record{"s": {"a": marked(string(escaped))}}},
			"beside an alias": {Event: flowrun.Event{New: flowrun.Record{"a": marked(alias), "b": text("I am " + id + ".")}}},
			"an error":        {Error: "user " + id + " does not exist"},
		} {
			byID, byHash := r, r
			byID.Redact(flowrun.Redaction{Users: []flowrun.ErasedUser{{ID: ident.UserID(id), Alias: alias}}})
			byHash.Redact(flowrun.Redaction{Alias: func(u ident.UserID) string { return map[string]string{id: alias}[string(u)] }})
			if reflect.DeepEqual(byID, r) || !reflect.DeepEqual(byID, byHash) {
				t.Errorf("%s in %s: by id %+v, by predicate %+v", id, name, byID, byHash)
			}
		}
	}
}
