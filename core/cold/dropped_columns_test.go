package cold_test

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/backend"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/store"
)

// droppedValue is in the column that these tests drop. A segment has it in its statistics.
const droppedValue = "zQ7xKv9w"

func withPrivateColumn(t *testing.T) *enginetest.Fixture {
	t.Helper()
	t.Parallel()
	f := enginetest.New(t, t.TempDir(), engine.Options{Shards: 1})
	f.Run(enginetest.Root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, "+
		"private TEXT NOT NULL, n INT, INDEX (n))")
	return f
}

// insertColdAndHot inserts the cold rows 1 and 2, and the hot rows 3 to 5.
func insertColdAndHot(f *enginetest.Fixture) {
	f.Run(enginetest.Alice, "INSERT INTO app.t VALUES (1, $1, 1), (2, $1, 2)", droppedValue)
	f.Complete("FLUSH TABLE app.t")
	f.Run(enginetest.Alice, "INSERT INTO app.t VALUES (3, $1, 3), (4, $1, 4), (5, $1, 5)", droppedValue)
}

func TestCompact_removesDroppedColumns(t *testing.T) {
	f := withPrivateColumn(t)
	insertColdAndHot(f)
	f.Run(enginetest.Alice, "UPDATE app.t SET n = 0 WHERE id = 3; DELETE FROM app.t WHERE id = 4")
	f.Run(enginetest.Root, "ALTER TABLE app.t DROP COLUMN private")
	const all = "SELECT id, n, _seq FROM app.t WHERE _deleted OR NOT _deleted"
	before := f.Rows(enginetest.Alice, all)
	f.Complete("COMPACT TABLE app.t")
	f.Want(enginetest.Alice, before, all)
	f.Sound("app.t")
	if again := f.Complete("COMPACT TABLE app.t"); !strings.HasSuffix(again, " 0 rows written") {
		t.Errorf("the second compaction reports: %s", again)
	}
	if _, err := f.DB.SweepCold(t.Context(), "app", "t"); err != nil {
		t.Fatal(err)
	}
	id := f.Run(enginetest.Root, "SELECT table_id FROM system.tables WHERE name = 't'").Rows[0][0].Int()
	f.Close()
	if left := enginetest.FilesContaining(t, filepath.Join(f.Dir, "cold"), droppedValue); len(left) > 0 {
		t.Errorf("the value is still in %v", left)
	}
	db, err := backend.Open(f.Dir, backend.Options{Engine: backend.Pebble})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	part, ok := db.Partition(keyspace.User("app", "t", ident.TableID(id), 1))
	if !ok {
		t.Fatal("the partition is missing")
	}
	v := db.View()
	defer v.Release()
	it := v.Scan(part, store.Range{})
	defer it.Close()
	for it.Next() {
		if bytes.Contains(it.Value(), []byte(droppedValue)) {
			t.Errorf("the value is still under the key %q", it.Key())
		}
	}
}

func TestCompact_keepsDroppedValuesForBackup(t *testing.T) {
	f := withPrivateColumn(t)
	f.Run(enginetest.Root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	const backup = "BACKUP NAMESPACE app TO STORAGE safe"
	f.Complete(backup)
	insertColdAndHot(f)
	f.Run(enginetest.Root, "ALTER TABLE app.t DROP COLUMN private")
	if message := f.Complete("COMPACT TABLE app.t"); !strings.Contains(message, "warning: 5 row versions") {
		t.Errorf("before the increment: %s", message)
	}
	f.Complete(backup + " INCREMENTAL")
	if message := f.Complete("COMPACT TABLE app.t"); !strings.HasSuffix(message, " 5 rows written") {
		t.Errorf("after the increment: %s", message)
	}
}

// The history has only the lengths of appends, and reads their text from the row.
func TestCompact_keepsDroppedValuesForAppends(t *testing.T) {
	f := withPrivateColumn(t)
	for id := range 2 {
		f.Complete("FLUSH TABLE app.t")
		f.Run(enginetest.Alice, "INSERT INTO app.t VALUES ($1, 'a', 0)", id)
		f.Run(enginetest.Alice, "UPDATE app.t SET private = CONCAT(private, 'b') WHERE id = $1", id)
	}
	f.Run(enginetest.Root, "ALTER TABLE app.t DROP COLUMN private")
	if message := f.Complete("COMPACT TABLE app.t"); !strings.Contains(message, "warning: 2 row versions") {
		t.Errorf("the compaction reports: %s", message)
	}
}
