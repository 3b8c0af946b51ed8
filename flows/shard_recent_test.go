package flows_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/core/engine"
	statements "github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// TestFlow_ruledOutInMemory compares flows with paused twins, which read every change from the store.
func TestFlow_ruledOutInMemory(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "ALTER TABLE shop.orders SET (HISTORY = '1d')")
	conditions := []string{"NEW.n = 1", "OLD.n = 2", "NEW.n > OLD.n", "NEW.id IS NULL", "OLD.id IS NULL", "NEW.state LIKE '%xx'",
		"LENGTH(NEW.state) = LENGTH(OLD.state) + 1", "EVENT.owner = 'bob' AND EVENT.action = 'DELETE'", "EVENT.label IS NOT NULL"}
	for i, when := range conditions {
		for _, kind := range []string{"memory", "stored"} {
			s.run(root, fmt.Sprintf("CREATE FLOW shop.%s%d ON INSERT, UPDATE, DELETE OF shop.orders WHEN (%s) OR NEW.id = 99 DO "+
				"(INSERT INTO shop.mails (about, text) VALUES (%[2]d, CONCAT('%[1]s', IF(NEW.id = 99, 0, EVENT.seq))))", kind, i, when))
		}
		s.run(root, fmt.Sprintf("ALTER FLOW shop.stored%d PAUSE", i))
	}
	writes := []string{"INSERT IGNORE INTO shop.orders VALUES (1, 1, '')", "INSERT IGNORE INTO shop.orders VALUES (2, 1, REPEAT('y', 40000))",
		"UPDATE shop.orders SET n = n % 3 + 1", "UPDATE shop.orders SET state = CONCAT(state, 'x') WHERE id = 1",
		"DELETE FROM shop.orders WHERE n = 2"}
	users, random := []engine.Identity{user("alice"), user("bob")}, rand.New(rand.NewPCG(1, 2))
	for i := range 100 {
		request := engine.Request{SQL: writes[random.IntN(len(writes))]}
		if i%7 == 0 {
			request.Label = "edit"
		}
		if err := s.Execute(t.Context(), users[random.IntN(2)], request, func(*engine.Result) error { return nil }); err != nil {
			t.Fatal(err)
		}
		if i == 50 {
			s.restart()
		}
	}
	for i := range conditions {
		s.run(root, fmt.Sprintf("ALTER FLOW shop.stored%d RESUME", i))
	}
	for _, u := range users {
		s.run(u, "INSERT INTO shop.orders (id) VALUES (99)")
		s.eventually(u, "SELECT COUNT(*) FROM shop.mails WHERE text IN ('memory0', 'stored0')", fmt.Sprint(2*len(conditions)))
		const runs = "SELECT about, SUBSTRING(text, 7) FROM shop.mails WHERE text LIKE '%s%%' ORDER BY about, text"
		s.eventually(u, fmt.Sprintf(runs, "memory"), s.text(u, fmt.Sprintf(runs, "stored")))
	}
}

// TestFlow_commitLargerThanQueue finds the changes in the journal, and then continues from memory.
func TestFlow_commitLargerThanQueue(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders WHEN NEW.id % 4500 = 0 DO ("+mailNew+")")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (0)")
	s.eventually(user("alice"), "SELECT about FROM shop.mails", "0")
	rows := make([]string, 9000)
	for i := range rows {
		rows[i] = fmt.Sprintf("(%d)", i+1)
	}
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES "+strings.Join(rows, ","))
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (13500)")
	s.eventually(user("alice"), "SELECT about FROM shop.mails ORDER BY id", "0 4500 9000 13500")
}

// TestFlow_downtimeLongerThanHistory stops only a flow that had left changes unread.
func TestFlow_downtimeLongerThanHistory(t *testing.T) {
	t.Parallel()
	s := &shop{server: &server{t: t}, dir: t.TempDir(), began: time.Now(), base: engine.Options{Shards: 1}}
	s.open()
	s.schema()
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+mailNew+")")
	s.run(root, "CREATE FLOW shop.paused ON INSERT OF shop.orders DO (SELECT 1)")
	s.run(root, "ALTER FLOW shop.paused PAUSE")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.runWhere("status = 'completed'")
	s.awaitCursors(1)
	s.base.Flows = func(ctx context.Context, h engine.Host) (statements.Flows, error) {
		s.pass(25 * time.Hour)
		err := h.Run(ctx, user("alice"), engine.Request{SQL: "INSERT INTO shop.orders (id) VALUES (2)"},
			func(*engine.Result) error { return nil })
		if err == nil {
			err = h.BeginJournal(ctx, 1) // trims it
		}
		if err != nil {
			return nil, err
		}
		return flows.Open(s.opts)(ctx, h)
	}
	s.restart()
	s.eventually(user("alice"), "SELECT about FROM shop.mails ORDER BY id", "1 2")
	s.run(root, "ALTER FLOW shop.paused RESUME")
	s.eventually(root, "SELECT name FROM system.flows WHERE message LIKE '%history_retention%'", "shop.paused")
}

// TestFlow_storesPositionsAfterAlter keeps a restart from evaluating WHEN with other columns.
func TestFlow_storesPositionsAfterAlter(t *testing.T) {
	t.Parallel()
	s := &shop{server: &server{t: t}, dir: t.TempDir(), began: time.Now(), base: engine.Options{Shards: 1}}
	s.open()
	s.schema()
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders WHEN NEW.n = 1 DO (SELECT 1)")
	awaitStored := func(seq int64, meanwhile func()) {
		s.await("the positions to be stored", func() bool {
			meanwhile()
			var stored struct{ Seen clock.Seq }
			_, err := s.Flows().(*flows.Service).On(1).Get(catalog.KeptCursors, "positions", &stored)
			return err == nil && int64(stored.Seen) >= seq
		})
	}
	awaitStored(1, func() {})
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	seq := s.run(user("alice"), "SELECT _seq FROM shop.orders").Rows[0][0].Int()
	// Only a change after the evaluation counts, and nothing shows when that has happened.
	changes := 0
	awaitStored(seq, func() {
		changes++
		s.run(root, fmt.Sprintf("ALTER TABLE shop.orders SET (FLUSH_POLICY = 'rows:%d')", 1000+changes))
	})
}

// awaitCursors waits until the stored positions of alice's shard have a number of flows that are behind.
func (s *shop) awaitCursors(behind int) {
	s.t.Helper()
	s.await("the positions to be stored", func() bool {
		var stored struct{ Flows map[string]any }
		_, err := s.Flows().(*flows.Service).On(1).Get(catalog.KeptCursors, "positions", &stored)
		return err == nil && len(stored.Flows) == behind
	})
}
