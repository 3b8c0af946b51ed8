package backup_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestRestore_namesMissingGroups(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.run(root, "CREATE NAMESPACE app; CREATE TABLE app.r (id INT PRIMARY KEY); CREATE GROUP 'rowless'")
	fill := func(groups ...string) {
		for _, g := range groups {
			s.run(root, fmt.Sprintf("CREATE GROUP '%s'; INSERT INTO app.%[1]s.r VALUES (1)", g))
		}
	}
	fill("cold", "emptied_later")
	s.flushTable("app.r")
	fill("room", "here", "emptied")
	s.run(root, "DELETE FROM app.emptied.r")
	s.job("BACKUP DATABASE TO STORAGE safe")
	fill("late")
	s.run(root, "DELETE FROM app.emptied_later.r")
	s.job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")

	other := start(t, place, engine.Options{})
	other.run(root, "CREATE GROUP 'here'")
	_, message := other.job("RESTORE NAMESPACE app FROM STORAGE safe")
	if !strings.HasSuffix(message, "(3 in total); run CREATE GROUP 'id' for each, and add its members: cold, late, room") ||
		!strings.Contains(message, "earlier groups with their ids: here;") {
		t.Error(message)
	}
	other.run(root, "CREATE GROUP 'cold'; CREATE GROUP 'late'; CREATE GROUP 'room'")
	if got := other.run(root, "SELECT id FROM app.*.r").Rows; len(got) != 4 {
		t.Errorf("%d rows are visible after creating the groups, want 4", len(got))
	}

	_, message = start(t, place, engine.Options{}).job("RESTORE DATABASE FROM STORAGE safe")
	if strings.Contains(message, "CREATE GROUP") || strings.Contains(message, "earlier groups") {
		t.Errorf("a database brings its groups, but the job says %q", message)
	}
}
