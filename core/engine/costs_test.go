package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/live"
)

const (
	statementCosts = "SELECT source, calls, errors, rows_read, rows_returned, rows_written FROM system.statement_stats WHERE statement = $1"
	userCosts      = "SELECT user_id, calls, rows_read FROM system.user_stats WHERE user_id <> 'root' ORDER BY user_id"
)

func TestCosts_requests(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Chat()
	b.Fill(alice, 0, 7)
	b.Fill(alice, 7, 3)
	b.Want(root, "2 10", "SELECT calls, rows_written FROM system.statement_stats WHERE statement = 'INSERT INTO chat.messages VALUES (...)'")
	b.Run(alice, "SELECT id FROM chat.messages WHERE content IN ('row 1', 'secret') -- secret")
	b.Run(root, "EXECUTE AS USER 'alice' (SELECT id FROM chat.messages WHERE content IN ($1, $2, $3))", "row 1", "row 2", "secret")
	const query = "SELECT id FROM chat.messages WHERE content IN (...)"
	b.Want(root, "request 2 0 20 3 0", statementCosts, query)
	b.Want(root, "true", "SELECT plan LIKE '%messages%' AND max_ms <= total_ms FROM system.statement_stats WHERE statement = $1", query)
	b.Fails(bob, fault.PermissionDenied, "EXECUTE AS USER 'alice' (SELECT 1)")
	b.Fails(bob, fault.PermissionDenied, "SELECT * FROM system.statement_stats")
	b.Want(root, "alice 4 20\nbob 2 0", userCosts)
	b.Want(bob, "bob 2 0", userCosts)
	b.Want(service, "", userCosts)

	b.Run(root, `SELECT id FROM chat."alice".messages; SELECT id FROM chat.alice.messages`)
	b.Want(root, "request 2 0 20 20 0", statementCosts, "SELECT id FROM chat.?.messages")
	for _, sql := range []string{
		"UPDATE chat.messages SET content = NULL WHERE content = 'row 9'",
		`SELECT id FROM chat.messages WHERE content = "secret"`, "DELETE FROM chat.messages WHERE content = secret",
		"SELECT 'it' s a secret 'too'", "CALL chat.secret(secret)", "DROP USER secret", "EXPLAIN SELECT secret",
	} {
		if _, err := b.DB.Query(t.Context(), alice, sql); err == nil {
			t.Errorf("%s succeeded", sql)
		}
	}
	b.Want(root, "request 1 1 10 0 0", statementCosts, "UPDATE chat.messages SET content = NULL WHERE content = ?")
	b.Want(root, "request 1 1 0 0 0", statementCosts, "DELETE (not planned)")
	all := b.Rows(root, "SELECT * FROM system.statement_stats")
	if strings.Contains(all, "secret") || strings.Contains(all, "alice") || strings.Contains(all, "row 9") {
		t.Errorf("values are listed:\n%s", all)
	}
}

func TestCosts_reusedID(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE USER 'alice' WITH API KEY")
	b.Run(alice, "SELECT 1")
	b.Want(root, "alice 1 0", userCosts)
	b.Run(root, "DROP USER 'alice'; CREATE USER 'alice' WITH API KEY")
	b.Want(root, "", userCosts)
}

func TestCosts_procedures(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, SlowStatements: time.Nanosecond})
	b.Chat()
	b.Fill(alice, 0, 10)
	b.Run(root, `CREATE PROCEDURE chat.edit(body TEXT) DO (
		UPDATE messages SET content = 'x' WHERE content = body; SELECT id FROM messages WHERE content <> 'x');
		GRANT EXECUTE ON PROCEDURE chat.edit TO user`)
	b.Run(alice, "CALL chat.edit('row 3')")
	b.Want(root, "request 1 0 20 9 1", statementCosts, "CALL chat.edit")
	b.Want(root, "chat 10 0 1\nchat 10 9 0", "SELECT namespace, rows_read, rows_returned, rows_written "+
		"FROM system.statement_stats WHERE source = 'procedure' AND plan IS NOT NULL ORDER BY 3")
	b.Want(root, "alice 2 20", userCosts)
	b.Want(alice, "alice 2 0", userCosts)
	const slowSteps = "SELECT COUNT(*) FROM system.slow_queries WHERE kind = 'PROCEDURE STEP' AND user_id = 'alice'"
	b.Want(root, "2", slowSteps)
	b.Want(alice, "0", slowSteps)
}

// pollUntilIdle returns the error with which a subscription has ended, if it has.
func pollUntilIdle(t *testing.T, s *live.Subscription) error {
	for {
		messages, more, err := s.Poll(t.Context(), 100)
		for _, m := range messages {
			if ended, ok := m.(live.Ended); ok {
				return ended.Err
			}
		}
		if err != nil || !more {
			return err
		}
	}
}

func TestCosts_liveQueries(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, sql, first, updated string }{
		{"each subscriber reads its rows", "SELECT id FROM chat.messages WHERE content > ?", "20 2", "20 2"},
		{"a window is shared", "SELECT id FROM chat.messages WHERE content > ? ORDER BY content LIMIT 5", "10 1", "11 2"},
		{"an aggregate is shared", "SELECT COUNT(*) FROM chat.messages WHERE content > ?", "10 1", "11 2"},
		{"a rerun is shared", "SELECT ROW_NUMBER() OVER () FROM chat.messages WHERE content > ?", "10 1", "21 3"},
		{"a join is updated in part", "SELECT a.id, b.content FROM chat.messages a JOIN chat.messages b " +
			"ON b.conversation = a.conversation AND b.id = a.id WHERE a.content > ?", "11 1", "15 3"}, // one part for each side
	} {
		t.Run(c.name, func(t *testing.T) {
			b := open(t, "", engine.Options{Storage: engine.Memory, SlowStatements: time.Nanosecond})
			b.Chat()
			b.Fill(alice, 0, 10)
			var subs []*live.Subscription
			for range 2 {
				s, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: strings.Replace(c.sql, "?", "'row 8'", 1)})
				if err != nil {
					t.Fatal(err)
				}
				subs = append(subs, s)
			}
			poll := func() bool {
				for _, s := range subs {
					if err := pollUntilIdle(t, s); err != nil {
						t.Fatal(err)
					}
				}
				return subs[0].Info().Delivered > 0 && subs[1].Info().Delivered > 0
			}
			const rows = "SELECT rows_read, rows_returned FROM system.statement_stats " +
				"WHERE source = 'live' AND errors = 0 AND CONCAT(statement, plan) NOT LIKE '%row 8%'"
			poll()
			b.Want(root, c.first, rows)
			b.Fill(alice, 90, 1)
			testkit.Eventually(t, "the change arrives", poll)
			b.Want(root, c.updated, rows)
			b.Want(alice, strings.Fields(c.updated)[0], "SELECT rows_read FROM system.user_stats")
			b.Want(alice, "alice", "SELECT DISTINCT user_id FROM system.slow_queries WHERE kind = 'LIVE QUERY'")
			if !strings.Contains(fmt.Sprint(b.DB.Spreads()), "LIVE QUERY") {
				t.Error("no histogram has the live query")
			}
		})
	}
}

func TestCosts_killLiveQueryAndStep(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, Live: live.Options{RerunTimeout: time.Hour}})
	b.Chat()
	b.Fill(alice, 0, 2000)
	const endless = "SELECT COUNT(*) FROM chat.messages a, chat.messages b, chat.messages c WHERE (a.id + b.id + c.id) % 7 = 3"
	b.Run(root, "CREATE PROCEDURE chat.endless() DO ("+endless+"); GRANT EXECUTE ON PROCEDURE chat.endless TO user")
	s, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: endless})
	if err != nil {
		t.Fatal(err)
	}
	for kind, work := range map[string]func() error{
		"LIVE QUERY": func() error { return pollUntilIdle(t, s) },
		"PROCEDURE STEP": func() error {
			_, err := b.DB.Query(t.Context(), alice, "CALL chat.endless()")
			return err
		},
	} {
		done, id := make(chan error, 1), ""
		go func() { done <- work() }()
		testkit.Eventually(t, kind+" is listed", func() bool {
			id = b.Rows(root, "SELECT id FROM system.processes WHERE user_id = 'alice' AND kind = $1", kind)
			return id != ""
		})
		b.Want(alice, "", "SELECT id FROM system.processes WHERE kind = 'PROCEDURE STEP'")
		b.Run(root, "KILL QUERY '"+id+"'")
		if err := <-done; !fault.Is(err, fault.QueryKilled) {
			t.Errorf("%s ended with %v", kind, err)
		}
	}
	b.Want(root, "live\nprocedure\nrequest", "SELECT source FROM system.statement_stats WHERE errors = 1 ORDER BY source")
}

func TestCosts_namedLockWait(t *testing.T) {
	f, a, b := twoSessions(t, engine.Options{})
	a.ok("1", "SELECT GET_LOCK('m', 0) AS holder")
	began := time.Now()
	b.ok("0", "SELECT GET_LOCK('m', 0.2) AS waiter")
	f.Want(root, "true", "SELECT total_ms <= $1 FROM system.statement_stats WHERE statement LIKE '%waiter'",
		time.Since(began).Milliseconds()+1-200)
}

func testClusterCostsCountOnce(t *testing.T) {
	ns := startNodes(t, 2)
	ns.must(1, root, `CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY);
		CREATE PROCEDURE app.put(n INT) DO (INSERT INTO t VALUES (n)); GRANT EXECUTE ON PROCEDURE app.put TO user`)
	for at := ident.NodeID(1); at <= 2; at++ {
		ns.must(at, alice, fmt.Sprintf("INSERT INTO app.t VALUES (%d); CALL app.put(1%[1]d)", at))
		ns.must(at, root, fmt.Sprintf("CREATE NAMESPACE n%d", at)) // one node forwards it
	}
	for at := ident.NodeID(1); at <= 2; at++ {
		ns.until(at, root, "SELECT SUM(calls) FROM system.user_stats WHERE user_id = 'alice'", "[4 ]")
		ns.until(at, root, "SELECT SUM(calls) FROM system.statement_stats WHERE statement = 'CREATE NAMESPACE'", "[3 ]")
		ns.until(at, root, "SELECT COUNT(DISTINCT node), SUM(errors) FROM system.statement_stats", "[2 0 ]")
	}
}

// BenchmarkMeterOverhead reports what the totals add to a read by key, in percent. It alternates
// short batches with and without them, and takes the median, which drift and pauses don't move.
func BenchmarkMeterOverhead(b *testing.B) {
	const reads = 50
	db := filled(b, 1000)
	batch := func() float64 {
		began := time.Now()
		for range reads {
			run(b, db, alice, "SELECT content FROM chat.messages WHERE conversation = ? AND id = ?", 3, 503)
		}
		return float64(time.Since(began)) / reads
	}
	var plain, added []float64
	for b.Loop() {
		with := batch()
		db.WithoutMeter(func() {
			without := batch()
			plain, added = append(plain, without), append(added, with-without)
		})
	}
	slices.Sort(plain)
	slices.Sort(added)
	middle := len(plain) / 2
	b.ReportMetric(plain[middle], "ns/op")
	b.ReportMetric(added[middle], "added-ns/op")
	b.ReportMetric(100*added[middle]/plain[middle], "%overhead")
}
