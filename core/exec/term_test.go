package exec_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement/all"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// led is the log of a node that believes to lead in a term.
type led struct {
	replica.Log
	term   uint64
	before func(*command.Command) // is called with each command; nil for nothing
}

func (l *led) Leader(ident.ShardID) (ident.NodeID, uint64) { return l.Node(), l.term }

func (l *led) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	if l.before != nil {
		l.before(c)
	}
	return l.Log.Propose(ctx, c)
}

// leader is the process with another log.
func (p *process) leader(l *led) *process {
	next := *p
	next.x = all.New(over(p.t, p, l), exec.Limits{})
	return &next
}

func startLed(t *testing.T) *process {
	t.Helper()
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 3, OpenEngine: memkv.Open})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	p := start(t, db)
	t.Cleanup(p.stop)
	p.run(root, "CREATE NAMESPACE app")
	return p
}

const createT = "CREATE TABLE app.t (id INT PRIMARY KEY)"

// TestExecutor_Recover_besideChange has a node take up its duties while it makes a table.
func TestExecutor_Recover_besideChange(t *testing.T) {
	p := startLed(t)
	log := &led{Log: p.log, term: 7}
	p = p.leader(log)
	recovered := error(nil)
	var done atomic.Bool
	log.before = func(c *command.Command) {
		if len(c.Fences) == 0 || !done.CompareAndSwap(false, true) {
			return
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		recovered = p.x.Recover(ctx)
	}
	p.run(root, createT)
	if recovered == nil {
		t.Error("it did not wait for the change")
	}
	p.run(alice, "INSERT INTO app.t VALUES (1)")
}

// TestExecutor_Recover_afterAnother has the next leader clean up while the one before,
// which does not know of it, makes a table.
func TestExecutor_Recover_afterAnother(t *testing.T) {
	p := startLed(t)
	begun, goOn, answered := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	var waits, deletes atomic.Bool
	old := &led{Log: p.log, term: 7, before: func(c *command.Command) {
		if len(c.Fences) > 0 && waits.CompareAndSwap(false, true) {
			close(begun)
			<-goOn
		}
	}}
	said := error(nil)
	next := &led{Log: p.log, term: 8, before: func(c *command.Command) {
		if len(c.Writes) > 0 && c.Writes[0].Op == row.Delete && deletes.CompareAndSwap(false, true) {
			close(goOn)
			said = <-answered
		}
	}}
	before, after := p.leader(old), p.leader(next)
	go func() { // ends with its answer, which is waited for
		_, err := before.query(root, createT)
		answered <- err
	}()
	<-begun
	if err := after.x.Recover(t.Context()); err != nil {
		t.Error(err)
	}
	if !fault.Is(said, fault.NotLeader) {
		t.Errorf("the leader before was told %v", said)
	}
	after.run(root, createT)
	after.run(alice, "INSERT INTO app.t VALUES (1)")
}

// TestExecutor_changeOfFormerLeader has a node that was followed by another begin a change.
// Of that nothing is done, so that it can be made at the other one.
func TestExecutor_changeOfFormerLeader(t *testing.T) {
	p := startLed(t)
	next := p.leader(&led{Log: p.log, term: 8})
	follow := func() {
		if err := next.x.Recover(t.Context()); err != nil {
			t.Error(err)
		}
	}
	log := &led{Log: p.log, term: 7}
	former := p.leader(log)
	former.run(root, "CREATE NAMESPACE other")
	var followed atomic.Bool
	log.before = func(c *command.Command) {
		if len(c.Writes) > 0 && followed.CompareAndSwap(false, true) {
			follow()
		}
	}
	for _, l := range []*process{former, p.leader(log)} { // the second one knows of no term
		_, err := l.query(root, createT)
		if !errors.Is(err, replica.NotLeading(ident.SystemShard)) {
			t.Errorf("it was told %v", err)
		}
	}
	next.run(root, createT)
}

// partial is the log of a node that lacks a shard.
type partial struct {
	*led
	lacks ident.ShardID
}

func (l *partial) Holds(s ident.ShardID) bool { return s != l.lacks }

// TestExecutor_absentShard has a transaction read a shard that its node lacks, for good or
// because it is moving.
func TestExecutor_absentShard(t *testing.T) {
	p := startLed(t)
	p.run(root, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY)")
	p.run(root, createT)
	log := &partial{led: &led{Log: p.log, term: 7}}
	parts := over(t, p, log)
	parts.Members = &member.Book{Tables: parts.Tables}
	p.x = all.New(parts, exec.Limits{})
	write := func(w writeset.Write, err error) {
		t.Helper()
		if err == nil {
			err = parts.Tables.Write(t.Context(), w)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	me, other := log.Node(), log.Node()+1
	write(catalog.KeptNodes.Put("me", member.Node{ID: me}, 0))
	write(catalog.KeptNodes.Put("other", member.Node{ID: other}, 0))
	here, there := []ident.NodeID{me}, []ident.NodeID{other}
	ofAlice, shared := keyspace.ShardOf("alice", p.db.Shards()), keyspace.SharedShard(p.db.Shards())
	for _, c := range []struct {
		shard member.Shard
		table string
		want  fault.Code
	}{
		{member.Shard{ID: ofAlice, Has: there, Wanted: there}, `"alice".t`, fault.CrossShardTransaction},
		{member.Shard{ID: ofAlice, Has: here}, `"alice".t`, fault.TransactionConflict},
		{member.Shard{ID: ofAlice, Has: there, Wanted: here}, `"alice".t`, fault.TransactionConflict},
		{member.Shard{ID: shared, Has: there, Wanted: there}, "s", fault.TransactionConflict},
	} {
		v := p.db.View()
		seq, err := catalog.KeptShards.Seq(p.db, v, "shard")
		v.Release()
		if err != nil {
			t.Fatal(err)
		}
		log.lacks = c.shard.ID
		write(catalog.KeptShards.Put("shard", c.shard, seq))
		_, err = p.query(root, "BEGIN; SELECT id FROM app."+c.table+"; COMMIT")
		if !fault.Is(err, c.want) {
			t.Errorf("with the shard %+v: %v", c.shard, err)
		}
	}
}

// justLeft has a shard only the first time that it is asked.
type justLeft struct {
	*partial
	asked atomic.Bool
}

func (l *justLeft) Holds(s ident.ShardID) bool { return s != l.lacks || !l.asked.Swap(true) }

func TestExecutor_shardLeavesBeforeBegin(t *testing.T) {
	p := startLed(t)
	p.run(root, createT)
	shard := keyspace.ShardOf("alice", p.db.Shards())
	parts := over(t, p, &justLeft{partial: &partial{&led{Log: p.log, term: 7}, shard}})
	parts.Members = &member.Book{Tables: parts.Tables}
	p.x = all.New(parts, exec.Limits{})
	if _, err := p.query(alice, "BEGIN; SELECT id FROM app.t; COMMIT"); !errors.Is(err, replica.NotHere(shard)) {
		t.Errorf("got %v, want the request to be sent on", err)
	}
}

// leaving loses a shard while it waits for its barrier.
type leaving struct{ *partial }

func (leaving) Holds(ident.ShardID) bool { return true }

func (l leaving) Barrier(ctx context.Context, shards ...ident.ShardID) error {
	if slices.Contains(shards, l.lacks) {
		return replica.NotHere(l.lacks)
	}
	return l.partial.Barrier(ctx, shards...)
}

func TestExecutor_shardLeavesDuringBegin(t *testing.T) {
	p := startLed(t)
	p.run(root, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY)")
	parts := over(t, p, leaving{&partial{&led{Log: p.log, term: 7}, keyspace.SharedShard(p.db.Shards())}})
	parts.Members = &member.Book{Tables: parts.Tables}
	p.x = all.New(parts, exec.Limits{})
	if _, err := p.query(root, "BEGIN; SELECT id FROM app.s; COMMIT"); !fault.Is(err, fault.TransactionConflict) {
		t.Errorf("got %v, want an error that clients retry", err)
	}
}

// TestExecutor_storageOfFormerLeader has a node that was followed by another drop a storage,
// and name it in an account. Both are written by others than who changes the catalogue.
func TestExecutor_storageOfFormerLeader(t *testing.T) {
	p := startLed(t)
	next := p.leader(&led{Log: p.log, term: 8})
	parts := over(t, p, &led{Log: p.log, term: 7})
	var err error
	parts.Storages, err = storage.Open(storage.Parts{Tables: parts.Tables, Accounts: parts.Accounts,
		Catalog: p.cat, Key: strings.Repeat("k", storage.MinKey), Now: time.Now,
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := parts.Storages.Close(); err != nil {
			t.Error(err)
		}
	})
	def := ddl.Storage{ID: "s", Type: string(object.Filesystem), URI: t.TempDir()}
	if err := parts.Tables.Put(t.Context(), catalog.KeptStorages, "s", def, 0); err != nil {
		t.Fatal(err)
	}
	p.x = all.New(parts, exec.Limits{})
	p.run(root, "CREATE NAMESPACE other")
	if err := next.x.Recover(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{"CREATE USER 'bob' STORAGE 's'", "DROP STORAGE s"} {
		if _, err := p.query(root, sql); !errors.Is(err, replica.NotLeading(ident.SystemShard)) {
			t.Errorf("%s: it was told %v", sql, err)
		}
	}
}
