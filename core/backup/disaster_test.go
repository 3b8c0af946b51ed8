package backup_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/backup"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/statement/schema"
)

func (s *server) eraseUser(id string) {
	s.t.Helper()
	s.wantJob("ERASE USER '"+id+"'", "completed")
}

// wantOwners checks which users have a row in a.t.
func (s *server) wantOwners(want string) {
	s.t.Helper()
	var got []string
	for _, u := range []string{"ann", "bob", "cat", "dan"} {
		if rows, err := s.Query(s.t.Context(), root, "SELECT id FROM a.`"+u+"`.t"); err == nil && len(rows.Rows) > 0 {
			got = append(got, u)
		}
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("%v have rows, want %s", got, want)
	}
}

func (s *server) fourUsers() {
	s.script(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY)")
	for _, u := range []string{"ann", "bob", "cat", "dan"} {
		s.run(user(u), "INSERT INTO a.t VALUES (1)")
	}
}

// TestRestore_erasuresOverGenerations loses one server after another, and always restores a backup
// of the first, which knows nothing of the later erasures.
func TestRestore_erasuresOverGenerations(t *testing.T) {
	t.Parallel()
	safe, far := t.TempDir(), t.TempDir()
	addFar := "CREATE STORAGE far TYPE filesystem WITH (uri = '" + far + "')"
	const receipts = "SELECT id, status, receipt FROM system.erasures ORDER BY id"
	first := start(t, safe, engine.Options{})
	first.run(root, addFar)
	first.fourUsers()
	first.job(backUpAll)
	first.job("BACKUP DATABASE TO STORAGE far")
	first.eraseUser("ann")

	unrelated := start(t, safe, engine.Options{})
	unrelated.fourUsers()
	unrelated.job(backUpAll + " PATH 'unrelated'")
	unrelated.eraseUser("dan")

	second := start(t, safe, engine.Options{})
	second.eraseUser("nobody") // so it has a key of its own
	second.wantJob("RESTORE DATABASE FROM STORAGE safe PATH 'backups'", "completed", "1 erasures")
	second.wantOwners("bob cat dan")
	if got, want := second.rowsText(root, receipts), first.rowsText(root, receipts); !strings.HasPrefix(got, want) {
		t.Errorf("receipts: %s\nwant first: %s", got, want)
	}
	if _, err := second.Query(t.Context(), root, "INSERT INTO a.ann.t VALUES (2)"); err == nil {
		t.Error("the erased user is not refused")
	}
	second.job(backUpAll + " PATH 'second'")
	second.eraseUser("bob")

	third := start(t, safe, engine.Options{})
	third.run(root, addFar)
	third.job("RESTORE DATABASE FROM STORAGE safe PATH 'second'")
	third.eraseUser("cat")

	for _, place := range []string{safe, far} {
		last := start(t, place, engine.Options{})
		last.wantJob("RESTORE DATABASE FROM STORAGE safe PATH 'backups'", "completed", "the same origin")
		last.wantOwners("dan")
		last.wantRows(root, receipts, third.rowsText(root, receipts))
		last.wantJob("RESTORE USER 'cat' FROM STORAGE safe PATH 'backups'", "failed", "erased")
		last.run(root, "CREATE USER 'cat' WITH PASSWORD 'a new person'")
		last.run(user("cat"), "INSERT INTO a.t VALUES (2)")
	}

	// The first server is still in service, so the others are only copies of it.
	first.run(user("bob"), "DELETE FROM a.t")
	first.job("RESTORE USER 'bob' FROM STORAGE safe PATH 'backups'")
	first.wantOwners("bob cat dan")
}

// TestBackups_TellErased checks that a backup leaves an unchanged list alone, and that the periodic
// task repairs it.
func TestBackups_TellErased(t *testing.T) {
	t.Parallel()
	safe := t.TempDir()
	s := start(t, safe, engine.Options{})
	s.fourUsers()
	s.job(backUpAll)
	s.eraseUser("ann")
	lists, err := filepath.Glob(safe + "/backups/erased-*")
	if err != nil || len(lists) != 1 {
		t.Fatal(lists, err)
	}
	if err := os.WriteFile(lists[0], []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.job(backUpAll + " INCREMENTAL")
	other := start(t, safe, engine.Options{})
	other.wantJob("RESTORE DATABASE FROM STORAGE safe", "failed", filepath.Base(lists[0]))
	if err := s.Backups().TellErased(t.Context()); err != nil {
		t.Fatal(err)
	}
	other.job("RESTORE DATABASE FROM STORAGE safe")
	other.wantOwners("bob cat dan")
}

func TestRestore_namesWhatIsMissing(t *testing.T) {
	t.Parallel()
	safe := t.TempDir()
	o := engine.Options{Backups: backup.Options{Key: "a key that nobody guesses"}}
	s := start(t, safe, o)
	s.schema()
	s.script(root, "CREATE STORAGE unused TYPE filesystem WITH (uri = '"+t.TempDir()+"');"+
		"CREATE STREAM TABLE chat.typing (id INT PRIMARY KEY) WITH (TTL = '1h')")
	s.job(backUpAll)

	other := start(t, safe, o)
	other.script(root, "CREATE USER 'bob' WITH PASSWORD 'another bob'; CREATE GROUP 'room'")
	other.wantJob("RESTORE DATABASE FROM STORAGE safe", "completed", "1 accounts", "their rows: chat.typing",
		"with a new uri: unused (", "the restored rows: bob;", "the restored rows: room;", "exports, jobs")
	other.wantRows(root, "SELECT COUNT(*) FROM system.group_members WHERE user_id = 'alice'", "0")

	// On the same server nothing is taken, and a member who has left stays out.
	s.script(root, "ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin; ALTER GROUP 'room' DROP MEMBER 'alice';"+
		"DROP NAMESPACE chat CASCADE")
	if end := s.wantJob("RESTORE DATABASE FROM STORAGE safe", "completed"); strings.Contains(end, "taken") {
		t.Errorf("the restore: %s", end)
	}
	s.wantRows(root, "SELECT COUNT(*) FROM system.group_members WHERE user_id = 'alice'", "0")
}

// TestRestore_erasureMeanwhile holds a restore before it has created its tables, until a user is
// erased.
func TestRestore_erasureMeanwhile(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.fourUsers()
	s.flushTable("a.t")
	s.job(backUpAll)
	s.run(root, "DROP NAMESPACE a CASCADE")
	reached, resume := make(chan struct{}), make(chan struct{})
	adopt := s.Backups().Adopt
	s.Backups().Adopt = func(ctx context.Context, a *schema.Adoption) error {
		close(reached)
		select {
		case <-resume:
		case <-ctx.Done():
		}
		return adopt(ctx, a)
	}
	id := s.run(root, "RESTORE NAMESPACE a FROM STORAGE safe").Rows[0][0].Str()
	<-reached
	s.eraseUser("ann")
	close(resume)
	if end := s.jobEnd(id); !strings.HasPrefix(end, "completed") {
		t.Fatal(end)
	}
	s.run(root, "CREATE USER 'ann' WITH PASSWORD 'a new person'")
	s.wantOwners("bob cat dan")
	s.check("a.t")
}
