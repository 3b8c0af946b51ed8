package owner_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// startImport starts the import of an archive, and returns the id of its job.
func (b *bench) startImport(id engine.Identity, archive []byte) string {
	b.T.Helper()
	sent, err := b.DB.Owners().Attach(b.T.Context(), id, bytes.NewReader(archive))
	if err != nil {
		b.T.Fatal(err)
	}
	return b.Run(id, "IMPORT USER DATA FROM '"+sent.ID+"'").Rows[0][0].Str()
}

// wantJob waits for a job to end with a status, and returns its message and error.
func (b *bench) wantJob(id, status string) string {
	b.T.Helper()
	r := b.Run(root, "WAIT FOR JOB '"+id+"'").Rows[0]
	said := r[4].Text() + " " + r[12].Text()
	if r[2].Str() != status {
		b.T.Fatalf("the job is %s, want %s: %s", r[2].Str(), status, said)
	}
	return said
}

func (b *bench) wantImport(id engine.Identity, archive []byte, status string) string {
	b.T.Helper()
	return b.wantJob(b.startImport(id, archive), status)
}

const (
	firstTable = "CREATE TABLE a.first (id INT PRIMARY KEY, photo FILE)"
	lastTable  = "CREATE TABLE a.last (id INT PRIMARY KEY, n INT, v TEXT)"
)

// sampleExport returns an archive with three files and two tables, of which the last has several
// batches of rows.
func sampleExport(t *testing.T) []byte {
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE a; "+firstTable+"; "+lastTable)
	b.Run(alice, "INSERT INTO a.first VALUES (1, $1), (2, $2), (3, NULL)",
		b.putFile(alice, "both", "exported"), b.putFile(alice, "new", "only in the export"))
	b.putFile(alice, "also both", "exported too")
	var rows []string
	for i := range 450 {
		rows = append(rows, fmt.Sprintf("(%d, %d, 'text')", i, i%449))
	}
	b.Run(alice, "INSERT INTO a.last VALUES "+strings.Join(rows, ","))
	return b.exportOf(alice, "")
}

// importTarget returns a server on which alice has some of sampleExport's data already.
func importTarget(t *testing.T, o engine.Options, last string) *bench {
	o.RootPassword = "a password"
	b := open(t, t.TempDir(), o)
	b.Run(root, "CREATE NAMESPACE a; "+firstTable+"; "+last)
	b.putFile(alice, "both", "hers")
	b.putFile(alice, "also both", "hers too")
	b.Run(alice, "INSERT INTO a.first VALUES (3, NULL)")
	return b
}

// dump returns columns of all of alice's rows.
func (b *bench) dump(columns string) (all string) {
	b.T.Helper()
	for _, table := range []string{"first", "last", "user_files"} {
		all += b.Rows(alice, "SELECT "+columns+" FROM a."+table+" ORDER BY id") + "\n"
	}
	return all
}

// onStatement makes imports call f before each statement. An error from f fails the statement.
func (b *bench) onStatement(f func(ctx context.Context, req *exec.Request) error) {
	run := b.DB.Owners().Run
	b.DB.Owners().Run = func(ctx context.Context, id engine.Identity, req exec.Request, sink exec.Sink) error {
		if err := f(ctx, &req); err != nil {
			return err
		}
		return run(ctx, id, req, sink)
	}
}

func (b *bench) wantImported() {
	b.T.Helper()
	b.Want(alice, "1 both\n2 new", "SELECT f.id, path FROM a.first f JOIN a.user_files u ON u.id = photo ORDER BY f.id")
	b.Want(alice, "450", "SELECT COUNT(*) FROM a.last")
	b.wantFile(alice, "both", "exported")
	b.wantFile(alice, "new", "only in the export")
}

func TestImport_overExistingFiles(t *testing.T) {
	t.Parallel()
	b, archive := importTarget(t, engine.Options{}, lastTable), sampleExport(t)
	b.wantImport(alice, archive, "completed")
	b.wantImported()
	before := b.dump("_seq, *")
	b.wantImport(alice, archive, "completed")
	if after := b.dump("_seq, *"); after != before {
		t.Error("a repeated import has written something")
	}
}

func TestImport_checksBeforeWriting(t *testing.T) {
	t.Parallel()
	archive := sampleExport(t)
	damaged, archiveSize := bytes.Clone(archive), int64(len(archive))
	damaged[bytes.LastIndex(damaged[:bytes.Index(damaged, []byte("a/last.sql"))], []byte("a/last.parquet"))+60] ^= 1
	table := func(columns string) string { return "CREATE TABLE a.last (" + columns + ")" }
	for name, c := range map[string]struct {
		table, setup, want string
		options            engine.Options
		archive            []byte
	}{
		"a CHECK":                    {table: table("id INT PRIMARY KEY, n INT CHECK (n < 440), v TEXT"), want: "rejects a row"},
		"a shorter VARCHAR":          {table: table("id INT PRIMARY KEY, n INT, v VARCHAR(2)"), want: "rejects a row"},
		"a further NOT NULL column":  {table: table("id INT PRIMARY KEY, n INT, v TEXT, x INT NOT NULL"), want: "rejects a row"},
		"another primary key":        {table: table("x INT PRIMARY KEY, id INT, n INT, v TEXT"), want: "primary key"},
		"duplicates in the export":   {table: table("id INT PRIMARY KEY, n INT UNIQUE, v TEXT"), want: "two rows with the value 0"},
		"a missing file":             {table: table("id INT PRIMARY KEY, n INT, v FILE"), want: "not in the export"},
		"a different row with a key": {table: lastTable, setup: "INSERT INTO a.last VALUES (449, 1, 'x')", want: "a different row"},
		"a taken unique value": {table: table("id INT PRIMARY KEY, n INT UNIQUE, v TEXT"),
			setup: "INSERT INTO a.last VALUES (1000, 250, 'x')", want: "rejects a row"},
		"the row limit":   {table: lastTable, options: engine.Options{UserLimits: limit.Limits{Rows: 400}}, want: "QUOTA_EXCEEDED"},
		"the file quota":  {table: lastTable, options: engine.Options{Files: files.Limits{Quota: archiveSize + 40}}, want: "QUOTA_EXCEEDED"},
		"the file size":   {table: lastTable, options: engine.Options{Files: files.Limits{Size: 15}}, want: "FILE_TOO_LARGE"},
		"a damaged table": {table: lastTable, archive: damaged, want: "CORRUPTION"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := importTarget(t, c.options, c.table)
			if c.setup != "" {
				b.Run(alice, c.setup)
			}
			if c.archive == nil {
				c.archive = archive
			}
			b.onStatement(func(_ context.Context, req *exec.Request) error {
				if req.SQL != "" && !strings.HasPrefix(req.SQL, "SELECT") {
					t.Errorf("the import has run %.40s", req.SQL)
				}
				return nil
			})
			before := b.dump("_seq, *")
			said := b.wantImport(alice, c.archive, "failed")
			if !strings.Contains(said, c.want) || !strings.Contains(said, "nothing was imported") {
				t.Errorf("the job says %q, want %q", said, c.want)
			}
			if after := b.dump("_seq, *"); after != before {
				t.Errorf("before:\n%s\nafter:\n%s", before, after)
			}
		})
	}
}

// beforeLastBatch makes an import of sampleExport call f once, when it has written all other rows.
func (b *bench) beforeLastBatch(f func(ctx context.Context) error) {
	var inserts atomic.Int32
	b.onStatement(func(ctx context.Context, req *exec.Request) error {
		if strings.HasPrefix(req.SQL, "INSERT") && inserts.Add(1) == 4 {
			return f(ctx)
		}
		return nil
	})
}

// interruptedImport starts an import, and returns when it waits before the last batch.
func (b *bench) interruptedImport(archive []byte) (job string) {
	b.T.Helper()
	var waiting atomic.Bool
	b.beforeLastBatch(func(ctx context.Context) error {
		waiting.Store(true)
		<-ctx.Done()
		return ctx.Err()
	})
	job = b.startImport(alice, archive)
	testkit.Eventually(b.T, "the import to reach its last batch", waiting.Load)
	b.Want(alice, "400", "SELECT COUNT(*) FROM a.last WHERE v = 'text'")
	return job
}

func TestImport_undoesItsWrites(t *testing.T) {
	t.Parallel()
	archive := sampleExport(t)
	const conflict, resolve = "INSERT INTO a.last VALUES (449, 0, 'hers')", "DELETE FROM a.last WHERE v = 'hers'"
	for name, fail := range map[string]func(b *bench){
		"after a concurrent insert": func(b *bench) {
			b.beforeLastBatch(func(ctx context.Context) error {
				_, err := b.DB.Query(ctx, alice, conflict)
				return err
			})
			said := b.wantImport(alice, archive, "failed")
			_, remains, _ := strings.Cut(said, "remains, in rows with ")
			remains, _, _ = strings.Cut(remains, ";")
			if strings.Contains(said, "nothing was imported") || !strings.Contains(said, "the key 449") || remains == "" {
				b.T.Fatalf("the job says %q", said)
			}
			b.Want(alice, "449 0 hers", "SELECT * FROM a.last WHERE "+remains)
			b.Want(alice, "449 0 hers", "SELECT * FROM a.last")
			b.Run(alice, resolve)
		},
		"after it has overwritten a file": func(b *bench) {
			// The first of the two files is overwritten, and the second has changed by then.
			var restore files.File
			b.beforeLastBatch(func(ctx context.Context) error {
				old, err := b.DB.Files().Stat(ctx, "alice", files.Ref{Namespace: "a", Path: "also both"})
				if err == nil {
					restore = *old
					_, err = b.DB.Files().Put(ctx, alice, files.Sent{Ref: files.Ref{Namespace: "a", Path: old.Path}}, -1,
						strings.NewReader("concurrent"))
				}
				return err
			})
			defer b.DB.Files().Hold()()
			b.wantImport(alice, archive, "failed")
			b.wantFile(alice, "also both", "concurrent")
			if err := b.DB.Files().Revert(b.T.Context(), "alice", "a", &restore); err != nil {
				b.T.Fatal(err)
			}
		},
		"after KILL JOB": func(b *bench) {
			id := b.interruptedImport(archive)
			b.Run(root, "KILL JOB '"+id+"'")
			b.wantJob(id, string(job.Cancelled))
		},
		"after a restart and a conflict": func(b *bench) {
			id := b.interruptedImport(archive)
			b.Run(alice, conflict)
			b.Close()
			b.Open()
			b.wantJob(id, "failed")
			b.Run(alice, resolve)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := importTarget(t, engine.Options{}, lastTable)
			before := b.dump("*")
			fail(b)
			if after := b.dump("*"); after != before {
				t.Errorf("before:\n%s\nafter:\n%s", before, after)
			}
			b.wantFile(alice, "both", "hers")
		})
	}
}

func TestImport_acceptsIdenticalConcurrentRows(t *testing.T) {
	t.Parallel()
	b, archive := importTarget(t, engine.Options{}, lastTable), sampleExport(t)
	b.beforeLastBatch(func(ctx context.Context) error { // as a flow on the earlier rows would
		_, err := b.DB.Query(ctx, alice, "INSERT INTO a.last VALUES (420, 420, 'text')")
		return err
	})
	b.wantImport(alice, archive, "completed")
	b.wantImported()
}

func TestImport_resumesAfterRestart(t *testing.T) {
	t.Parallel()
	b := importTarget(t, engine.Options{}, lastTable)
	id := b.interruptedImport(sampleExport(t))
	b.Close()
	b.Open()
	b.wantJob(id, "completed")
	b.wantImported()
}

// The archive was written by release 0.2. It has one file, and a row that refers to it.
func TestImport_exportOfPreviousRelease(t *testing.T) {
	t.Parallel()
	archive, err := os.ReadFile("testdata/export-0.2.zip")
	if err != nil {
		t.Fatal(err)
	}
	b := importTarget(t, engine.Options{}, lastTable)
	b.wantImport(alice, archive, "completed")
	b.Want(alice, `1 both {"tags":[1]}`, "SELECT f.id, path, metadata FROM a.first f JOIN a.user_files u ON u.id = photo")
	b.wantFile(alice, "both", "exported")
}

func TestImport_everyType(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, `CREATE NAMESPACE a; CREATE TABLE a.t (id BIGINT, k BYTES, d DECIMAL(20,4), f DOUBLE, j JSON, at TIMESTAMP,
		day DATE, ok BOOLEAN, e ENUM('x', 'y'), v EMBEDDING(2), u UUID, PRIMARY KEY (id))`)
	b.Run(alice, `INSERT INTO a.t VALUES (9223372036854775807, X'00FF', 1234567890123456.5, 0.1, '"text"',
		'2026-01-02 03:04:05.678901', '2026-01-02', TRUE, 'y', '[1.5,2]', '0195c5a0-0000-7000-8000-000000000001')`)
	b.Run(alice, "INSERT INTO a.t (id, k) VALUES (-1, X'')")
	archive := b.exportOf(alice, "")
	for range 2 {
		b.wantImport(bob, archive, "completed")
		b.Want(bob, b.Rows(alice, "SELECT * FROM a.t ORDER BY id"), "SELECT * FROM a.t ORDER BY id")
	}
}

func TestImport_generatedColumnsAndHiddenKeys(t *testing.T) {
	t.Parallel()
	const schema = "CREATE NAMESPACE a WITH (compatibility = 'mysql'); CREATE TABLE a.log (line TEXT, size INT AS (LENGTH(line))); " +
		"CREATE TABLE a.tags (name TEXT PRIMARY KEY)"
	from, to := inMemory(t), inMemory(t)
	from.Run(root, schema)
	from.Run(alice, "INSERT INTO a.log (line) VALUES ('same'), ('same'); INSERT INTO a.tags VALUES ('Zig'), ('go')")
	to.Run(root, schema)
	archive := from.exportOf(alice, "")
	for range 2 {
		to.wantImport(alice, archive, "completed")
		to.Want(alice, "same 4\nsame 4", "SELECT * FROM a.log")
		to.Want(alice, "go\nZig", "SELECT * FROM a.tags")
	}
}
