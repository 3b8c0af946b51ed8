package system_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

// open returns the tables of a new store.
func open(t *testing.T) *system.Tables {
	t.Helper()
	return openWith(t, replica.Options{})
}

func openWith(t *testing.T, o replica.Options) *system.Tables {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 3, OpenEngine: memkv.Open})
	must(err)
	t.Cleanup(func() { must(db.Close()) })
	m, err := apply.Open(db)
	must(err)
	ck, err := replica.NewClock(db, time.Now)
	must(err)
	log, err := replica.NewLocal(db, m, ck, o)
	must(err)
	t.Cleanup(func() { must(log.Close()) })
	c := &command.Command{Shard: ident.SystemShard, Clock: ck.Now()}
	for _, k := range catalog.AllKept() {
		c.Fences = append(c.Fences, command.Fence{Table: k.Table().ID, Min: k.Table().Version,
			Partition: k.Table().Partition(ident.SystemShard)})
	}
	_, err = replica.Propose(t.Context(), log, c)
	must(err)
	return &system.Tables{DB: db, Log: log, Clock: ck}
}

// TestTables_On has a table keep other rows on a shard of users than in the system group.
func TestTables_On(t *testing.T) {
	group := open(t)
	shard := group.On(2)
	if seq, err := shard.Get(catalog.KeptAudit, "a", new(int)); seq != 0 || err != nil {
		t.Errorf("before the first row: %d, %v", seq, err)
	}
	for i, tables := range []*system.Tables{group, shard} {
		if err := tables.Put(t.Context(), catalog.KeptAudit, "a", i+1, 0); err != nil {
			t.Fatal(err)
		}
	}
	for i, tables := range []*system.Tables{group, shard} {
		var got int
		seq, err := tables.Get(catalog.KeptAudit, "a", &got)
		if err != nil || seq == 0 || got != i+1 {
			t.Errorf("shard %d has %d with seq %d, %v", i*2, got, seq, err)
		}
	}
	err := shard.Put(t.Context(), catalog.KeptAudit, "a", 3, 0)
	if !fault.Is(err, fault.DuplicateKey) {
		t.Errorf("a document that is there is put as a new one: %v", err)
	}
}

// TestKept_Of has owners and their shard have rows of the same name in one table.
func TestKept_Of(t *testing.T) {
	shard := open(t).On(2)
	owners := []ident.UserID{"", "alice", "bob"}
	for _, name := range []string{"b", "a"} {
		for _, owner := range owners {
			err := shard.Put(t.Context(), catalog.KeptAudit.Of(owner), name, string(owner)+name, 0)
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	v := shard.DB.View()
	defer v.Release()
	for _, owner := range owners {
		var names []string
		rows := catalog.KeptAudit.On(2).Of(owner)
		err := rows.Each(shard.DB, v, func(decode func(any) error) error {
			var name string
			err := decode(&name)
			names = append(names, name)
			return err
		})
		if want := []string{string(owner) + "a", string(owner) + "b"}; err != nil ||
			!slices.Equal(names, want) {
			t.Errorf("%q has %q, %v; not %q", owner, names, err, want)
		}
	}
}

func TestAccounts_tellsWhatIsStored(t *testing.T) {
	tables := open(t)
	accounts, err := system.NewAccounts(tables)
	if err != nil {
		t.Fatal(err)
	}
	if u, seq, err := accounts.Account("alice"); u != nil || seq != 0 || err != nil {
		t.Errorf("before there is one: %v, %d, %v", u, seq, err)
	}
	for _, email := range []string{"a@example.com", "b@example.com"} {
		_, seq, err := accounts.Account("alice")
		if err == nil {
			err = accounts.PutAccount(t.Context(), &ddl.User{ID: "alice", Email: email}, seq)
		}
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // read, and kept
			if u, _, err := accounts.Account("alice"); err != nil || u == nil || u.Email != email {
				t.Errorf("after %s was put: %+v, %v", email, u, err)
			}
		}
	}
}

// The log reports a batch shard by shard, so the first report comes when the account is visible but
// its shard has not been reported.
func TestAccounts_areAsNewAsAnyView(t *testing.T) {
	var during func()
	tables := openWith(t, replica.Options{Publish: func(s ident.ShardID, _ clock.Seq, _ []live.Change) {
		if during != nil && s != ident.SystemShard {
			during()
		}
	}})
	accounts, err := system.NewAccounts(tables)
	if err = errors.Join(err, tables.On(2).Tell(t.Context(), catalog.KeptAudit)); err != nil {
		t.Fatal(err)
	}
	if u, _, err := accounts.Account("alice"); u != nil || err != nil {
		t.Fatalf("before there is one: %v, %v", u, err)
	}
	held := &heldLog{Log: tables.Log}
	holding := &system.Tables{DB: tables.DB, Log: held, Clock: tables.Clock}
	if err := errors.Join(holding.On(2).Put(t.Context(), catalog.KeptAudit, "a", 1, 0),
		holding.Put(t.Context(), catalog.KeptUsers, "alice", &ddl.User{ID: "alice"}, 0)); err != nil {
		t.Fatal(err)
	}
	var found *ddl.User
	during = func() { found, _, err = accounts.Account("alice") }
	before := tables.Log.Changes(ident.SystemShard)
	if _, err := tables.Log.ProposeAll(t.Context(), held.commands); err != nil {
		t.Fatal(err)
	}
	if found == nil || err != nil {
		t.Errorf("the visible account is %v, %v", found, err)
	}
	if n := tables.Log.Changes(ident.SystemShard) - before; n != 1 {
		t.Errorf("the batch was counted %d times", n)
	}
}

// heldLog collects commands instead of proposing them.
type heldLog struct {
	replica.Log
	commands []*command.Command
}

func (l *heldLog) Propose(_ context.Context, c *command.Command) (apply.Outcome, error) {
	l.commands = append(l.commands, c)
	return apply.Outcome{}, nil
}

// installing is the log of a node that is installing a snapshot.
type installing struct{ replica.Log }

func (installing) Holds(ident.ShardID) bool { return false }

func TestAccounts_noneIsMissingDuringASnapshot(t *testing.T) {
	tables := open(t)
	accounts, err := system.NewAccounts(tables)
	if err == nil {
		err = accounts.PutAccount(t.Context(), &ddl.User{ID: "alice"}, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	tables.Log = installing{tables.Log}
	if u, _, err := accounts.Account("alice"); u == nil || err != nil {
		t.Errorf("an account that has arrived is %v, %v", u, err)
	}
	for range 2 {
		if u, _, err := accounts.Account("bob"); !fault.CodeOf(err).Info().Retryable {
			t.Errorf("an account that may still arrive is %v, %v; want a retryable error", u, err)
		}
	}
}
