package engine_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// atOnce has writers run each of the statements n times, all at the same time.
func (b *bench) atOnce(writers, n int, id engine.Identity, statements ...string) {
	b.T.Helper()
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := range n * len(statements) {
				sql := statements[(w+i)%len(statements)]
				if _, err := b.DB.Query(b.T.Context(), id, sql); err != nil {
					b.T.Errorf("%s: %v", sql, err)
					return
				}
			}
		})
	}
	wg.Wait()
}

func TestEngine_NoStatementFailsAtAPopularRow(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.n (id INT PRIMARY KEY, n BIGINT NOT NULL, tag VARCHAR(9) UNIQUE)")
	b.Run(root, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY, n BIGINT NOT NULL)")
	b.Run(root, "INSERT INTO app.s VALUES (1, 0), (2, 0), (3, 0)")

	t.Run("an upsert of a row that is not there at first", func(t *testing.T) {
		b.atOnce(24, 10, alice, "INSERT INTO app.n VALUES (1, 1, 'a') ON DUPLICATE KEY UPDATE n = n + 1")
		b.Want(alice, "240", "SELECT n FROM app.n WHERE id = 1")
	})
	t.Run("an upsert by a unique index", func(t *testing.T) {
		b.atOnce(24, 10, alice, "INSERT INTO app.n VALUES (7, 1, 'b') ON CONFLICT (tag) DO UPDATE SET n = n + 1")
		b.Want(alice, "240", "SELECT n FROM app.n WHERE id = 7")
	})
	t.Run("deletes beside upserts", func(t *testing.T) {
		b.atOnce(16, 10, alice, "DELETE FROM app.n WHERE id = 5",
			"INSERT INTO app.n VALUES (5, 1, 'c') ON DUPLICATE KEY UPDATE n = n + 1",
			"REPLACE INTO app.n VALUES (5, 1, 'c')")
	})
	t.Run("several rows in both orders", func(t *testing.T) {
		b.atOnce(16, 8, root, "UPDATE app.s SET n = n + 1",
			"UPDATE app.s SET n = n + 1 WHERE id IN (3, 2)", "UPDATE app.s SET n = n + 1 WHERE id = 3")
		b.Want(root, "128\n256\n384", "SELECT n FROM app.s ORDER BY id")
	})
}

func TestEngine_PopularRowBesideTransactions(t *testing.T) {
	t.Parallel()
	b := accounts(t, engine.Options{Storage: engine.Memory})
	var wg sync.WaitGroup
	wg.Go(func() {
		b.atOnce(8, 20, alice, "UPDATE bank.a SET n = n + 1 WHERE id = 1",
			"UPDATE bank.a SET n = n + 1 WHERE id = 2")
	})
	done := make([]int, 4)
	for i := range done {
		c := b.Client(alice)
		wg.Go(func() {
			for range 20 {
				_, err := c.Send("BEGIN; UPDATE bank.a SET n = n + 1 WHERE id = 2; " +
					"UPDATE bank.a SET n = n + 1 WHERE id = 1; COMMIT")
				switch {
				case err == nil:
					done[i]++
				case !fault.Is(err, fault.TransactionConflict):
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	committed := done[0] + done[1] + done[2] + done[3]
	b.Want(alice, fmt.Sprintf("%d\n%d", 10+160+committed, 20+160+committed),
		"SELECT n FROM bank.a WHERE id < 3 ORDER BY id")
}

func testClusterPopularRow(t *testing.T, ns *nodes) {
	ns.must(1, root, "CREATE NAMESPACE app")
	ns.must(1, root, "CREATE TABLE app.n (id INT PRIMARY KEY, n BIGINT NOT NULL)")
	ns.must(2, alice, "INSERT INTO app.n VALUES (1, 0)")
	const writers, each = 12, 10
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for range each {
				_, err := ns.ask(ns.list[w%3].ID, alice, "UPDATE app.n SET n = n + 1 WHERE id = 1")
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if got := ns.must(1, alice, "SELECT n FROM app.n"); got != fmt.Sprintf("[%d ]", writers*each) {
		t.Errorf("%d writers counted to %s", writers, got)
	}
}
