package remoteshard

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const shard ident.ShardID = 2

var rowsName = keyspace.User("app", "t", 100, shard)

// loop is a node whose calls to the other holders of a shard, nodes 2 and 3, reach itself.
type loop struct {
	*Shards
	t     *testing.T
	db    *store.DB
	rows  store.Partition
	nodes *remote.Nodes
	calls atomic.Int64
	// fail, if set, replaces a call. answer performs it.
	fail func(to ident.NodeID, answer func() error) error
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newLoop(t *testing.T) *loop {
	t.Parallel()
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 3, OpenEngine: memkv.Open})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) }) // which fails if a view has leaked
	m, err := apply.Open(db)
	must(t, err)
	ck, err := replica.NewClock(db, time.Now)
	must(t, err)
	log, err := replica.NewLocal(db, m, ck, replica.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, log.Close()) })
	l := &loop{t: t, db: db, nodes: remote.NewNodes(remote.Options{Log: log})}
	l.rows, err = db.CreatePartition(rowsName)
	must(t, err)
	l.Shards = New(t.Context(), Options{
		DB: db, Machine: m, Clock: ck, Log: log, Coordinator: replica.NewCoordinator(db, m, ck, log),
		Nodes: l.nodes, Wire: l, Admit: func(bool) error { return nil },
		Candidates: func(ident.ShardID) []cluster.Node { return []cluster.Node{{ID: 2}, {ID: 3}} },
	})
	t.Cleanup(l.Close)
	return l
}

// Call implements remote.Wire.
func (l *loop) Call(ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error) error {
	l.calls.Add(1)
	if l.fail != nil {
		return l.fail(to.ID, func() error { return l.nodes.Answer(ctx, c, func(*remote.Step) error { return nil }) })
	}
	return l.nodes.Answer(ctx, c, take)
}

func (l *loop) put(keys []string, value func() string) {
	var b store.Batch
	for _, key := range keys {
		b.Put(l.rows, []byte(key), []byte(value()))
	}
	must(l.t, l.db.Commit(&b, false))
}

// view returns a view that reads the shard through calls, and its partition of rows.
func (l *loop) view() (*store.View, store.Partition) {
	sn, err := l.Open(l.t.Context(), shard, 0)
	must(l.t, err)
	defer sn.Release()
	local := l.db.View()
	defer local.Release()
	v := Join(l.t.Context(), local, []*Snapshot{sn})
	part, _ := v.Partition(rowsName)
	if !part.IsRemote() {
		l.t.Fatal("the partition is local")
	}
	return v, part
}

func scan(t *testing.T, it store.Iterator, most int) (list []string) {
	for len(list) < most && it.Next() {
		list = append(list, fmt.Sprintf("%q=%d%.4s", it.Key(), len(it.Value()), it.Value()))
	}
	must(t, it.Close())
	return list
}

func TestSnapshot_readsLikeALocalView(t *testing.T) {
	l, r := newLoop(t), rand.New(rand.NewPCG(testkit.Seed(t), 0))
	key := func() (k []byte) {
		for range r.IntN(6) {
			k = append(k, "\x00\x01ab\xff"[r.IntN(5)])
		}
		return k
	}
	write := func() {
		keys := make([]string, 1500)
		for i := range keys {
			keys[i] = string(key())
		}
		l.put(keys, func() string { return strings.Repeat(fmt.Sprint(r.IntN(10)), r.IntN(3)*r.IntN(3000)) })
	}
	write()
	want := l.db.View()
	defer want.Release()
	got, part := l.view()
	defer got.Release()
	write() // neither view may show these
	for range 1500 {
		keys, most := store.Range{Lo: key(), Hi: key(), Reverse: r.IntN(2) == 0}, 1<<r.IntN(11)
		a, b := scan(t, got.Scan(part, keys), most), scan(t, want.Scan(l.rows, keys), most)
		if !slices.Equal(a, b) {
			t.Fatalf("%q to %q, reverse %v: got %v, want %v", keys.Lo, keys.Hi, keys.Reverse, a, b)
		}
		prefix := key()
		prefix = prefix[:len(prefix)/2]
		ca, cb := got.Cursor(part, prefix), want.Cursor(l.rows, prefix)
		ca.Seek(keys)
		cb.Seek(keys)
		if a, b := scan(t, &ca, most), scan(t, &cb, most); !slices.Equal(a, b) {
			t.Fatalf("prefix %q, %q to %q: got %v, want %v", prefix, keys.Lo, keys.Hi, a, b)
		}
		value, found, err := got.Get(part, keys.Lo)
		must(t, err)
		if wanted, exists, _ := want.Get(l.rows, keys.Lo); found != exists || string(value) != string(wanted) {
			t.Fatalf("%q: found %v, want %v", keys.Lo, found, exists)
		}
	}
}

func TestSnapshot_manySmallScansShareAPage(t *testing.T) {
	l := newLoop(t)
	keys := make([]string, 5000)
	for i := range keys {
		keys[i] = fmt.Sprintf("%05d", i)
	}
	l.put(keys, func() string { return "v" })
	v, part := l.view()
	defer v.Release()
	for _, key := range keys {
		if got := scan(t, v.Scan(part, store.Range{Lo: []byte(key)}), 1); !strings.Contains(got[0], key) {
			t.Fatalf("%s: %v", key, got)
		}
	}
	if calls := l.calls.Load(); calls > 10 {
		t.Errorf("%d calls", calls)
	}
}

func TestSnapshot_neverReadsALostPartitionAsEmpty(t *testing.T) {
	for name, lose := range map[string]func(*loop){
		"the shard leaves":     func(l *loop) { l.ShardLost(shard) },
		"the table is dropped": func(l *loop) { must(l.t, l.db.DropPartition(rowsName)) },
		"the node stops":       func(l *loop) { l.nodes.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLoop(t)
			l.put([]string{"k"}, func() string { return "v" })
			v, part := l.view()
			defer v.Release()
			lose(l)
			if _, _, err := v.Get(part, []byte("k")); !fault.Is(err, fault.TransactionConflict) {
				t.Errorf("got %v", err)
			}
			local := l.db.View()
			defer local.Release()
			if _, _, err := local.Get(part, []byte("k")); !fault.Is(err, fault.Internal) {
				t.Errorf("through a view without the snapshot: %v", err)
			}
		})
	}
}

func TestSnapshot_releaseFreesTheOtherNodesView(t *testing.T) {
	l := newLoop(t)
	v, _ := l.view()
	l.put([]string{"k"}, func() string { return "v" })
	v.Release()
	testkit.Eventually(t, "only the current view is open", func() bool { return l.db.OpenViews() == 1 })
}

func TestShards_Leave_endsTheCallsOfIdleTransactions(t *testing.T) {
	l := newLoop(t)
	l.opts.Patience = time.Millisecond
	v, _ := l.view()
	defer v.Release()
	l.Leave()
	l.wg.Wait() // for the call that kept the view open
	if _, err := l.Open(t.Context(), shard, 0); !fault.Is(err, fault.NoQuorum) {
		t.Errorf("a new snapshot: %v", err)
	}
}

func TestShards_Propose_sendsACommandOnlyOnce(t *testing.T) {
	l := newLoop(t)
	var asked []ident.NodeID
	l.fail = func(to ident.NodeID, answer func() error) error {
		if asked = append(asked, to); to == 2 {
			return &remote.Untouched{Err: errors.New("connection refused")}
		}
		return errors.Join(answer(), errors.New("connection reset"))
	}
	_, err := l.Propose(t.Context(), &command.Command{Shard: shard, Clock: l.opts.Clock.Now()})
	if !fault.Is(err, fault.NoQuorum) || !strings.Contains(err.Error(), "may have been applied") ||
		!slices.Equal(asked, []ident.NodeID{2, 3}) {
		t.Errorf("asked %v: %v", asked, err)
	}
}

func FuzzParsePage(f *testing.F) {
	f.Add(appendField(appendField(nil, []byte("key")), nil), true, false)
	f.Add([]byte{9, 1}, false, true)
	f.Fuzz(func(t *testing.T, data []byte, more, reverse bool) {
		p, err := parsePage(store.Range{Reverse: reverse}, data, more)
		if err == nil && (2*len(p.entries) > len(data) || more && len(p.entries) == 0) {
			t.Errorf("%d entries in %d bytes", len(p.entries), len(data))
		}
		if recs, err := decode(data); err == nil && len(recs) > len(data) {
			t.Errorf("%d records in %d bytes", len(recs), len(data))
		}
	})
}

func TestSnapshot_isChargedToItsUser(t *testing.T) {
	l := newLoop(t)
	const limit, rows = 200 << 10, 500
	budget := memory.NewBudget(memory.Limits{User: limit})
	l.opts.Memory = budget
	for i := range rows {
		l.put([]string{fmt.Sprint(i)}, func() string { return strings.Repeat("x", 1000) })
	}
	open := func(user ident.UserID) (*Snapshot, error) {
		var task fair.Task
		task.Init(fair.NewScheduler(), user, ident.RoleUser)
		return l.Open(new(fair.Context).With(t.Context(), &task), shard, 0)
	}
	sn, err := open("eve")
	must(t, err)
	if got := scan(t, newIterator(t.Context(), sn, rowsName, store.Range{}), 2*rows); len(got) != rows {
		t.Errorf("read %d rows, want %d", len(got), rows)
	}
	if used := budget.Stats().Used; sn.pages.bytes == 0 || used < int64(snapshotBytes+sn.pages.bytes) || used > limit {
		t.Errorf("%d bytes are cached and %d charged", sn.pages.bytes, used)
	}
	if _, err := open("eve"); !fault.Is(err, fault.RateLimitExceeded) {
		t.Errorf("a snapshot beyond the user's memory: %v", err)
	}
	other, err := open("ana")
	must(t, err)
	other.Release()
	if sn.Release(); budget.Stats().Used != 0 {
		t.Errorf("%d bytes remain charged", budget.Stats().Used)
	}
}

func TestServedViews_leaveRoomForOtherUsers(t *testing.T) {
	t.Parallel()
	var views servedViews
	n := 0
	for views.add(fmt.Sprint(n), &servedView{user: "eve", end: func() {}}) == nil {
		n++
	}
	if n > maxServedViews*3/4 {
		t.Errorf("one user has %d views", n)
	}
	must(t, views.add("other", &servedView{user: "ana", end: func() {}}))
	views.endLocked(func(ident.ShardID) bool { return true })
	if views.remove("other"); len(views.held) != 0 {
		t.Errorf("still counted: %v", views.held)
	}
}
