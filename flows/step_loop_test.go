package flows_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// fillSums gives shop.sums the rows 1 to n.
func (s *server) fillSums(n int) {
	rows := make([]string, n)
	for i := range rows {
		rows[i] = fmt.Sprintf("(%d, 0)", i+1)
	}
	s.run(root, "INSERT INTO shop.sums VALUES "+strings.Join(rows, ", "))
}

// storedPages counts the pages of loops in all shards.
func storedPages(t *testing.T, h *engine.Host) (n int) {
	v := h.DB.View()
	defer v.Release()
	for shard := range h.DB.Shards() + 2 {
		runs := catalog.KeptOpenRuns.On(ident.ShardID(shard))
		err := runs.Between(h.DB, v, "0", ":", false, func(name string, _ clock.Seq, _ func(any) error) error {
			n += strings.Count(name, "/page/")
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return n
}

func TestLoop_nestedWithConditions(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.fillSums(3)
	s.run(root, `CREATE FLOW shop.f ON INSERT OF shop.orders DO (
		FOR EACH nothing IN (SELECT id FROM shop.sums WHERE id < 0) DO (INSERT INTO shop.mails (text) VALUES ('empty'));
		WHEN NEW.n > 5 FOR EACH never IN (SELECT 1 AS n) DO (INSERT INTO shop.mails (text) VALUES ('skipped'));
		STEP outer_loop FOR EACH a IN (SELECT id FROM shop.sums ORDER BY id) DO (
			STEP odd WHEN EACH.a.id % 2 = 1 AND REPLACE('x', 'x', 'y') = 'y' SELECT 'odd' AS word;
			FOR EACH b IN (SELECT id, NEW.id FROM shop.sums WHERE id < EACH.a.id ORDER BY 1 LIMIT 0) DO (SELECT 1);
			FOR EACH b IN (SELECT id FROM shop.sums WHERE id <= EACH.a.id ORDER BY id) DO (
				INSERT INTO shop.mails (text) VALUES (CONCAT(EACH.a.id, EACH.b.id, COALESCE(STEP.odd.word, '')))));
		STEP last WHEN EXISTS (SELECT 1 FROM shop.mails) INSERT INTO shop.mails (text) VALUES (STEP.outer_loop.rows);
		WHEN NULL DELETE FROM shop.mails)`)
	s.run(user("alice"), "INSERT INTO shop.orders (id, n) VALUES (1, 1)")
	s.runWhere("status = 'completed'")
	s.eventually(user("alice"), "SELECT text FROM shop.mails ORDER BY id", "11odd 21 22 31odd 32odd 33odd 3")
}

// The loop's own writes change what its query would find, and the server restarts in the middle.
func TestLoop_visitsEachRowOnce(t *testing.T) {
	t.Parallel()
	for _, stop := range []int32{1, 32, 33, 64, 70} {
		t.Run(fmt.Sprint(stop), func(t *testing.T) {
			t.Parallel()
			s, restart := stopAfter(t, "UPDATE shop.sums", stop)
			s.fillSums(70)
			s.run(root, `CREATE FLOW shop.f ON INSERT OF shop.orders DO (FOR EACH r IN (SELECT id FROM shop.sums WHERE n = 0) DO (
				UPDATE shop.sums SET n = n + 1 WHERE id = EACH.r.id; INSERT INTO shop.mails (about) VALUES (EACH.r.id)))`)
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
			restart()
			s.eventually(root, "SELECT status FROM system.flow_runs", "completed")
			s.eventually(root, "SELECT MIN(n), MAX(n) FROM shop.sums", "1|1")
			s.eventually(user("alice"), "SELECT COUNT(*), COUNT(DISTINCT about) FROM shop.mails", "70|70")
		})
	}
}

func TestCondition_holdsAfterRestart(t *testing.T) {
	t.Parallel()
	s, restart := stopAfter(t, "INTO shop.sums", 1)
	s.run(root, `CREATE FLOW shop.f ON INSERT OF shop.orders DO (
		WHEN EXISTS (SELECT 1 FROM shop.sums) INSERT INTO shop.mails (text) VALUES ('was false');
		STEP made WHEN NOT EXISTS (SELECT 1 FROM shop.sums) INSERT INTO shop.sums VALUES (7, 0) RETURNING id;
		INSERT INTO shop.mails (text) VALUES (STEP.made.id))`)
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	restart()
	s.eventually(user("alice"), "SELECT text FROM shop.mails", "7")
}

// Each round waits, calls and starts a run of its own.
func TestLoop_roundsAreSeparate(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	ids := make(map[string]bool)
	url, host := receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		ids[r.Header.Get("webhook-id")] = true
	})
	s := openShop(t, flows.Options{Hosts: []string{host}})
	s.fillSums(3)
	s.run(root, "CREATE FLOW shop.mail ON RUN DO (INSERT INTO shop.mails (about) VALUES (EVENT.n))")
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (FOR EACH r IN (SELECT id FROM shop.sums ORDER BY id) DO ("+
		"WAIT '5ms'; HTTP POST '"+url+"'; RUN FLOW shop.mail WITH (n = EACH.r.id)))")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(user("alice"), "SELECT about FROM shop.mails ORDER BY id", "1 2 3")
	mu.Lock()
	defer mu.Unlock()
	if len(ids) != 3 {
		t.Errorf("three calls had the ids %v", ids)
	}
}

func TestLoop_storedBytesGrowWithRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	stored := func(rows int) int64 {
		var bytes atomic.Int64
		s := openShopOn(t, engine.Options{}, func(h *engine.Host) {
			h.Tables = h.Tables.Over(hookedLog{h.Log, func(_ context.Context, c *command.Command) error {
				for _, w := range c.Writes {
					bytes.Add(int64(len(w.Payload)))
				}
				return nil
			}})
		})
		s.fillSums(rows)
		s.run(root, "CREATE FLOW shop.f ON RUN DO (FOR EACH r IN (SELECT id FROM shop.sums) DO ("+
			"WHEN EACH.r.id > 0 UPDATE shop.sums SET n = 1 WHERE id = EACH.r.id))")
		s.run(root, "RUN FLOW shop.f")
		s.runWhere("status = 'completed'")
		return bytes.Load()
	}
	if few, many := stored(64), stored(640); many > 12*few {
		t.Errorf("64 rows stored %d bytes, and 640 stored %d", few, many)
	}
}

func TestLoop_pagesGoWithTheirRun(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*shop){
		"erase":    func(s *shop) { s.run(root, "ERASE USER 'alice'") },
		"drop":     func(s *shop) { s.run(root, "DROP FLOW shop.f") },
		"complete": func(s *shop) { s.pass(2 * time.Hour) },
		"expire": func(s *shop) {
			s.run(root, "DROP TABLE shop.mails")
			s.pass(2 * time.Hour)
			s.runWhere("status = 'failed'")
			s.pass(31 * 24 * time.Hour)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var host *engine.Host
			s := openShopOn(t, engine.Options{}, func(h *engine.Host) { host = h })
			s.fillSums(70)
			s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (FOR EACH r IN (SELECT id FROM shop.sums) DO ("+
				"WHEN EACH.r.id = 1 WAIT '1h'; SELECT 1 FROM shop.mails)) WITH (retries = 0)")
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
			s.runWhere("status = 'waiting'")
			s.trim()
			s.restart()
			s.eventually(root, "SELECT status FROM system.flow_runs", "waiting")
			if n := storedPages(t, host); n != 2 {
				t.Fatalf("%d pages are stored, want 2", n)
			}
			end(s)
			s.await("the pages to go", func() bool { s.trim(); return storedPages(t, host) == 0 })
		})
	}
}

func TestLoop_refused(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := openShop(t, flows.Options{})
	loop := func(name, body string) string { return "FOR EACH " + name + " IN (SELECT 1 AS n) DO (" + body + ")" }
	for _, steps := range []string{
		"SELECT EACH.a.n", loop("a", "SELECT 1") + "; SELECT EACH.a.n", loop("a", loop("a", "SELECT 1")),
		loop("a", "STEP x SELECT 1 AS n") + "; SELECT STEP.x.n", loop("a", ""), "FOR EACH a IN (DELETE FROM shop.sums) DO (SELECT 1)",
		"FOR EACH a IN () DO (SELECT 1)", "FOR EACH a IN (SELECT EACH.a.n) DO (SELECT 1)",
		loop("a", loop("b", loop("c", loop("d", "SELECT 1")))), "WHEN NEW.n > 1", "WHEN SELECT 1", "WHEN STEP.x.n SELECT 1", "WAIT UNTIL TIME",
	} {
		s.refuses(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+steps+")", fault.InvalidSQL)
	}
	if got := s.warningsOf(root, loop("a", "WHEN EACH.a.m SELECT 1")); len(got) != 1 || !strings.Contains(got[0], "no column named m") {
		t.Errorf("a missing column of a loop gives the warnings %q", got)
	}
	s.fillSums(317)
	s.run(root, "CREATE FLOW shop.big ON RUN DO (FOR EACH r IN (SELECT a.id FROM shop.sums a, shop.sums b) DO (DELETE FROM shop.sums))")
	s.run(root, "RUN FLOW shop.big")
	s.runWhere("status = 'failed' AND error LIKE '%more than 100000 rows%'")
	s.eventually(root, "SELECT COUNT(*) FROM shop.sums", "317")
}
