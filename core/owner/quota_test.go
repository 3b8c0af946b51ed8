package owner_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/quota"
	"github.com/kalamdb/kalamdb-go/core/limit"
)

// withQuotas opens an engine whose clock stands still, so that no count is repeated for its age.
func withQuotas(t *testing.T, l limit.Limits, fileBytes int64) (b *bench, move func(time.Duration)) {
	now, move := enginetest.Clock(time.Now())
	b = open(t, t.TempDir(), engine.Options{RootPassword: "a password", UserLimits: l, UserGroups: true,
		Files: files.Limits{Quota: fileBytes}, Now: now})
	b.Run(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY, v TEXT)")
	return b, move
}

// noise returns text that does not compress well.
func noise(seed uint64, n int) string {
	r, text := rand.New(rand.NewPCG(seed, 0)), make([]byte, n)
	for i := range text {
		text[i] = byte('0' + r.IntN(75))
	}
	return string(text)
}

func (b *bench) refused(setting string, err error) {
	b.T.Helper()
	if !fault.Is(err, fault.QuotaExceeded) || !strings.Contains(err.Error(), setting) {
		b.T.Errorf("got %v, want a refusal that names %s", err, setting)
	}
}

func (b *bench) must(err error) {
	b.T.Helper()
	if err != nil {
		b.T.Fatal(err)
	}
}

// wantUsageAgrees checks that the room in a ledger is exactly what SHOW USAGE leaves of the limit.
func (b *bench) wantUsageAgrees(id engine.Identity, rowBytes, fileBytes int64) {
	b.T.Helper()
	var inRows, inFiles int64
	for _, r := range b.Run(id, "SHOW USAGE").Rows {
		inRows, inFiles = inRows+r[4].Int()+r[5].Int(), inFiles+r[6].Int()
	}
	ledgers, ctx := b.DB.Owners().Quotas, b.T.Context()
	if rowBytes > 0 {
		b.refused("limits.user.bytes", ledgers.Rows.Check(ctx, id.Owner(), quota.Amount{Bytes: max(0, rowBytes-inRows) + 1}))
		b.must(ledgers.Rows.Check(ctx, id.Owner(), quota.Amount{Bytes: rowBytes - inRows}))
	}
	if fileBytes > 0 {
		b.refused("files.quota", ledgers.Files.Check(ctx, id.Owner(), quota.Amount{FileBytes: max(0, fileBytes-inFiles) + 1}))
		b.must(ledgers.Files.Check(ctx, id.Owner(), quota.Amount{FileBytes: fileBytes - inFiles}))
	}
}

func (b *bench) tryPut(id engine.Identity, path, content string) error {
	sent := files.Sent{Ref: files.Ref{Namespace: "a", Path: path}}
	_, err := b.DB.Files().Put(b.T.Context(), id, sent, -1, strings.NewReader(content))
	return err
}

func TestQuota_everyWriteThatGrowsARow(t *testing.T) {
	t.Parallel()
	const most = 10_000
	b, move := withQuotas(t, limit.Limits{Bytes: most}, 0)
	b.Run(root, "CREATE STREAM TABLE a.s (id INT PRIMARY KEY, v TEXT) WITH (TTL = '1h')")
	large := noise(1, 6000)
	b.Run(alice, "INSERT INTO a.t VALUES (1, $1), (2, 'small')", large)
	for _, sql := range []string{
		"UPDATE a.t SET v = $1 WHERE id = 2",
		"UPDATE a.t SET v = $1 WHERE v = 'small'",
		"UPDATE a.t SET v = CONCAT(v, $1) WHERE id = 2",
		"REPLACE INTO a.t VALUES (2, $1)",
		"INSERT INTO a.t VALUES (2, '') ON DUPLICATE KEY UPDATE v = $1",
		"INSERT INTO a.s VALUES (1, $1)",
	} {
		b.refused("limits.user.bytes", b.Fails(alice, fault.QuotaExceeded, sql, large))
	}
	b.Fails(alice, fault.QuotaExceeded, "BEGIN; UPDATE a.t SET v = REPEAT('x', 6000) WHERE id = 2; COMMIT")
	b.Fails(alice, fault.DuplicateKey, "INSERT INTO a.t VALUES (2, $1)", large[:3000])
	for _, sql := range []string{
		"BEGIN; INSERT INTO a.t VALUES (3, REPEAT('x', 3000)); ROLLBACK",
		"UPDATE a.t SET v = REPEAT('y', 6000) WHERE id = 1",
		"BEGIN; DELETE FROM a.t WHERE id = 1; INSERT INTO a.t VALUES (3, REPEAT('x', 9000)); COMMIT",
		"UPDATE a.t SET v = 'short' WHERE id = 3",
		"DELETE FROM a.t",
	} {
		b.Run(alice, sql)
		b.wantUsageAgrees(alice, most, 0)
	}

	b.Run(alice, "INSERT INTO a.t VALUES (1, $1)", large)
	b.Run(root, "TRUNCATE TABLE a.t")
	b.Run(alice, "INSERT INTO a.s VALUES (1, $1)", large)
	move(2 * time.Hour)
	b.Run(alice, "INSERT INTO a.t VALUES (1, $1)", large)
	b.Run(bob, "INSERT INTO a.t VALUES (7, $1)", large)
	if said := b.wantJob(b.Job(root, "COPY USER 'bob' TO 'alice'"), "failed"); !strings.Contains(said, "limits.user.bytes") {
		t.Errorf("the copy says %s", said)
	}

	_, err := b.DB.Flush(t.Context(), "a", "t", "alice")
	b.must(err)
	move(time.Hour)
	b.wantUsageAgrees(alice, most, 0)
	b.Run(alice, "DELETE FROM a.t WHERE id = 1") // a cold row
	b.Want(alice, "", "SHOW USAGE")
	b.wantUsageAgrees(alice, most, 0)
}

func TestQuota_concurrentRequestsShareTheRoom(t *testing.T) {
	t.Parallel()
	b, _ := withQuotas(t, limit.Limits{Rows: 5, Groups: 2}, 3000)
	var all sync.WaitGroup
	for i := range 12 {
		all.Go(func() {
			_, row := b.DB.Query(t.Context(), alice, "INSERT INTO a.t VALUES ($1, '')", i)
			_, group := b.DB.Query(t.Context(), alice, "CREATE GROUP")
			_, upload := b.DB.Files().Begin(t.Context(), bob, files.Sent{Ref: files.Ref{Namespace: "a", Path: "x"}}, 1000)
			for _, err := range []error{row, group, upload} {
				if err != nil && !fault.Is(err, fault.QuotaExceeded) {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	// A count that overlaps a write may refuse too early, so use up what is left.
	for i := range 5 {
		_, _ = b.DB.Query(t.Context(), alice, "INSERT INTO a.t VALUES ($1, '')", 100+i)
		_, _ = b.DB.Query(t.Context(), alice, "CREATE GROUP")
		_, _ = b.DB.Files().Begin(t.Context(), bob, files.Sent{Ref: files.Ref{Namespace: "a", Path: "x"}}, 1000)
	}
	b.Want(alice, "5", "SELECT COUNT(*) FROM a.t")
	b.Want(alice, "2", "SELECT COUNT(*) FROM system.groups")
	b.Want(bob, "3", "SELECT COUNT(*) FROM a.user_files")
}

func TestQuota_filesAndUploads(t *testing.T) {
	t.Parallel()
	const most = 1000
	b, _ := withQuotas(t, limit.Limits{}, most)
	ctx, f, sent := t.Context(), b.DB.Files(), files.Sent{Ref: files.Ref{Namespace: "a", Path: "upload"}}
	b.must(b.tryPut(alice, "one", noise(1, 400)))
	b.must(b.tryPut(alice, "the same", noise(1, 400)))
	b.refused("files.quota", b.tryPut(alice, "two", noise(2, 601)))
	_, err := f.Put(ctx, alice, files.Sent{Ref: files.Ref{Namespace: "a", Path: "one"}, IfNone: true}, 600, strings.NewReader(noise(3, 600)))
	if !fault.Is(err, fault.PreconditionFailed) {
		t.Errorf("a file that exists: %v", err)
	}

	declared, err := f.Begin(ctx, alice, sent, 600)
	b.must(err)
	_, err = f.Begin(ctx, alice, sent, 1)
	b.refused("files.quota", err)
	b.must(f.GiveUp(ctx, alice, declared.ID))
	if _, err := f.Upload(ctx, alice, declared.ID); !fault.Is(err, fault.FileNotFound) {
		t.Errorf("an upload that was given up: %v", err)
	}

	deferred, err := f.Begin(ctx, alice, sent, -1)
	b.must(err)
	_, err = f.Append(ctx, alice, deferred.ID, 0, strings.NewReader(noise(4, 300)))
	b.must(err)
	fitted, err := f.Append(ctx, alice, deferred.ID, 300, strings.NewReader(noise(5, 301)))
	b.refused("files.quota", err)
	b.refused("files.quota", f.Declare(ctx, alice, deferred.ID, 601))
	b.wantUsageAgrees(alice, 0, most)

	b.Close()
	b.Open()
	f = b.DB.Files()
	b.refused("files.quota", b.tryPut(alice, "two", noise(2, 301)))
	b.must(f.Declare(ctx, alice, deferred.ID, 600))
	_, err = f.Append(ctx, alice, deferred.ID, 300+fitted, strings.NewReader(noise(5, 300)[fitted:]))
	b.must(err)
	b.must(f.Finish(ctx, alice, deferred.ID))
	b.Run(alice, "DELETE FROM a.user_files WHERE path = 'one'")
	b.refused("files.quota", b.tryPut(alice, "two", "x"))
	b.Run(alice, "DELETE FROM a.user_files WHERE path = 'the same'")
	b.must(b.tryPut(alice, "two", noise(2, 400)))
	b.Run(root, "DROP NAMESPACE a CASCADE; CREATE NAMESPACE a")
	b.must(b.tryPut(alice, "all", noise(6, most)))
}

func TestQuota_countsAContentWhileItArrives(t *testing.T) {
	t.Parallel()
	b, _ := withQuotas(t, limit.Limits{}, 1000)
	from, to := io.Pipe()
	done := make(chan error)
	go func() {
		_, err := b.DB.Owners().Attach(t.Context(), alice, from)
		done <- err
	}()
	for _, n := range []int{1, 699, 1} { // the last write returns after the others were admitted
		_, err := to.Write(make([]byte, n))
		b.must(err)
	}
	b.refused("files.quota", b.tryPut(alice, "other", noise(1, 400)))
	to.CloseWithError(io.ErrUnexpectedEOF)
	if err := <-done; !fault.Is(err, fault.MalformedRequest) {
		t.Errorf("an archive that was cut off: %v", err)
	}
	b.must(b.tryPut(alice, "other", noise(1, 1000)))
}

func TestQuota_exportsAndArchives(t *testing.T) {
	t.Parallel()
	const most = 100_000
	b, move := withQuotas(t, limit.Limits{}, most)
	ctx, o := t.Context(), b.DB.Owners()
	b.putFile(alice, "large", noise(1, 70_000))
	export := func(id engine.Identity, suffix, status string) string {
		started := b.Run(id, "EXPORT USER DATA "+suffix).Rows[0]
		b.wantJob(started[1].Str(), status)
		return started[0].Str()
	}
	export(root, "FOR 'alice'", "completed")
	first := export(alice, "", "completed") // although it does not fit
	b.refused("files.quota", b.tryPut(alice, "small", "x"))
	_, err := o.Find(alice, export(alice, "", "failed"))
	b.refused("files.quota", err)
	b.wantUsageAgrees(alice, 0, most)
	if err := o.DeleteExport(ctx, bob, first); !fault.Is(err, fault.NotFound) {
		t.Errorf("another user deletes the export: %v", err)
	}
	b.must(o.DeleteExport(ctx, alice, first))
	b.must(o.DeleteExport(ctx, alice, export(alice, "", "completed")))

	_, err = o.Attach(ctx, alice, bytes.NewReader(make([]byte, 30_001)))
	b.refused("files.quota", err)
	_, err = o.Attach(ctx, alice, bytes.NewReader(make([]byte, 30_000)))
	b.must(err)
	b.refused("files.quota", b.tryPut(alice, "small", "x"))
	move(files.TakenLife + time.Minute)
	b.must(b.tryPut(alice, "small", "x"))

	b.Run(root, "CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE reader")
	for id, code := range map[engine.Identity]fault.Code{alice: fault.PermissionDenied, bob: fault.GroupNotFound, service: ""} {
		id.Group = "room"
		if _, err := o.Attach(ctx, id, strings.NewReader("PK")); fault.CodeOf(err) != code {
			t.Errorf("%s sends an archive for the group: %v, want %q", id.Caller, err, code)
		}
	}
}

func TestQuota_groupsOfACreator(t *testing.T) {
	t.Parallel()
	b, move := withQuotas(t, limit.Limits{}, 0)
	const createAlice = "CREATE USER 'alice' WITH PASSWORD 'long enough' ROLE user"
	b.Run(root, createAlice)
	create := func() string { return b.Run(alice, "CREATE GROUP").Rows[0][0].Str() }
	insert := func(id engine.Identity, group string, key, size int) error {
		_, err := b.DB.Query(t.Context(), id, fmt.Sprintf("INSERT INTO a.`%s`.t VALUES ($1, $2)", group), key, noise(1, size))
		return err
	}
	older := create() // than the settings
	b.must(insert(alice, older, 1, 6000))
	b.must(b.tryPut(inGroup(alice, ident.GroupID(older)), "x", noise(1, 600)))
	b.Close()
	b.Opts.UserLimits, b.Opts.Files.Quota = limit.Limits{Bytes: 10_000, Groups: 2, ChargeGroups: true}, 1000
	b.Open()

	left := create()
	b.refused("limits.user.groups", b.Fails(alice, fault.QuotaExceeded, "CREATE GROUP"))
	b.Fails(alice, fault.QuotaExceeded, "INSERT INTO a.t VALUES (1, $1)", noise(1, 6000))
	b.refused("files.quota", b.tryPut(inGroup(alice, ident.GroupID(left)), "x", noise(2, 600)))
	b.Run(alice, fmt.Sprintf("ALTER GROUP '%s' ADD MEMBER 'bob' ROLE admin; ALTER GROUP '%[1]s' DROP MEMBER 'alice'", left))
	b.refused("its creator's quota", insert(bob, left, 1, 6000))
	b.refused("ask its admin or a dba", b.Fails(alice, fault.QuotaExceeded, "CREATE GROUP"))
	b.wantUsageAgrees(alice, 10_000, 1000)

	b.Run(alice, "DROP GROUP '"+older+"'")
	b.must(insert(bob, left, 1, 6000))
	// Both refusals lead alice to the group that she has left.
	b.refused("SHOW USAGE", b.Fails(alice, fault.QuotaExceeded, "INSERT INTO a.t VALUES (1, $1)", noise(1, 6000)))
	b.refused("SHOW USAGE", insert(bob, left, 2, 6000))
	if usage := fmt.Sprint(b.Rows(alice, "SHOW USAGE")); !strings.Contains(usage, left) {
		t.Errorf("SHOW USAGE lacks the group %s: %s", left, usage)
	}
	b.must(b.tryPut(inGroup(alice, ident.GroupID(create())), "x", noise(2, 1000)))
	b.wantUsageAgrees(alice, 10_000, 1000)

	for _, g := range []string{"one", "two", "three"} { // an administrator's groups have their own quotas
		b.Run(root, "CREATE GROUP '"+g+"'")
		b.must(insert(root, g, 1, 6000))
	}

	b.erased(b.Run(root, "ERASE USER 'alice'"))
	move(time.Hour)
	b.Run(root, createAlice)
	b.Run(alice, "INSERT INTO a.t VALUES (1, $1)", noise(1, 9000))
	create()
	create()
	b.must(insert(bob, left, 2, 3000))
	b.refused("limits.user.bytes", insert(bob, left, 3, 3000))
}

func TestQuota_doesNotStopAnErasure(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "a password"})
	b.Run(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who');"+
		"CREATE USER 'alice' WITH PASSWORD 'long enough' ROLE user; CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice'")
	b.Run(alice, "INSERT INTO a.room.t (id) VALUES (1)")
	b.Close()
	b.Opts.UserLimits.Bytes = 1
	b.Open()
	b.erased(b.Run(root, "ERASE USER 'alice'"))
	b.Want(root, "0", "SELECT COUNT(*) FROM a.room.t WHERE who = 'alice'")
}

func TestQuota_exportsOfADroppedGroup(t *testing.T) {
	t.Parallel()
	b, move := withQuotas(t, limit.Limits{Groups: 2, ChargeGroups: true}, 100_000)
	export := func(id engine.Identity, group string) string {
		started := b.Run(id, "EXPORT USER DATA FOR '"+group+"'").Rows[0]
		b.wantJob(started[1].Str(), "completed")
		return started[0].Str()
	}
	dropped, other := b.Run(alice, "CREATE GROUP").Rows[0][0].Str(), b.Run(alice, "CREATE GROUP").Rows[0][0].Str()
	ofRoot, ofOther := export(root, dropped), export(alice, other)
	removed, err := b.DB.Owners().Find(alice, export(alice, dropped))
	b.must(err)
	_, err = b.DB.Owners().Attach(t.Context(), inGroup(alice, ident.GroupID(dropped)), strings.NewReader("PK"))
	b.must(err)

	b.Run(alice, "DROP GROUP '"+dropped+"'")
	b.Run(root, "CREATE GROUP '"+dropped+"'") // waits for the cleanup
	b.Want(alice, ofOther, "SELECT id FROM system.exports")
	b.wantUsageAgrees(alice, 0, 100_000)

	move(time.Hour)
	b.must(b.DB.Files().Sweep(t.Context()))
	if _, err := io.ReadAll(b.DB.Files().Read(t.Context(), *removed.Archive)); err == nil {
		t.Error("the archive of the dropped group is still stored")
	}
	kept, err := b.DB.Owners().Find(root, ofRoot)
	b.must(err)
	_, err = io.ReadAll(b.DB.Files().Read(t.Context(), *kept.Archive))
	b.must(err)
}

func TestQuota_adminsFreeTheExportsOfAGroup(t *testing.T) {
	t.Parallel()
	b, _ := withQuotas(t, limit.Limits{ChargeGroups: true}, 100_000)
	ctx, o := t.Context(), b.DB.Owners()
	g := b.Run(alice, "CREATE GROUP").Rows[0][0].Str()
	export := func(id engine.Identity) string {
		started := b.Run(id, "EXPORT USER DATA FOR '"+g+"'").Rows[0]
		b.wantJob(started[1].Str(), "completed")
		return started[0].Str()
	}
	b.Run(alice, "ALTER GROUP '"+g+"' ADD MEMBER 'bob' ROLE admin")
	first, second, ofRoot, ofAlice := export(bob), export(bob), export(root), export(alice)
	b.Run(alice, "ALTER GROUP '"+g+"' SET MEMBER 'bob' ROLE writer")
	for id, e := range map[engine.Identity]string{bob: ofAlice, alice: ofRoot} {
		if err := o.DeleteExport(ctx, id, e); !fault.Is(err, fault.NotFound) {
			t.Errorf("%s deletes another's export: %v", id.Caller, err)
		}
	}
	b.Want(bob, "2", "SELECT COUNT(*) FROM system.exports")
	b.Run(alice, "ALTER GROUP '"+g+"' DROP MEMBER 'bob'")
	b.Want(alice, "3", "SELECT COUNT(*) FROM system.exports")
	if _, err := o.Find(alice, first); !fault.Is(err, fault.NotFound) {
		t.Errorf("an admin downloads another's export: %v", err)
	}
	b.must(o.DeleteExport(ctx, alice, first))
	b.must(o.DeleteExport(ctx, root, second))
	b.must(o.DeleteExport(ctx, alice, ofAlice))
	b.must(b.tryPut(alice, "all", noise(1, 100_000)))
}

func TestQuota_groupsOfAFormerService(t *testing.T) {
	t.Parallel()
	b, _ := withQuotas(t, limit.Limits{Groups: 1, ChargeGroups: true}, 0)
	b.Run(root, "CREATE USER 'alice' WITH PASSWORD 'long enough' ROLE service")
	b.Run(engine.Identity{Caller: alice.Caller, Role: ident.RoleService}, "CREATE GROUP")
	b.Run(bob, "CREATE GROUP") // builds the index of creators, without the service's group
	b.Run(root, "ALTER USER 'alice' SET ROLE user")
	b.refused("limits.user.groups", b.Fails(alice, fault.QuotaExceeded, "CREATE GROUP"))
}
