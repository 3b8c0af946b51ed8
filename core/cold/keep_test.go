package cold_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/flush"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// autoFlush runs the job that the scheduler would start for chat.messages, and checks its message.
func (b *bench) autoFlush(rows, owners, waiting int) {
	b.T.Helper()
	id := b.Run(root, "SELECT table_id FROM system.tables WHERE namespace = 'chat' AND name = 'messages'").Rows[0][0].Int()
	jobs := b.DB.Owners().Jobs
	r, err := jobs.Start(b.T.Context(), job.Request{Kind: job.Flush, Namespace: "chat", Table: "messages",
		TableID: ident.TableID(id), Params: map[string]string{job.ByPolicy: "true"}})
	if err == nil {
		r, err = jobs.Wait(b.T.Context(), r.ID)
	}
	want := fmt.Sprintf("%d rows of %d users in %[2]d segments", rows, owners)
	if waiting > 0 {
		want += fmt.Sprintf("; %d users were skipped until they have more rows", waiting)
	}
	if message, _, _ := strings.Cut(r.Message, "; rows stay hot until"); err != nil || message != want {
		b.T.Fatalf("got %+v, %v; want %q", r, err, want)
	}
}

func TestFlush_KeepsNewestRows(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	now, move := enginetest.Clock(time.Now())
	b := open(t, t.TempDir(), engine.Options{Now: now, Flush: flush.Policy{KeepRows: -1, MaxAge: time.Hour},
		WrapStorages: func(s cold.Storages) cold.Storages { return enginetest.FailWhile(&down, s) }})
	b.Chat()
	b.Fill(alice, 0, 2200)
	b.Fill(bob, 0, 350)
	move(time.Minute)
	b.Fill(bob, 350, 1)
	b.autoFlush(2000, 1, 1)

	b.Close()
	down.Store(true)
	b.Open()
	b.Want(alice, "row 2000", "SELECT content FROM chat.messages ORDER BY conversation DESC, id DESC LIMIT 1 OFFSET 199")
	b.Fails(alice, fault.StorageUnavailable, "SELECT content FROM chat.messages WHERE conversation = 1 AND id = 1999")
	b.Fill(alice, 2200, 99)
	down.Store(false)
	b.autoFlush(0, 0, 0) // bob has not written, and is not examined

	move(2 * time.Hour)
	b.autoFlush(151, 1, 0) // alice's 99 old rows would make a tiny file
	b.autoFlush(0, 0, 0)
	b.Fill(alice, 2299, 1)
	b.autoFlush(100, 1, 0)

	b.Run(root, "ALTER TABLE chat.messages SET (FLUSH_POLICY = 'keep:50')")
	b.autoFlush(300, 2, 0)
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Want(root, "2651", "SELECT SUM(live_rows) FROM system.manifest")

	b.Fill(alice, 3000, 1049)
	b.autoFlush(0, 0, 1)
	b.Fill(alice, 5000, 1)
	b.autoFlush(1000, 1, 0)
	b.Run(root, "TRUNCATE TABLE chat.messages")
	b.Fill(alice, 0, 1050)
	b.autoFlush(1000, 1, 0)
}

// watch lets a time pass with a flush every 6 hours, and checks what the last one moves.
func (b *bench) watch(move func(time.Duration), d time.Duration, rows, owners int) {
	b.T.Helper()
	const step = 6 * time.Hour
	for ; d > step; d -= step {
		move(step)
		b.autoFlush(0, 0, 0)
	}
	move(step)
	b.autoFlush(rows, owners, 0)
}

func TestFlush_TakesOnlyIdleRows(t *testing.T) {
	t.Parallel()
	const day, period = 24 * time.Hour, 90 * time.Hour // an eighth of MaxAge
	now, move := enginetest.Clock(time.Now())
	b := open(t, t.TempDir(), engine.Options{Now: now, Shards: 1, Flush: flush.Policy{KeepRows: -1, IdleTime: -1}})
	b.Chat()
	b.Fill(alice, 0, 1000)
	b.Fill(bob, 0, 1200)
	move(day)
	b.Fill(alice, 1000, 1200)
	b.autoFlush(0, 0, 0)
	b.watch(move, period, 0, 0) // all rows are young

	b.Run(alice, "SELECT content FROM chat.messages WHERE conversation = 1 AND id = 5")
	b.Run(alice, "SELECT MAX(content) FROM chat.messages") // a long scan does not count
	b.Run(bob, "SELECT content FROM chat.messages WHERE conversation = 1 AND id > 5 LIMIT 5")
	b.Close()
	b.Open()
	b.watch(move, period, 1000, 1) // those of alice's second day, which nobody has read

	move(8 * day) // a node that was away does not know what was read
	b.autoFlush(0, 0, 0)
	b.watch(move, period, 2000, 2)

	b.Run(root, "CREATE STORAGE far TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	b.Run(root, "ALTER TABLE chat.messages SET (STORAGE = 'far')")
	b.Fill(bob, 1200, 1000)
	move(time.Minute)
	b.autoFlush(0, 0, 0)
	b.watch(move, day, 1000, 1)

	b.Fill(bob, 2200, 1000)
	b.Run(root, "ALTER TABLE chat.messages SET (FLUSH_POLICY = 'keep:200')")
	b.autoFlush(1000, 1, 0)
}

func TestFlush_CountsEveryWayToRead(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Now())
	b := open(t, "", engine.Options{Storage: engine.Memory, Now: now, Shards: 1, Flush: flush.Policy{KeepRows: -1, IdleTime: -1}})
	b.Chat()
	const page = " WHERE conversation = 1 AND id > 5 ORDER BY id LIMIT 5"
	watch := func(sql string) func(engine.Identity) {
		return func(id engine.Identity) {
			for _, err := range b.DB.Watch(t.Context(), id, sql) {
				if err != nil {
					t.Fatal(err)
				}
				break
			}
		}
	}
	ways := map[ident.UserID]func(engine.Identity){
		"unread":   func(engine.Identity) {},
		"live_key": watch("SELECT content FROM chat.messages WHERE conversation = 1 AND id = 5"),
		"window":   watch("SELECT content FROM chat.messages" + page),
		"all_owners": func(id engine.Identity) {
			b.Run(root, "SELECT content FROM chat.*.messages WHERE _owner = $1 AND conversation = 1 AND id = 5", string(id.Caller))
		},
	}
	for name := range ways {
		b.Fill(engine.Identity{Caller: name, Role: ident.RoleUser}, 0, 1200)
	}
	b.autoFlush(0, 0, 0)
	b.watch(move, 90*time.Hour, 0, 0)
	for name, read := range ways {
		read(engine.Identity{Caller: name, Role: ident.RoleUser})
	}
	b.watch(move, 90*time.Hour, 1000, 1)
}

func TestFlush_KeepsNothingByDefaultWithOwnOptions(t *testing.T) {
	t.Parallel()
	for _, option := range []string{"FLUSH_POLICY = 'rows:5000'", "FLUSH_POLICY = 'keep:0'", "USE_USER_STORAGE = TRUE"} {
		b := open(t, "", engine.Options{Storage: engine.Memory, Flush: flush.Policy{KeepRows: -1, MinRows: 1}})
		b.Chat()
		b.Run(root, "ALTER TABLE chat.messages SET ("+option+")")
		b.Fill(alice, 0, 5)
		b.autoFlush(5, 1, 0)
	}
}

func TestFlush_KeepsNothingByDefaultInOldDatabases(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{})
	b.Chat()
	b.Close()
	b = open(t, b.Dir, engine.Options{Flush: flush.Policy{KeepRows: -1, IdleTime: -1, MinRows: 1}})
	b.Fill(alice, 0, 5)
	b.autoFlush(5, 1, 0)
}

// silentStorages blocks the callers of the storage "silent" until release is closed, and then fails them.
type silentStorages struct {
	cold.Storages
	callers atomic.Int32
	release chan struct{}
}

func (s *silentStorages) Bucket(ctx context.Context, id ident.StorageID) (object.Bucket, error) {
	if id != "silent" {
		return s.Storages.Bucket(ctx, id)
	}
	s.callers.Add(1)
	select {
	case <-s.release:
	case <-ctx.Done():
	}
	return nil, fault.New(fault.StorageUnavailable, "the storage does not answer")
}

func TestFlush_BesideASilentStorage(t *testing.T) {
	t.Parallel()
	silent := &silentStorages{release: make(chan struct{})}
	b := open(t, t.TempDir(), engine.Options{Shards: 2, Jobs: job.Options{Attempts: 1},
		WrapStorages: func(s cold.Storages) cold.Storages {
			silent.Storages = s
			return silent
		}})
	b.Chat()
	b.Run(root, "CREATE STORAGE silent TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	b.Run(root, "CREATE TABLE chat.a (id INT PRIMARY KEY) WITH (STORAGE = 'silent'); CREATE TABLE chat.b LIKE chat.a")
	b.Run(root, "CREATE TABLE chat.own (id INT PRIMARY KEY) WITH (USE_USER_STORAGE = TRUE)")
	for i := range 60 {
		user := alice
		user.Caller = ident.UserID(fmt.Sprint("user", i))
		b.Run(root, fmt.Sprintf("CREATE USER '%s'%s", user.Caller, strings.Repeat(" STORAGE 'silent'", i/50)))
		b.Run(user, "INSERT INTO chat.a VALUES (1); INSERT INTO chat.b VALUES (1); INSERT INTO chat.own VALUES (1)")
	}
	b.Run(root, "FLUSH TABLE chat.a; FLUSH TABLE chat.b")
	testkit.Eventually(t, "16 owners at once", func() bool { return silent.callers.Load() == 16 })
	b.Fill(alice, 0, 5)
	b.RunJob("FLUSH TABLE chat.messages", "completed")

	close(silent.release)
	b.RunJob("FLUSH TABLE chat.own", "failed")
	b.Want(root, "50", "SELECT SUM(live_rows) FROM system.manifest WHERE table_name = 'own'")
}
