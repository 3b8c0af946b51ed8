package engine_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/store/object"
)

func (b *bench) wantIntact(table string) {
	b.T.Helper()
	if got := b.Rows(root, "CHECK TABLE "+table); !strings.Contains(got, "ok") || strings.Contains(got, "error") {
		b.T.Errorf("CHECK TABLE %s: %s", table, got)
	}
}

func TestEngine_Rewrite_converts_hot_and_cold_rows(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "long enough"})
	b.Chat()
	b.Fill(alice, 1, 700) // enough for a job
	b.Fill(bob, 1, 3)
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Run(alice, "UPDATE chat.messages SET content = 'changed' WHERE id = 2; DELETE FROM chat.messages WHERE id = 3")
	b.Run(root, "ALTER TABLE chat.messages ADD level INT DEFAULT 5 AFTER id")
	b.Want(bob, "1 1 5 row 1", "SELECT * FROM chat.messages WHERE id = 1")
	const times = "SELECT SUM(_seq % 1000003), MAX(_updated), COUNT(*) FROM chat.messages"
	before, definition := b.Rows(alice, times), b.Rows(root, "SHOW CREATE TABLE chat.messages")

	b.refuses(root, fault.ValueOutOfRange, "ALTER TABLE chat.messages ADD x INT, MODIFY id TINYINT",
		`the row with conversation = 1, id = 128 of user "alice" does not fit`)
	b.refuses(root, fault.DuplicateKey, "ALTER TABLE chat.messages DROP PRIMARY KEY, ADD PRIMARY KEY (level)",
		"the new primary key level = 5")
	b.refuses(root, fault.ValueOutOfRange, "ALTER TABLE chat.messages MODIFY content VARCHAR(6) NOT NULL", "id = 2 of")
	b.Want(root, definition, "SHOW CREATE TABLE chat.messages")

	b.Run(root, "ALTER TABLE chat.messages MODIFY content VARCHAR(7) NOT NULL")
	b.Run(root, "ALTER TABLE chat.messages DROP PRIMARY KEY, CHANGE id nr VARCHAR(3), ADD PRIMARY KEY (nr), "+
		"ADD UNIQUE (content), MODIFY level DECIMAL(3, 1) FIRST")
	b.Want(root, "completed 2\nfailed 2", "SELECT status, COUNT(*) FROM system.jobs WHERE kind = 'rewrite' GROUP BY 1 ORDER BY 1")
	for range 2 {
		b.Want(alice, before, times)
		b.Want(alice, "5.0 1 1 row 1\n5.0 1 10 row 10", "SELECT * FROM chat.messages ORDER BY nr LIMIT 2")
		b.Want(alice, "2", "SELECT nr FROM chat.messages WHERE content = 'changed'")
		b.Fails(bob, fault.DuplicateKey, "INSERT INTO chat.messages VALUES (1, 1, 'x', 'row 1')")
		b.wantIntact("chat.messages")
		b.RunJob("FLUSH TABLE chat.messages", "completed")
		b.Close()
		b.Open()
	}
}

func TestEngine_Rewrite_hides_rows_that_the_caller_may_not_read(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Fill(root, 1, 600)
	b.refuses(service, fault.ValueOutOfRange, "ALTER TABLE chat.messages MODIFY id TINYINT", "run the statement as root")
	if got := b.Rows(root, "SHOW JOBS"); !strings.Contains(got, "as root") {
		t.Errorf("the job names the row: %s", got)
	}
}

// Writers move unique values between rows, and must neither fail nor be lost.
func TestEngine_Rewrite_while_rows_are_written(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	const rows = 1500
	b.Fill(alice, 1, rows)
	var stop atomic.Bool
	var wg sync.WaitGroup
	moves := 0
	wg.Go(func() {
		for free := "free"; !stop.Load(); moves++ {
			id := 1 + moves*613%rows
			got, err := b.DB.Query(t.Context(), alice, "SELECT content FROM chat.messages WHERE id = $1", id)
			if err == nil {
				_, err = b.DB.Query(t.Context(), alice,
					"UPDATE chat.messages SET content = $1, conversation = conversation + 1 WHERE id = $2", free, id)
			}
			if err != nil {
				t.Error(err)
				return
			}
			free = got.Rows[0][0].Str()
		}
	})
	for _, key := range []string{"content", "id", "content, id", "id"} {
		b.Run(root, "ALTER TABLE chat.messages DROP PRIMARY KEY, ADD PRIMARY KEY ("+key+")")
	}
	b.Run(root, "ALTER TABLE chat.messages MODIFY conversation INT NOT NULL, ADD UNIQUE (content)")
	stop.Store(true)
	wg.Wait()
	b.Want(alice, fmt.Sprint(rows, rows+moves), "SELECT COUNT(DISTINCT content), SUM(conversation) FROM chat.messages")
	b.wantIntact("chat.messages")
}

// gatedStorages blocks the readers of cold rows while gate is set.
type gatedStorages struct {
	cold.Storages
	gate    *atomic.Pointer[chan struct{}]
	reached chan struct{}
}

func (s gatedStorages) Bucket(ctx context.Context, id ident.StorageID) (object.Bucket, error) {
	if gate := s.gate.Load(); gate != nil {
		select {
		case s.reached <- struct{}{}:
		default:
		}
		select {
		case <-*gate:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return s.Storages.Bucket(ctx, id)
}

// stalledRewrite starts a rewrite that copies some hot rows of alice, and then waits for her cold ones.
func stalledRewrite(t *testing.T, o engine.Options) (b *bench, job string, release func(), result <-chan error) {
	var gate atomic.Pointer[chan struct{}]
	reached, ended := make(chan struct{}, 1), make(chan error, 1)
	o.RootPassword, o.Shards = "long enough", 1
	o.WrapStorages = func(s cold.Storages) cold.Storages { return gatedStorages{s, &gate, reached} }
	b = open(t, t.TempDir(), o)
	b.Chat()
	b.Fill(alice, 1000, 10)
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Fill(alice, 1, 600)
	b.Close() // empties the caches
	b.Open()
	opened := make(chan struct{})
	gate.Store(&opened)
	go func(db *engine.Engine) {
		_, err := db.Query(t.Context(), root, "ALTER TABLE chat.messages MODIFY id VARCHAR(9)")
		ended <- err
	}(b.DB)
	<-reached
	job = b.Rows(root, "SELECT job_id FROM system.jobs WHERE kind = 'rewrite'")
	return b, job, func() { gate.Store(nil); close(opened) }, ended
}

func TestEngine_Rewrite_resumes_after_a_restart(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Now())
	b, job, release, result := stalledRewrite(t, engine.Options{Now: now})
	b.refuses(root, fault.InUse, "DROP TABLE chat.messages", "KILL JOB '"+job+"'")
	b.Run(alice, "DELETE FROM chat.messages WHERE id = 1; UPDATE chat.messages SET content = 'new' WHERE id = 2")
	move(30 * 24 * time.Hour) // the history no longer has those changes
	b.Run(alice, "INSERT INTO chat.messages VALUES (1, 0, 'zero')")
	if err := b.DB.TrimHistory(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.Close()
	if err := <-result; !fault.Is(err, fault.ShuttingDown) {
		t.Errorf("the statement: %v", err)
	}
	release()
	b.Open()
	if r := b.Run(root, "WAIT FOR JOB '"+job+"'").Rows[0]; r[2].Str() != "completed" || r[9].Int() > 400 {
		t.Errorf("the job did not continue where it was: %v", r)
	}
	b.Want(alice, "610 99", "SELECT COUNT(*), MAX(id) FROM chat.messages")
	b.Want(alice, "zero\nnew", "SELECT content FROM chat.messages WHERE id IN ('0', '1', '2') ORDER BY id")
	b.wantIntact("chat.messages")
}

func TestEngine_Rewrite_is_undone_by_KILL_JOB(t *testing.T) {
	t.Parallel()
	b, job, release, result := stalledRewrite(t, engine.Options{})
	b.Run(root, "KILL JOB '"+job+"'")
	if err := <-result; !fault.Is(err, fault.Cancelled) {
		t.Errorf("the statement: %v", err)
	}
	release()
	b.Want(alice, "610 1009", "SELECT COUNT(*), MAX(id) FROM chat.messages")
	b.Run(root, "DROP TABLE chat.messages")
}

func TestEngine_RenameTable_keeps_rows_and_files(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "long enough"})
	b.Chat()
	b.Fill(alice, 1, 3)
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Run(root, "CREATE NAMESPACE old; RENAME TABLE chat.messages TO old.posts; DROP NAMESPACE chat")
	b.Chat()
	b.Run(alice, "INSERT INTO old.posts VALUES (1, 4, 'four')")
	b.RunJob("FLUSH TABLE old.posts", "completed")
	b.Close()
	b.Open()
	b.Want(alice, "4 0", "SELECT COUNT(content), (SELECT COUNT(*) FROM chat.messages) FROM old.posts")
	b.wantIntact("old.posts")
	b.Run(root, "DROP TABLE old.posts, chat.messages")
	b.Run(root, "WAIT FOR JOB '"+b.Rows(root, "SELECT job_id FROM system.jobs WHERE kind = 'cleanup'")+"'")
	if files := enginetest.ColdFiles(t, b.Dir); len(files) > 0 {
		t.Errorf("files are left: %v", files)
	}
}

// testClusterRewrite rewrites and renames a table where no node has all shards.
func testClusterRewrite(t *testing.T, ns *nodes) {
	ns.addPeople()
	ns.ends(2, ns.job(1, "FLUSH TABLE app.t"), "completed")
	if _, err := ns.ask(2, root, "ALTER TABLE app.t MODIFY v INT"); !fault.Is(err, fault.TypeMismatch) {
		t.Errorf("a text as a number: %v", err)
	}
	for i := range 3 { // their shards have different leaders
		ns.must(1, person(i), "INSERT INTO app.t VALUES (100, 0, 'x')")
		_, err := ns.ask(2, root, "CREATE UNIQUE INDEX one ON app.t (n)")
		if want := fmt.Sprintf("id = 100 of user %q", person(i).Caller); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("a duplicate gives %v, want %s", err, want)
		}
		ns.must(1, person(i), "DELETE FROM app.t WHERE id = 100")
	}
	ns.must(2, root, "ALTER TABLE app.t ADD serial BIGINT NOT NULL DEFAULT SNOWFLAKE_ID()")
	if got := ns.must(3, root, "SELECT COUNT(DISTINCT serial) FROM app.*.t"); got != fmt.Sprintf("[%d ]", 5*people) {
		t.Errorf("the rows have %s different ids", got)
	}
	ns.must(1, root, "ALTER TABLE app.t DROP serial")
	var stop atomic.Bool
	var wg sync.WaitGroup
	added := make([]int, 3)
	for i := range added {
		wg.Go(func() {
			for ; !stop.Load(); added[i]++ {
				_, err := ns.ask(ident.NodeID(1+i), person(i),
					fmt.Sprintf("INSERT INTO app.t VALUES (%d, %[1]d, 'x'); SELECT COUNT(*) FROM app.t", 5+added[i]))
				if err != nil {
					t.Errorf("person %d: %v", i, err)
					return
				}
			}
		})
	}
	ns.must(3, root, "ALTER TABLE app.t MODIFY v VARCHAR(1) NOT NULL")
	ns.must(2, root, "ALTER TABLE app.t DROP PRIMARY KEY, ADD PRIMARY KEY (v, n)")
	stop.Store(true)
	wg.Wait()
	ns.must(1, root, "RENAME TABLE app.t TO u")
	for i, n := range added {
		if got := ns.must(ident.NodeID(3-i), person(i), "SELECT COUNT(v) FROM app.u"); got != fmt.Sprintf("[%d ]", 5+n) {
			t.Errorf("person %d has %s rows, want %d", i, got, 5+n)
		}
		want := fmt.Sprintf("[%d ]", 5*people+added[0]+added[1]+added[2])
		if got := ns.must(ident.NodeID(1+i), root, "SELECT COUNT(v) FROM app.*.u"); got != want {
			t.Errorf("all owners have %s rows, want %s", got, want)
		}
	}
}
