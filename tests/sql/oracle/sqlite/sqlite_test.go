package sqlite_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	_ "modernc.org/sqlite" // the other engine

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/sql/oracle/sqlite"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// A run stops at this many differences: the later ones are mostly the same.
const maxDifferences = 10

var (
	root  = engine.Identity{Caller: "root", Role: ident.RoleDBA}
	alice = engine.Identity{Caller: "alice", Role: ident.RoleUser}
)

// answer is what an engine says to a statement.
type answer struct {
	rows     []string
	affected int64
	err      error
}

// trial holds the two databases.
type trial struct {
	t     *testing.T
	own   *engine.Engine
	other *sql.DB

	queries, writes, refused, slow, differences int
}

func newTrial(t *testing.T) *trial {
	other, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		t.Fatal(err)
	}
	other.SetMaxOpenConns(1) // a second one would have a memory of its own
	t.Cleanup(func() {
		if err := other.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := other.Exec("PRAGMA case_sensitive_like = ON"); err != nil {
		t.Fatal(err)
	}
	own, err := engine.Open("", engine.Options{Storage: engine.Memory})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := own.Close(); err != nil {
			t.Error(err)
		}
	})
	return &trial{t: t, own: own, other: other}
}

func TestAnswers_AreThoseOfSQLite(t *testing.T) { compareWithSQLite(t, 6) }

func TestAnswers_AreThoseOfSQLite_system(t *testing.T) { compareWithSQLite(t, 35) }

// compareWithSQLite runs random statements on both databases. Each round has its own tables.
func compareWithSQLite(t *testing.T, rounds int) {
	tr, seed := newTrial(t), testkit.Seed(t)
	round := 0
	for ; round < rounds && tr.differences < maxDifferences; round++ {
		tr.round(sqlite.New(rand.New(rand.NewPCG(seed, uint64(round)))), round)
	}
	t.Logf("%d tables, %d queries, %d writes, %d statements refused as unsupported, %d slow",
		round, tr.queries, tr.writes, tr.refused, tr.slow)
	if tr.slow*50 > tr.queries {
		t.Errorf("%d of %d queries are too slow to compare", tr.slow, tr.queries)
	}
	if tr.refused*100 > tr.queries {
		t.Errorf("%d of %d queries are refused", tr.refused, tr.queries)
	}
}

func (tr *trial) setUp(statement string) {
	tr.t.Helper()
	if _, err := tr.own.Query(tr.t.Context(), root, statement); err != nil {
		tr.t.Fatalf("%s: %v", statement, err)
	}
}

// round compares statements about one set of tables.
func (tr *trial) round(g *sqlite.Generator, round int) {
	tr.setUp("DROP NAMESPACE IF EXISTS o CASCADE")
	tr.setUp("CREATE NAMESPACE o")
	for _, t := range g.Tables {
		create := t.Create()
		tr.setUp(strings.Replace(create, t.Name, "o."+t.Name, 1))
		for _, s := range []string{"DROP TABLE IF EXISTS " + t.Name, create} {
			if _, err := tr.other.Exec(s); err != nil {
				tr.t.Fatal(s, err)
			}
		}
	}
	for _, t := range g.Tables {
		for n := range 4 {
			tr.write(g, g.Insert(t, 1+g.IntN(3)), round)
			if n == 1 { // over some rows
				tr.index(t)
			}
		}
	}
	for range 60 {
		if tr.differences >= maxDifferences {
			return
		}
		if g.IntN(4) == 0 {
			tr.write(g, g.Write(), round)
		} else {
			tr.query(g, g.Query(), round)
		}
	}
}

// index makes the indexes of a table. One that can't be unique is made by none.
func (tr *trial) index(t *sqlite.Table) {
	for _, create := range t.CreateIndexes() {
		_, err := tr.other.Exec(create)
		sql := strings.Replace(create, " ON ", " ON o.", 1)
		if _, own := tr.own.Query(tr.t.Context(), root, sql); (own == nil) != (err == nil) {
			tr.t.Errorf("%s: %v, SQLite %v", create, own, err)
		}
	}
}

// patience is how long any engine may take for a query: joins of joins inside of
// subqueries can take hours in all of them.
const patience = 5 * time.Second

func (tr *trial) query(g *sqlite.Generator, s sqlite.Statement, round int) {
	tr.queries++
	ctx, cancel := context.WithTimeout(tr.t.Context(), 3*patience)
	defer cancel()
	want := tr.ask(s)
	if want.slow() {
		tr.slow++
		return
	}
	switch got := run(ctx, tr.own, s); {
	case got.slow():
		tr.slow++
	case fault.Is(got.err, fault.Unsupported):
		tr.refused++
	case (got.err == nil) != (want.err == nil), got.err == nil && !slices.Equal(got.rows, want.rows):
		tr.differ(g, s, round, got, want)
	}
}

func (tr *trial) write(g *sqlite.Generator, s sqlite.Statement, round int) {
	tr.writes++
	got := run(tr.t.Context(), tr.own, s)
	if fault.Is(got.err, fault.Unsupported) {
		tr.refused++
		return
	}
	want := answer{}
	res, err := tr.other.Exec(s.SQLite)
	if want.err = err; err == nil {
		want.affected, _ = res.RowsAffected() // SQLite always knows
	}
	if (got.err == nil) != (want.err == nil) || got.affected != want.affected {
		tr.differ(g, s, round, got, want)
	}
	for _, t := range g.Tables {
		tr.query(g, sqlite.Statement{SQL: "SELECT * FROM " + t.Name,
			SQLite: "SELECT * FROM " + t.Name}, round)
	}
}

func (tr *trial) differ(g *sqlite.Generator, s sqlite.Statement, round int, got, want answer) {
	tr.differences++
	tr.t.Errorf("round %d:\n%s;\ngot %s\nSQLite %s\nof\n%s", round, s.SQL, got, want, tr.dump(g))
}

// dump writes the tables as statements.
func (tr *trial) dump(g *sqlite.Generator) string {
	var b strings.Builder
	for _, t := range g.Tables {
		b.WriteString(t.Create() + ";\n")
		for _, create := range t.CreateIndexes() {
			b.WriteString(create + ";\n")
		}
		a := tr.ask(sqlite.Statement{SQLite: "SELECT * FROM " + t.Name})
		for _, r := range a.rows {
			fmt.Fprintf(&b, "INSERT INTO %s VALUES (%s);\n", t.Name, r)
		}
	}
	return b.String()
}

// String writes an answer for a message.
func (a answer) String() string {
	if a.err != nil {
		return a.err.Error()
	}
	rows := a.rows
	if len(rows) > 12 {
		rows = append(slices.Clone(rows[:12]), "...")
	}
	return fmt.Sprintf("%d rows, %d affected\n\t%s", len(a.rows), a.affected, strings.Join(rows,
		"\n\t"))
}

// slow reports whether a query was cut off.
func (a answer) slow() bool {
	return errors.Is(a.err, context.DeadlineExceeded) || fault.Is(a.err, fault.StatementTimeout)
}

// run runs a statement on KalamDB.
func run(ctx context.Context, db *engine.Engine, s sqlite.Statement) answer {
	var a answer
	err := db.Execute(ctx, alice, engine.Request{SQL: s.SQL, Namespace: "o"},
		func(r *engine.Result) error {
			a.affected = r.Affected
			for r.Rows != nil {
				row, err := r.Rows.Next(ctx)
				if err != nil {
					if errors.Is(err, io.EOF) {
						return nil
					}
					return err
				}
				cells := make([]string, len(row))
				for i, v := range row {
					cells[i] = cell(v)
				}
				a.rows = append(a.rows, strings.Join(cells, ", "))
			}
			return nil
		})
	a.err = err
	a.sort(s)
	return a
}

func (a *answer) sort(s sqlite.Statement) {
	if !s.Ordered {
		slices.Sort(a.rows)
	}
}

// cell writes a value so that both engines' compare: numbers of all types with
// nine digits, texts in quotes.
func cell(v value.Value) string {
	switch v.Kind() {
	case value.Null:
		return "NULL"
	case value.Text:
		return "'" + v.Text() + "'"
	case value.Bool:
		if v.Bool() {
			return "1"
		}
		return "0"
	}
	return number(v.Text())
}

func number(s string) string {
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return "no number: " + s
	}
	return strconv.FormatFloat(f, 'g', 9, 64)
}

// ask has SQLite answer.
func (tr *trial) ask(s sqlite.Statement) (a answer) {
	ctx, cancel := context.WithTimeout(tr.t.Context(), patience)
	defer cancel()
	rows, err := tr.other.QueryContext(ctx, s.SQLite)
	if err != nil {
		return answer{err: err}
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return answer{err: err}
	}
	for rows.Next() {
		raw, into := make([]any, len(names)), make([]any, len(names))
		for i := range raw {
			into[i] = &raw[i]
		}
		if err := rows.Scan(into...); err != nil {
			return answer{err: err}
		}
		cells := make([]string, len(raw))
		for i, v := range raw {
			switch v := v.(type) {
			case nil:
				cells[i] = "NULL"
			case string:
				cells[i] = "'" + v + "'"
			default:
				cells[i] = number(fmt.Sprint(v))
			}
		}
		a.rows = append(a.rows, strings.Join(cells, ", "))
	}
	if a.err = rows.Err(); a.err != nil && ctx.Err() != nil {
		a.err = ctx.Err() // SQLite says only that it was interrupted
	}
	a.sort(s)
	return a
}
