package exec_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement/all"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/table"
)

func startWithCodes(t *testing.T) *process {
	t.Helper()
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 2, OpenEngine: memkv.Open})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	p := start(t, db)
	p.run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, code TEXT)")
	p.run(alice, "INSERT INTO app.t VALUES (1, '20'), (2, '10')")
	return p
}

const rekey = "ALTER TABLE app.t MODIFY code INT FIRST, DROP PRIMARY KEY, ADD PRIMARY KEY (code), ADD UNIQUE (id)"

func (p *process) tablePartitions() (n int) {
	for _, def := range p.cat.Snapshot().All() {
		for id := range def.ID + 3 {
			if _, ok := p.db.Partition(def.WithID(id).Partition(1)); ok {
				n++
			}
		}
	}
	return n
}

func TestExecutor_Rewrite_is_whole_after_a_crash_at_any_command(t *testing.T) {
	t.Parallel()
	for sql, after := range map[string]string{
		rekey: "10 2\n20 1",
		"ALTER TABLE app.t MODIFY code VARCHAR(2) NOT NULL FIRST": "20 1\n10 2",
	} {
		for _, applies := range []bool{false, true} {
			outcomes := map[string]int{}
			for lived, done := 0, false; !done; lived++ {
				name := fmt.Sprintf("%s, dies after %d commands, applied %v", sql, lived, applies)
				p := startWithCodes(t)
				p.log.left = make(chan struct{}, lived)
				p.log.applies.Store(applies)
				for range lived {
					p.log.left <- struct{}{}
				}
				_, err := p.query(root, sql)
				done = err == nil
				p.stop()

				p = start(t, p.db)
				if err := p.x.Recover(t.Context()); err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				got := p.run(alice, "SELECT * FROM app.t")
				if outcomes[got]++; done && got != after || lived > 60 {
					t.Fatalf("%s: %q after %v", name, got, err)
				}
				p.run(alice, "INSERT INTO app.t (id, code) VALUES (3, '30')")
				def, err := p.cat.Snapshot().Table("app", "t")
				if err != nil || def.Rewrite != nil || def.Unfenced || p.tablePartitions() != 1 {
					t.Fatalf("%s: %d partitions of %+v, %v", name, p.tablePartitions(), def, err)
				}
				p.stop()
			}
			if len(outcomes) != 2 || outcomes["1 20\n2 10"] == 0 {
				t.Errorf("%s: outcomes %v", sql, outcomes)
			}
		}
	}
}

// A transaction commits before each command of the change in turn. Its rows are either in the new table, or it fails.
func TestExecutor_Rewrite_loses_no_write(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ alter, write, written, unwritten string }{
		{rekey, "UPDATE app.t SET code = IF(id = 1, '10', '20'); INSERT INTO app.t (id, code) VALUES (3, '5')",
			"5 3\n10 1\n20 2", "10 2\n20 1"},
		{rekey, "DELETE FROM app.t WHERE id = 1; INSERT INTO app.t (id, code) VALUES (4, '20')", "10 2\n20 4", "10 2\n20 1"},
		{rekey, "INSERT INTO app.t (id, code) VALUES (3, '10')", "", "10 2\n20 1"},
		{"ALTER TABLE app.t MODIFY code TEXT NOT NULL", "INSERT INTO app.t (id) VALUES (3)", "", "1 20\n2 10"},
	} {
		outcomes := map[bool]int{}
		for before := range int32(20) {
			p := startWithCodes(t)
			log := &interruptedLog{Log: p.log}
			log.left.Store(1000)
			p.x = all.New(over(t, p, log), exec.Limits{})
			interrupted, written := false, error(nil)
			log.interrupt = func() {
				interrupted = true
				_, written = p.query(alice, "BEGIN; "+c.write+"; COMMIT")
			}
			log.left.Store(before)
			_, err := p.query(root, c.alter)
			log.left.Store(1000)
			got, want := p.run(alice, "SELECT * FROM app.t"), c.unwritten
			if interrupted && written == nil {
				want = c.written
			}
			switch outcomes[want == c.written]++; {
			case want == "":
				if !strings.Contains(fmt.Sprint(err), "does not fit") || strings.Count(got, "\n") != 2 {
					t.Errorf("%s before command %d: %q, %v", c.write, before, got, err)
				}
			case err != nil || got != want:
				t.Errorf("%s before command %d: %q, %v; the write: %v", c.write, before, got, err, written)
			}
			p.stop()
		}
		if len(outcomes) != 2 {
			t.Errorf("%s: outcomes %v", c.write, outcomes)
		}
	}
}

// erasingLog erases alice's rows from a table as soon as they have been copied.
type erasingLog struct {
	replica.Log
	table ident.TableID
	done  bool
}

func (l *erasingLog) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	out, err := l.Log.Propose(ctx, c)
	if err != nil || c.Place == nil || l.done {
		return out, err
	}
	l.done = true
	_, err = l.Log.Propose(ctx, &command.Command{Shard: c.Shard, Clock: c.Clock,
		Erase: &command.Erase{Table: l.table, Erasure: table.Erasure{User: alice.Caller, UpTo: out.Seq, Limit: 100}}})
	return out, err
}

func TestExecutor_Rewrite_drops_the_copies_of_an_erased_owner(t *testing.T) {
	t.Parallel()
	for _, sql := range []string{rekey, "ALTER TABLE app.t MODIFY code INT"} {
		p := startWithCodes(t)
		p.x = all.New(over(t, p, &erasingLog{Log: p.log, table: p.cat.Snapshot().All()[0].ID}), exec.Limits{})
		p.run(root, sql)
		p.run(alice, "INSERT INTO app.t (id, code) VALUES (1, 10)")
		if got := p.run(alice, "SELECT id, code FROM app.t"); got != "1 10" {
			t.Errorf("%s: %q", sql, got)
		}
		p.stop()
	}
}

func TestExecutor_Rewrite_fails_a_transaction_with_an_older_view(t *testing.T) {
	t.Parallel()
	p := startWithCodes(t)
	defer p.stop()
	s := p.x.NewSession()
	send := func(sql string) error {
		return p.x.Run(t.Context(), alice, exec.Request{SQL: sql, Session: s}, func(*exec.Result) error { return nil })
	}
	if err := send("BEGIN; SELECT * FROM app.t"); err != nil {
		t.Fatal(err)
	}
	p.run(root, rekey)
	if err := send("SELECT * FROM app.t"); !fault.Is(err, fault.TransactionConflict) {
		t.Errorf("a read of the old view: %v", err)
	}
	if err := send("ROLLBACK; SELECT * FROM app.t"); err != nil {
		t.Error(err)
	}
}
