package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

func TestEngine_trialRestoreChecksIndexes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"'); CREATE NAMESPACE a;"+
		"CREATE SHARED TABLE a.t (id INT PRIMARY KEY, name TEXT, UNIQUE u (name)); INSERT INTO a.t VALUES (1, 'x')")
	b.damage(dir, "shared.a.t", func(batch *store.Batch, p store.Partition, _ *store.View) {
		e := row.Entry{Index: 1, Unique: true, Columns: value.AppendKey(nil, value.NewText("x"))}
		batch.Delete(p, e.Key("", nil))
	})
	b.Run(root, "WAIT FOR JOB '"+b.Run(root, "BACKUP DATABASE TO STORAGE safe").Rows[0][1].Str()+"'")
	b.RunJob("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY", "failed")
	if got := b.Rows(root, "SELECT trial FROM system.backups"); !strings.Contains(got, "a.t fails its check: index u") {
		t.Error(got)
	}
}

// A restore brings back the rows of a user whose data was already removed.
func TestEngine_reusedIDHasNoRestoredRows(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Now())
	b := open(t, t.TempDir(), engine.Options{FlushCheck: 10 * time.Millisecond, Now: now, UserRetention: time.Hour})
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"'); CREATE USER 'alice'")
	b.Chat()
	b.Fill(alice, 1, 1)
	b.Run(root, "WAIT FOR JOB '"+b.Run(root, "BACKUP DATABASE TO STORAGE safe").Rows[0][1].Str()+"'")
	b.Run(root, "DROP USER 'alice'")
	move(2 * time.Hour)
	testkit.Eventually(t, "the rows to be removed", func() bool {
		return b.Rows(root, "SELECT 1 FROM system.jobs WHERE kind = 'cleanup' AND status = 'completed'") != ""
	})
	b.RunJob("RESTORE NAMESPACE chat AS restored FROM STORAGE safe", "completed")
	b.Run(root, "CREATE USER 'alice'")
	b.Want(alice, "", "SELECT id FROM restored.messages")
}
