package cold_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestCold_scanOfGroupsPreloadsTheNextOnes(t *testing.T) {
	t.Parallel()
	b := coldBench(t, 1, engine.Options{UserGroups: true})
	const groups = 20
	for i := range groups {
		member := alice
		member.Group = ident.GroupID(b.Run(alice, "CREATE GROUP").Rows[0][0].Str())
		b.Run(member, fmt.Sprintf("INSERT INTO chat.m (id, body) VALUES (1, 'group %02d')", i))
		b.flush(member.Group.Owner())
	}
	before := b.DB.Cold().Figures().FilesOpened
	b.Run(alice, "SELECT body FROM chat.groups.m LIMIT 4")
	if opened := b.DB.Cold().Figures().FilesOpened - before; opened != 1+2+4 {
		t.Errorf("reading 4 groups opened %d files, want 7", opened)
	}
	got := b.Run(alice, "SELECT body FROM chat.groups.m ORDER BY body").Rows
	for i, row := range got {
		if want := fmt.Sprintf("group %02d", i); row[0].Str() != want {
			t.Errorf("row %d is %q, want %q", i, row[0].Str(), want)
		}
	}
	if opened := b.DB.Cold().Figures().FilesOpened - before; len(got) != groups || opened != groups {
		t.Errorf("got %d rows from %d files, want %d of each", len(got), opened, groups)
	}
}
