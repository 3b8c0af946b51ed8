package joining_test

import (
	"archive/zip"
	"bytes"
	"context"
	"io"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// openInspected is open that also returns the store.
func openInspected(t *testing.T, dir string, o engine.Options) (fixture, *store.DB) {
	t.Helper()
	var db *store.DB
	o.FlushCheck = 20 * time.Millisecond // how often the schedule reads the clock
	o.Flows = func(_ context.Context, h engine.Host) (flows.Flows, error) {
		db = h.DB
		return nil, nil
	}
	f := open(t, dir, o)
	return f, db
}

// awaitCount waits until a stored system table has that many documents in all shards.
func (f fixture) awaitCount(db *store.DB, k *catalog.Kept, want int) {
	f.T.Helper()
	testkit.Eventually(f.T, "the documents of "+string(k.Table().Name), func() bool {
		v, n := db.View(), 0
		defer v.Release()
		for s := range db.Shards() {
			err := k.On(ident.ShardID(s+1)).EachOwner(db, v, func(ident.UserID, func(any) error) error { n++; return nil })
			if err != nil {
				f.T.Error(err)
			}
		}
		return n == want
	})
}

// mentions returns the keys of the store whose key or value contains a text.
func mentions(t *testing.T, db *store.DB, text string) (keys []string) {
	v := db.View()
	defer v.Release()
	for _, p := range db.Partitions() {
		it := v.Scan(p, store.Range{})
		for it.Next() {
			if bytes.Contains(it.Key(), []byte(text)) || bytes.Contains(it.Value(), []byte(text)) {
				keys = append(keys, string(p.Name)+" "+string(it.Key())+" "+string(it.Value()))
			}
		}
		if err := it.Close(); err != nil {
			t.Error(err)
		}
	}
	return keys
}

// entangle gives a user every kind of document, as the owner and in those of others. It returns the
// user's direct groups with alice and zoe, whose ids sort before and after the user's.
func (f fixture) entangle(id string) (withAlice, withZoe string) {
	f.T.Helper()
	u := user(id)
	f.Run(root, "CREATE USER $1", id)
	withAlice, withZoe = f.direct(u, "alice"), f.direct(user("zoe"), id)
	f.Run(in(u, withAlice), write)
	f.Run(in(u, withZoe), write)
	f.Run(alice, "CREATE INVITE FOR GROUP 'room' WITH (user = $1)", id)
	own := f.Rows(u, "CREATE GROUP")
	f.Run(u, "ALTER GROUP $1 ADD MEMBER 'alice' ROLE admin", own)
	f.Run(u, "CREATE INVITE FOR GROUP $1", own)
	f.Run(u, "CREATE INVITE FOR GROUP $1 WITH (user = 'bob')", own)
	f.Run(u, "BLOCK USER 'eve'")
	f.Run(eve, "BLOCK USER $1", id)
	return withAlice, withZoe
}

// wantFresh checks that a new account has inherited nothing from entangle.
func (f fixture) wantFresh(id string) {
	f.T.Helper()
	f.Run(root, "CREATE USER $1", id)
	f.Want(root, "", "SHOW INVITES")
	for _, who := range []engine.Identity{user(id), eve} {
		f.Want(who, "", "SHOW BLOCKED USERS")
		f.Want(who, "", "SHOW GROUPS")
	}
	for _, peer := range []string{"alice", "zoe"} {
		f.Want(in(user(id), f.direct(user(peer), id)), "", "SELECT body FROM chat.m")
	}
}

func TestErase(t *testing.T) {
	t.Parallel()
	f, db := openInspected(t, "", engine.Options{})
	withAlice, withZoe := f.entangle("mallory")
	f.Run(user("zoe"), "ALTER GROUP $1 DROP MEMBER 'zoe'", withZoe) // so the erasure drops this group
	f.job(root, "ERASE USER 'mallory'")
	if keys := mentions(t, db, "mallory"); keys != nil {
		t.Errorf("the store still names the user:\n%q", keys)
	}
	f.Fails(alice, fault.UserNotFound, "OPEN DIRECT GROUP WITH 'mallory'")
	f.Want(in(alice, withAlice), "hello erased-", "SELECT body, LEFT(sender, 7) FROM chat.m")
	f.wantFresh("mallory")
}

func TestDropUser(t *testing.T) {
	t.Parallel()
	f := inMemory(t)
	withAlice, _ := f.entangle("mallory")
	f.Run(root, "DROP USER 'mallory'")
	f.Want(bob, "", "SHOW INVITES")
	f.Run(root, "RESTORE USER 'mallory'")
	f.Want(bob, "mallory", "SELECT created_by FROM system.invites")
	f.Want(alice, withAlice, "OPEN DIRECT GROUP WITH 'mallory'")
	f.Run(root, "DROP USER 'mallory'")
	f.wantFresh("mallory")
}

func TestExport_hasTheBlocks(t *testing.T) {
	t.Parallel()
	f := open(t, t.TempDir(), engine.Options{})
	f.Run(bob, "BLOCK USER 'eve'")
	id := f.job(bob, "EXPORT USER DATA")
	export, err := f.DB.Owners().Find(bob, id)
	if err != nil {
		t.Fatal(err)
	}
	r, err := f.DB.Owners().Fetch(t.Context(), &export)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		t.Fatal(err)
	}
	if text, err := fs.ReadFile(archive, "blocked_users.ndjson"); !strings.HasPrefix(string(text), `{"user":"eve","since":`) {
		t.Errorf("the export has %q, %v", text, err)
	}
	f.job(bob, "IMPORT USER DATA FROM '"+id+"'")
}

func TestBackup(t *testing.T) {
	t.Parallel()
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	f := open(t, t.TempDir(), engine.Options{})
	f.Run(root, storage)
	f.entangle("mallory")
	link, direct := f.invite(alice, "WITH (uses = 2)"), f.direct(alice, "bob")
	f.Run(in(alice, direct), write)
	f.job(root, "BACKUP DATABASE TO STORAGE 'safe' PATH 'all'")
	f.Run(eve, join, link)
	personal := f.invite(service, "WITH (user = 'bob')")
	f.Run(alice, "ALTER GROUP 'room' SET (join = 'open')")
	f.Run(bob, "BLOCK USER 'alice'")
	f.job(root, "BACKUP DATABASE TO STORAGE 'safe' PATH 'all' INCREMENTAL")

	// Like memberships, blocks are not part of one owner's backup, and its restore keeps them.
	f.Run(bob, write)
	f.job(root, "BACKUP USER 'bob' TO STORAGE 'safe' PATH 'bob'")
	f.Run(bob, "BLOCK USER 'zoe'")
	f.job(root, "RESTORE USER 'bob' FROM STORAGE 'safe' PATH 'bob'")
	f.Want(bob, "alice\nzoe", "SELECT user_id FROM system.blocked_users")
	f.job(root, "ERASE USER 'mallory'")

	restored := fixture{enginetest.New(t, t.TempDir(), engine.Options{UserGroups: true})}
	restored.Run(root, storage)
	restored.job(root, "RESTORE DATABASE FROM STORAGE 'safe' PATH 'all'")
	restored.Want(bob, personal, "SELECT token FROM system.invites")
	restored.Want(root, link+" 1\n"+personal+" 1", "SELECT token, uses_left FROM system.invites")
	restored.Want(eve, "room", "SELECT id FROM system.open_groups")
	restored.Want(eve, "", "SHOW BLOCKED USERS")
	restored.Fails(in(alice, direct), fault.PermissionDenied, write)
	restored.Want(bob, direct, "OPEN DIRECT GROUP WITH 'alice'")
	restored.Run(bob, "UNBLOCK USER 'alice'")
	restored.Run(in(alice, direct), write)
	restored.Run(bob, join, personal)
	restored.Run(root, "CREATE USER 'mallory'")
	restored.Want(in(alice, restored.direct(user("mallory"), "alice")), "", "SELECT body FROM chat.m")
}
