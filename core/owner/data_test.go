package owner_test

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

func inGroup(id engine.Identity, g ident.GroupID) engine.Identity {
	id.Group = g
	return id
}

// putFile stores a file in the namespace a, and returns its id.
func (b *bench) putFile(id engine.Identity, path, content string) string {
	b.T.Helper()
	sent := files.Sent{Ref: files.Ref{Namespace: "a", Path: path}, Type: "text/plain"}
	stored, err := b.DB.Files().Put(b.T.Context(), id, sent, -1, strings.NewReader(content))
	if err != nil {
		b.T.Fatal(err)
	}
	return stored.ID
}

func (b *bench) wantFile(id engine.Identity, path, want string) {
	b.T.Helper()
	_, r, err := b.DB.Files().Open(b.T.Context(), id, files.Ref{Namespace: "a", Path: path})
	if err != nil {
		b.T.Fatal(err)
	}
	if got, err := io.ReadAll(r); string(got) != want || err != nil {
		b.T.Errorf("%s has %q, %v; want %q", path, got, err, want)
	}
}

// exportOf runs EXPORT USER DATA with a suffix, and returns the archive.
func (b *bench) exportOf(id engine.Identity, suffix string) []byte {
	b.T.Helper()
	started := b.Run(id, "EXPORT USER DATA "+suffix).Rows[0]
	if r := b.Run(root, "WAIT FOR JOB '"+started[1].Str()+"'").Rows[0]; r[2].Str() != "completed" {
		b.T.Fatalf("the export is %s: %s", r[2].Str(), r[12].Text())
	}
	e, err := b.DB.Owners().Find(id, started[0].Str())
	if err != nil {
		b.T.Fatal(err)
	}
	r, err := b.DB.Owners().Fetch(b.T.Context(), &e)
	if err != nil {
		b.T.Fatal(err)
	}
	archive, err := io.ReadAll(r)
	if err != nil {
		b.T.Fatal(err)
	}
	return archive
}

func unzip(t *testing.T, archive []byte) map[string]string {
	t.Helper()
	z, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		t.Fatal(err)
	}
	entries := make(map[string]string)
	for _, f := range z.File {
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		entries[f.Name] = string(content)
	}
	return entries
}

// room creates the group room, with alice and bob, and a table of messages.
func (b *bench) room() {
	b.T.Helper()
	b.Run(root, "CREATE NAMESPACE a")
	b.Run(root, "CREATE TABLE a.chat (id INT PRIMARY KEY, who TEXT, v TEXT, photo FILE) WITH (AUTHOR = 'who')")
	b.Run(root, "CREATE GROUP 'room' WITH (name = 'The room')")
	b.Run(root, "ALTER GROUP 'room' ADD MEMBER 'alice'")
	b.Run(root, "ALTER GROUP 'room' ADD MEMBER 'bob'")
}

// A new kind of partition or stored system table fails this test until package storedstate declares it.
func TestOwners_everyPartitionIsClaimed(t *testing.T) {
	t.Parallel()
	var host engine.Host
	b := open(t, t.TempDir(), engine.Options{RootPassword: "a password",
		Flows: func(_ context.Context, h engine.Host) (flows.Flows, error) {
			host = h
			return nil, nil
		}})
	b.room()
	b.Run(root, "CREATE SHARED TABLE a.everybody (id INT PRIMARY KEY)")
	b.Run(root, "CREATE STREAM TABLE a.typing (id INT PRIMARY KEY) WITH (TTL = '1m')")
	b.putFile(alice, "x", "x")
	var all []keyspace.Name
	for _, p := range host.DB.Partitions() {
		all = append(all, p.Name)
	}
	for _, k := range catalog.AllKept() {
		all = append(all, k.Table().Partition(ident.SystemShard), k.Table().Partition(1))
	}
	unknown := []keyspace.Name{"sys.jobs_archive", "sys.bookmarks.3", "vectors.a.t"}
	if got := b.DB.Owners().Unclaimed(append(all, unknown...)...); !slices.Equal(got, unknown) {
		t.Errorf("no store claims %q; want only %q", got, unknown)
	}
}

func TestErase_filesInGroups(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "a password"})
	b.room()
	author := inGroup(alice, "room")
	b.Run(author, "INSERT INTO a.chat (id, photo) VALUES (1, $1)", b.putFile(author, "cold", "flushed"))
	b.RunJob("FLUSH TABLE a.user_files", "completed")
	b.putFile(author, "hot", "first")
	b.putFile(author, "hot", "second")
	b.putFile(inGroup(bob, "room"), "his", "of bob")
	unfinished := files.Sent{Ref: files.Ref{Namespace: "a", Path: "unfinished"}}
	if _, err := b.DB.Files().Begin(t.Context(), author, unfinished, 10); err != nil {
		t.Fatal(err)
	}
	before := b.exportOf(root, "FOR 'room'")
	// Files sent with a statement are kept for an hour, which must not hold up the erasure.
	if _, err := b.DB.Owners().Attach(t.Context(), alice, strings.NewReader("attached")); err != nil {
		t.Fatal(err)
	}

	b.erased(b.Run(root, "ERASE USER 'alice'"))
	reader := inGroup(bob, "room")
	b.Want(reader, "bob 1\nerased- 3",
		"SELECT LEFT(created_by, 7) AS who, COUNT(*) FROM a.user_files GROUP BY who ORDER BY who")
	b.wantFile(reader, "cold", "flushed")
	b.wantFile(reader, "hot", "second")

	b.Run(inGroup(root, "room"), "DELETE FROM a.chat")
	b.wantImport(inGroup(root, "room"), before, "completed")
	b.Want(reader, "erased-", "SELECT LEFT(who, 7) FROM a.chat") // an older export doesn't name her again
}

func TestErase_groupWithTheSameID(t *testing.T) {
	t.Parallel()
	namesake := engine.Identity{Caller: "room", Role: ident.RoleUser}
	for name, by := range map[string]engine.Identity{"by a dba": root, "by the user": namesake} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := inMemory(t)
			b.room()
			b.Run(inGroup(bob, "room"), "INSERT INTO a.chat (id, v) VALUES (1, 'of the group')")
			b.putFile(inGroup(bob, "room"), "f", "of the group")
			b.Run(namesake, "INSERT INTO a.chat (id, v) VALUES (1, 'of the user')")
			b.erased(b.Run(by, "ERASE USER 'room'"))
			b.Want(bob, "of the group", "SELECT v FROM a.room.chat")
			b.Want(root, "room 2", "SELECT id, members FROM system.groups")
			b.Want(root, "1", "SELECT SUM(`rows`) FROM system.usage WHERE table_name = 'chat'")
			b.wantFile(inGroup(bob, "room"), "f", "of the group")
			b.Run(inGroup(bob, "room"), "INSERT INTO a.chat (id) VALUES (2)")
		})
	}
}

func TestErase_slowQueriesAndSessions(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "a password", SlowStatements: time.Nanosecond})
	b.Chat()
	app := service
	app.As = "alice"
	for _, id := range []engine.Identity{alice, app, bob} {
		req := engine.Request{SQL: "SELECT * FROM chat.messages", Remote: "127.0.0.1"}
		if err := b.DB.Execute(t.Context(), id, req, func(*engine.Result) error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
	b.Run(root, `SELECT * FROM chat."alice".messages`)
	b.erased(b.Run(alice, "ERASE USER 'alice'"))
	for _, table := range []string{"slow_queries", "sessions", "user_stats"} {
		rows := b.Rows(root, "SELECT * FROM system."+table)
		if strings.Contains(rows, "alice") || !strings.Contains(rows, "bob") {
			t.Errorf("system.%s has:\n%s", table, rows)
		}
	}
}

func TestErase_creatorOfDefinitions(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	creator := engine.Identity{Caller: "r&d", Role: ident.RoleDBA} // JSON escapes the &
	b.Run(creator, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY); CREATE GROUP 'room'")
	b.Run(creator, "CREATE STORAGE s TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	b.erased(b.Run(root, "ERASE USER 'r&d'"))
	for _, table := range []string{"namespaces", "tables", "groups", "storages"} {
		b.Want(root, "0", "SELECT COUNT(*) FROM system."+table+" WHERE created_by = 'r&d'")
	}
}

func TestExport_rowsInGroups(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "a password"})
	b.room()
	b.Run(root, "CREATE GROUP 'left'")
	b.Run(root, "ALTER GROUP 'left' ADD MEMBER 'alice'")
	b.Run(inGroup(alice, "left"), "INSERT INTO a.chat (id, v) VALUES (1, 'secret by now')")
	b.Run(root, "ALTER GROUP 'left' DROP MEMBER 'alice'")
	hers, his := inGroup(alice, "room"), inGroup(bob, "room")
	large := strings.Repeat("0123456789", 70_000) // several chunks
	b.putFile(hers, "large", large)
	b.putFile(his, "private", "secret of bob")
	b.Run(hers, "INSERT INTO a.chat (id, v, photo) VALUES (1, 'cold', $1)", b.putFile(his, "quoted", "photo"))
	b.Run(his, "INSERT INTO a.chat (id, v) VALUES (2, 'secret of bob')")
	b.RunJob("FLUSH TABLE a.chat", "completed")
	b.Run(hers, "INSERT INTO a.chat (id, v) VALUES (3, 'hot')")

	archive := b.exportOf(alice, "")
	entries := unzip(t, archive)
	rows := entries["group.room/a/chat.ndjson"]
	if !strings.Contains(rows, `"cold"`) || !strings.Contains(rows, `"hot"`) {
		t.Errorf("her messages are %q", rows)
	}
	if entries["group.room/a/files/large"] != large || entries["group.room/a/files/quoted"] != "photo" {
		t.Error("her file, or the one that her message refers to, is missing")
	}
	for name, content := range entries {
		if strings.Contains(content, "secret") {
			t.Errorf("%s has data that is not hers to export", name)
		}
	}
	var m owner.Manifest
	if err := json.Unmarshal([]byte(entries["manifest.json"]), &m); err != nil {
		t.Fatal(err)
	}
	if len(m.Groups) != 1 || fmt.Sprintf("%s %s", m.Groups[0].Name, m.Groups[0].Role) != "The room writer" {
		t.Errorf("the manifest has the groups %+v", m.Groups)
	}
	if said := b.wantImport(alice, archive, "completed"); !strings.Contains(said, "3 rows written in groups were left out") {
		t.Errorf("the import says %q", said)
	}
}

func TestExport_groupByService(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.room()
	b.Run(inGroup(bob, "room"), "INSERT INTO a.chat (id, v) VALUES (1, 'of the group')")
	if rows := unzip(t, b.exportOf(service, "FOR 'room'"))["a/chat.ndjson"]; !strings.Contains(rows, "of the group") {
		t.Errorf("the export has %q", rows)
	}
	if usage := b.Run(service, "SHOW USAGE FOR 'room'").Rows; len(usage) != 1 {
		t.Errorf("the usage is %v", usage)
	}
	forWriter := service
	forWriter.As = "bob"
	b.Fails(forWriter, fault.PermissionDenied, "EXPORT USER DATA FOR 'room'")
}
