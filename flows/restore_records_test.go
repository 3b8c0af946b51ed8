package flows_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
)

// Backups can't import the public definitions, so they declare the fields that they use.
func TestRestore_usesTheFieldsOfDefinitions(t *testing.T) {
	member := func(f reflect.StructField) string { return strings.Split(f.Tag.Get("json"), ",")[0] }
	for part, public := range map[reflect.Type]reflect.Type{
		reflect.TypeFor[flowrun.Definition]():  reflect.TypeFor[flows.Flow](),
		reflect.TypeFor[topicdoc.Definition](): reflect.TypeFor[topics.Topic](),
		reflect.TypeFor[topicdoc.Source]():     reflect.TypeFor[topics.Source](),
	} {
		for _, f := range reflect.VisibleFields(part) {
			// Only earlier releases stored a State.
			if other, ok := public.FieldByName(f.Name); (!ok || member(f) != member(other)) && f.Name != "State" {
				t.Errorf("%s.%s is stored differently in %s", part, f.Name, public)
			}
		}
	}
}
