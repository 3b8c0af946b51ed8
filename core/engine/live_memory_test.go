package engine_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

func liveMemoryBench(t *testing.T) *bench {
	b := open(t, "", engine.Options{Storage: engine.Memory, Live: live.Options{RerunInterval: -1},
		MemoryLimits: engine.MemoryLimits{User: 8 << 20, UserLive: 2 << 20}})
	b.Run(root, "CREATE NAMESPACE chat")
	b.Run(root, "CREATE TABLE chat.notes (id INT PRIMARY KEY, title TEXT, body TEXT)")
	return b
}

func (b *bench) expectNoMemoryInUse() {
	b.T.Helper()
	testkit.Eventually(b.T, "all memory is released", func() bool { return b.DB.MemoryBudget().Stats().Used == 0 })
}

func TestEngine_liveExpressionsAreChargedToTheSubscriber(t *testing.T) {
	t.Parallel()
	const large = "REPEAT(title, 12000000)"
	for name, sql := range map[string]string{
		"select list":            "SELECT id, " + large + " FROM chat.notes",
		"filter":                 "SELECT id FROM chat.notes WHERE " + large + " > body",
		"filter of a window":     "SELECT id FROM chat.notes WHERE " + large + " > body LIMIT 5",
		"order of a window":      "SELECT id FROM chat.notes ORDER BY " + large + " LIMIT 5",
		"filter of a total":      "SELECT COUNT(*) FROM chat.notes WHERE " + large + " > body",
		"filter of a subquery":   "SELECT id FROM chat.notes WHERE id IN (SELECT id FROM chat.notes WHERE " + large + " > body)",
		"result of a join's sum": "SELECT REPEAT('a', 12000000 * COUNT(*)) > 'b' FROM chat.notes a JOIN chat.notes b ON a.id = b.id",
	} {
		t.Run(name, func(t *testing.T) {
			b := liveMemoryBench(t)
			v := b.view(alice, sql, false)
			v.drain()
			b.Run(alice, "INSERT INTO chat.notes VALUES (1, 'a', '')")
			msgs, _, err := v.sub.Poll(t.Context(), 10)
			if err != nil || len(msgs) != 1 {
				t.Fatalf("got %d messages: %v", len(msgs), err)
			}
			if end, _ := msgs[0].(live.Ended); !strings.Contains(fmt.Sprint(end.Err), "limits.user.memory") {
				t.Fatalf("got %.200v", msgs[0])
			}
			b.expectNoMemoryInUse()
		})
	}
}

func TestEngine_compiledLiveQueriesAreCharged(t *testing.T) {
	t.Parallel()
	b := liveMemoryBench(t)
	var subs []*live.Subscription
	for i := 0; ; i++ {
		sql := fmt.Sprintf("SELECT id FROM chat.notes WHERE id = 1 AND title IN (%d%s)", i, strings.Repeat(", 'a'", 500))
		s, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: sql})
		if fault.Is(err, fault.SubscriptionLimit) && i > 0 {
			break
		}
		if err != nil || i == 100 {
			t.Fatalf("query %d: %v", i, err)
		}
		subs = append(subs, s)
	}
	b.view(alice, "SELECT * FROM chat.notes", false).check() // a small one is free
	for _, s := range subs {
		s.Close(live.Unsubscribed)
	}
	b.expectNoMemoryInUse()
}

func TestEngine_longNamesOfLiveResultsAreCharged(t *testing.T) {
	t.Parallel()
	b := liveMemoryBench(t)
	v := b.view(alice, "SELECT id, '"+strings.Repeat("n", 30_000)+"' IS NULL FROM chat.notes LIMIT 100", true)
	v.drain()
	b.Run(alice, "INSERT INTO chat.notes (id) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) SELECT i FROM n")
	var last live.Message
	for more := true; more; {
		msgs, again, err := v.sub.Poll(t.Context(), 10)
		if more = again; err != nil {
			t.Fatal(err)
		}
		if len(msgs) > 0 {
			last = msgs[len(msgs)-1]
		}
	}
	if end, _ := last.(live.Ended); !fault.Is(end.Err, fault.SubscriptionLimit) {
		t.Errorf("3 MB of names end with %T", last)
	}
	b.expectNoMemoryInUse()
}

// Subscribers who read the same large row wait for each other, instead of running out of memory.
// It is not parallel, because the server limits the wall time of evaluating one row.
func TestEngine_liveQueriesTakeTurnsAtLargeRows(t *testing.T) {
	b := liveMemoryBench(t)
	var viewers []*viewer
	for i := range 12 {
		sql := fmt.Sprintf("SELECT id FROM chat.notes WHERE body NOT LIKE '%%h_h_h_h_h_h_h_h_%d%%'", i)
		viewers = append(viewers, b.view(alice, sql+[]string{"", " LIMIT 5"}[i%2], i%2 == 1))
		viewers[i].drain()
	}
	b.Run(alice, "INSERT INTO chat.notes VALUES (1, '', CONCAT(REPEAT('h', 900000), 'xx0123456789'))")
	b.Run(alice, "INSERT INTO chat.notes VALUES (2, '', 'short')")
	var polls sync.WaitGroup
	for _, v := range viewers {
		polls.Go(func() {
			inserts := 0
			for more := true; more; {
				msgs, again, err := v.sub.Poll(t.Context(), 10)
				for _, m := range msgs {
					if _, ok := m.(live.Changed); !ok {
						t.Errorf("%s gets %+v", v.sql, m)
					}
				}
				inserts, more = inserts+len(msgs), again && err == nil
			}
			if inserts != 2 {
				t.Errorf("%s gets %d rows", v.sql, inserts)
			}
		})
	}
	polls.Wait()
}

// A live query that shows short columns of long rows keeps only those.
func TestEngine_liveQueriesDoNotKeepWholeRows(t *testing.T) {
	const rows, rowBytes = 60, 100_000
	for name, sql := range map[string]string{
		"events":    "SELECT id, title FROM chat.notes",
		"replay":    "SELECT id, title FROM chat.notes WHERE LOWER(title) <> ''",
		"window":    "SELECT id, title FROM chat.notes ORDER BY id LIMIT 100",
		"aggregate": "SELECT title, MAX(title), COUNT(*) FROM chat.notes GROUP BY title",
		"join":      "SELECT a.id, a.title FROM chat.notes a JOIN chat.notes b ON a.id = b.id",
	} {
		t.Run(name, func(t *testing.T) {
			b := liveMemoryBench(t)
			early := b.view(alice, sql, name == "window")
			early.drain()
			for i := range rows {
				b.Run(alice, fmt.Sprintf("INSERT INTO chat.notes VALUES (%d, 'title %d', REPEAT('x', %d))", i, i, rowBytes))
			}
			early.check()
			late := b.view(alice, sql, name == "window")
			late.check()
			freed := -testkit.HeapGrowth(func() {
				for _, v := range []*viewer{early, late} {
					v.sub.Close(live.Unsubscribed)
					*v = viewer{}
				}
			})
			if freed > rows*rowBytes/4 {
				t.Errorf("the subscriptions and their rows held %d KiB", freed>>10)
			}
		})
	}
}

// In a result without a key, a row is its own id.
func TestEngine_tracesDoNotKeepRows(t *testing.T) {
	b := liveMemoryBench(t)
	b.Run(alice, "INSERT INTO chat.notes VALUES (1, 'a', '')")
	v := b.view(alice, "SELECT DISTINCT REPEAT(title, 50000) FROM chat.notes", false)
	for i := range 32 {
		b.Run(alice, fmt.Sprintf("UPDATE chat.notes SET title = '%04d'", i))
		v.check()
	}
	v.events, v.rows, v.committed = nil, nil, nil
	if freed := -testkit.HeapGrowth(func() { v.sub.Close(live.Unsubscribed); *v = viewer{} }); freed > 2<<20 {
		t.Errorf("the subscription held %d KiB", freed>>10)
	}
}

func TestEngine_expensiveLiveQueriesShowInTheCosts(t *testing.T) {
	t.Parallel()
	b := liveMemoryBench(t)
	const cheap, expensive = "SELECT id FROM chat.notes WHERE title = 'a'", "SELECT id FROM chat.notes WHERE body LIKE '%x%'"
	viewers := []*viewer{b.view(alice, cheap, false), b.view(alice, expensive, false)}
	for i := range 5 {
		for _, v := range viewers {
			v.drain()
		}
		b.Run(alice, fmt.Sprintf("INSERT INTO chat.notes VALUES (%d, 'a', 'x')", i))
	}
	for _, v := range viewers {
		v.check()
	}
	res := b.Run(root, "SELECT statement LIKE '%LIKE%', rows_read FROM system.statement_stats WHERE source = 'live' ORDER BY 1")
	if got := strings.Join(texts(res.Rows), "; "); got != "false|0; true|5" {
		t.Errorf("the costs are %s", got)
	}
	for sql, want := range map[string]string{cheap: "once for all subscribers", expensive: "because it computes LIKE"} {
		if got := strings.Join(texts(b.Run(alice, "EXPLAIN LIVE "+sql).Rows), "\n"); !strings.Contains(got, want) {
			t.Errorf("EXPLAIN LIVE %s lacks %q:\n%s", sql, want, got)
		}
	}
}
