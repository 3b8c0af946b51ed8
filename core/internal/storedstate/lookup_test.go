package storedstate

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

func TestMustIndex_refusesGaps(t *testing.T) {
	refused := func(kinds []*Kind) (panicked bool) {
		defer func() { panicked = recover() != nil }()
		mustIndex(kinds)
		return false
	}
	if !refused(slices.DeleteFunc(slices.Clone(kinds), func(k *Kind) bool { return k.Table == catalog.KeptJobs })) {
		t.Error("a table without a kind is accepted")
	}
	unexplained := *kinds[0]
	if unexplained.Restore = lost("rows", ""); !refused(append(slices.Clone(kinds), &unexplained)) {
		t.Error("a kind is left out of restores without a reason")
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Kind]()) {
		k := *kinds[0]
		reflect.ValueOf(&k).Elem().FieldByIndex(field.Index).SetZero()
		if got := refused(append(slices.Clone(kinds), &k)); got != (field.Name != "Table") {
			t.Errorf("without %s: refused is %v", field.Name, got)
		}
	}
}

// The test of erasures and restores needs the module flows, which can't import this package.
func TestKinds_areListedForTheTestOfErasures(t *testing.T) {
	list, err := os.ReadFile("../../../testdata/restored_kinds.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range kinds {
		// SHARED tables have the authors of changes in their history.
		if k.Restore.Reason != "" || k.Erasure == NoUserData && k.Table != nil {
			continue
		}
		table := "-"
		if k.Table != nil {
			table = string(k.Table.Table().Name)
		}
		line := table + "\t" + strings.TrimSuffix(strings.TrimPrefix(k.Names.String(), "(?s)^(?:"), ")$")
		if !regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(line) + `(\t.+)?$`).Match(list) {
			t.Errorf("add the line %q to testdata/restored_kinds.txt", line)
		}
	}
}
