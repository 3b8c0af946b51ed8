package backup_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestBackup_restoredGroupKeepsAnAdmin(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.run(root, "CREATE NAMESPACE app; CREATE GROUP 'g'; ALTER GROUP 'g' ADD MEMBER 'boss' ROLE admin")
	s.run(root, "ALTER GROUP 'g' ADD MEMBER 'absent'") // has no account
	for _, id := range []string{"ann", "ben"} {
		s.run(root, "CREATE USER '"+id+"' WITH PASSWORD 'long enough'; ALTER GROUP 'g' ADD MEMBER '"+id+"'")
	}
	s.job("BACKUP DATABASE TO STORAGE 'safe' PATH 'before'")
	s.run(root, "WAIT FOR JOB '"+s.run(root, "ERASE USER 'boss'").Rows[0][1].Str()+"'")

	fresh := start(t, place, engine.Options{})
	fresh.job("RESTORE DATABASE FROM STORAGE 'safe' PATH 'before'")
	got := fresh.run(root, "SELECT CONCAT_WS(' ', user_id, members, admins) "+
		"FROM system.group_members m, system.groups WHERE m.role = 'admin'").Rows
	if len(got) != 1 || got[0][0].Str() != "ann 3 1" {
		t.Errorf("the admins, with the group's counts, are %v", got)
	}
}
