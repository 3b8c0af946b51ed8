package webhook

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

func TestLostRecords(t *testing.T) {
	t.Parallel()
	namespaces := []*ddl.Namespace{{Name: "app"}}
	all := []Definition{{Name: "pay", Namespace: "app"}, {Name: "git", Namespace: "other"}}
	got := LostRecords(catalog.NewSnapshot(namespaces, nil), "app", all)
	if len(got) != 1 || !strings.Contains(got[0], "webhook pay has handled are applied again") {
		t.Errorf("without the table, the warnings are %q", got)
	}
	events := []*ddl.Table{{Namespace: "app", Name: EventsTable, State: ddl.Ready}}
	if got := LostRecords(catalog.NewSnapshot(namespaces, events), "app", all); got != nil {
		t.Errorf("with the table, the warnings are %q", got)
	}
}
