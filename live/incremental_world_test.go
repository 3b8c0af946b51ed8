package live_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// record is a row of any table of a chatWorld.
type record [4]int64

// The columns of a record.
const (
	colID     = iota
	colParent // a message's room, or a room's label
	colScore  // the queries ignore messages with a negative one
	colUnused // no query reads it
)

const chatUser = ident.UserID("alice")

func chatTable(id ident.TableID, name ident.TableName, kind ddl.TableKind) *ddl.Table {
	t := &ddl.Table{
		ID: id, Namespace: "chat", Name: name, Kind: kind, State: ddl.Ready, Version: 1, PrimaryKey: []int{0}, Codec: notes.Codec,
	}
	for i, name := range []string{"id", "parent", "score", "unused"} {
		t.Columns = append(t.Columns, ddl.Column{ID: ident.ColumnID(i + 1), Name: name, Type: ddl.Type{Kind: value.Int64}, NotNull: true})
	}
	return t
}

// chatWorld is a live.Source with several tables. Writes go to a real store, which has the history, and to maps, which the
// queries read. It is used by one goroutine, so the maps always equal the latest view.
type chatWorld struct {
	t                       testing.TB
	db                      *store.DB
	hub                     *live.Hub
	rooms, messages, labels *ddl.Table // labels is SHARED
	rows                    map[*ddl.Table]map[int64]record
	applied                 clock.Seq

	wholeRuns, keyRuns int // of Incremental.Run
}

func newChatWorld(t testing.TB, opts live.Options) *chatWorld {
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 1, OpenEngine: memkv.Open})
	if err != nil {
		t.Fatal(err)
	}
	w := &chatWorld{
		t: t, db: db, rows: make(map[*ddl.Table]map[int64]record), applied: clock.SeqAt(clock.Epoch.Add(time.Hour)),
		rooms: chatTable(20, "rooms", ddl.UserTable), messages: chatTable(21, "messages", ddl.UserTable),
		labels: chatTable(22, "labels", ddl.SharedTable),
	}
	for _, tab := range []*ddl.Table{w.rooms, w.messages, w.labels} {
		tab.Changed, w.rows[tab] = clock.Epoch, make(map[int64]record)
		if _, err := db.CreatePartition(tab.Partition(w.Shard(tab, chatUser))); err != nil {
			t.Fatal(err)
		}
	}
	if opts.Source = w; opts.RerunInterval == 0 {
		opts.RerunInterval = -1
	}
	w.hub = live.New(opts)
	t.Cleanup(func() {
		w.hub.Close()
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return w
}

func (w *chatWorld) View(ident.ShardID) (*store.View, clock.Seq) { return w.db.View(), w.applied }

func (w *chatWorld) Partition(t *ddl.Table, s ident.ShardID) (store.Partition, bool) {
	return w.db.Partition(t.Partition(s))
}

func (w *chatWorld) Reader(t *ddl.Table, _ ident.SchemaVersion) (*row.Reader, error) {
	return t.Reader(t.Schema())
}

func (w *chatWorld) Shard(t *ddl.Table, u ident.UserID) ident.ShardID {
	return t.Shard(u, w.db.Shards())
}

func (w *chatWorld) Covered(*ddl.Table, ident.ShardID, ident.UserID, clock.Seq) error { return nil }

func (w *chatWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func bigInts(ns ...int64) []value.Value {
	vals := make([]value.Value, len(ns))
	for i, n := range ns {
		vals[i] = value.NewBigInt(n)
	}
	return vals
}

func encodeKey(ns ...int64) (key []byte) {
	for _, n := range ns {
		key = value.AppendKey(key, value.NewBigInt(n))
	}
	return key
}

// put inserts or updates a row.
func (w *chatWorld) put(t *ddl.Table, r record) {
	op := row.Insert
	if _, ok := w.rows[t][r[colID]]; ok {
		op = row.Update
	}
	payload, err := t.Schema().Encode(bigInts(r[:]...))
	w.must(err)
	w.rows[t][r[colID]] = r
	w.commit(t, op, r[colID], payload)
}

// remove deletes a row, if it exists.
func (w *chatWorld) remove(t *ddl.Table, id int64) {
	if _, ok := w.rows[t][id]; ok {
		delete(w.rows[t], id)
		w.commit(t, row.Delete, id, nil)
	}
}

func (w *chatWorld) stored(t *ddl.Table) table.Table {
	part, _ := w.Partition(t, w.Shard(t, chatUser))
	return table.Table{Part: part}
}

func (w *chatWorld) commit(t *ddl.Table, op row.Op, id int64, payload []byte) {
	w.applied++
	write := table.Write{PK: encodeKey(id), Op: op, Seq: w.applied, Last: true, Schema: t.Version, Codec: t.Codec, Payload: payload}
	if t.PerUser() {
		write.User = chatUser
	}
	batch, view := &store.Batch{}, w.db.View()
	defer view.Release()
	present, found, err := w.stored(t).Present(view, batch, write.User, write.PK)
	w.must(err)
	if found {
		write.Present = &present
	}
	_, err = w.stored(t).Stage(batch, write)
	w.must(err)
	w.must(w.db.Commit(batch, false))
	change := live.Change{Table: t.ID, User: write.User, Op: op, Seq: w.applied, Last: true, PK: write.PK}
	w.hub.Publish(w.Shard(t, chatUser), w.applied, []live.Change{change})
}

// trim removes all history of a table.
func (w *chatWorld) trim(t *ddl.Table) {
	var from table.Cursor
	for done := false; !done; {
		batch, view := &store.Batch{}, w.db.View()
		var err error
		from, done, _, err = w.stored(t).Trim(view, batch, from, w.applied+1, 0, 1000)
		view.Release()
		w.must(err)
		w.must(w.db.Commit(batch, false))
	}
}

// expectRuns checks the runs since the previous call.
func (w *chatWorld) expectRuns(after string, whole, keys int) {
	w.t.Helper()
	if w.wholeRuns != whole || w.keyRuns != keys {
		w.t.Errorf("after %s: %d whole runs and %d runs for a key, want %d and %d", after, w.wholeRuns, w.keyRuns, whole, keys)
	}
	w.wholeRuns, w.keyRuns = 0, 0
}

// modelRow is a result row with its sort key and its key for each route.
type modelRow struct {
	values, sort, keys []int64
}

// chatQuery is a hand-written query.
type chatQuery struct {
	name          string
	columns       []predicate.Column
	follows       []*ddl.Table
	shared        []*ddl.Table
	sources       []predicate.Source
	routes        int
	evaluate      func() []modelRow // in any order
	windowed      bool
	offset, limit int
}

func (q chatQuery) window(offset, limit int) chatQuery {
	q.name += fmt.Sprintf(" LIMIT %d OFFSET %d", limit, offset)
	q.windowed, q.offset, q.limit = true, offset, limit
	return q
}

func (q chatQuery) sorted() []modelRow {
	rows := q.evaluate()
	slices.SortFunc(rows, func(a, b modelRow) int { return slices.Compare(a.sort, b.sort) })
	return rows
}

// expected returns the result with a window that was extended by older rows, and whether there are rows after it.
func (q chatQuery) expected(older int) (out [][]value.Value, more bool) {
	rows := q.sorted()
	if q.windowed {
		rows = rows[min(q.offset, len(rows)):]
		more = len(rows) > q.limit+older
		rows = rows[:min(q.limit+older, len(rows))]
	}
	for _, r := range rows {
		out = append(out, bigInts(r.values...))
	}
	return out, more
}

func intColumns(names ...string) (columns []predicate.Column) {
	for _, name := range names {
		name, key := strings.CutSuffix(name, " KEY")
		columns = append(columns, predicate.Column{Name: name, Kind: value.Int64, Key: key})
	}
	return columns
}

// routeBy is a source whose key for a route is one of its columns.
func (w *chatWorld) routeBy(t *ddl.Table, route, column int) predicate.Source {
	s := predicate.Source{Table: t.ID, Reads: []int{colID, colParent, colScore}, Route: route}
	s.Key = func(r []value.Value) ([]value.Value, bool) { return r[column : column+1], true }
	if t == w.messages {
		s.Match = func(r []value.Value) (bool, error) { return r[colScore].Int() >= 0, nil }
	}
	return s
}

// roomList is: SELECT r.id, r.score, COUNT(m.id), SUM(m.score) AS total FROM rooms r LEFT JOIN messages m
// ON m.parent = r.id AND m.score >= 0 GROUP BY r.id ORDER BY total DESC, r.id.
func (w *chatWorld) roomList() chatQuery {
	return chatQuery{
		name: "room list", columns: intColumns("id KEY", "score", "count", "total"), follows: []*ddl.Table{w.rooms, w.messages},
		routes: 1, sources: []predicate.Source{w.routeBy(w.rooms, 0, colID), w.routeBy(w.messages, 0, colParent)},
		evaluate: func() (rows []modelRow) {
			count, total := make(map[int64]int64), make(map[int64]int64)
			for _, m := range w.rows[w.messages] {
				if m[colScore] >= 0 {
					count[m[colParent]]++
					total[m[colParent]] += m[colScore]
				}
			}
			for id, r := range w.rows[w.rooms] {
				rows = append(rows, modelRow{[]int64{id, r[colScore], count[id], total[id]}, []int64{-total[id], id}, []int64{id}})
			}
			return rows
		},
	}
}

// scores is a join with two routes, no key and many duplicates: SELECT r.score, m.score FROM rooms r JOIN messages m
// ON m.parent = r.id WHERE m.score >= 0 ORDER BY m.score, m.id.
func (w *chatWorld) scores() chatQuery {
	return chatQuery{
		name: "scores", columns: intColumns("room_score", "score"), follows: []*ddl.Table{w.messages, w.rooms},
		routes: 2, sources: []predicate.Source{w.routeBy(w.rooms, 0, colID), w.routeBy(w.messages, 1, colID)},
		evaluate: func() (rows []modelRow) {
			for id, m := range w.rows[w.messages] {
				if r, ok := w.rows[w.rooms][m[colParent]]; ok && m[colScore] >= 0 {
					rows = append(rows, modelRow{[]int64{r[colScore], m[colScore]}, []int64{m[colScore], id}, []int64{r[colID], id}})
				}
			}
			return rows
		},
	}
}

// tiedScores is scores ordered by its columns, so that duplicates have equal sort keys.
func (w *chatWorld) tiedScores() chatQuery {
	q := w.scores()
	q.name, q.evaluate = "tied scores", func() []modelRow {
		rows := w.scores().evaluate()
		for i := range rows {
			rows[i].sort = rows[i].values
		}
		return rows
	}
	return q
}

// replies is a self-join in which rooms have no route: SELECT m.id, p.score, (SELECT COUNT(*) FROM rooms) FROM messages m
// JOIN messages p ON p.id = m.parent WHERE m.score >= 0 AND p.score >= 0 ORDER BY p.score, m.id.
func (w *chatWorld) replies() chatQuery {
	return chatQuery{
		name: "replies", columns: intColumns("id KEY", "score", "rooms"), follows: []*ddl.Table{w.messages, w.rooms}, routes: 2,
		sources: []predicate.Source{w.routeBy(w.messages, 0, colID), w.routeBy(w.messages, 1, colID), {Table: w.rooms.ID, Route: -1}},
		evaluate: func() (rows []modelRow) {
			rooms := int64(len(w.rows[w.rooms]))
			for id, m := range w.rows[w.messages] {
				if p, ok := w.rows[w.messages][m[colParent]]; ok && m[colScore] >= 0 && p[colScore] >= 0 {
					rows = append(rows, modelRow{[]int64{id, p[colScore], rooms}, []int64{p[colScore], id}, []int64{id, p[colID]}})
				}
			}
			return rows
		},
	}
}

// labeledRooms reads a SHARED table: SELECT r.id, (SELECT score FROM labels WHERE id = r.parent) FROM rooms r ORDER BY r.id.
func (w *chatWorld) labeledRooms() chatQuery {
	return chatQuery{
		name: "labeled rooms", columns: intColumns("id KEY", "label"), follows: []*ddl.Table{w.rooms}, shared: []*ddl.Table{w.labels},
		routes: 1, sources: []predicate.Source{w.routeBy(w.rooms, 0, colID)},
		evaluate: func() (rows []modelRow) {
			for id, r := range w.rows[w.rooms] {
				rows = append(rows, modelRow{[]int64{id, w.rows[w.labels][r[colParent]][colScore]}, []int64{id}, []int64{id}})
			}
			return rows
		},
	}
}

// compileWhole returns q as a query that is always run in full.
func (w *chatWorld) compileWhole(q chatQuery) *predicate.Query {
	run := func(_ context.Context, _ *store.View, visit func([]value.Value) error) ([]predicate.Column, error) {
		rows, _ := q.expected(0)
		for _, r := range rows {
			if err := visit(r); err != nil {
				return nil, err
			}
		}
		return q.columns, nil
	}
	return &predicate.Query{
		Text: "whole " + q.name, Table: q.follows[0], Columns: q.columns,
		Rerun: &predicate.Rerun{Follows: q.follows, Reads: q.shared, Ordered: true, Run: run},
	}
}

// compile returns q as an incremental query.
func (w *chatWorld) compile(q chatQuery) *predicate.Query {
	run := func(_ context.Context, _ *store.View, part predicate.Part, visit func([]value.Value) error) ([]predicate.Column, error) {
		rows := q.sorted()
		if part.Key == nil {
			w.wholeRuns++
		} else {
			w.keyRuns++
			rows = slices.DeleteFunc(rows, func(r modelRow) bool { return r.keys[part.Route] != part.Key[0].Int() })
		}
		if q.windowed {
			rows = rows[:min(part.Limit, len(rows))]
		}
		var out []value.Value
		for _, r := range rows {
			out = append(append(out[:0], bigInts(r.values...)...), value.NewString(value.Bytes, string(encodeKey(r.sort...))))
			for _, key := range r.keys {
				out = append(out, value.NewString(value.Bytes, string(encodeKey(key))))
			}
			if err := visit(out); err != nil {
				return nil, err
			}
		}
		return q.columns, nil
	}
	compiled := w.compileWhole(q)
	compiled.Text = q.name
	compiled.Rerun.Incremental = &predicate.Incremental{
		Sources: q.sources, Routes: q.routes, Windowed: q.windowed, Offset: q.offset, Limit: q.limit, Run: run,
	}
	return compiled
}

// listClient keeps a copy of an ordered result.
type listClient struct {
	w       *chatWorld
	sub     *live.Subscription
	rows    [][]value.Value
	older   int      // rows requested with LoadOlder
	hasMore bool     // as of the last batch
	events  []string // received by the last drain
	resyncs int
	ended   *live.Ended
}

func (w *chatWorld) subscribe(q *predicate.Query, opts live.SubscribeOptions) *listClient {
	sub, err := w.hub.Subscribe(live.Spec{Owner: chatUser, User: chatUser, Query: q, Options: opts})
	w.must(err)
	c := &listClient{w: w, sub: sub}
	c.drain()
	return c
}

func (c *listClient) drain() {
	c.events = nil
	for more := true; more; {
		var msgs []live.Message
		var err error
		msgs, more, err = c.sub.Poll(c.w.t.Context(), 100)
		c.w.must(err)
		for _, m := range msgs {
			switch m := m.(type) {
			case live.Batch:
				c.rows, c.hasMore, more = append(c.rows, m.Rows...), m.HasMore, true
				c.sub.NextBatch()
			case live.Changed:
				c.apply(m.Event)
			case live.Resync:
				c.rows = nil
				c.resyncs++
			case live.Ended:
				c.ended = &m
			}
		}
	}
}

func (c *listClient) apply(e *live.Event) {
	c.events = append(c.events, fmt.Sprint(e.Type, e.Reason, e.Position, e.Rows, e.Old, e.Seq, e.Commit))
	at := e.Position
	if e.Type == live.Update && e.Columns[0].Key { // it may have moved
		at = slices.IndexFunc(c.rows, func(r []value.Value) bool { return r[0] == e.Rows[0][0] })
	}
	if e.Type != live.Insert {
		c.rows = slices.Delete(c.rows, at, at+1)
	}
	if e.Type != live.Delete {
		c.rows = slices.Insert(c.rows, e.Position, e.Rows[0])
	}
}

// check drains the subscription and compares the client's rows with the model's.
func (c *listClient) check(q chatQuery) {
	c.w.t.Helper()
	c.drain()
	if c.ended != nil {
		c.w.t.Fatalf("%s ended: %+v", q.name, *c.ended)
	}
	if want, _ := q.expected(c.older); !slices.EqualFunc(c.rows, want, slices.Equal) {
		c.w.t.Fatalf("%s:\n got %v\nwant %v", q.name, c.rows, want)
	}
}

// loadOlder extends the window, and checks the rows and whether more are announced.
func (c *listClient) loadOlder(q chatQuery, count int) {
	c.w.t.Helper()
	c.w.must(c.sub.LoadOlder(count))
	c.older += count
	c.check(q)
	if _, more := q.expected(c.older); c.hasMore != more {
		c.w.t.Fatalf("%s with %d older rows: HasMore is %t, want %t", q.name, c.older, c.hasMore, more)
	}
}
