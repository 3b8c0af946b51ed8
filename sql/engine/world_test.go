package engine_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/engine"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// testNow is what NOW() says in all tests.
var testNow = time.Date(2026, 3, 4, 5, 6, 7, 123456000, time.UTC)

// world is a store with a few tables, and an engine over it. Statements run as
// alice, a caller of role user, unless a test changes env.
type world struct {
	t      testing.TB
	db     *store.DB
	snap   *catalog.Snapshot
	engine *engine.Engine
	gen    *clock.Generator
	seq    *clock.Seq // of the last write
	tables []*ddl.Table
	env    result.Env // copied for each statement
}

func col(id int, name string, k value.Kind, opts ...func(*ddl.Column)) ddl.Column {
	c := ddl.Column{ID: ident.ColumnID(id), Name: name, Type: ddl.Type{Kind: k}}
	for _, o := range opts {
		o(&c)
	}
	return c
}

func notNull(c *ddl.Column) { c.NotNull = true }

func length(n int) func(*ddl.Column) { return func(c *ddl.Column) { c.Type.Length = n } }

func labelled(labels ...string) func(*ddl.Column) {
	return func(c *ddl.Column) { c.Type.Labels = labels }
}

func scale(p, s int) func(*ddl.Column) {
	return func(c *ddl.Column) { c.Type.Precision, c.Type.Scale = p, s }
}

func literal(text string) func(*ddl.Column) {
	return func(c *ddl.Column) { c.Default = &ddl.Default{Text: text} }
}

func generated(f ddl.Func) func(*ddl.Column) {
	return func(c *ddl.Column) { c.Default = &ddl.Default{Func: f} }
}

func testTables() []*ddl.Table {
	stock := tableDef(104, "stock", ddl.UserTable, []int{0},
		col(1, "id", value.Int32, notNull), col(2, "low", value.Int32), col(3, "high", value.Int32),
		col(4, "unit", value.Text, literal("kg")))
	stock.Checks = []ddl.Check{
		{Name: "positive", Expr: "low > 0", Columns: []ident.ColumnID{2}},
		{Name: "ordered", Expr: "low <= high OR LENGTH(unit) > 3", Columns: []ident.ColumnID{2, 3, 4}},
	}
	return []*ddl.Table{
		tableDef(100, "messages", ddl.UserTable, []int{0, 1},
			col(1, "conversation_id", value.Int64, notNull), col(2, "id", value.Int64, notNull),
			col(3, "author", value.Text), col(4, "body", value.Text)),
		tableDef(101, "kinds", ddl.UserTable, []int{0},
			col(1, "id", value.Int64, notNull, generated(ddl.FuncSnowflake)),
			col(2, "flag", value.Bool), col(3, "tiny", value.Int8), col(4, "wide", value.Uint64),
			col(5, "ratio", value.Float64), col(6, "price", value.Decimal, scale(10, 2)),
			col(7, "name", value.Text, notNull, length(5), literal("none")),
			col(8, "raw", value.Bytes), col(9, "doc", value.JSON), col(10, "day", value.Date),
			col(11, "clock", value.Time), col(12, "at", value.Timestamp, generated(ddl.FuncNow)),
			col(13, "uid", value.UUID), col(14, "small", value.Float32), col(15, "local", value.DateTime),
			col(16, "short", value.Int16), col(17, "mood", value.Enum, labelled("sad", "glad", "a", "mad")),
			col(18, "near", value.Embedding, length(2))),
		tableDef(102, "texts", ddl.UserTable, []int{0, 1},
			col(1, "k", value.Text, notNull), col(2, "u", value.UUID, notNull), col(3, "n", value.Int32)),
		tableDef(103, "rooms", ddl.SharedTable, []int{0},
			col(1, "id", value.Int32, notNull), col(2, "title", value.Text)),
		stock,
	}
}

func newWorld(t testing.TB) *world {
	t.Helper()
	return newWorldWith(t, engine.Options{})
}

func newWorldWith(t testing.TB, opts engine.Options) *world {
	t.Helper()
	db, err := store.Open("", store.Options{Engine: "memory", Shards: 4, OpenEngine: memkv.Open})
	if err != nil {
		t.Fatalf("open the store: %v", err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Errorf("close the store: %v", err)
		}
	})
	w := &world{t: t, db: db, engine: engine.New(opts), seq: new(clock.SeqAt(testNow)),
		gen: clock.NewGenerator(func() time.Time { return testNow }, 1, 0)}
	w.env = result.Env{DB: db, Rights: ownRights{"alice"}, System: fakeSystem{}, Gen: w.gen,
		Now: testNow, Caller: "alice", Role: ident.RoleUser, Namespace: "chat"}
	w.define(testTables()...)
	return w
}

// define replaces the catalogue, and creates the partitions that are missing. The indexes of a new
// table are complete.
func (w *world) define(tables ...*ddl.Table) {
	w.t.Helper()
	var b store.Batch
	for _, def := range tables {
		for _, s := range def.Shards(w.db.Shards()) {
			if _, exists := w.db.Partition(def.Partition(s)); exists {
				continue
			}
			part, err := w.db.CreatePartition(def.Partition(s))
			w.must(err)
			for _, x := range def.Indexes {
				table.Table{Part: part}.CompleteIndex(&b, x.ID)
			}
		}
	}
	w.must(w.db.Commit(&b, false))
	w.tables, w.snap = tables, catalog.NewSnapshot([]*ddl.Namespace{{Name: "chat"}, {Name: "other"}}, tables)
	w.env.Catalog = w.snap
}

// create adds the tables of CREATE TABLE statements.
func (w *world) create(sql string) {
	w.t.Helper()
	list, err := dialect.Parse(sql, dialect.Limits{})
	w.must(err)
	for _, st := range list {
		c, ok := st.Node.(*ast.CreateTable)
		if !ok {
			w.t.Fatalf("%s is not CREATE TABLE", st.Text)
		}
		def := tableDef(1000+len(w.tables), string(c.Name), c.Kind, c.PrimaryKey, c.Columns...)
		def.Namespace, def.Indexes = cmp.Or(c.Namespace, def.Namespace), c.Indexes
		def.ClauseCollations = ddl.LatestCollationVersion
		_, err := w.engine.TypeIndexExpressions(w.t.Context(), nil, def)
		w.must(err)
		w.must(def.Validate())
		w.define(append(slices.Clone(w.tables), def)...)
	}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// with returns a copy of w that has the same data and a new engine.
func (w *world) with(opts engine.Options) *world {
	c := *w
	c.engine = engine.New(opts)
	return &c
}

// begin returns a copy of w whose writes stay pending, as in a transaction.
func (w *world) begin() *world {
	c := *w
	c.env.Pending = &writeset.Set{}
	return &c
}

// tableDef returns a table in the namespace chat, and numbers its columns.
func tableDef(id int, name string, kind ddl.TableKind, pk []int, cols ...ddl.Column) *ddl.Table {
	for i := range cols {
		cols[i].ID = ident.ColumnID(i + 1)
	}
	return &ddl.Table{ID: ident.TableID(id), Namespace: "chat", Name: ident.TableName(name), Kind: kind,
		State: ddl.Ready, Version: 1, Codec: serde.Row, PrimaryKey: pk, Columns: cols}
}

func column(name string, t ddl.Type) ddl.Column { return ddl.Column{Name: name, Type: t} }

func kind(k value.Kind) ddl.Type { return ddl.Type{Kind: k} }

// ownRights lets a user use their own rows and all shared tables.
type ownRights struct{ user ident.UserID }

func (r ownRights) CheckTable(t *ddl.Table, owner ident.UserID, write bool) error {
	if t.Kind == ddl.UserTable && owner != r.user {
		return fault.New(fault.PermissionDenied, "not your table")
	}
	return nil
}

type fakeSystem struct{}

func (fakeSystem) SystemRows(context.Context, system.Table) ([][]value.Value, error) { return nil, nil }

// as returns a copy of w whose statements run as another user.
func (w *world) as(user ident.UserID) *world {
	c := *w
	c.env.Caller, c.env.Rights = user, ownRights{user}
	return &c
}

// ran is an executed statement.
type ran struct {
	*result.Result
	rows   [][]value.Value
	read   int64
	writes []writeset.Write
}

// envWith returns the environment for one statement, which has no view yet.
func (w *world) envWith(params []any) *result.Env {
	w.t.Helper()
	env := w.env
	for _, p := range params {
		v, ok := p.(value.Value)
		if !ok {
			var err error
			v, err = value.Infer(p)
			w.must(err)
		}
		env.Params = append(env.Params, v)
	}
	return &env
}

// try runs a statement and applies its writes.
func (w *world) try(sql string, params ...any) (*ran, error) {
	w.t.Helper()
	out, err := w.execute(context.Background(), sql, w.envWith(params))
	switch {
	case err != nil || out.Writes == nil:
	case w.env.Pending != nil:
		w.env.Pending.Merge(out.Writes)
	default:
		w.apply(out.writes)
	}
	return out, err
}

// execute runs a statement without applying its writes. Like the server, it runs the statement
// again if it assumed something that is not true.
func (w *world) execute(ctx context.Context, sql string, env *result.Env) (out *ran, err error) {
	w.t.Helper()
	if env.View == nil {
		env.View = w.db.View()
		defer env.View.Release()
	}
	defer func() {
		if _, ok := errors.AsType[*fault.Error](err); err != nil && !ok {
			w.t.Errorf("%s: an error of type %T left the engine: %v", sql, err, err)
		}
	}()
	res, err := w.engine.Run(ctx, &dialect.Statement{Text: sql}, env)
	if err != nil {
		return nil, err
	}
	out = &ran{Result: res}
	out.rows, err = result.All(ctx, res.Rows)
	if err = cmp.Or(err, res.Rows.Close()); err != nil {
		return nil, err
	}
	if out.read = res.RowsRead(); res.Writes != nil {
		out.writes = res.Writes.Writes()
	}
	if res.Assumed && !w.settle(env.View, out.writes) {
		env.Verify = true
		return w.execute(ctx, sql, env)
	}
	return out, nil
}

func (w *world) run(sql string, params ...any) *ran {
	w.t.Helper()
	res, err := w.try(sql, params...)
	if err != nil {
		w.t.Fatalf("%s: %v", sql, err)
	}
	return res
}

// want runs a statement and compares its rows, written "a|b; c|d".
func (w *world) want(rows, sql string, params ...any) *ran {
	w.t.Helper()
	res := w.run(sql, params...)
	if got := show(res.rows); got != rows {
		w.t.Errorf("%s\n got %s\nwant %s", sql, got, rows)
	}
	return res
}

func (w *world) fails(code fault.Code, sql string, params ...any) error {
	w.t.Helper()
	res, err := w.try(sql, params...)
	if err == nil {
		w.t.Errorf("%s: got %s, want %s", sql, show(res.rows), code)
		return nil
	}
	if !fault.Is(err, code) {
		w.t.Errorf("%s: got %v, want %s", sql, err, code)
	}
	return err
}

func show(rows [][]value.Value) string {
	var b strings.Builder
	for i, r := range rows {
		if i > 0 {
			b.WriteString("; ")
		}
		for j, v := range r {
			if j > 0 {
				b.WriteByte('|')
			}
			if v.IsNull() {
				b.WriteString("NULL")
			} else {
				fmt.Fprintf(&b, "%s", v.Text())
			}
		}
	}
	return b.String()
}

func idOf(s string) ident.UserID { return ident.UserID(s) }
