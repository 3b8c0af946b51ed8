package cold_test

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/flush"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func (b *bench) wantFiles(dir string, n int) {
	b.T.Helper()
	testkit.Eventually(b.T, fmt.Sprintf("%d files", n), func() bool {
		return len(enginetest.ColdFiles(b.T, dir)) == n
	})
}

func TestEngine_FlushAndCompact(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Chat()
	b.Fill(alice, 0, 20)
	b.Fill(bob, 0, 10)
	if m := b.RunJob("FLUSH TABLE chat.messages FOR USER 'alice'", "completed"); m !=
		"20 rows of 1 users in 1 segments" {
		t.Errorf("flushed %s", m)
	}
	b.wantFiles(dir, 1)
	if m := b.RunJob("FLUSH TABLE chat.messages", "completed"); m != "10 rows of 1 users in 1 segments" {
		t.Errorf("flushed %s", m)
	}
	b.Want(root, "alice there local 20 20\nbob there local 10 10", `SELECT user_id, status, storage,
		rows, live_rows FROM system.manifest WHERE table_name = 'messages' ORDER BY user_id`)
	b.Fill(alice, 20, 5)
	b.Run(alice, "DELETE FROM chat.messages WHERE id < 3")
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Want(root, "25 5 22", `SELECT sum(rows), min(live_rows), sum(live_rows) FROM system.manifest
		WHERE user_id = 'alice'`)
	var cold, segments, dead int64
	for _, r := range b.Run(service, "SHOW STATS FOR TABLE chat.messages").Rows {
		cold, segments, dead = cold+r[4].Int(), segments+r[6].Int(), dead+r[7].Int()
	}
	if cold != 32 || segments != 3 || dead != 3 {
		t.Errorf("%d cold rows in %d segments, %d dead", cold, segments, dead)
	}
	if m := b.RunJob("COMPACT TABLE chat.messages", "completed"); m !=
		"2 segments of 1 users compacted into 1, 22 rows written" {
		t.Errorf("compacted %s", m)
	}
	b.Want(root, "alice 22 22\nbob 10 10", `SELECT user_id, rows, live_rows FROM system.manifest
		WHERE status = 'there' ORDER BY user_id`)
	b.Want(alice, "22 3 24", "SELECT count(*), min(id), max(id) FROM chat.messages")
	b.Want(alice, "row 24", "SELECT content FROM chat.messages WHERE id = 24")
	if m := b.RunJob("COMPACT TABLE chat.messages", "completed"); !strings.HasPrefix(m, "0 segments") {
		t.Errorf("compacted again %s", m)
	}
	for _, r := range b.Run(root, "CHECK TABLE chat.messages").Rows {
		if r[4].Str() != "ok" {
			t.Errorf("%v", r)
		}
	}
	all := enginetest.ColdFiles(t, dir)
	bytes, err := os.ReadFile(all[len(all)-1])
	if err != nil {
		t.Fatal(err)
	}
	bytes[len(bytes)/2] ^= 1
	if err := os.WriteFile(all[len(all)-1], bytes, 0o600); err != nil {
		t.Fatal(err)
	}
	damaged := 0
	for _, r := range b.Run(root, "CHECK TABLE chat.messages").Rows {
		if r[4].Str() == string(fault.Corruption) {
			damaged++
			if r[0].Str() != "segment" || !strings.Contains(all[len(all)-1], r[1].Str()[len("local:"):]) ||
				!strings.Contains(r[5].Str(), ".parquet") {
				t.Errorf("%v", r)
			}
		}
	}
	if damaged != 1 {
		t.Errorf("%d places are damaged", damaged)
	}
	if err := os.Remove(all[len(all)-1]); err != nil {
		t.Fatal(err)
	}
	missing := ""
	for _, r := range b.Run(root, "CHECK TABLE chat.messages").Rows {
		missing += r[5].Text()
	}
	if !strings.Contains(missing, ".parquet is missing") {
		t.Errorf("a file that is gone: %q", missing)
	}
}

// A dropped or truncated table leaves no file and no partition, although the
// process may end in the middle.
func TestEngine_CleansUp(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Chat()
	const partitions = "SELECT value FROM system.stats WHERE name = 'partitions'"
	before := b.Rows(root, partitions)
	for range 2 {
		b.Fill(alice, 0, 5)
		b.Fill(bob, 0, 5)
		b.RunJob("FLUSH TABLE chat.messages", "completed")
		b.wantFiles(dir, 2)
		b.Run(root, "TRUNCATE TABLE chat.messages")
		b.Want(alice, "0", "SELECT count(*) FROM chat.messages")
		b.wantFiles(dir, 0)
	}
	b.Fill(alice, 0, 5)
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Run(root, "DROP NAMESPACE chat CASCADE")
	b.Chat() // under the same name
	b.Close()
	b.Open()
	b.wantFiles(dir, 0)
	b.Want(alice, "0", "SELECT count(*) FROM chat.messages")
	testkit.Eventually(t, "the partitions to go", func() bool {
		return b.Rows(root, partitions) == before
	})
	testkit.Eventually(t, "the last job to be noted as completed", func() bool {
		return b.Rows(root, "SELECT count(*) FROM system.jobs "+
			"WHERE kind = 'cleanup' AND status = 'completed'") == "3"
	})
}

// Tables are flushed, compacted and swept as their policies say, small users
// only when their rows are old.
func TestEngine_FlushesByPolicy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	now, move := enginetest.Clock(time.Now())
	b := open(t, dir, engine.Options{
		RootPassword: "a password", FlushCheck: 10 * time.Millisecond, Now: now,
		Flush: flush.Policy{MinRows: 10, MaxAge: time.Hour},
	})
	b.Chat()
	b.Fill(alice, 0, 30)
	b.Fill(bob, 0, 3)
	b.Run(root, "ALTER TABLE chat.messages SET (FLUSH_POLICY = 'rows:25,interval:1s')")
	const there = "SELECT user_id, rows FROM system.manifest WHERE status = 'there' ORDER BY user_id"
	testkit.Eventually(t, "alice's rows in a segment", func() bool {
		move(time.Second)
		return b.Rows(root, there) == "alice 30"
	})
	testkit.Eventually(t, "the job to tell what it did", func() bool {
		return b.Rows(root, "SELECT message, user_id FROM system.jobs WHERE rows = 30") ==
			"30 rows of 1 users in 1 segments; 1 users were skipped until they have more rows system"
	})
	testkit.Eventually(t, "bob's rows to be old enough", func() bool {
		move(time.Minute)
		return b.Rows(root, there) == "alice 30\nbob 3"
	})
	b.Run(root, "ALTER TABLE chat.messages SET (FLUSH_POLICY = 'none')")
	b.Fill(alice, 100, 30)
	b.Want(root, "30", "SELECT max(rows) FROM system.manifest")
}

// A flush whose storage is out of reach is tried again until it works; rows go on
// being written and read meanwhile, and it can be killed.
func TestEngine_FlushToAStorageThatFails(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	b := open(t, "", engine.Options{
		Storage:      engine.Memory,
		Jobs:         job.Options{Backoff: 20 * time.Millisecond, MaxBackoff: 50 * time.Millisecond, Attempts: 1000},
		WrapStorages: func(s cold.Storages) cold.Storages { return enginetest.FailWhile(&down, s) },
	})
	b.Chat()
	b.Fill(alice, 0, 10)
	down.Store(true)
	id := b.Job(root, "FLUSH TABLE chat.messages")
	testkit.Eventually(t, "the second attempt", func() bool {
		r := b.Run(root, "SELECT attempts, error FROM system.jobs").Rows[0]
		return r[0].Int() > 1 && strings.HasPrefix(r[1].Text(), "STORAGE_UNAVAILABLE: the storage")
	})
	b.Fill(alice, 10, 10)
	b.Want(alice, "20", "SELECT count(*) FROM chat.messages")
	b.Fails(root, fault.StatementTimeout, "WAIT FOR JOB '"+id+"' TIMEOUT '1s'")
	down.Store(false)
	r := b.Run(root, "WAIT FOR JOB '"+id+"'").Rows[0]
	if r[2].Str() != "completed" || r[9].Int() != 20 || r[12].Text() != "" {
		t.Errorf("ended as %v", r)
	}
	b.Fill(alice, 20, 1)
	down.Store(true)
	id = b.Job(root, "FLUSH TABLE chat.messages")
	b.Run(root, "KILL JOB '"+id+"'")
	if r := b.Run(root, "WAIT FOR JOB '"+id+"'").Rows[0]; r[2].Str() != "cancelled" {
		t.Errorf("ended as %v", r)
	}
	b.Fails(alice, fault.StorageUnavailable, "SELECT content FROM chat.messages WHERE id = 3")
	down.Store(false)
	b.Want(alice, "row 3", "SELECT content FROM chat.messages WHERE id = 3")
}

// Deleted rows leave the cold tier too when their retention is over, by a job that
// nobody asks for.
func TestEngine_RetainsInTheColdTier(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	now, move := enginetest.Clock(time.Now())
	b := open(t, dir, engine.Options{
		RootPassword: "a password", FlushCheck: 10 * time.Millisecond, Now: now,
		HistoryRetention: time.Hour, DeletedRetention: 2 * time.Hour,
	})
	b.Chat()
	b.Fill(alice, 0, 10)
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	first := enginetest.ColdFiles(t, dir)
	b.Run(alice, "DELETE FROM chat.messages WHERE id = 4")
	b.Want(alice, "row 4", "SELECT content FROM chat.messages WHERE _deleted = TRUE")
	move(90 * time.Minute)
	if err := b.DB.TrimHistory(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.Want(alice, "row 4", "SELECT content FROM chat.messages WHERE _deleted = TRUE")
	move(31 * time.Minute)
	testkit.Eventually(t, "the segment to be rewritten", func() bool {
		return b.Rows(root, "SELECT rows FROM system.manifest WHERE status = 'there'") == "9"
	})
	b.Want(alice, "", "SELECT content FROM chat.messages WHERE _deleted = TRUE")
	move(2 * time.Minute)
	testkit.Eventually(t, "the old file to go", func() bool {
		list := enginetest.ColdFiles(t, dir)
		return len(list) == 1 && list[0] != first[0]
	})
	b.Want(alice, "9 row 9", "SELECT count(*), max(content) FROM chat.messages")
	testkit.Eventually(t, "the jobs to end", func() bool {
		return b.Rows(root, "SELECT DISTINCT kind, status FROM system.jobs "+
			"WHERE kind IN ('retain', 'sweep') ORDER BY kind") == "retain completed\nsweep completed"
	})
}
