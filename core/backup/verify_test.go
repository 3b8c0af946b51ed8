package backup_test

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestRestore_verifyOnlyIsRecorded(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.run(root, "CREATE NAMESPACE chat")
	s.run(root, "CREATE TABLE chat.t (id INT PRIMARY KEY)")
	s.run(user("alice"), "INSERT INTO chat.t VALUES (1)")
	s.job("BACKUP DATABASE TO STORAGE 'safe'")
	s.run(user("alice"), "INSERT INTO chat.t VALUES (2)")
	last, _ := s.job("BACKUP DATABASE TO STORAGE 'safe' INCREMENTAL")
	tried := func(sql string) (ids string) {
		t.Helper()
		s.job(sql)
		for _, r := range s.run(root, "SELECT id FROM system.backups WHERE restorable").Rows {
			ids += r[0].Str()
		}
		return ids
	}

	if got := tried("RESTORE NAMESPACE chat FROM STORAGE 'safe' VERIFY ONLY"); got != "" {
		t.Errorf("verifying one namespace counts as a trial of %s", got)
	}
	if err := os.CopyFS(place+"/copy", os.DirFS(place+"/backups")); err != nil {
		t.Fatal(err)
	}
	if got := tried("RESTORE DATABASE FROM STORAGE 'safe' PATH 'copy' VERIFY ONLY"); got != "" {
		t.Errorf("verifying a copy counts as a trial of %s", got)
	}
	if got := tried("RESTORE DATABASE FROM STORAGE 'safe' VERIFY ONLY"); got != last {
		t.Errorf("tried backups: %q, want %s", got, last)
	}
}

func TestRestore_letsOtherSchemaChangesPass(t *testing.T) {
	const tables = 40
	s := start(t, t.TempDir(), engine.Options{})
	s.run(root, "CREATE NAMESPACE chat")
	for i := range tables {
		s.run(root, fmt.Sprintf("CREATE TABLE chat.t%d (id INT PRIMARY KEY)", i))
	}
	s.job("BACKUP DATABASE TO STORAGE 'safe'")
	var done atomic.Bool
	var others sync.WaitGroup
	stop := func() { done.Store(true); others.Wait() }
	defer stop()
	for n := range 3 { // so that one is always waiting for its turn
		others.Go(func() {
			for i := 0; !done.Load(); i++ {
				sql := fmt.Sprintf("CREATE SHARED TABLE chat.other%d_%d (id INT PRIMARY KEY)", n, i)
				if _, err := s.Query(t.Context(), root, sql); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	s.job("RESTORE NAMESPACE chat AS copy FROM STORAGE 'safe'")
	stop()
	ids := s.run(root, "SELECT MAX(table_id) - MIN(table_id) FROM system.tables WHERE namespace = 'copy'")
	if ids.Rows[0][0].Int() < tables {
		t.Error("no other table was created between the restored ones")
	}
}
