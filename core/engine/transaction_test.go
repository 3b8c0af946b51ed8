package engine_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func accounts(t *testing.T, o engine.Options) *bench {
	t.Helper()
	b := open(t, "", o)
	b.Run(root, "CREATE NAMESPACE bank")
	b.Run(root, "CREATE TABLE bank.a (id INT PRIMARY KEY, n BIGINT NOT NULL)")
	b.Run(root, "CREATE SHARED TABLE bank.s (id INT PRIMARY KEY, n BIGINT NOT NULL)")
	b.Run(alice, "INSERT INTO bank.a VALUES (1, 10), (2, 20), (3, 30)")
	return b
}

func TestTransaction_ReadsItsOwnWritesAndNobodyElseDoes(t *testing.T) {
	t.Parallel()
	b := accounts(t, engine.Options{Storage: engine.Memory})
	tx, other := b.Client(alice), b.Client(alice)
	tx.OK("", "BEGIN")
	tx.OK("", "INSERT INTO bank.a VALUES (4, 40), (0, 0)")
	tx.OK("", "UPDATE bank.a SET n = n + 1 WHERE id IN (1, 4)")
	tx.OK("", "DELETE FROM bank.a WHERE id = 2")
	const all = "SELECT id, n FROM bank.a"
	tx.OK("0 0,1 11,3 30,4 41", all)
	tx.OK("4 41,3 30,1 11,0 0", all+" ORDER BY id DESC")
	tx.OK("3 30", all+" WHERE id > 1 AND id < 4")
	tx.OK("4 41", all+" WHERE id = 4")
	tx.OK("", all+" WHERE id = 2")
	tx.OK("4 82", "SELECT COUNT(*), SUM(n) FROM bank.a")
	tx.Refused(fault.DuplicateKey, "INSERT INTO bank.a VALUES (9, 9), (4, 1)")
	tx.OK("", "INSERT INTO bank.a VALUES (2, 22)")
	tx.OK("", "DELETE FROM bank.a WHERE id = 0")
	other.OK("1 10,2 20,3 30", all)
	tx.OK("", "COMMIT")
	other.OK("1 11,2 22,3 30,4 41", all)
	tx.Refused(fault.InvalidSQL, "COMMIT")
}

func TestTransaction_Rollback(t *testing.T) {
	t.Parallel()
	b := accounts(t, engine.Options{Storage: engine.Memory})
	tx := b.Client(alice)
	tx.OK("", "BEGIN; DELETE FROM bank.a; ROLLBACK")
	tx.OK("3", "SELECT COUNT(*) FROM bank.a")
	tx.OK("", "START TRANSACTION; UPDATE bank.a SET n = 0")
	tx.Session.Close()
	b.Want(alice, "60", "SELECT SUM(n) FROM bank.a")
	b.Want(root, "0", "SELECT COUNT(*) FROM system.transactions")

	err := b.DB.Execute(t.Context(), alice, engine.Request{SQL: "BEGIN; DELETE FROM bank.a"},
		func(*engine.Result) error { return nil })
	if e := fault.From(err); e == nil || e.Code != fault.InvalidSQL || e.Statement != 2 {
		t.Errorf("a request that ends in a transaction: %v", err)
	}
	err = b.DB.Execute(t.Context(), alice,
		engine.Request{SQL: "BEGIN; DELETE FROM bank.a; SELECT * FROM bank.nothing; COMMIT"},
		func(*engine.Result) error { return nil })
	if !fault.Is(err, fault.TableNotFound) {
		t.Errorf("a failing statement inside: %v", err)
	}
	b.Want(alice, "3", "SELECT COUNT(*) FROM bank.a")
}

func TestTransaction_Conflicts(t *testing.T) {
	t.Parallel()
	b := accounts(t, engine.Options{Storage: engine.Memory})
	tx, other := b.Client(alice), b.Client(alice)
	tx.OK("10", "BEGIN; SELECT n FROM bank.a WHERE id = 1")
	other.OK("", "UPDATE bank.a SET n = 11 WHERE id = 1")
	tx.OK("10", "SELECT n FROM bank.a WHERE id = 1") // the snapshot
	tx.OK("", "UPDATE bank.a SET n = n + 100 WHERE id = 1; INSERT INTO bank.a VALUES (7, 7)")
	tx.Refused(fault.TransactionConflict, "COMMIT")
	other.OK("11", "SELECT n FROM bank.a WHERE id IN (1, 7)")

	tx.OK("", "BEGIN; INSERT INTO bank.a VALUES (8, 1)")
	other.OK("", "INSERT INTO bank.a VALUES (8, 2)")
	tx.Refused(fault.TransactionConflict, "COMMIT")

	// Without FOR UPDATE what is only read may change; with it, not.
	for clause, code := range map[string]fault.Code{"": "", " FOR UPDATE": fault.TransactionConflict} {
		tx.OK("30", "BEGIN; SELECT n FROM bank.a WHERE id = 3"+clause)
		other.OK("", "UPDATE bank.a SET n = 30 WHERE id = 3")
		tx.OK("", "UPDATE bank.a SET n = 5 WHERE id = 2")
		if _, err := tx.Send("COMMIT"); fault.CodeOf(err) != code {
			t.Errorf("commit after a read%s: %v, want %q", clause, err, code)
		}
	}
	other.Refused(fault.Unsupported, "SELECT * FROM bank.a FOR UPDATE")
}

func TestTransaction_SeveralShardsCommitTogether(t *testing.T) {
	t.Parallel()
	b := accounts(t, engine.Options{Storage: engine.Memory})
	tx := b.Client(root)
	users := []string{"u1", "u2", "u3", "u4", "u5", "u6"}
	tx.OK("", "BEGIN; INSERT INTO bank.s VALUES (1, 1)")
	for _, u := range users {
		tx.OK("", fmt.Sprintf("INSERT INTO bank.%s.a VALUES (1, 1)", u))
	}
	tx.OK("", "COMMIT")
	tx.OK("", "BEGIN; UPDATE bank.s SET n = 2")
	for _, u := range users {
		tx.OK("", fmt.Sprintf("UPDATE bank.%s.a SET n = 2", u))
	}
	b.Run(root, "UPDATE bank.u6.a SET n = 9")
	tx.Refused(fault.TransactionConflict, "COMMIT")
	for i, u := range users {
		want := "1"
		if i == 5 {
			want = "9"
		}
		b.Want(root, want, fmt.Sprintf("SELECT n FROM bank.%s.a", u))
	}
	b.Want(root, "1", "SELECT n FROM bank.s")
}

func TestTransaction_LimitsAndStatementsThatDoNotFit(t *testing.T) {
	t.Parallel()
	b := accounts(t, engine.Options{Storage: engine.Memory, Limits: exec.Limits{TransactionRows: 3}})
	tx := b.Client(root)
	tx.OK("", "BEGIN; INSERT INTO bank.s VALUES (1, 1), (2, 2)")
	tx.Refused(fault.PayloadTooLarge, "INSERT INTO bank.s VALUES (3, 1), (4, 2)")
	tx.Refused(fault.InvalidSQL, "BEGIN")
	tx.Refused(fault.Unsupported, "CREATE TABLE bank.b (id INT PRIMARY KEY)")
	tx.Refused(fault.Unsupported, "DROP USER 'alice'")
	tx.OK("root 2", "SELECT user_id, `rows` FROM system.transactions")
	tx.OK("", "COMMIT")
	tx.OK("2", "SELECT COUNT(*) FROM bank.s")
}

func TestTransaction_AbandonedOneIsRolledBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db, err := enginetest.Open("", engine.Options{
			Storage: engine.Memory, Limits: exec.Limits{TransactionTimeout: time.Second},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		b := &enginetest.Fixture{T: t, DB: db}
		b.Run(root, "CREATE NAMESPACE bank; CREATE SHARED TABLE bank.s (id INT PRIMARY KEY)")
		tx := b.Client(root)
		tx.OK("", "BEGIN; INSERT INTO bank.s VALUES (1)")
		<-time.After(2 * time.Second) // of the bubble
		synctest.Wait()
		b.Want(root, "0", "SELECT COUNT(*) FROM system.transactions")
		tx.Refused(fault.StatementTimeout, "INSERT INTO bank.s VALUES (2)")
		tx.Refused(fault.InvalidSQL, "COMMIT")
		tx.OK("0", "SELECT COUNT(*) FROM bank.s")
	})
}

func TestTransaction_RepeatedRequests(t *testing.T) {
	t.Parallel()
	b := accounts(t, engine.Options{Storage: engine.Memory})
	send := func(sql string) (out []string, err error) {
		err = b.DB.Execute(t.Context(), alice, engine.Request{SQL: sql, RequestID: "r"},
			func(r *engine.Result) error {
				out = append(out, fmt.Sprint(r.Message, r.Seq))
				return nil
			})
		return out, err
	}
	const sql = "BEGIN; INSERT INTO bank.a VALUES (4, 1), (5, 1); UPDATE bank.a SET n = n + 1; COMMIT"
	first, err := send(sql)
	if err != nil {
		t.Fatal(err)
	}
	again, err := send(sql)
	if err != nil || fmt.Sprint(again) != fmt.Sprint(first) {
		t.Errorf("a repeat gave %q %v, want %q", again, err, first)
	}
	b.Want(alice, "67", "SELECT SUM(n) FROM bank.a")
	if _, err := send(strings.Replace(sql, "n + 1", "n + 2", 1)); !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("another transaction under the same id: %v", err)
	}
}

// TestTransaction_Transfers moves money between accounts of several tables
// from many clients at once, some of which give up: the total never changes.
func TestTransaction_Transfers(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	b := accounts(t, engine.Options{Storage: engine.Memory})
	b.Run(root, "INSERT INTO bank.s VALUES (1, 100), (2, 100), (3, 100)")
	b.Run(root, "INSERT INTO bank.a VALUES (1, 100), (2, 100), (3, 100)")
	tables := []string{"bank.s", "bank.root.a"}
	var wg sync.WaitGroup
	for w := range 4 {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(w)))
			s := b.DB.NewSession()
			defer s.Close()
			run := func(sql string) error {
				return b.DB.Execute(context.Background(), root, engine.Request{SQL: sql, Session: s},
					func(*engine.Result) error { return nil })
			}
			for range 60 {
				err := errors.Join(run("BEGIN"),
					run(fmt.Sprintf("UPDATE %s SET n = n - 1 WHERE id = %d", tables[r.IntN(2)], 1+r.IntN(3))),
					run(fmt.Sprintf("UPDATE %s SET n = n + 1 WHERE id = %d", tables[r.IntN(2)], 1+r.IntN(3))))
				end := "COMMIT"
				if r.IntN(5) == 0 {
					end = "ROLLBACK"
				}
				if err == nil {
					err = run(end)
				}
				if err != nil && !fault.Is(err, fault.TransactionConflict) {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 50 {
		b.Want(root, "600", `SELECT (SELECT SUM(n) FROM bank.s) + (SELECT SUM(n) FROM bank.root.a)`)
	}
	wg.Wait()
	b.Want(root, "600", `SELECT (SELECT SUM(n) FROM bank.s) + (SELECT SUM(n) FROM bank.root.a)`)
}
