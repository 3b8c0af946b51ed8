package owner_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

// TestOwner_exportAndImport takes all that a user has out of one server, and into another as
// somebody else.
func TestOwner_exportAndImport(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	root := engine.Identity{Caller: "root", Role: ident.RoleDBA}
	user := func(id string) engine.Identity {
		return engine.Identity{Caller: ident.UserID(id), Role: ident.RoleUser}
	}
	start := func() *engine.Engine {
		db, err := enginetest.Open(t.TempDir(), engine.Options{RootPassword: "root-password"})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { db.Close() })
		return db
	}
	run := func(db *engine.Engine, id engine.Identity, sql string) engine.Table {
		t.Helper()
		got, err := db.Query(ctx, id, sql)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return got
	}
	const create = "CREATE TABLE a.t (id BIGINT PRIMARY KEY, v TEXT, at TIMESTAMP, j JSON, d DECIMAL(9,2))"
	db, other := start(), start()
	for _, e := range []*engine.Engine{db, other} {
		run(e, root, "CREATE NAMESPACE a")
		run(e, root, create)
	}
	for i := range 450 {
		run(db, user("alice"), fmt.Sprintf("INSERT INTO a.t VALUES (%d, 'it''s %d', "+
			"'2026-01-02 03:04:05.678901', '{\"a\":\n[%d]}', -1.5)", i, i, i))
	}
	run(db, user("bob"), "INSERT INTO a.t (id) VALUES (1)")
	run(db, root, "FLUSH TABLE a.t")
	_, err := db.Files().Put(ctx, user("alice"), files.Sent{
		Ref: files.Ref{Namespace: "a", Path: "photos/1.png"}, Type: "image/png",
	}, -1, strings.NewReader("a picture"))
	if err != nil {
		t.Fatal(err)
	}

	made := run(db, user("alice"), "EXPORT USER DATA")
	id, job := made.Rows[0][0].Str(), made.Rows[0][1].Str()
	run(db, user("alice"), "WAIT FOR JOB '"+job+"'")
	if got := run(db, user("alice"), "SHOW EXPORTS").Rows; len(got) != 1 ||
		got[0][2].Str() != "completed" {
		t.Fatalf("SHOW EXPORTS: %v", got)
	}
	if _, err := db.Owners().Find(user("bob"), id); !fault.Is(err, fault.NotFound) {
		t.Errorf("another user finds the export: %v", err)
	}
	e, err := db.Owners().Find(user("alice"), id)
	if err != nil {
		t.Fatal(err)
	}
	r, err := db.Owners().Fetch(ctx, &e)
	if err != nil {
		t.Fatal(err)
	}
	archive, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	z, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, f := range z.File {
		names = append(names, f.Name)
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != "README.txt SHA256SUMS a/files/photos/1.png a/t.ndjson "+
		"a/t.parquet a/t.sql a/user_files.ndjson a/user_files.parquet a/user_files.sql manifest.json" {
		t.Errorf("the archive has %s", got)
	}

	sent, err := other.Owners().Attach(ctx, user("carol"), bytes.NewReader(archive))
	if err != nil {
		t.Fatal(err)
	}
	wait := func(sql string) {
		t.Helper()
		job := run(other, user("carol"), sql).Rows[0][0].Str()
		run(other, user("carol"), "WAIT FOR JOB '"+job+"'")
	}
	for range 2 { // what is there already is left as it is
		wait("IMPORT USER DATA FROM '" + sent.ID + "'")
	}
	const all = "SELECT * FROM a.t ORDER BY id"
	want, got := run(db, user("alice"), all).Rows, run(other, user("carol"), all).Rows
	if fmt.Sprint(got) != fmt.Sprint(want) || len(got) != 450 {
		t.Errorf("%d rows came, and are not the %d that were there", len(got), len(want))
	}
	_, content, err := other.Files().Open(ctx, user("carol"), files.Ref{Namespace: "a", Path: "photos/1.png"})
	if err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(content); string(b) != "a picture" || err != nil {
		t.Errorf("the file has %q, %v", b, err)
	}
	run(other, user("carol"), "UPDATE a.t SET v = 'mine' WHERE id = 449")
	job = run(other, user("carol"), "IMPORT USER DATA FROM '"+sent.ID+"'").Rows[0][0].Str()
	run(other, user("carol"), "WAIT FOR JOB '"+job+"'")
	why := run(other, user("carol"), "SELECT error FROM system.jobs WHERE job_id = '"+job+"'").Rows[0][0]
	if !strings.Contains(why.Str(), "has a different row with the key 449") {
		t.Errorf("a row that is there and differs: %q", why.Str())
	}
	usage := run(db, user("alice"), "SHOW USAGE").Rows
	if len(usage) != 2 || usage[0][3].Int() != 450 || usage[1][6].Int() != int64(len("a picture")) {
		t.Errorf("SHOW USAGE: %v", usage)
	}
	if got := run(db, root, "SELECT COUNT(*) FROM system.usage").Rows[0][0].Int(); got != 3 {
		t.Errorf("the dba sees %d rows", got)
	}
}

// TestOwner_failedCopy leaves what the owner had when a later row of the table does not fit.
func TestOwner_failedCopy(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE a")
	b.Run(root, "CREATE TABLE a.t (id INT PRIMARY KEY, v INT UNIQUE)")
	for i := range 450 {
		b.Run(alice, fmt.Sprintf("INSERT INTO a.t VALUES (%d, %[1]d)", i))
	}
	b.Run(bob, "INSERT INTO a.t VALUES (7, 7), (1000, 440)")
	b.RunJob("COPY USER 'alice' TO 'bob'", "failed")
	b.Want(bob, "7 7\n1000 440", "SELECT * FROM a.t ORDER BY id")
}

// TestOwner_copyKeepsAuthors brings rows back that others than their new owner have written.
func TestOwner_copyKeepsAuthors(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE a")
	b.Run(root, "CREATE TABLE a.t (id INT PRIMARY KEY, who TEXT) WITH (AUTHOR = 'who')")
	for _, g := range []string{"one", "two"} {
		b.Run(root, "CREATE GROUP '"+g+"'")
		b.Run(root, "ALTER GROUP '"+g+"' ADD MEMBER 'alice'")
	}
	b.Run(alice, "INSERT INTO a.t (id) VALUES (1)")
	b.Run(alice, "INSERT INTO a.one.t (id) VALUES (2)")
	b.RunJob("COPY USER 'alice' TO 'bob'", "completed")
	b.RunJob("COPY USER 'one' TO 'two'", "completed")
	b.Want(bob, "1 alice", "SELECT * FROM a.t")
	b.Want(alice, "2 alice", "SELECT * FROM a.two.t")
	b.Fails(bob, fault.PermissionDenied, "INSERT INTO a.t VALUES (3, 'alice')")
}
