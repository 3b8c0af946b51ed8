package engine_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/pebblekv"
)

const auditRows = "SELECT actor, acting_for, kind, object, outcome, count FROM system.audit_log " +
	"WHERE acting_for IS NOT NULL ORDER BY acting_for, kind, object, outcome"

func TestEngine_AuditsActsForOthers(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC))
	b := open(t, "", engine.Options{Storage: engine.Memory, Now: now})
	b.Chat()
	b.Run(root, "CREATE SHARED TABLE chat.rooms (id BIGINT PRIMARY KEY) WITH (ACCESS = 'public')")
	for id := range 3 {
		b.Run(service, fmt.Sprintf("INSERT INTO chat.alice.messages VALUES (1, %d, 'secret')", id))
	}
	b.Fails(service, fault.DuplicateKey, "INSERT INTO chat.alice.messages VALUES (1, 1, 'secret')")
	b.Run(service, "EXECUTE AS USER 'alice' (UPDATE chat.messages SET content = 'y' WHERE id = 1)")
	asBob := service
	asBob.As = "bob"
	b.Run(asBob, "SELECT m.id FROM chat.messages m, chat.rooms r, chat.alice.messages a")
	b.Run(asBob, "SELECT 1")
	b.Run(asBob, "SHOW TABLES IN chat")
	b.Fails(asBob, fault.TableNotFound, "SELECT * FROM chat.nothing")
	own := service
	own.As = own.Caller
	b.Run(own, "SELECT * FROM chat.messages")
	b.Run(own, "SELECT * FROM chat.app.messages")
	b.Run(alice, "SELECT * FROM chat.alice.messages")
	b.Fails(alice, fault.PermissionDenied, "SELECT * FROM chat.bob.messages")
	b.Want(root, `app alice INSERT chat.messages DUPLICATE_KEY 1
app alice INSERT chat.messages success 3
app alice SELECT chat.messages success 1
app alice UPDATE chat.messages success 1
app bob SELECT  TABLE_NOT_FOUND 1
app bob SELECT  success 1
app bob SELECT chat.messages success 1
app bob SELECT chat.rooms success 1`, auditRows)

	b.Run(service, "INSERT INTO chat.alice.messages VALUES (1, 6, 'secret')")
	b.Want(root, "4", "SELECT count FROM system.audit_log WHERE kind = 'INSERT' "+
		"AND outcome = 'success'")

	move(time.Minute)
	b.Run(service, "INSERT INTO chat.alice.messages VALUES (1, 7, 'secret')")
	b.Run(root, "SELECT id FROM chat.alice.messages WHERE id = 7 AND conversation = 1")
	b.Want(root, "2026-01-02T03:04:00Z 4\n2026-01-02T03:05:00Z 1", `SELECT time, count
		FROM system.audit_log WHERE kind = 'INSERT' AND outcome = 'success'`)
	b.Want(root, "1", "SELECT count FROM system.audit_log WHERE actor = 'root' AND kind = 'SELECT'")
	all := b.Rows(root, "SELECT * FROM system.audit_log")
	if strings.Contains(all, "secret") {
		t.Errorf("a literal is in the log:\n%s", all)
	}
	for _, id := range []engine.Identity{alice, service} {
		b.Fails(id, fault.PermissionDenied, "SELECT * FROM system.audit_log")
	}
}

func TestEngine_AuditsSubscriptions(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	id := service
	id.As = "alice"
	sub, err := b.DB.Subscribe(t.Context(), id, engine.Subscription{
		SQL: "SELECT * FROM chat.messages", ID: "1", Notify: func() {}, Remote: "192.0.2.1",
	})
	if err != nil {
		t.Fatal(err)
	}
	sub.Close("")
	b.Want(root, "app alice SUBSCRIBE chat.messages success 1", auditRows)
	b.Want(root, "192.0.2.1", "SELECT remote_address FROM system.audit_log WHERE kind = 'SUBSCRIBE'")
}

func TestEngine_AuditsChanges(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := open(t, dir, engine.Options{RootPassword: "a password"})
	b.Chat()
	b.Fails(root, fault.AlreadyExists, "CREATE NAMESPACE chat")
	b.Run(root, "CREATE USER 'carol' WITH PASSWORD 'hunter22hunter' ROLE user")
	b.Run(root, "ALTER USER 'carol' SET PASSWORD 'hunter33hunter'")
	b.Run(root, "DROP USER 'carol'")
	b.Run(root, "ALTER TABLE chat.messages ADD COLUMN note TEXT DEFAULT 'hunter44'")
	b.Run(root, "TRUNCATE TABLE chat.messages")
	req := engine.Request{SQL: "USE chat; DROP TABLE messages", RequestID: "r1", Remote: "192.0.2.1"}
	if err := b.DB.Execute(t.Context(), root, req, func(*engine.Result) error { return nil }); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		b.Fails(alice, fault.PermissionDenied, "CREATE NAMESPACE mine")
	}
	b.Close()
	b.Open()
	b.Want(root, `root  CREATE NAMESPACE chat success 1
root  CREATE USER TABLE chat.messages success 1
root  CREATE NAMESPACE chat ALREADY_EXISTS 1
root  CREATE USER carol success 1
root  ALTER USER carol success 1
root  DROP USER carol success 1
root  ALTER TABLE chat.messages success 1
root  TRUNCATE TABLE chat.messages success 1
root  DROP TABLE chat.messages success 1
alice  CREATE NAMESPACE  PERMISSION_DENIED 3`, `SELECT actor, acting_for, kind, object, outcome, count
		FROM system.audit_log ORDER BY actor DESC, time`)
	b.Want(root, "r1 192.0.2.1",
		"SELECT request_id, remote_address FROM system.audit_log WHERE kind = 'DROP TABLE'")
	if all := b.Rows(root, "SELECT * FROM system.audit_log"); strings.Contains(all, "hunter") {
		t.Errorf("a password is in the log:\n%s", all)
	}
}

func TestEngine_AuditIsTrimmed(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC))
	b := open(t, "", engine.Options{
		Storage: engine.Memory, Now: now, AuditRetention: time.Hour,
	})
	b.Chat()
	for i := range 1200 {
		if i%300 == 0 {
			move(time.Minute)
		}
		b.Run(service, fmt.Sprintf("SELECT id FROM chat.u%d.messages", i))
	}
	b.Want(root, "1202", "SELECT COUNT(*) FROM system.audit_log")
	trim := func(want string) {
		t.Helper()
		if err := b.DB.TrimAudit(t.Context()); err != nil {
			t.Fatal(err)
		}
		b.Want(root, want, "SELECT COUNT(*) FROM system.audit_log")
	}
	trim("1202")
	move(time.Hour - 2*time.Minute)
	trim("900")
	move(time.Hour)
	trim("0")
}

// An app server that acts for thousands of users causes no commit for each of them, and whoever
// reads the log sees all of it. Each shard's log is written once a second, so the test uses a fake
// clock to make the acts arrive over five seconds on any machine.
func TestEngine_AuditIsWrittenTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := inMemory(t)
		b.Chat()
		before := b.commands(t)
		var wg sync.WaitGroup
		for w := range 4 {
			wg.Go(func() {
				for i := range 2500 {
					<-time.After(2 * time.Millisecond)
					sql := fmt.Sprintf("SELECT id FROM chat.u%d_%d.messages", w, i)
					if _, err := b.DB.Query(t.Context(), service, sql); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		wg.Wait()
		if n := b.commands(t) - before; n == 0 || n > 100 {
			t.Errorf("%d commands for 10,000 acts, want 1 to 100", n)
		}
		b.Want(root, "10000 10000", `SELECT COUNT(*), SUM(count) FROM system.audit_log
			WHERE kind = 'SELECT'`)
	})
}

func (b *bench) commands(t *testing.T) int64 {
	t.Helper()
	rows := b.Run(root, "SELECT value FROM system.stats WHERE name = 'commit_commands'").Rows
	v, err := value.Convert(value.Int64, rows[0][0])
	if err != nil {
		t.Fatal(err)
	}
	return v.Int()
}

// TestEngine_AuditPacksActsForMany acts for many users at once, whose acts are one
// stored entry, and again in the same minute and the next.
func TestEngine_AuditPacksActsForMany(t *testing.T) {
	t.Parallel()
	const users = 600 // more than an entry has
	now, move := enginetest.Clock(time.Date(2026, 1, 2, 3, 4, 0, 0, time.UTC))
	dir := t.TempDir()
	b := open(t, dir, engine.Options{Storage: engine.Pebble, Now: now})
	b.Chat()
	// The log is written every second, and packs only the acts that arrived since. One after
	// another, each waiting for the disk, too few would arrive on a busy machine.
	act := func(from, to, id int) {
		var wg sync.WaitGroup
		for u := from; u < to; u++ {
			wg.Go(func() {
				sql := fmt.Sprintf("INSERT INTO chat.user%d.messages VALUES (1, %d, 'x')", u, id)
				if _, err := b.DB.Query(t.Context(), service, sql); err != nil {
					t.Errorf("%s: %v", sql, err)
				}
			})
		}
		wg.Wait()
	}
	const counts = "SELECT count, COUNT(*) FROM system.audit_log WHERE kind = 'INSERT' " +
		"AND object = 'chat.messages' GROUP BY count ORDER BY count"
	act(0, users, 1)
	b.Want(root, "1 600", counts)
	b.Want(root, "600", "SELECT COUNT(DISTINCT acting_for) FROM system.audit_log "+
		"WHERE actor = 'app' AND outcome = 'success' AND time = '2026-01-02 03:04:00'")
	move(time.Second)
	act(590, 610, 2) // ten of them for the first time: a row each
	b.Want(root, "1 600\n2 10", counts)
	b.Want(root, "2026-01-02T03:04:00Z 2 ", "SELECT time, count, request_id "+
		"FROM system.audit_log WHERE acting_for = 'user595' AND kind = 'INSERT'")
	b.Close()
	if group, apart := storedAudits(t, dir, 10); group != 2 || apart > users/2 {
		t.Errorf("%d entries are stored of 2 changes, and %d of acts for %d users", group, apart, users)
	}
	b.Open()
	act(0, users, 3) // nobody remembers that they had acted
	b.Want(root, "1 10\n2 590\n3 10", counts)
	move(time.Minute)
	act(0, users, 4)
	b.Want(root, "1 610\n2 590\n3 10", counts)
}

// storedAudits returns how many entries the log of a closed engine has in the system group,
// and in the shards of users.
func storedAudits(t *testing.T, dir string, shards int) (group, apart int) {
	t.Helper()
	db, err := store.Open(dir, store.Options{Engine: pebblekv.Name, Shards: shards,
		OpenEngine: pebblekv.Opener(pebblekv.Options{})})
	if err != nil {
		t.Fatal(err)
	}
	v := db.View()
	for s := range ident.ShardID(shards + 1) {
		n := &apart
		if s == ident.SystemShard {
			n = &group
		}
		err = errors.Join(err, catalog.KeptAudit.On(s).Each(db, v, func(func(any) error) error {
			*n++
			return nil
		}))
	}
	v.Release()
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	return group, apart
}

// testClusterAuditsActsForOthers has nodes that have not all shards count acts, some of
// which they can't keep, and list them all, also when a node has left with its shards.
func testClusterAuditsActsForOthers(t *testing.T) {
	const users = 9
	ns := startNodesWith(t, 3, 1)
	ns.untilPlaced(5)
	for id := range ns.open {
		ns.until(id, root, "SELECT value FROM system.stats WHERE name = 'cluster_command_version'",
			fmt.Sprintf("[%d ]", command.MaxVersion()))
	}
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	for i := range users {
		id := service
		id.As = ident.UserID(fmt.Sprintf("u%d", i))
		ns.must(ident.NodeID(1+i%3), id, "INSERT INTO app.t VALUES (1)")
		// The leader of the system group refuses it, and counts that.
		if _, err := ns.ask(1, id, "CREATE NAMESPACE mine"); !fault.Is(err, fault.PermissionDenied) {
			t.Fatal(err)
		}
	}
	listed := func(at ident.NodeID) {
		t.Helper()
		// Elections add attempts that failed, and may have an act counted twice.
		ns.until(at, root, "SELECT kind, COUNT(DISTINCT acting_for) FROM system.audit_log "+
			"WHERE acting_for IS NOT NULL AND outcome IN ('success', 'PERMISSION_DENIED') "+
			"GROUP BY kind ORDER BY kind", "[CREATE NAMESPACE 9  INSERT 9 ]")
	}
	for id := range ns.open {
		listed(id)
	}
	ns.must(1, root, "CLUSTER LEAVE 3")
	ns.until(1, root, "SELECT state FROM system.nodes WHERE node = 3", "[gone ]")
	ns.stop(3)
	listed(1)
	listed(2)
	ns.stop(1)
	if group, apart := storedAudits(t, ns.dirs[1], ns.shards); group > 3 || apart == 0 {
		t.Errorf("the system group keeps %d entries, and shards of users %d", group, apart)
	}
}

func testClusterAuditSurvivesStop(t *testing.T) {
	ns := startNodesWith(t, 3, 3)
	ns.untilPlaced(5)
	last := ns.leader(ident.SystemShard)%3 + 1 // a leader would keep the entry in its Raft log
	for _, n := range ns.list {
		if n.ID != last {
			ns.stop(n.ID)
		}
	}
	id := service
	id.As = "ann"
	ns.must(last, id, "SELECT 1")
	ns.stop(last)
	if _, err := os.Stat(filepath.Join(ns.dirs[last], "AUDIT")); err != nil {
		t.Error(err)
	}
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.until(last, root, "SELECT kind FROM system.audit_log WHERE acting_for = 'ann'", "[SELECT ]")
}

func TestEngine_resumesSavedAuditEntries(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	entry := `{"actor":"app","kind":"SELECT","outcome":"success","count":3,"time":"` +
		time.Now().Add(-time.Minute).Format(time.RFC3339) + `","acting_for":`
	save := func(text string) {
		if err := os.WriteFile(filepath.Join(dir, "AUDIT"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := func(sql string) string {
		b := open(t, dir, engine.Options{})
		got, err := b.DB.Query(t.Context(), root, sql)
		if err = errors.Join(err, b.DB.Close()); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(texts(got.Rows))
	}
	run("ERASE USER 'ben'")
	save(`{"format":2}`)
	for range 2 { // a refusal keeps the file
		if _, err := enginetest.Open(dir, engine.Options{}); !fault.Is(err, fault.Corruption) {
			t.Fatalf("a newer format: %v", err)
		}
	}
	save(`{"format":1,"entries":[` + entry + `"ann"},` + entry + `"ben"}]}`)
	for range 2 {
		if got := run("SELECT acting_for, count FROM system.audit_log WHERE actor = 'app'"); got != "[ann|3]" {
			t.Errorf("got %s, want only ann's entry, once", got)
		}
	}
}
