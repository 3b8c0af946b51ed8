package model_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

func TestDefinition_Matches_columnOfRelease04(t *testing.T) {
	column := &ddl.Embed{Model: "m", Fingerprint: "b94afe4de0480d0004a3f659"}
	d := model.Definition{Name: "m", API: "openai", URL: "http://a/v1", RemoteName: "n", Dimensions: 8}
	change := func(url, name string) {
		previous := d
		d.URL, d.RemoteName, d.FormerFingerprints = url, name, nil
		d.InheritFingerprints(&previous)
	}
	for i := range 40 {
		if !d.Matches(column) || len(d.FormerFingerprints) > 16 {
			t.Fatalf("after %d changes of URL: %+v", i, d)
		}
		change(fmt.Sprint("http://b/", i), "n")
	}
	if change(d.URL, "other"); d.Matches(column) {
		t.Error("the column matches another model")
	}
}
