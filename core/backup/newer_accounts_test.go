package backup_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestRestore_namesNewerAccounts(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), engine.Options{})
	s.run(root, "CREATE USER 'old'; CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	s.run(user("cold"), "INSERT INTO app.t VALUES (1)")
	s.flushTable("app.t")
	for _, owner := range []ident.UserID{"old", "ghost", "unclaimed"} {
		s.run(engine.Identity{Caller: owner, Role: ident.RoleUser}, "INSERT INTO app.t VALUES (1)")
	}
	s.job("BACKUP NAMESPACE app TO STORAGE 'safe'")
	s.run(root, "DROP NAMESPACE app CASCADE; CREATE USER 'ghost'; CREATE USER 'cold'; CREATE USER 'rowless'")
	if _, message := s.job("RESTORE NAMESPACE app FROM STORAGE 'safe'"); !strings.HasSuffix(message, "same people: cold, ghost") {
		t.Error(message)
	}
}

func TestRestore_refusesAnIDThatAStrangerTook(t *testing.T) {
	t.Parallel()
	safe, o := t.TempDir(), engine.Options{Signup: engine.SignupOptions{Enabled: true}}
	signUp := func(s *server, id string) {
		t.Helper()
		if _, _, err := s.Signup().SignUp(t.Context(), "", id, "plum-Kettle-47", ""); err != nil {
			t.Fatal(err)
		}
	}
	s := start(t, safe, o)
	s.run(root, "CREATE USER 'rowless'; CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	signUp(s, "early")
	s.run(user("early"), "INSERT INTO app.t VALUES (1)")
	s.run(user("ghost"), "INSERT INTO app.t VALUES (1)")
	s.job(backUpAll)

	spoiled := start(t, safe, o)
	signUp(spoiled, "early")
	erasure := spoiled.run(root, "ERASE USER 'early'").Rows[0]
	spoiled.run(root, "WAIT FOR JOB '"+erasure[len(erasure)-1].Str()+"'")
	spoiled.wantJob(restoreEverything, "failed", "sign-ups and erasures")

	fresh := start(t, safe, o)
	signUp(fresh, "rowless")
	fresh.wantJob(restoreEverything, "failed", "user rowless signed up")
	fresh.wantJob(restoreEverything+" WITH DROPPED USERS", "completed")
	if rows := fresh.run(user("early"), "SELECT id FROM app.t").Rows; len(rows) != 1 {
		t.Errorf("early has the rows %v", rows)
	}

	s.run(root, "DROP TABLE app.t")
	testkit.Eventually(t, "the removal of the rows", func() bool { return len(s.Backups().Catalog.Snapshot().All()) == 0 })
	signUp(s, "ghost")
	signUp(s, "harmless")
	const restore = "RESTORE TABLE app.t FROM STORAGE safe"
	s.wantJob(restore, "failed", "user ghost signed up")
	s.wantCode(user("ghost"), fault.TableNotFound, "SELECT * FROM app.t")
	s.job("RESTORE TABLE app.t AS app.copy FROM STORAGE safe")
	s.run(root, "DROP USER 'ghost'")
	s.wantJob(restore, "failed", "user ghost signed up")
	s.run(root, "RESTORE USER 'ghost'; ALTER USER 'ghost' ACCOUNT LOCK")
	s.job(restore + " WITH DROPPED USERS")
}
