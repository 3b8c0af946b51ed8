package owner_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/core/retention"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// The clock stands still, so the ledger follows the writes, while SHOW USAGE counts the store.
func TestQuota_historyAgreesWithUsage(t *testing.T) {
	t.Parallel()
	const most = 1 << 20
	b, move := withQuotas(t, limit.Limits{Bytes: most}, 0)
	b.Run(root, "ALTER TABLE a.t SET (HISTORY = '2d')")
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for step := range 100 {
		id, text := r.IntN(5), noise(uint64(step), r.IntN(100))
		switch r.IntN(10) {
		case 0:
			move(25 * time.Hour)
			b.must(b.DB.TrimHistory(t.Context()))
		case 1, 2:
			b.Run(alice, "DELETE FROM a.t WHERE id = $1", id)
		case 3, 4:
			b.Run(alice, "UPDATE a.t SET v = $1 WHERE id >= $2", text, id)
		default:
			b.Run(alice, "REPLACE INTO a.t VALUES ($1, $2)", id, text)
		}
		if b.wantUsageAgrees(alice, most, 0); t.Failed() {
			t.Fatalf("step %d", step)
		}
	}
}

func TestQuota_historyFreesSpaceWhenItIsTrimmed(t *testing.T) {
	t.Parallel()
	b, move := withQuotas(t, limit.Limits{Bytes: 10_000}, 0)
	b.Run(root, `ALTER TABLE a.t SET (HISTORY = '2d'); CREATE TABLE a.child (id INT PRIMARY KEY, parent INT, v TEXT,
		FOREIGN KEY (parent) REFERENCES a.t (id) ON DELETE SET NULL ENFORCED) WITH (HISTORY = '2d')`)
	b.Run(alice, "INSERT INTO a.t VALUES (1, $1)", noise(1, 4000))
	b.Run(alice, "INSERT INTO a.child VALUES (1, 1, $1)", noise(1, 4000))
	b.Fails(alice, fault.QuotaExceeded, "UPDATE a.t SET v = $1", noise(2, 3000))
	b.Run(alice, "DELETE FROM a.t") // adds a version of the child, for which there is no room
	b.Run(alice, "DELETE FROM a.child")
	const usage = "SELECT table_name, `rows`, hot_bytes DIV 4000 FROM system.usage ORDER BY 1"
	for _, id := range []engine.Identity{alice, root} {
		b.Want(id, "child 0 2\nt 0 1", usage)
	}
	move(47 * time.Hour)
	b.must(b.DB.TrimHistory(t.Context()))
	b.Fails(alice, fault.QuotaExceeded, "INSERT INTO a.t VALUES (2, '')")
	move(2 * time.Hour)
	b.must(b.DB.TrimHistory(t.Context()))
	b.Want(alice, "", usage)
	b.Run(alice, "INSERT INTO a.t VALUES (2, $1)", noise(3, 9000))
}

func TestTrim_labels(t *testing.T) {
	t.Parallel()
	b, move, _ := withHistory(t, engine.Options{Shards: 2})
	b.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY) WITH (HISTORY = '3d')")
	const notes = "SELECT COUNT(*) FROM system.usage WHERE table_name = 'labels' AND `rows` = 0 AND hot_bytes > 0"
	o := b.DB.Owners()
	keeper := retention.Keeper{DB: o.DB, Catalog: o.Catalog, Log: o.Log, Clock: o.Clock, History: 24 * time.Hour}
	trimAfter := func(d time.Duration) {
		t.Helper()
		move(d)
		b.must(b.DB.TrimHistory(t.Context()))
		b.must(keeper.TrimLabels(t.Context()))
	}
	b.labelled(bob, "once", "INSERT INTO app.t VALUES (1); INSERT INTO app.room.t VALUES (1)")
	b.labelled(bob, "twice", "INSERT INTO app.t VALUES (2)")
	trimAfter(48 * time.Hour)
	b.labelled(bob, "twice", "INSERT INTO app.t VALUES (3)")
	b.wantLabelKeys(4)
	b.Want(root, "2", notes)
	b.Want(bob, "1", notes)

	trimAfter(49 * time.Hour)
	b.Fails(bob, fault.NotFound, "UNDO CHANGES LABEL 'once'")
	b.Want(root, "1", notes)
	b.wantLabelKeys(1)
	// Its first note is as old as those that went, and keeps the undo from being partial.
	b.Fails(bob, fault.ValueOutOfRange, "UNDO CHANGES LABEL 'twice'")

	trimAfter(48 * time.Hour)
	b.Fails(bob, fault.NotFound, "UNDO CHANGES LABEL 'twice'")
	b.wantLabelKeys(0)
	trimAfter(25 * time.Hour)
	if n := b.noteKeys(labels.AuthorPrefix("bob")); n > 0 {
		t.Errorf("%d keys of deleted notes are left", n)
	}
	b.Want(root, "0", notes)
	b.Want(bob, "1\n2\n3", "SELECT * FROM app.t")
}
