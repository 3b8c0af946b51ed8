package live_test

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store"
)

func (w *chatWorld) randomWrite(r *rand.Rand, deletePercent int) {
	t, id := w.messages, r.Int64N(120)
	if r.IntN(4) == 0 {
		t, id = w.rooms, r.Int64N(30)
	}
	// Half of the messages are in a few rooms, so that one key has more rows than a window stores.
	next := record{id, r.Int64N([]int64{2, 30}[r.IntN(2)]), r.Int64N(6) - 1, r.Int64N(100)}
	if old, ok := w.rows[t][id]; ok && r.IntN(2) == 0 {
		column := 1 + r.IntN(3)
		old[column] = next[column]
		next = old
	}
	if r.IntN(100) < deletePercent {
		w.remove(t, id)
	} else {
		w.put(t, next)
	}
}

// addRooms inserts rooms 0 to n-1.
func (w *chatWorld) addRooms(n int64) {
	for id := range n {
		w.put(w.rooms, record{id, 0, 1})
	}
}

func TestIncremental_matchesModel(t *testing.T) {
	queries := map[string]func(*chatWorld) chatQuery{
		"grouped": (*chatWorld).roomList, "duplicates": (*chatWorld).scores,
		"ties": (*chatWorld).tiedScores, "self-join": (*chatWorld).replies,
	}
	windows := map[string][]int{
		"all": nil, "limit": {0, 3}, "offset": {4, 5}, "empty": {0, 0}, "large offset": {41, 5}, "large limit": {2, 90},
	}
	for queryName, build := range queries {
		for windowName, window := range windows {
			t.Run(queryName+"/"+windowName, func(t *testing.T) {
				w := newChatWorld(t, live.Options{WindowRows: 40, ScanRows: 50})
				q := build(w)
				if window != nil {
					q = q.window(window[0], window[1])
				}
				runModel(t, w, q)
			})
		}
	}
}

func runModel(t *testing.T, w *chatWorld, q chatQuery) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 28))
	prompt, slow := w.subscribe(w.compile(q), live.SubscribeOptions{}), w.subscribe(w.compile(q), live.SubscribeOptions{})
	whole := w.subscribe(w.compileWhole(q), live.SubscribeOptions{})
	for step := range 500 {
		writes := 1 + r.IntN(4)
		if r.IntN(40) == 0 {
			writes = r.IntN(90)
		}
		for range writes {
			w.randomWrite(r, []int{10, 10, 85}[step/60%3])
		}
		if r.IntN(40) == 0 {
			w.trim(q.follows[r.IntN(2)])
		}
		if r.IntN(8) == 0 {
			if count := 1 + r.IntN(12); q.windowed && r.IntN(8) == 0 && q.offset+q.limit+slow.older+count <= 40 {
				slow.loadOlder(q, count)
			}
			slow.check(q)
		}
		prompt.check(q)
		whole.check(q)
		// Duplicates are numbered from the first stored row, which OFFSET may hide.
		if (q.offset == 0 || q.columns[0].Key) && !slices.Equal(prompt.events, whole.events) {
			t.Fatalf("step %d: the events differ from those of whole runs:\n got %v\nwant %v", step, prompt.events, whole.events)
		}
	}
	if q.offset <= 40 && w.keyRuns <= w.wholeRuns {
		t.Errorf("%d whole runs, but only %d for a key", w.wholeRuns, w.keyRuns)
	}
}

func TestIncremental_runsOnlyWhatChangesAffect(t *testing.T) {
	w := newChatWorld(t, live.Options{ScanRows: 100})
	w.addRooms(50)
	q := w.roomList()
	c := w.subscribe(w.compile(q), live.SubscribeOptions{})
	w.expectRuns("subscribing", 1, 0)
	repeat := func(n int64, message func(i int64) record) func() {
		return func() {
			for i := range n {
				w.put(w.messages, message(i))
			}
		}
	}
	for _, step := range []struct {
		name        string
		write       func()
		whole, keys int
	}{
		{"an insert", func() { w.put(w.messages, record{1, 7, 5}) }, 0, 1},
		{"an update of an unused column", func() { w.put(w.messages, record{1, 7, 5, 9}) }, 0, 0},
		{"an insert that is filtered out", func() { w.put(w.messages, record{2, 7, -1}) }, 0, 0},
		{"an update that is filtered out", func() { w.put(w.messages, record{2, 8, -2}) }, 0, 0},
		{"a delete that is filtered out", func() { w.remove(w.messages, 2) }, 0, 0},
		{"a move to another key", func() { w.put(w.messages, record{1, 8, 5}) }, 0, 2},
		{"an update that leaves the filter", func() { w.put(w.messages, record{1, 9, -1}) }, 0, 1},
		{"many changes to one key", repeat(90, func(i int64) record { return record{100 + i, 3, 1} }), 0, 1},
		{"too many keys", repeat(40, func(i int64) record { return record{200 + i, i, 1} }), 1, 0},
		{"too many changes", repeat(101, func(i int64) record { return record{1, 3, i} }), 1, 0},
		{"trimming", func() { w.put(w.messages, record{1, 4, 1}); w.trim(w.messages) }, 1, 0},
		{"a delete", func() { w.remove(w.rooms, 3) }, 0, 1},
	} {
		step.write()
		c.check(q)
		w.expectRuns(step.name, step.whole, step.keys)
	}
}

func TestIncremental_withoutRoutes(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	q := chatQuery{name: "count", columns: intColumns("count"), follows: w.scores().follows[:1], sources: w.scores().sources[1:]}
	q.sources[0].Route, q.sources[0].Key = -1, nil
	q.evaluate = func() []modelRow { return []modelRow{{values: []int64{int64(len(w.rows[w.messages]))}}} }
	compiled := w.compile(q)
	compiled.Rerun.One = true
	c := w.subscribe(compiled, live.SubscribeOptions{})
	w.put(w.messages, record{1, 1, 1})
	if c.check(q); len(c.events) != 1 {
		t.Errorf("the only row changed with the events %v, want one update", c.events)
	}
	w.expectRuns("an insert", 2, 0)
	w.put(w.messages, record{1, 1, 1, 1})
	c.check(q)
	w.expectRuns("an update of an unused column", 0, 0)
}

func TestIncremental_refillsWindow(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	w.addRooms(50)
	q := w.roomList().window(0, 2) // with a reserve of 8 rows
	c := w.subscribe(w.compile(q), live.SubscribeOptions{})
	w.expectRuns("subscribing", 1, 0)
	for id := range int64(7) {
		w.remove(w.rooms, id)
		c.check(q)
	}
	w.expectRuns("deletes that the reserve covers", 0, 7)
	w.remove(w.rooms, 7)
	c.check(q)
	w.expectRuns("the reserve is used up", 1, 1)
	c.loadOlder(q, 7)
	w.expectRuns("loading rows from the reserve", 0, 0)
	c.loadOlder(q, 33)
	w.expectRuns("loading the remaining rows", 1, 0)
}

func TestIncremental_tableWithTTLRunsWhole(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	w.messages.TTL = time.Hour
	q := w.roomList()
	c := w.subscribe(w.compile(q), live.SubscribeOptions{})
	w.addRooms(1)
	c.check(q)
	w.expectRuns("subscribing and an insert", 2, 0)
}

func TestIncremental_sharedChangeReachesAllRows(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	w.addRooms(5)
	q := w.labeledRooms()
	c := w.subscribe(w.compile(q), live.SubscribeOptions{})
	w.put(w.labels, record{0, 0, 42})
	w.put(w.rooms, record{1, 0, 2})
	c.check(q)
	w.expectRuns("subscribing and a change to the SHARED table", 2, 0)
	w.put(w.rooms, record{1, 1, 2})
	c.check(q)
	w.expectRuns("a change to the followed table only", 0, 1)
}

func TestIncremental_failingFilterLeavesDecisionToRun(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	w.addRooms(1)
	q := w.roomList()
	q.sources[1].Match = func([]value.Value) (bool, error) { return false, errors.New("overflow") }
	c := w.subscribe(w.compile(q), live.SubscribeOptions{})
	w.put(w.messages, record{1, 0, 1})
	c.check(q)
	w.expectRuns("subscribing and an insert", 1, 1)
}

func TestIncremental_restsOnlyAfterWholeRuns(t *testing.T) {
	w := newChatWorld(t, live.Options{RerunInterval: 20 * time.Millisecond})
	w.addRooms(1)
	q, woken := w.roomList(), make(chan struct{}, 1)
	sub, err := w.hub.Subscribe(live.Spec{Owner: chatUser, User: chatUser, Query: w.compile(q), Notify: func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	}})
	w.must(err)
	c := &listClient{w: w, sub: sub}
	c.check(q)
	w.put(w.messages, record{0, 0, 1})
	for c.drain(); len(c.events) == 0; c.drain() { // until the rest after the snapshot is over
		<-woken
	}
	for id := range int64(20) {
		w.put(w.messages, record{1 + id, 0, 1})
		c.check(q)
	}
	w.expectRuns("21 inserts", 1, 21)
}

func TestIncremental_restAfterWholeRunDelaysChangesButNotLoadOlder(t *testing.T) {
	w := newChatWorld(t, live.Options{RerunInterval: time.Hour})
	w.addRooms(30)
	q := w.roomList().window(0, 2)
	c := w.subscribe(w.compile(q), live.SubscribeOptions{})
	w.put(w.messages, record{0, 9, 1})
	c.drain()
	w.expectRuns("subscribing and an insert", 1, 0)
	c.loadOlder(q, 20)
}

func TestIncremental_resultLimits(t *testing.T) {
	for name, test := range map[string]struct {
		opts   live.Options
		window []int
		fits   int64 // rooms; 0 for any number
	}{
		"rows":                    {live.Options{ResultRows: 5}, nil, 5},
		"bytes":                   {live.Options{ResultBytes: 1000}, nil, 3},
		"rows of a large window":  {live.Options{ResultRows: 5, WindowRows: 4}, []int{2, math.MaxInt}, 7},
		"reserve does not count":  {live.Options{ResultRows: 5, WindowRows: 4}, []int{3, 5}, 0},
		"offset does not count":   {live.Options{ResultRows: 5, WindowRows: 4}, []int{20, 5}, 0},
		"largest possible offset": {live.Options{}, []int{math.MaxInt, math.MaxInt}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := newChatWorld(t, test.opts)
			q := w.roomList()
			if test.window != nil {
				q = q.window(test.window[0], test.window[1])
			}
			c := w.subscribe(w.compile(q), live.SubscribeOptions{})
			for id := int64(0); id < 40 && (id < test.fits || test.fits == 0); id++ {
				w.put(w.rooms, record{id})
				c.check(q)
			}
			if test.fits == 0 {
				return
			}
			w.put(w.rooms, record{test.fits})
			c.drain()
			for _, c := range []*listClient{c, w.subscribe(w.compile(q), live.SubscribeOptions{})} {
				if c.ended == nil || !fault.Is(c.ended.Err, fault.ResultTooLarge) {
					t.Errorf("ended with %+v, want RESULT_TOO_LARGE", c.ended)
				}
			}
		})
	}
}

func TestIncremental_chargesMemory(t *testing.T) {
	const rowBytes = 160 + 4*32 // at least
	budget := memory.NewBudget(memory.Limits{Total: 1 << 20})
	w := newChatWorld(t, live.Options{Memory: budget})
	w.addRooms(1000)
	q := w.roomList().window(0, 800) // the reserve holds the other 200 rows
	c := w.subscribe(w.compile(q), live.SubscribeOptions{})
	if used := budget.Stats().Live; used < 1000*rowBytes {
		t.Errorf("%d bytes are charged for 1000 rows", used)
	}
	for id := range int64(20) {
		w.put(w.messages, record{id, id, 1})
		c.check(q)
	}
	if used := budget.Stats().Live; used < 1000*rowBytes || used > 3*1000*rowBytes {
		t.Errorf("%d bytes are charged for 1000 rows after updates", used)
	}
	c.sub.Close(live.Killed)
	if used := budget.Stats().Live; used != 0 {
		t.Errorf("%d bytes are still charged after the end", used)
	}

	q = w.scores()
	c = w.subscribe(w.compile(q), live.SubscribeOptions{})
	for id := range int64(5000) {
		w.put(w.messages, record{id, 1000, 1})
	}
	c.check(q)
	w.put(w.rooms, record{1000}) // joins all of them
	if c.drain(); c.ended == nil || budget.Stats().Refusals == 0 {
		t.Errorf("ended with %+v, want a refusal by the memory budget", c.ended)
	}
}

func TestIncremental_LoadOlderLimits(t *testing.T) {
	w := newChatWorld(t, live.Options{WindowRows: 10})
	for _, test := range []struct {
		query chatQuery
		count int
		want  fault.Code
	}{
		{w.roomList(), 1, fault.LiveUnsupportedQuery},
		{w.roomList().window(2, 3), 5, ""},
		{w.roomList().window(2, 3), 6, fault.InvalidParameter},
		{w.roomList().window(2, 3), 0, fault.InvalidParameter},
		{w.roomList().window(11, 3), 1, fault.InvalidParameter},
		{w.roomList().window(2, math.MaxInt), 1, fault.InvalidParameter},
	} {
		err := w.subscribe(w.compile(test.query), live.SubscribeOptions{}).sub.LoadOlder(test.count)
		if err == nil && test.want != "" || err != nil && !fault.Is(err, test.want) {
			t.Errorf("%s: LoadOlder(%d) = %v, want %q", test.query.name, test.count, err, test.want)
		}
	}
}

func TestIncremental_timeout(t *testing.T) {
	w := newChatWorld(t, live.Options{RerunTimeout: 10 * time.Millisecond})
	q := w.roomList()
	compiled := w.compile(q)
	run, wholeHangs := compiled.Rerun.Incremental.Run, false
	compiled.Rerun.Incremental.Run = func(ctx context.Context, v *store.View, part predicate.Part, visit func([]value.Value) error) (
		[]predicate.Column, error,
	) {
		if part.Key != nil || wholeHangs {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return run(ctx, v, part, visit)
	}
	c := w.subscribe(compiled, live.SubscribeOptions{})
	w.put(w.rooms, record{1})
	c.check(q)
	w.expectRuns("subscribing and a run for a key that timed out", 2, 0)
	wholeHangs = true
	w.put(w.rooms, record{2})
	if c.drain(); c.ended == nil || !fault.Is(c.ended.Err, fault.StatementTimeout) {
		t.Errorf("ended with %+v, want STATEMENT_TIMEOUT", c.ended)
	}
}

func TestIncremental_endsWhenColumnsChange(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	w.addRooms(1)
	compiled := w.compile(w.roomList())
	compiled.Columns = compiled.Columns[:2]
	if c := w.subscribe(compiled, live.SubscribeOptions{}); c.ended == nil || c.ended.Reason != live.SchemaChanged {
		t.Errorf("ended with %+v, want %s", c.ended, live.SchemaChanged)
	}
}

func TestIncremental_refusesIncompletePlan(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	for name, damage := range map[string]func(*predicate.Incremental){
		"no Run":        func(p *predicate.Incremental) { p.Run = nil },
		"no source":     func(p *predicate.Incremental) { p.Sources = p.Sources[:1] },
		"no Key":        func(p *predicate.Incremental) { p.Sources[0].Key = nil },
		"unknown route": func(p *predicate.Incremental) { p.Sources[0].Route = 1 },
	} {
		q := w.compile(w.roomList())
		damage(q.Rerun.Incremental)
		if _, err := w.hub.Subscribe(live.Spec{Owner: chatUser, User: chatUser, Query: q}); !fault.Is(err, fault.Internal) {
			t.Errorf("%s: got %v, want an internal error", name, err)
		}
	}
}

func TestIncremental_resumesAfterIrrelevantChanges(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	w.addRooms(3)
	q, cursor := w.compile(w.roomList()), w.applied
	w.put(w.rooms, record{1, 0, 1, 9})
	w.put(w.messages, record{1, 1, -1})
	if c := w.subscribe(q, live.SubscribeOptions{From: &cursor}); c.resyncs != 0 || len(c.rows) != 0 {
		t.Errorf("after irrelevant changes: %d resyncs and %d rows, want none", c.resyncs, len(c.rows))
	}
	w.put(w.messages, record{1, 1, 1})
	c := w.subscribe(q, live.SubscribeOptions{From: &cursor})
	if c.check(w.roomList()); c.resyncs != 1 {
		t.Errorf("after a relevant change: %d resyncs, want 1", c.resyncs)
	}
}

func TestIncremental_Trace(t *testing.T) {
	w := newChatWorld(t, live.Options{})
	w.addRooms(1)
	c := w.subscribe(w.compile(w.scores()), live.SubscribeOptions{})
	for _, message := range []record{{1, 0, -1}, {1, 0, 1}, {1, 0, 1, 9}} {
		w.put(w.messages, message)
		c.drain()
	}
	w.put(w.messages, record{1, 0, 2})
	steps, err := w.hub.Trace(t.Context(), c.sub.ID(), encodeKey(1), 10)
	w.must(err)
	var got []live.Outcome
	for _, step := range steps {
		got = append(got, step.Outcome)
	}
	if want := []live.Outcome{live.Filtered, live.Delivered, live.Unchanged, live.Pending}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestIncremental_Cost(t *testing.T) {
	w := newChatWorld(t, live.Options{RerunInterval: time.Second})
	const (
		partial    = "recomputing only the result rows that the change affects"
		whole      = "a run of the statement, at most once every 1s"
		irrelevant = "; no run if the row is filtered out or only unused columns change"
	)
	check := func(q *predicate.Query, want string) {
		t.Helper()
		if got := w.hub.Cost(q); got != want || q.Kind() != predicate.Reevaluated {
			t.Errorf("%s is of kind %s and costs\n%s, want\n%s", q.Text, q.Kind(), got, want)
		}
	}
	unrouted := w.roomList()
	unrouted.sources[0].Route, unrouted.sources[1].Route = -1, -1
	check(w.compileWhole(w.roomList()), whole)
	check(w.compile(w.roomList()), partial+irrelevant)
	check(w.compile(w.replies()), partial+"; "+whole+", if chat.rooms changes"+irrelevant)
	check(w.compile(unrouted), whole+", if chat.rooms changes or chat.messages changes"+irrelevant)
	check(w.compile(w.labeledRooms()), partial+"; "+whole+", if chat.labels has changed since the last update"+irrelevant)
	check(w.compile(w.roomList().window(0, 5)),
		partial+"; "+whole+", if rows leave the window and no cached rows remain to replace them"+irrelevant)
	check(w.compile(w.roomList().window(1001, 5)), whole+", because OFFSET exceeds 1000"+irrelevant)
	w.messages.TTL = time.Hour
	check(w.compile(w.roomList()), whole+", because the rows of chat.messages expire")
}

// BenchmarkIncremental_insert measures a commit and its delivery under a list of 200 rooms. Each insert moves the last room
// to the top. The query itself costs almost nothing.
func BenchmarkIncremental_insert(b *testing.B) {
	const rooms = 200
	w := newChatWorld(b, live.Options{})
	w.addRooms(rooms)
	q := w.roomList()
	all, id := q.evaluate, int64(0)
	q.evaluate = func() []modelRow {
		if id == 0 {
			return all()
		}
		return []modelRow{{[]int64{id % rooms, 1, id, id}, []int64{-id, id % rooms}, []int64{id % rooms}}}
	}
	c := w.subscribe(w.compile(q), live.SubscribeOptions{})
	b.ReportAllocs()
	for b.Loop() {
		id++
		w.put(w.messages, record{id, id % rooms, 1})
		if c.drain(); len(c.events) != 1 {
			b.Fatalf("got the events %v, want one", c.events)
		}
	}
}
