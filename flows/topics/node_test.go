package topics_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	statements "github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/flows/topics"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// bench is a database in which nothing follows the journals. The test drives the feeds itself, and
// can make further services over the same store, which act like other nodes of a cluster: they
// learn of a topic only when they load the definitions.
type bench struct {
	*server
	host  engine.Host
	opts  topics.Options
	own   *topics.Service // runs the statements
	shard ident.ShardID   // has the rows of alice
}

// onlyTopics runs topics without flows.
type onlyTopics struct {
	flows.Flows
	of *topics.Service
}

func (o onlyTopics) Follow() error              { return o.of.Load() }
func (o onlyTopics) Topics() statements.Topics  { return o.of }
func (o onlyTopics) Trim(context.Context) error { return nil }
func (o onlyTopics) Close()                     {}

func noWait(context.Context) error { return nil }

func newBench(t *testing.T, o topics.Options, options ...func(*engine.Options)) *bench {
	t.Helper()
	b := &bench{opts: o}
	all := engine.Options{Storage: engine.Memory, RootPassword: "root-password",
		Flows: func(_ context.Context, h engine.Host) (_ flows.Flows, err error) {
			b.host = h
			b.own, err = topics.New(h, o, noWait)
			return onlyTopics{of: b.own}, err
		}}
	for _, set := range options {
		set(&all)
	}
	db, err := openEngine("", all)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	b.server, b.shard = &server{db, t}, keyspace.ShardOf("alice", b.host.DB.Shards())
	b.schema()
	return b
}

// node returns another service, on a host that the test may change.
func (b *bench) node(change func(*engine.Host)) *topics.Service {
	b.t.Helper()
	h := b.host
	if change != nil {
		change(&h)
	}
	s, err := topics.New(h, b.opts, noWait)
	b.must(err)
	return s
}

func (b *bench) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// applied returns the last seq of alice's shard.
func (b *bench) applied() clock.Seq {
	b.t.Helper()
	part, err := b.host.Feed.Machine.Partition(b.shard)
	b.must(err)
	v := b.host.DB.View()
	defer v.Release()
	seq, err := apply.AppliedSeq(v, part)
	b.must(err)
	return seq
}

// feed is a feed of alice's shard.
type feed struct {
	*topics.Feed
	b       *bench
	workers sync.WaitGroup
}

func (b *bench) open(s *topics.Service, stored map[int]clock.Seq) *feed {
	ctx, cancel := context.WithCancel(b.t.Context())
	f := &feed{b: b}
	f.Feed = s.Open(ctx, b.shard, &f.workers, b.applied(), stored)
	b.t.Cleanup(func() {
		f.Close()
		cancel()
		f.workers.Wait()
	})
	return f
}

// tell reports that chat.messages has changed.
func (f *feed) tell() { f.Changed(map[string]bool{"chat.messages": true}, f.b.applied()) }

// copy is tell, and waits until the messages are in their topics.
func (f *feed) copy() {
	f.tell()
	f.workers.Wait()
}

// insert writes rows of alice with ids from first to last.
func (s *server) insert(first, last int) {
	s.t.Helper()
	var rows []string
	for id := first; id <= last; id++ {
		rows = append(rows, fmt.Sprintf("(%d, 'a', 'hi')", id))
	}
	s.run(user("alice"), "INSERT INTO chat.messages VALUES "+strings.Join(rows, ", "))
}

// consuming returns CONSUME FROM topic GROUP 'w'.
func consuming(topic string) *ast.Consume {
	return &ast.Consume{TopicRef: ast.TopicRef{Topic: topic}, Group: "w", Partition: -1,
		From: ast.TopicEarliest, Limit: 1000}
}

// hooks is a log that calls the test. Each function may be nil.
type hooks struct {
	replica.Log
	before  func(*command.Command) error // an error refuses the command
	after   func()
	barrier func(ident.ShardID) error
}

// install has a host write through the hooks.
func (l *hooks) install(h *engine.Host) {
	l.Log = h.Log
	h.Tables = h.Over(l)
}

func (l *hooks) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	if l.before != nil {
		if err := l.before(c); err != nil {
			return apply.Outcome{}, err
		}
	}
	out, err := l.Log.Propose(ctx, c)
	if l.after != nil {
		l.after()
	}
	return out, err
}

func (l *hooks) Barrier(_ context.Context, shards ...ident.ShardID) error {
	if l.barrier == nil {
		return nil
	}
	return l.barrier(shards[0])
}
