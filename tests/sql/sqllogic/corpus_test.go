package sqllogic_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/tests/sql/sqllogic"
)

var rewrite = flag.Bool("rewrite", false, "put what the engine answers into the scripts")

// corpus returns the paths of the scripts.
func corpus(t *testing.T) []string {
	t.Helper()
	root, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(root, "testdata", "sqllogic", "*.slt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts in testdata/sqllogic: %v", err)
	}
	return files
}

func read(t *testing.T, file string) *sqllogic.Script {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s, err := sqllogic.Parse(string(text))
	if err != nil {
		t.Fatalf("%s: %v", filepath.Base(file), err)
	}
	return s
}

// forms are the ways to hold the rows of a script that flushes tables.
var forms = []sqllogic.Runner{
	{Kind: "USER"}, {Kind: "USER", Flush: true}, {Kind: "SHARED"}, {Kind: "SHARED", Flush: true},
}

// run runs a script in a namespace of its own, which is named after it. form says
// how its rows are held.
func run(t *testing.T, db sqllogic.Database, file string, form sqllogic.Runner) {
	s := read(t, file)
	space := strings.TrimSuffix(filepath.Base(file), ".slt")
	root := db.As(sqllogic.Root, "", "")
	drop := "DROP NAMESPACE IF EXISTS " + space + " CASCADE"
	for _, sql := range []string{drop, "CREATE NAMESPACE " + space} {
		if _, err := root.Run(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	r := form
	r.DB, r.Namespace, r.Rewrite = db, space, *rewrite
	r.Names = map[string]string{"folder": t.TempDir()}
	r.Run(t.Context(), s, func(line int, text string) {
		t.Errorf("testdata/sqllogic/%s:%d\n%s", filepath.Base(file), line, text)
	})
	if *rewrite {
		if err := os.WriteFile(file, []byte(s.Rewritten()), 0o644); err != nil {
			t.Error(err)
		}
	}
	if _, err := root.Run(t.Context(), drop); err != nil {
		t.Error(err)
	}
}

func TestCorpus_InProcess(t *testing.T) {
	for _, file := range corpus(t) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			if *rewrite || !read(t, file).Flushes() {
				run(t, newInProcess(t), file, sqllogic.Runner{})
				return
			}
			db := newInProcess(t)
			for _, f := range forms {
				t.Run(fmt.Sprintf("%s flushed=%t", f.Kind, f.Flush), func(t *testing.T) { run(t, db, file, f) })
			}
		})
	}
}

// TestCorpus_OverHTTP_system runs the same scripts on a server, one after the other.
func TestCorpus_OverHTTP_system(t *testing.T) {
	if testing.Short() || *rewrite {
		t.Skip("in process only")
	}
	db, files := newOverHTTP(t), corpus(t)
	// A backup of the database delays the purge of dropped columns in every later script.
	last := filepath.Join(filepath.Dir(files[0]), "backups.slt")
	for _, file := range append(slices.DeleteFunc(files, func(f string) bool { return f == last }), last) {
		t.Run(filepath.Base(file), func(t *testing.T) { run(t, db, file, sqllogic.Runner{}) })
	}
}

// ofOthers are statements about what no script makes: live queries of a WebSocket,
// which server/ws has, and a statement or job that runs on and changes of a cluster, which
// core/engine has. Scripts have them refused.
var ofOthers = map[dialect.Kind]bool{
	dialect.KillLiveQuery: true, dialect.TraceDelivery: true, dialect.KillJob: true,
	dialect.KillQuery:    true, // of a statement that runs
	dialect.RetryFlowRun: true, // of a run that has failed
	dialect.UndoChanges:  true, // of a label, which scripts can't send
	dialect.CopyFile:     true, // of a file, which scripts can't upload
	dialect.RestoreShard: true, // which would roll back the rows of other scripts
	dialect.ClusterJoin:  true, dialect.ClusterLeave: true, dialect.ClusterReplace: true,
	dialect.ClusterTransfer: true, dialect.ClusterRebalance: true,
	dialect.ClusterUpgrade: true, dialect.ClusterSnapshot: true, dialect.ClusterRecover: true,
	dialect.ClusterSplit: true, // which would split the shards of other scripts

	dialect.ApproveToolCall: true, dialect.DenyToolCall: true, // of a model's call
}

// TestCorpus_CoversStatements fails when a kind of statement or a data type of
// columns is in no script.
func TestCorpus_CoversStatements(t *testing.T) {
	kinds := map[dialect.Kind]bool{}
	types := map[value.Kind]bool{}
	for _, file := range corpus(t) {
		for _, r := range read(t, file).Records {
			done := r.Form == sqllogic.OK || r.Form == sqllogic.Query || r.Form == sqllogic.Let
			sts, err := dialect.Parse(r.SQL, dialect.Limits{})
			if err != nil && done {
				t.Fatalf("%s:%d: %v", filepath.Base(file), r.Line, err)
			}
			for _, st := range sts {
				if !done && !ofOthers[st.Kind] {
					continue
				}
				kinds[st.Kind] = true
				if c, ok := st.Node.(*ast.CreateTable); ok {
					for _, col := range c.Columns {
						types[col.Type.Kind] = true
					}
				}
			}
		}
	}
	for _, k := range dialect.Kinds() {
		if !kinds[k.Kind] {
			t.Errorf("no script of testdata/sqllogic runs %s", k.Text)
		}
	}
	for _, k := range value.Kinds() {
		if k.Column && !types[k.Kind] {
			t.Errorf("no script of testdata/sqllogic has a column of type %s", k.SQL)
		}
	}
}
