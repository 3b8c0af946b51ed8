package flows_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
)

// heldCalls is a service that answers no call before it is released.
type heldCalls struct {
	url      string
	released chan struct{}

	mu  sync.Mutex
	ids map[string]map[string]bool // the webhook-ids of each body
}

func (h *heldCalls) bodies() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ids)
}

// wantOneIDEach checks that n calls were made, each with its own id in all attempts.
func (h *heldCalls) wantOneIDEach(t *testing.T, n int) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	all := make(map[string]bool)
	for body, ids := range h.ids {
		if len(ids) != 1 {
			t.Errorf("the call for %s had the ids %v", body, ids)
		}
		for id := range ids {
			all[id] = true
		}
	}
	if len(all) != n || len(h.ids) != n {
		t.Errorf("%d calls had %d ids, want %d", len(h.ids), len(all), n)
	}
}

// openShopToSplit opens a shop with one shard of users.
func openShopToSplit(t *testing.T) (*shop, *heldCalls) {
	h := &heldCalls{released: make(chan struct{}), ids: make(map[string]map[string]bool)}
	var host string
	h.url, host = receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		h.mu.Lock()
		if h.ids[string(body)] == nil {
			h.ids[string(body)] = make(map[string]bool)
		}
		h.ids[string(body)][r.Header.Get("webhook-id")] = true
		h.mu.Unlock()
		select {
		case <-h.released:
		case <-r.Context().Done():
		}
	})
	s := &shop{server: &server{t: t}, dir: t.TempDir(), opts: flows.Options{Hosts: []string{host}},
		base: engine.Options{Shards: 1, SyncInterval: time.Second}, began: time.Now()}
	s.open()
	s.schema()
	s.run(root, createLog)
	return s, h
}

func (s *server) split() {
	s.t.Helper()
	id := s.run(root, "CLUSTER SPLIT").Rows[0][0].Str()
	if end := s.text(root, "WAIT FOR JOB '"+id+"'"); !strings.Contains(end, "|completed|") {
		s.t.Fatalf("CLUSTER SPLIT: %s", end)
	}
}

const splitOwners = 16

func (s *server) orderForAll(id int) {
	s.t.Helper()
	for i := range splitOwners {
		s.run(root, fmt.Sprintf("INSERT INTO shop.u%d.orders (id) VALUES (%d)", i, id))
	}
}

func (s *server) wantStates(flow, want string) {
	s.t.Helper()
	s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs WHERE flow = 'shop."+flow+
		"' GROUP BY status ORDER BY status", want)
}

// Runs that exist only in memory are repeated in the new shards, with the ids that they had.
func TestSplit_runsKeepTheirIDs(t *testing.T) {
	t.Parallel()
	s, calls := openShopToSplit(t)
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+logs("NEW.id")+"; HTTP POST '"+calls.url+
		"' BODY CONCAT(EVENT.owner, '/', NEW.id)) WITH (concurrency = 64, owner_concurrency = 4, timeout = '10m')")
	s.run(root, "CREATE FLOW shop.paused ON INSERT OF shop.orders DO (INSERT INTO shop.mails (about) VALUES (NEW.id));"+
		"ALTER FLOW shop.paused PAUSE")
	for id := 1; id <= 3; id++ {
		s.orderForAll(id)
		s.await("the calls", func() bool { return calls.bodies() == id*splitOwners })
		if id < 3 {
			s.split()
		}
	}
	s.restart()
	close(calls.released)
	s.run(root, "ALTER FLOW shop.paused RESUME")
	s.wantStates("f", "completed|48")
	s.wantStates("paused", "completed|48")
	calls.wantOneIDEach(t, 48)
	s.eventually(root, countLog, "48|16")
	for i := range splitOwners {
		s.eventually(root, fmt.Sprintf("SELECT about FROM shop.u%d.mails ORDER BY id", i), "1 2 3")
	}
	s.run(root, "REPLAY FLOW shop.f FROM 'earliest'")
	s.eventually(root, "SELECT COUNT(*), COUNT(DISTINCT run_id) FROM system.flow_runs WHERE status = 'completed'", "144|144")
	s.eventually(root, countLog, "96|16")
}

func TestSplit_storedRunsMove(t *testing.T) {
	t.Parallel()
	s, _ := openShopToSplit(t)
	for i := range 40 {
		s.run(root, fmt.Sprintf("INSERT INTO shop.sums VALUES (%d, 0)", i))
	}
	s.run(root, `CREATE USER 'u1' WITH PASSWORD 'a password'; CREATE USER 'u2' WITH PASSWORD 'a password';
		CREATE USER 'u3' WITH PASSWORD 'a password'; CREATE USER 'u4' WITH PASSWORD 'a password';
		CREATE FLOW shop.child ON RUN DO (WAIT '1h'; INSERT INTO shop.mails (text) VALUES ('child'));
		CREATE FLOW shop.parent ON INSERT OF shop.orders DO (RUN FLOW shop.child);
		CREATE FLOW shop.loops ON INSERT OF shop.orders DO (FOR EACH r IN (SELECT id FROM shop.sums ORDER BY id) DO (
			WHEN EACH.r.id = 0 WAIT '1h'; WHEN EACH.r.id = 39 INSERT INTO shop.mails (text) VALUES ('loop')));
		CREATE FLOW shop.fails ON INSERT OF shop.orders DO (UPDATE shop.late SET n = 1) WITH (retries = 0)`)
	s.orderForAll(1)
	wantAll := func(n int) {
		for _, flow := range []string{"child", "parent", "loops"} {
			s.wantStates(flow, fmt.Sprint("waiting|", n))
		}
		s.wantStates("fails", fmt.Sprint("failed|", n))
		s.await("the metrics", func() bool {
			stats, _ := s.Flows().(*flows.Service).FlowStats()
			return stats.DeadLetters == int64(n) && stats.Waiting == int64(3*n)
		})
	}
	wantAll(16)
	s.split()
	s.split()
	wantAll(16)

	runOf := func(flow string, owner int) string {
		return s.runWhere(fmt.Sprintf("flow = 'shop.%s' AND owner_id = 'u%d'", flow, owner))
	}
	for i := 1; i <= 4; i++ {
		id := runOf("fails", i)
		s.run(root, fmt.Sprintf("ERASE USER 'u%d'", i))
		s.eventually(root, "SELECT COUNT(*) FROM system.erasures WHERE status = 'completed'", fmt.Sprint(i))
		s.refuses(root, "EXPLAIN FLOW RUN '"+id+"'", fault.NotFound)
	}
	s.run(root, "CREATE TABLE shop.late (n INT PRIMARY KEY)")
	for i := 5; i <= 10; i++ {
		if line := s.text(root, "EXPLAIN FLOW RUN '"+runOf("parent", i)+"'"); !strings.Contains(line, runOf("child", i)) {
			t.Errorf("the parent of u%d does not name its child: %s", i, line)
		}
		s.run(root, "CANCEL FLOW RUN '"+runOf("parent", i)+"'")
		s.run(root, "RETRY FLOW RUN '"+runOf("fails", i)+"'")
	}
	s.wantStates("fails", "completed|6 failed|6")
	s.run(root, "RETRY FLOW shop.fails")
	s.pass(61 * time.Minute)
	s.wantStates("fails", "completed|12")
	s.wantStates("loops", "completed|12")
	s.wantStates("parent", "cancelled|6 completed|6")
	s.wantStates("child", "cancelled|6 completed|6")
	s.eventually(root, "SELECT text, COUNT(*) FROM shop.*.mails GROUP BY text ORDER BY text", "child|6 loop|12")
}

// The runs of ON ACTION 'flow' have no owner and stay, although their changes move.
func TestSplit_actionsOfMovedRuns(t *testing.T) {
	t.Parallel()
	s, calls := openShopToSplit(t)
	// A call that does not end keeps the cursor of shop.waits before all its other runs.
	s.run(root, `CREATE FLOW shop.first ON DELETE OF shop.orders DO (SELECT 1);
		CREATE FLOW shop.fails ON INSERT OF shop.orders WHEN NEW.id > 0 DO (UPDATE shop.late SET n = 1) WITH (retries = 0);
		CREATE FLOW shop.waits ON ACTION 'flow' DO (STEP c WHEN EVENT.object = 'shop.first' HTTP POST '`+calls.url+`'; WAIT '1h')
			WITH (owner_concurrency = 4, timeout = '10m');
		CREATE FLOW shop.paused ON ACTION 'flow' WHEN EVENT.object = 'shop.fails' DO (
			INSERT INTO shop.log (who, what) VALUES (EVENT.detail, EVENT.outcome));
		ALTER FLOW shop.paused PAUSE; INSERT INTO shop.alice.orders (id) VALUES (0); DELETE FROM shop.alice.orders`)
	s.await("the call", func() bool { return calls.bodies() == 1 })
	s.orderForAll(1)
	s.wantStates("fails", "failed|16")
	s.run(root, "CREATE TABLE shop.late (n INT PRIMARY KEY); RETRY FLOW shop.fails")
	s.wantStates("waits", "running|1 waiting|32")
	s.split()
	s.split()
	close(calls.released)
	s.run(root, "ALTER FLOW shop.paused RESUME")
	s.eventually(root, "SELECT what, COUNT(*), COUNT(DISTINCT who) FROM shop.log GROUP BY what ORDER BY what",
		"completed|16|16 failed|16|16")
	s.orderForAll(2) // every shard has read past the old changes once these have their runs
	s.wantStates("paused", "completed|48")
	s.wantStates("waits", "waiting|49")
}

// It is not parallel, because a full batch needs much processor time under the race detector.
func TestSplit_duringARound(t *testing.T) {
	const owners = 600 // more than a batch
	s, calls := openShopToSplit(t)
	s.addOwners(owners)
	s.run(root, "CREATE FLOW shop.f ON SCHEDULE '0 * * * *' FOR EACH USER IN shop.orders DO ("+logs("''")+
		"; HTTP POST '"+calls.url+"' BODY EVENT.owner; WAIT '8h') WITH (overlap = 'skip', timeout = '10m')")
	s.pass(time.Hour)
	s.await("the first batch", func() bool { return calls.bodies() > 0 })
	s.run(root, "ALTER FLOW shop.f PAUSE")
	s.split()
	s.split()
	close(calls.released)
	s.run(root, "ALTER FLOW shop.f RESUME")
	s.wantStates("f", fmt.Sprint("completed|1 waiting|", owners))
	s.split()
	s.pass(time.Hour)
	s.eventually(root, "SELECT JSON_EXTRACT(output, '$.runs'), JSON_EXTRACT(output, '$.skipped') "+
		"FROM system.flow_steps WHERE step = 'round' ORDER BY run_id", fmt.Sprintf(`"%d"|"0" "0"|"%[1]d"`, owners))
	s.eventually(root, countLog, fmt.Sprintf("%d|%[1]d", owners))
	calls.wantOneIDEach(t, owners)
}

// Runs that are deleted after they were copied must not come back in the new shard.
func TestSplit_runsEndDuringTheCopy(t *testing.T) {
	t.Parallel()
	s, _ := openShopToSplit(t)
	s.run(root, `CREATE FLOW shop.f ON INSERT OF shop.orders DO (WAIT '1h');
		CREATE FLOW shop.paused ON INSERT OF shop.mails DO (SELECT 1); ALTER FLOW shop.paused PAUSE;
		INSERT INTO shop.alice.mails (about) VALUES (1)`)
	s.orderForAll(1)
	s.wantStates("f", "waiting|16")
	var statements sync.WaitGroup
	defer statements.Wait()
	// The split waits for the rewrite, which waits for the paused flow.
	statements.Go(func() { s.run(root, "ALTER TABLE shop.mails MODIFY about TEXT") })
	s.eventually(root, "SELECT COUNT(*) FROM system.jobs WHERE message LIKE 'waiting for flow%'", "1")
	statements.Go(s.split)
	s.eventually(root, "SELECT COUNT(*) FROM system.jobs WHERE message LIKE 'waiting for job%'", "1")
	for range splitOwners {
		s.run(root, "CANCEL FLOW RUN '"+s.runWhere("flow = 'shop.f' AND status = 'waiting'")+"'")
	}
	s.run(root, "ALTER FLOW shop.paused RESUME")
	statements.Wait()
	s.wantStates("f", "cancelled|16")
}

// Only the round's cursor remembers the owners whose runs have expired.
func TestSplit_roundKeepsItsCursor(t *testing.T) {
	t.Parallel()
	s, calls := openShopToSplit(t)
	s.orderForAll(1)
	s.run(root, "CREATE FLOW shop.f ON SCHEDULE '@yearly' FOR EACH USER IN shop.orders DO ("+
		"WHEN EVENT.owner = 'u0' HTTP POST '"+calls.url+"') WITH (timeout = '100h')")
	s.run(root, "RUN FLOW shop.f")
	const ofOthers = "SELECT COUNT(*) FROM system.flow_runs WHERE owner_id <> 'u0'"
	s.eventually(root, ofOthers+" AND status = 'completed'", "15")
	s.pass(25 * time.Hour)
	s.trim()
	s.split()
	close(calls.released)
	s.eventually(root, "SELECT JSON_UNQUOTE(JSON_EXTRACT(output, '$.runs')) FROM system.flow_steps WHERE step = 'round'", "16")
	s.eventually(root, ofOthers, "0")
}
