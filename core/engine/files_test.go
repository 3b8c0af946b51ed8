package engine_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

// TestFiles_sweep has contents go once no row has them, and those stay that one has.
func TestFiles_sweep(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	var passed atomic.Int64 // the engine's own tasks read the clock too
	dir := t.TempDir()
	db, err := enginetest.Open(dir, engine.Options{RootPassword: "root-password",
		Now: func() time.Time { return time.Now().Add(time.Duration(passed.Load())) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	alice := engine.Identity{Caller: "alice", Role: ident.RoleUser}
	must := func(id engine.Identity, sql string) {
		t.Helper()
		if _, err := db.Query(ctx, id, sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	must(engine.Identity{Caller: "root", Role: ident.RoleDBA}, "CREATE NAMESPACE a")
	must(engine.Identity{Caller: "root", Role: ident.RoleDBA}, "CREATE NAMESPACE b")
	put := func(ns, path, content string) {
		t.Helper()
		_, err := db.Files().Put(ctx, alice, files.Sent{
			Ref: files.Ref{Namespace: ident.NamespaceID(ns), Path: path}, Type: "text/plain",
		}, -1, strings.NewReader(content))
		if err != nil {
			t.Fatal(err)
		}
	}
	count := func() (n int) {
		t.Helper()
		err := fs.WalkDir(os.DirFS(dir), "cold", func(p string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(p, ".file") {
				n++
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	sweep := func(later time.Duration, want int) {
		t.Helper()
		passed.Add(int64(later))
		if err := db.Files().Sweep(ctx); err != nil {
			t.Fatal(err)
		}
		if got := count(); got != want {
			t.Errorf("%d objects are left, want %d", got, want)
		}
	}
	put("a", "1", "same")
	put("a", "2", "same")
	put("b", "1", "same")
	sweep(time.Second, 1)
	put("a", "1", "other")
	must(alice, "DELETE FROM a.user_files WHERE path = '2'")
	sweep(time.Hour, 2)
	must(alice, "DELETE FROM b.user_files")
	sweep(time.Second, 2) // somebody may be reading
	sweep(time.Hour, 1)
	_, r, err := db.Files().Open(ctx, alice, files.Ref{Namespace: "a", Path: "1"})
	if err != nil {
		t.Fatal(err)
	}
	if b, err := io.ReadAll(r); string(b) != "other" || err != nil {
		t.Errorf("the file that is left has %q, %v", b, err)
	}
	_, err = db.Files().Put(ctx, alice, files.Sent{Ref: files.Ref{Namespace: "a", Path: "3"}}, 5,
		io.MultiReader(strings.NewReader("cut"), broken{}))
	if err == nil {
		t.Error("a content that did not come whole was stored")
	}
	sweep(time.Hour, 1)
	must(engine.Identity{Caller: "root", Role: ident.RoleDBA}, "DROP NAMESPACE a CASCADE")
	if err := db.Files().Look(ctx); err != nil {
		t.Fatal(err)
	}
	sweep(time.Hour, 0)
}

// TestFiles_equalAtOnce has many equal contents of one owner be stored at once.
func TestFiles_equalAtOnce(t *testing.T) {
	t.Parallel()
	db, err := enginetest.Open(t.TempDir(), engine.Options{RootPassword: "root-password"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	root := engine.Identity{Caller: "root", Role: ident.RoleDBA}
	if _, err := db.Query(t.Context(), root, "CREATE NAMESPACE a"); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	begin := make(chan struct{})
	for i := range 50 {
		wg.Go(func() {
			<-begin
			_, err := db.Files().Put(t.Context(), root, files.Sent{
				Ref: files.Ref{Namespace: "a", Path: strconv.Itoa(i)}, Type: "text/plain",
			}, -1, strings.NewReader("same"))
			if err != nil {
				t.Errorf("file %d: %v", i, err)
			}
		})
	}
	close(begin)
	wg.Wait()
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, fmt.Errorf("broken: %w", context.Canceled) }

// TestFiles_inStorage keeps a storage from being dropped that has contents of files.
func TestFiles_inStorage(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	db, err := enginetest.Open(t.TempDir(), engine.Options{RootPassword: "root-password"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	root := engine.Identity{Caller: "root", Role: ident.RoleDBA}
	run := func(sql string) error {
		_, err := db.Query(ctx, root, sql)
		return err
	}
	for _, sql := range []string{
		"CREATE NAMESPACE a", "CREATE USER 'alice' PASSWORD 'wonderland' ROLE user",
		"CREATE STORAGE other TYPE filesystem WITH (uri = 'file://" + t.TempDir() + "')",
		"ALTER USER 'alice' SET STORAGE other",
	} {
		if err := run(sql); err != nil {
			t.Fatal(err)
		}
	}
	alice := engine.Identity{Caller: "alice", Role: ident.RoleUser}
	_, err = db.Files().Put(ctx, alice, files.Sent{Ref: files.Ref{Namespace: "a", Path: "1"}}, -1,
		strings.NewReader("x"))
	if err != nil {
		t.Fatal(err)
	}
	if err := run("ALTER USER 'alice' SET STORAGE NULL"); err != nil {
		t.Fatal(err)
	}
	if err := run("DROP STORAGE other"); !fault.Is(err, fault.InUse) {
		t.Errorf("a storage with a file is dropped: %v", err)
	}
}

// TestFiles_references keeps a file while a row refers to it, and refuses rows that refer to none.
func TestFiles_references(t *testing.T) {
	t.Parallel()
	b := open(t, filepath.Join(t.TempDir(), "data"), engine.Options{RootPassword: "root-password"})
	b.Run(root, "CREATE NAMESPACE a")
	b.Run(root, "CREATE TABLE a.notes (id INT PRIMARY KEY, photo FILE)")
	stored, err := b.DB.Files().Put(t.Context(), alice, files.Sent{
		Ref: files.Ref{Namespace: "a", Path: "1"},
	}, -1, strings.NewReader("x"))
	if err != nil {
		t.Fatal(err)
	}
	refused := func(code fault.Code, sql string) {
		t.Helper()
		// The caller may not be allowed to read the id.
		if _, err := b.DB.Query(t.Context(), alice, sql); !fault.Is(err, code) ||
			strings.Contains(err.Error(), "none") || strings.Contains(err.Error(), stored.ID) {
			t.Errorf("%s: %v", sql, err)
		}
	}
	refused(fault.FileNotFound, "INSERT INTO a.notes VALUES (1, 'none')")
	refused(fault.FileNotFound, "BEGIN; INSERT INTO a.notes VALUES (1, 'none'); COMMIT")
	b.Run(alice, "INSERT INTO a.notes VALUES (1, '"+stored.ID+"'), (2, NULL)")
	refused(fault.FileNotFound, "UPDATE a.notes SET photo = 'none'")
	refused(fault.InUse, "DELETE FROM a.user_files")
	b.Run(root, "FLUSH TABLE a.notes")
	refused(fault.InUse, "BEGIN; DELETE FROM a.user_files; COMMIT")
	b.Run(alice, "DELETE FROM a.notes WHERE id = 1")
	b.Run(alice, "DELETE FROM a.user_files")
	if _, err := b.DB.Query(t.Context(), root, "CREATE SHARED TABLE a.s (id INT PRIMARY KEY, f FILE)"); err == nil {
		t.Error("a SHARED table has a FILE column")
	}
}

func TestFiles_referencesInWritesToSeveralTables(t *testing.T) {
	t.Parallel()
	b := open(t, filepath.Join(t.TempDir(), "data"), engine.Options{RootPassword: "root-password"})
	b.Run(root, "CREATE NAMESPACE a; CREATE TABLE a.notes (id INT PRIMARY KEY, photo FILE); CREATE TABLE a.plain (id INT PRIMARY KEY, n INT)")
	stored, err := b.DB.Files().Put(t.Context(), alice, files.Sent{Ref: files.Ref{Namespace: "a", Path: "1"}}, -1, strings.NewReader("x"))
	if err != nil {
		t.Fatal(err)
	}
	b.Run(alice, "INSERT INTO a.plain VALUES (1, 0); INSERT INTO a.notes VALUES (1, NULL)")
	const from = " a.plain p, a.notes n, a.user_files f "
	refer := "UPDATE a.notes SET photo = '" + stored.ID + "'"
	for _, tt := range []struct {
		sql  string
		want fault.Code
	}{
		{"UPDATE" + from + "SET p.n = 1, n.photo = 'none'", fault.FileNotFound},
		{"UPDATE" + from + "SET p.n = 1, f.size = 0", fault.PermissionDenied},
		{"UPDATE" + from + "SET n.photo = NULL, f.path = '../x'", fault.PermissionDenied},
		{"BEGIN; " + refer + "; DELETE FROM a.user_files; COMMIT", fault.InUse},
		{"BEGIN; DELETE FROM a.user_files; " + refer + "; COMMIT", fault.FileNotFound},
		{"UPDATE" + from + "SET f.metadata = '[1]', p.n = 2, n.photo = f.id", ""},
		{"DELETE p, f FROM" + from, fault.InUse},
		{"BEGIN; DELETE f, p FROM" + from + "; COMMIT", fault.InUse},
		{"BEGIN; DELETE FROM a.notes; DELETE FROM a.user_files; ROLLBACK", ""},
		{"DELETE f, p, n FROM" + from, ""},
	} {
		if _, err := b.DB.Query(t.Context(), alice, tt.sql); fault.CodeOf(err) != tt.want {
			t.Errorf("%s: got %v, want %q", tt.sql, err, tt.want)
		}
	}
	b.Want(alice, "0", "SELECT (SELECT COUNT(*) FROM a.user_files) + (SELECT COUNT(*) FROM a.notes)")
}

// TestFiles_comeWithStatements stores files as values of columns, together with the rows or not at all.
func TestFiles_comeWithStatements(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE a")
	b.Run(root, "CREATE TABLE a.notes (id INT PRIMARY KEY, text TEXT, photo FILE, other FILE)")
	b.Run(root, "CREATE GROUP 'room'")
	b.Run(root, "ALTER GROUP 'room' ADD MEMBER 'bob'")
	inRoom := bob
	inRoom.Group = "room"
	send := func(id engine.Identity, sql string) error {
		t.Helper()
		attached := make(map[string]string)
		for _, name := range []string{"x", "it's"} {
			e, err := b.DB.Owners().AttachFile(t.Context(), id, name+".png", "", strings.NewReader("a picture"))
			if err != nil {
				t.Fatal(err)
			}
			attached[name] = e.ID
		}
		return b.DB.Execute(t.Context(), id, engine.Request{SQL: sql, Attached: attached},
			func(*engine.Result) error { return nil })
	}
	for _, ok := range []struct {
		id  engine.Identity
		sql string
	}{
		{alice, "INSERT INTO a.notes VALUES (1, 'FILE(''x'')', FILE('x'), FILE('it''s')), (2, 'b', file (\"x\"), NULL)"},
		{alice, "INSERT INTO a.notes (id, photo) VALUES (1, FILE('x')) ON CONFLICT DO NOTHING"},
		{alice, "UPDATE a.notes SET photo = FILE('x') WHERE id = 99"},
		{alice, "UPDATE a.notes SET photo = FILE('x') WHERE id = 2"},
		{bob, "INSERT INTO a.\"room\".notes (id, photo) VALUES (1, FILE('x'))"},
		{inRoom, "INSERT INTO a.notes (id, photo) VALUES (2, FILE('x'))"},
	} {
		if err := send(ok.id, ok.sql); err != nil {
			t.Errorf("%s: %v", ok.sql, err)
		}
	}
	for _, bad := range []struct {
		sql  string
		code fault.Code
		at   int
	}{
		{"INSERT INTO a.notes (id, photo) VALUES (1, FILE('x'))", fault.DuplicateKey, 0},
		{"INSERT INTO a.notes (id, text) VALUES (3, FILE('x'))", fault.TypeMismatch, 0},
		{"INSERT INTO a.notes (id, photo) VALUES (3, FILE('y'))", fault.FileNotFound, 44},
		{"INSERT INTO a.notes (photo, id) VALUES (FILE('x'), 3, 4)", fault.InvalidSQL, 0},
		{"INSERT INTO a.notes (id, photo, text) VALUES (3, FILE('x'), nothing)", fault.ColumnNotFound, 61},
		{"BEGIN; INSERT INTO a.notes (id, photo) VALUES (3, FILE('x')); COMMIT", fault.Unsupported, 51},
	} {
		err := send(alice, bad.sql)
		if e := fault.From(err); e.Code != bad.code || bad.at > 0 && e.Position != bad.at {
			t.Errorf("%s: %v at %d, want %s at %d", bad.sql, err, e.Position, bad.code, bad.at)
		}
	}
	b.Want(alice, "1 FILE('x') x.png it's.png\n2 b x.png ", "SELECT n.id, text, f.name, g.name FROM a.notes n "+
		"JOIN a.user_files f ON f.id = photo LEFT JOIN a.user_files g ON g.id = other ORDER BY n.id")
	b.Want(alice, "3", "SELECT COUNT(*) FROM a.user_files") // of which one is replaced
	b.Want(bob, "2 bob", "SELECT COUNT(*), MAX(created_by) FROM a.\"room\".user_files")
	b.Want(bob, "0", "SELECT COUNT(*) FROM a.user_files")
	b.Fails(alice, fault.InUse, "DELETE FROM a.user_files")
	path := b.Rows(alice, "SELECT path FROM a.user_files WHERE name = 'it''s.png'")
	_, content, err := b.DB.Files().Open(t.Context(), alice, files.Ref{Namespace: "a", Path: path})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(content); string(got) != "a picture" || err != nil {
		t.Errorf("%s has %q, %v", path, got, err)
	}
}

func TestFiles_firstReferenceFailsIfTheFileWasDeleted(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{})
	b.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.notes (id INT PRIMARY KEY, f FILE)")
	uploadText(t, b.DB, alice, "a", "text")
	uploadText(t, b.DB, alice, "b", "text")
	c := &sessionClient{t, b.DB, alice, b.DB.NewSession()}
	defer c.Close()
	const refer = "BEGIN; INSERT INTO app.notes SELECT 1, id FROM app.user_files WHERE name = "
	c.ok("", refer+"'a'")
	b.Run(alice, "DELETE FROM app.user_files WHERE name = 'a'")
	c.refused(fault.TransactionConflict, "COMMIT")
	c.ok("0", "SELECT COUNT(*) FROM app.notes")

	// The transaction's own change of the file is not a conflict.
	c.ok("", refer+"'b'; UPDATE app.user_files SET metadata = '{}'; COMMIT")
	c.refused(fault.InUse, "DELETE FROM app.user_files")
}
