package route

import (
	"reflect"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
)

func TestCall_keepsIDs(t *testing.T) {
	id, text := value.NewID("rené"), value.NewText("rené")
	for _, sent := range []exec.Request{
		{SQL: "a", Params: []value.Value{text, id}},
		{Batch: []exec.Query{{SQL: "a", Params: []value.Value{id, text}}, {SQL: "b", Params: []value.Value{text, id}}}},
	} {
		for _, name := range []string{funcRequest, funcRun} {
			c, err := requestCall(name, session.Identity{}, &sent)
			if err != nil {
				t.Fatal(err)
			}
			if _, got, err := decodeRequest(c); err != nil || !reflect.DeepEqual(got, sent) {
				t.Errorf("%s: %+v arrived as %+v: %v", name, sent, got, err)
			}
		}
	}
}

func TestRequest_isClassifiedWithItsParameters(t *testing.T) {
	req := &exec.Request{SQL: "EXECUTE AS USER $1 (SELECT 1)", Params: []value.Value{value.NewText("ana")}}
	if !repeatable(req) || !onlyNamesRows(req) {
		t.Error("the request is not recognised as a query")
	}
}

func TestResultHeader_rowsDroppedByRelease05(t *testing.T) {
	for message, want := range map[string]bool{
		"1 row inserted": false,
		"1 row inserted; the RETURNING rows were too large to be saved for a repeated request": true,
	} {
		if got := (&resultHeader{Message: message}).result().RowsDropped; got != want {
			t.Errorf("RowsDropped is %v for %q", got, message)
		}
	}
}
