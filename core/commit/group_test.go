package commit_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// world is a database on one shard with a table that has an AUTHOR.
type world struct {
	t      *testing.T
	db     *store.DB
	writer *commit.Writer
	def    *ddl.Table
}

var room = ident.GroupID("room").Owner()

var members = map[ident.UserID]ident.MemberRole{
	"ann": ident.Admin, "bob": ident.Writer, "cat": ident.Writer,
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, def: &ddl.Table{
		ID: 100, Namespace: "app", Name: "t", Kind: ddl.UserTable, State: ddl.Ready, Version: 1,
		Codec: serde.Row, PrimaryKey: []int{0}, Author: 3, Columns: []ddl.Column{
			{ID: 1, Name: "id", Type: ddl.Type{Kind: value.Int64}, NotNull: true},
			{ID: 2, Name: "v", Type: ddl.Type{Kind: value.Text}},
			{ID: 3, Name: "sender", Type: ddl.Type{Kind: value.Text}},
		},
	}}
	var err error
	w.db, err = store.Open("", store.Options{Engine: memkv.Name, Shards: 1, OpenEngine: memkv.Open})
	w.must(err)
	machine, err := apply.Open(w.db)
	w.must(err)
	now, err := replica.NewClock(w.db, time.Now)
	w.must(err)
	log, err := replica.NewLocal(w.db, machine, now, replica.Options{
		Publish: func(ident.ShardID, clock.Seq, []live.Change) {}, Logger: slog.New(slog.DiscardHandler),
	})
	w.must(err)
	t.Cleanup(func() {
		w.must(log.Close())
		w.must(w.db.Close())
	})
	fence := func(s ident.ShardID, t *ddl.Table) {
		out, err := replica.Propose(w.t.Context(), log, &command.Command{Shard: s, Clock: now.Now(),
			Fences: []command.Fence{{Table: t.ID, Partition: t.Partition(s), Min: t.Version}}})
		w.must(err)
		w.must(out.Err)
	}
	for _, k := range catalog.AllKept() {
		fence(ident.SystemShard, k.Table())
	}
	fence(1, w.def)
	fence(1, catalog.KeptGroups.Table()) // as where there is a group
	tables := &system.Tables{DB: w.db, Log: log, Clock: now}
	w.must(tables.Put(t.Context(), catalog.KeptTables, catalog.TableKey("app", "t"), w.def, 0))
	cat, err := catalog.Open(w.db)
	w.must(err)
	w.writer = commit.New(commit.Parts{Tables: tables, Machine: machine, Catalog: cat,
		MemberRole: func(_ *store.View, g ident.GroupID, u ident.UserID) (ident.MemberRole, error) {
			if g != "room" {
				return "", nil
			}
			return members[u], nil
		}})
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// step is one write that a statement plans.
type step struct {
	op     row.Op
	id     int64
	text   string
	author string // of an insert; "" for NULL
}

// read returns a row of an owner, with the seq 0 for none.
func (w *world) read(v *store.View, owner ident.UserID, id int64) (clock.Seq, []value.Value) {
	w.t.Helper()
	part, ok := w.db.Partition(w.def.Partition(1))
	if !ok {
		w.t.Fatal("the table has no partition")
	}
	key := value.AppendKey(nil, value.NewBigInt(id))
	rec, found, err := table.Table{Part: part}.Get(w.t.Context(), v, owner, key)
	w.must(err)
	vals := make([]value.Value, 3)
	if !found || rec.Deleted {
		return 0, vals
	}
	w.must(w.def.Schema().Decode(rec, vals))
	return rec.Seq, vals
}

// plan returns what a statement has planned on v.
func (w *world) plan(v *store.View, owner ident.UserID, steps ...step) *result.Result {
	w.t.Helper()
	planned := &result.Result{Rows: result.Given(nil), Writes: new(writeset.Set), Assumed: true}
	for _, s := range steps {
		one := writeset.Write{Table: w.def, User: owner, Op: s.op,
			PK: value.AppendKey(nil, value.NewBigInt(s.id))}
		seq, vals := w.read(v, owner, s.id)
		switch s.op {
		case row.Append:
			one.Payload = []byte(s.text)
			one.Tail = &row.Tail{Column: 2, Most: 100,
				Layouts: []row.Layout{{Schema: 1, At: 1, Kinds: w.def.Schema().Kinds}}}
		default:
			one.Expect, vals[0] = seq, value.NewBigInt(s.id)
			if s.op != row.Delete {
				vals[1] = value.NewText(s.text)
			}
			if s.op == row.Insert {
				one.Expect, vals[2] = 0, result.TextOrNull(s.author)
			}
			var err error
			one.Payload, err = w.def.Schema().Encode(vals)
			w.must(err)
		}
		planned.Writes.Add(one)
	}
	return planned
}

// write commits a statement of a user about an owner's rows, which was planned on v.
func (w *world) write(user, owner ident.UserID, v *store.View, steps ...step) (commit.Outcome, error) {
	w.t.Helper()
	turn := w.writer.Turn()
	defer turn.End()
	out, _, err := w.writer.Write(w.t.Context(), &commit.Statement{
		View: v, Planned: w.plan(v, owner, steps...), Owner: owner, User: user, Turn: turn,
	})
	return out, err
}

// run is write on the present state, which is to be written or refused.
func (w *world) run(user, owner ident.UserID, steps ...step) error {
	w.t.Helper()
	v := w.db.View()
	defer v.Release()
	out, err := w.write(user, owner, v, steps...)
	if err == nil && out != commit.Written {
		w.t.Fatalf("the outcome of %+v is %d", steps, out)
	}
	return err
}

func (w *world) text(id int64) string {
	w.t.Helper()
	v := w.db.View()
	defer v.Release()
	_, vals := w.read(v, room, id)
	return vals[1].Text()
}

// fill inserts rows 1 by bob, 2 by cat, 3 by nobody.
func (w *world) fill(owner ident.UserID) {
	w.t.Helper()
	w.must(w.run("", owner, step{row.Insert, 1, "a", "bob"}, step{row.Insert, 2, "b", "cat"},
		step{row.Insert, 3, "c", ""}))
}

func TestWriter_WritersOfAGroupChangeTheirOwnRows(t *testing.T) {
	w := newWorld(t)
	w.fill(room)
	for _, op := range []row.Op{row.Update, row.Delete, row.Append} {
		for id, says := range map[int64]string{2: "id = 2 was written by cat", 3: "id = 3 has no author"} {
			steps := []step{{op: op, id: id, text: "x"}}
			if op != row.Append { // which stands alone
				steps = append([]step{{row.Update, 1, "x", ""}, {row.Insert, 9, "x", "bob"}}, steps...)
			}
			err := w.run("bob", room, steps...)
			if !fault.Is(err, fault.PermissionDenied) || !strings.Contains(err.Error(), says) {
				t.Errorf("operation %d: %v", op, err)
			}
		}
	}
	err := w.run("bob", room, step{op: row.Delete, id: 2}, step{row.Insert, 2, "x", "bob"})
	if !fault.Is(err, fault.PermissionDenied) {
		t.Errorf("bob has replaced a row of cat: %v", err)
	}
	if got := fmt.Sprint(w.text(1), w.text(2), w.text(3), w.text(9)); got != "abc" {
		t.Errorf("refused statements have left %s", got)
	}
	w.must(w.run("bob", room, step{op: row.Update, id: 1, text: "aa"}))
	w.must(w.run("bob", room, step{op: row.Append, id: 1, text: "!"}))
	for _, user := range []ident.UserID{"ann", ""} { // an admin, and who acts for nobody
		w.must(w.run(user, room, step{op: row.Append, id: 2, text: "+"}))
		w.must(w.run(user, room, step{op: row.Update, id: 3, text: "d" + string(user)}))
	}
	if got := fmt.Sprint(w.text(1), w.text(2), w.text(3)); got != "aa!b++d" {
		t.Errorf("the rows are %s", got)
	}
	w.must(w.run("bob", room, step{op: row.Delete, id: 1}))
	w.fill("bob")
	w.must(w.run("bob", "bob", step{op: row.Update, id: 2, text: "x"}, step{op: row.Delete, id: 3}))
}

// TestWriter_AppendsMeetTheRowThatWasChecked has an admin change the row of bob between the plan
// of his append and its commit.
func TestWriter_AppendsMeetTheRowThatWasChecked(t *testing.T) {
	w := newWorld(t)
	w.fill(room)
	behind := func(steps ...step) commit.Outcome {
		t.Helper()
		v := w.db.View()
		defer v.Release()
		w.must(w.run("ann", room, steps...))
		out, err := w.write("bob", room, v, step{op: row.Append, id: 1, text: "+"})
		w.must(err)
		return out
	}
	if out := behind(step{op: row.Update, id: 1, text: "x"}); out != commit.Contested {
		t.Errorf("after an update the outcome is %d", out)
	}
	w.must(w.run("bob", room, step{op: row.Append, id: 1, text: "+"}))
	if out := behind(step{op: row.Delete, id: 1}, step{row.Insert, 1, "ann's", "ann"}); out != commit.Contested {
		t.Errorf("after it was replaced the outcome is %d", out)
	}
	err := w.run("bob", room, step{op: row.Append, id: 1, text: "+"})
	if !fault.Is(err, fault.PermissionDenied) || w.text(1) != "ann's" {
		t.Errorf("bob appends to %q: %v", w.text(1), err)
	}
	w.must(w.run("ann", room, step{op: row.Delete, id: 1}))
	w.must(w.run("bob", room, step{row.Insert, 1, "b", "bob"}))
	if out := behind(step{op: row.Delete, id: 1}); out != commit.Misjudged {
		t.Errorf("after it was deleted the outcome is %d", out)
	}
}

func TestWriter_AuthorsWithinATransaction(t *testing.T) {
	w := newWorld(t)
	w.fill(room)
	v := w.db.View()
	defer v.Release()
	tx := commit.Begin(commit.Size{Rows: 100, Bytes: 1 << 20})
	add := func(user ident.UserID, steps ...step) error {
		_, err := w.writer.Add(t.Context(), tx,
			&commit.Statement{View: v, Planned: w.plan(v, room, steps...), User: user}, false)
		return err
	}
	w.must(add("cat", step{row.Insert, 8, "x", "cat"}, step{op: row.Update, id: 2, text: "bb"}))
	for _, id := range []int64{8, 2, 3} {
		if err := add("bob", step{op: row.Delete, id: id}); !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("bob deletes row %d: %v", id, err)
		}
	}
	w.must(add("cat", step{op: row.Delete, id: 8}))
	w.must(add("bob", step{row.Insert, 8, "y", "bob"}))
	w.must(add("ann", step{op: row.Update, id: 3, text: "cc"}))
	_, err := w.writer.Commit(t.Context(), v, tx, nil)
	w.must(err)
	if got := fmt.Sprint(w.text(1), w.text(2), w.text(3), w.text(8)); got != "abbccy" {
		t.Errorf("the rows are %s", got)
	}
}
