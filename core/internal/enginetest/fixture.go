// Package enginetest opens engines for the tests of core's packages. Its functions fail the test
// instead of returning errors, and close the engine when the test ends. Fixtures share no state,
// so tests that use them can run in parallel. The package starts no goroutines of its own.
package enginetest

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// Callers for tests. They need no accounts.
var (
	Root    = engine.Identity{Caller: "root", Role: ident.RoleDBA}
	Service = engine.Identity{Caller: "app", Role: ident.RoleService}
	Alice   = engine.Identity{Caller: "alice", Role: ident.RoleUser}
	Bob     = engine.Identity{Caller: "bob", Role: ident.RoleUser}
)

// Fixture is an engine that belongs to a test. To restart it, call Close and then Open.
type Fixture struct {
	T    *testing.T
	DB   *engine.Engine
	Dir  string
	Opts engine.Options
}

// Open is engine.Open with the timeouts of package timelimit wherever o has none.
func Open(dir string, o engine.Options) (*engine.Engine, error) {
	timelimit.Fill(&o.Limits.StatementTimeout, &o.Limits.TransactionTimeout, &o.Live.RerunTimeout)
	return engine.Open(dir, o)
}

// New opens an engine in dir.
func New(t *testing.T, dir string, o engine.Options) *Fixture {
	t.Helper()
	f := &Fixture{T: t, Dir: dir, Opts: o}
	f.Open()
	t.Cleanup(f.Close)
	return f
}

// Open opens the engine with the current Dir and Opts.
func (f *Fixture) Open() {
	f.T.Helper()
	db, err := Open(f.Dir, f.Opts)
	if err != nil {
		f.T.Fatal(err)
	}
	f.DB = db
}

// Close closes the engine.
func (f *Fixture) Close() {
	f.T.Helper()
	if err := f.DB.Close(); err != nil {
		f.T.Error(err)
	}
}

// Run runs a statement that must succeed.
func (f *Fixture) Run(id engine.Identity, sql string, params ...any) engine.Table {
	f.T.Helper()
	out, err := f.DB.Query(f.T.Context(), id, sql, params...)
	if err != nil {
		f.T.Fatalf("%s as %s: %v", sql, id.Caller, err)
	}
	return out
}

// Fails runs a statement that must fail with the given code, and returns the error.
func (f *Fixture) Fails(id engine.Identity, code fault.Code, sql string, params ...any) error {
	f.T.Helper()
	_, err := f.DB.Query(f.T.Context(), id, sql, params...)
	if fault.CodeOf(err) != code {
		f.T.Errorf("%s as %s: %v, want %s", sql, id.Caller, err, code)
	}
	return err
}

// Rows returns the result of a query as lines of space-separated values.
func (f *Fixture) Rows(id engine.Identity, sql string, params ...any) string {
	f.T.Helper()
	var lines []string
	for _, r := range f.Run(id, sql, params...).Rows {
		var cells []string
		for _, v := range r {
			cells = append(cells, v.Text())
		}
		lines = append(lines, strings.Join(cells, " "))
	}
	return strings.Join(lines, "\n")
}

// Want compares the result of a query, as formatted by Rows, with want.
func (f *Fixture) Want(id engine.Identity, want, sql string, params ...any) {
	f.T.Helper()
	if got := f.Rows(id, sql, params...); got != want {
		f.T.Errorf("%s as %s:\n%s\nwant:\n%s", sql, id.Caller, got, want)
	}
}

// Written runs a write as Alice and returns its shard and seq.
func (f *Fixture) Written(sql string) (shard string, at clock.Seq) {
	f.T.Helper()
	req := engine.Request{SQL: sql}
	err := f.DB.Execute(f.T.Context(), Alice, req, func(res *engine.Result) error {
		s, number, _ := strings.Cut(res.Seq, ":")
		shard = s
		var err error
		at, err = clock.ParseSeq(number)
		return err
	})
	if err != nil {
		f.T.Fatal(err)
	}
	return shard, at
}

// Job runs a statement that starts one job, and returns the job's id.
func (f *Fixture) Job(id engine.Identity, sql string) string {
	f.T.Helper()
	rows := f.Run(id, sql).Rows
	if len(rows) != 1 || rows[0][0].IsNull() {
		f.T.Fatalf("%s answers %v", sql, rows)
	}
	return rows[0][0].Str()
}

// WaitFor returns the statement that waits for a job.
func WaitFor(job string) string { return "WAIT FOR JOB '" + job + "'" }

// RunJob runs a statement that starts one job, waits for the job to end with the given status,
// and returns its message.
func (f *Fixture) RunJob(sql, status string) string {
	f.T.Helper()
	id := f.Job(Root, sql)
	r := f.Run(Root, WaitFor(id)).Rows[0]
	if r[2].Str() != status {
		f.T.Fatalf("%s: %s: %s %s", sql, r[2].Str(), r[4].Text(), r[12].Text())
	}
	return r[4].Text()
}

// Chat creates the USER table chat.messages.
func (f *Fixture) Chat() {
	f.T.Helper()
	f.Run(Root, "CREATE NAMESPACE chat")
	f.Run(Root, `CREATE USER TABLE chat.messages (conversation BIGINT, id BIGINT,
		content TEXT NOT NULL, PRIMARY KEY (conversation, id))`)
}

// Fill inserts n rows into chat.messages, with ids starting at from.
func (f *Fixture) Fill(id engine.Identity, from, n int) {
	f.T.Helper()
	var rows []string
	for i := from; i < from+n; i++ {
		rows = append(rows, fmt.Sprintf("(1, %d, 'row %d')", i, i))
	}
	f.Run(id, "INSERT INTO chat.messages VALUES "+strings.Join(rows, ", "))
}

// Clock returns a clock for Options.Now that stands still until it is moved.
func Clock(start time.Time) (now func() time.Time, move func(time.Duration)) {
	var unix atomic.Int64
	unix.Store(start.UnixNano())
	return func() time.Time { return time.Unix(0, unix.Load()) },
		func(d time.Duration) { unix.Add(int64(d)) }
}
