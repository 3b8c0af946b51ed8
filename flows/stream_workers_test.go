package flows_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

const mailNew = "INSERT INTO shop.mails (about, text) VALUES (NEW.id, 'x')"

// TestFlow_model writes rows while the flow is paused, replaced and restarted at random. Each row has
// each effect once, in its owner's order, by the version that there was when it was written.
func TestFlow_model(t *testing.T) { testModel(t, testkit.Seed(t), 200) }

func TestFlow_model_system(t *testing.T) {
	testkit.SkipIfShort(t)
	testModel(t, testkit.Seed(t), 600)
}

func testModel(t *testing.T, seed uint64, rows int) {
	t.Parallel()
	r := rand.New(rand.NewPCG(seed, 1))
	s := openShop(t, flows.Options{})
	version := 0
	define := func() {
		version++
		s.run(root, fmt.Sprintf("CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.orders DO ("+
			"INSERT INTO shop.mails (about, text) VALUES (NEW.id, 'a%d'); "+
			"INSERT INTO shop.sums VALUES (NEW.id, IF(NEW.n = 0, NULL, NEW.n)); "+
			"INSERT INTO shop.mails (about, text) VALUES (NEW.id, 'b%[1]d')) WITH (retries = 0)", version))
	}
	s.run(root, "DROP TABLE shop.sums")
	s.run(root, "CREATE TABLE shop.sums (id INT PRIMARY KEY, n INT NOT NULL)")
	define()
	want, failed := make(map[string][]string), 0
	for id := range rows {
		switch r.IntN(60) {
		case 0:
			define()
		case 1:
			s.restart()
		case 2:
			s.run(root, "ALTER FLOW shop.f PAUSE")
		case 3, 4, 5:
			s.run(root, "ALTER FLOW shop.f RESUME")
		}
		u, n := fmt.Sprint("u", r.IntN(4)), r.IntN(10)
		s.run(user(u), fmt.Sprintf("INSERT INTO shop.orders (id, n) VALUES (%d, %d)", id, n))
		if want[u] = append(want[u], fmt.Sprintf("%d|a%d", id, version)); n == 0 {
			failed++
		} else {
			want[u] = append(want[u], fmt.Sprintf("%d|b%d", id, version))
		}
	}
	s.run(root, "ALTER FLOW shop.f RESUME")
	s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY status ORDER BY status",
		fmt.Sprintf("completed|%d failed|%d", rows-failed, failed))
	for u, mails := range want {
		if got := s.text(user(u), "SELECT about, text FROM shop.mails ORDER BY id"); got != strings.Join(mails, " ") {
			t.Errorf("%s has\n%s\nand should have\n%s", u, got, strings.Join(mails, " "))
		}
	}
}

// TestFlow_modelWithRepairs also retries and cancels runs at random, in versions that have a condition,
// a loop and a failing step in random order. Each run has each effect once, or at most once if it was cancelled.
func TestFlow_modelWithRepairs(t *testing.T) { testRepairModel(t, testkit.Seed(t), 80) }

func TestFlow_modelWithRepairs_system(t *testing.T) {
	testkit.SkipIfShort(t)
	testRepairModel(t, testkit.Seed(t), 600)
}

func testRepairModel(t *testing.T, seed uint64, rows int) {
	t.Parallel()
	r := rand.New(rand.NewPCG(seed, 2))
	s := openShop(t, flows.Options{})
	s.fillSums(40)
	define := func(last bool) {
		fails := fmt.Sprint(r.IntN(3))
		steps := []string{"", "<'a'>", "WHEN NEW.n % 2 = 1 <'odd'>", "STEP nap WAIT '1ms'",
			"STEP gate WHEN NEW.id % 3 = " + fails + " FAIL"}
		body := []string{"<EACH.r.id>", "STEP inner_gate WHEN EACH.r.id = 2 AND NEW.id % 4 = " + fails + " FAIL"}
		if last {
			steps, body = steps[:4], body[:1]
		}
		r.Shuffle(len(body), func(i, j int) { body[i], body[j] = body[j], body[i] })
		steps[0] = "FOR EACH r IN (SELECT id FROM shop.sums WHERE NEW.n >= id ORDER BY id) DO (" + strings.Join(body, "; ") + ")"
		if !last { // the last version begins with the loop, so it can take over a run that is inside it
			r.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
		}
		s.define(strings.Join(steps, "; "))
	}
	// try runs a repair that may be refused, because of the run's state or of the order of the steps.
	try := func(sql string) bool {
		_, err := s.Query(t.Context(), root, sql)
		if err != nil && !fault.Is(err, fault.InvalidParameter) {
			t.Fatalf("%s: %v", sql, err)
		}
		return err == nil
	}
	define(false)
	sizes, orderOf, cancelled := make([]int, rows), make(map[string]int), make(map[int]bool)
	for id := range rows {
		switch r.IntN(30) {
		case 0, 1, 2:
			define(false)
		case 3:
			s.restart()
		case 4:
			s.run(root, "ALTER FLOW shop.f PAUSE")
		case 5, 6, 7, 8:
			s.run(root, "ALTER FLOW shop.f RESUME")
		case 9, 10:
			try("RETRY FLOW shop.f")
		case 11, 12, 13:
			try("RETRY FLOW shop.f CURRENT VERSION")
		case 14, 15, 16:
			if open := strings.Fields(s.text(root, "SELECT run_id FROM system.flow_runs WHERE status <> 'completed'")); len(open) > 0 {
				if run := open[r.IntN(len(open))]; try("CANCEL FLOW RUN '" + run + "'") {
					cancelled[orderOf[run[strings.IndexByte(run, '-')+1:]]] = true
				}
			}
		}
		if sizes[id] = r.IntN(4); r.IntN(15) == 0 {
			sizes[id] = 35 // more than one page
		}
		u := fmt.Sprint("u", id%5)
		s.run(user(u), fmt.Sprintf("INSERT INTO shop.orders (id, n) VALUES (%d, %d)", id, sizes[id]))
		shard := keyspace.ShardOf(ident.UserID(u), s.Flows().(*flows.Service).DB.Shards())
		orderOf[fmt.Sprintf("%d-%s", shard, s.text(user(u), "SELECT MAX(_seq) FROM shop.orders"))] = id
	}
	define(true)
	s.run(root, "ALTER FLOW shop.f RESUME")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE ended_at IS NOT NULL", fmt.Sprint(rows))
	s.run(root, "RETRY FLOW shop.f CURRENT VERSION")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'", fmt.Sprint(rows-len(cancelled)))
	for id, n := range sizes {
		want := []string{"a", "odd"}[:1+n%2]
		for i := range n {
			want = append(want, fmt.Sprint(i+1))
		}
		got := strings.Fields(s.text(user(fmt.Sprint("u", id%5)), fmt.Sprint("SELECT text FROM shop.mails WHERE about = ", id)))
		if cancelled[id] {
			want = slices.DeleteFunc(want, func(effect string) bool { return !slices.Contains(got, effect) })
		}
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("order %d has the effects %v, want %v", id, got, want)
		}
	}
}

// TestFlow_deadLetterReadAgain restarts before the cursor has passed a run that failed. The run stays
// a dead letter, and the flow goes on.
func TestFlow_deadLetterReadAgain(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "INSERT INTO shop.sums VALUES (1, 0)")
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (INSERT INTO shop.sums VALUES (NEW.id, 1)) "+
		"WITH (retries = 0)")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1), (2)")
	const states = "SELECT status FROM system.flow_runs ORDER BY run_id"
	s.eventually(root, states, "failed completed")
	s.run(root, "DELETE FROM shop.sums WHERE id = 1")
	s.restart()
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (3)")
	s.eventually(root, states, "failed completed completed")
	s.eventually(root, "SELECT id FROM shop.sums ORDER BY id", "2 3")
}

// TestFlow_waitingRuns has PAUSE hold the runs that wait, and DROP FLOW end them.
func TestFlow_waitingRuns(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	for _, name := range []string{"dropped", "paused", "witness"} {
		wait := map[bool]string{true: "61m", false: "1h"}[name == "witness"]
		s.run(root, fmt.Sprintf("CREATE FLOW shop.%s ON INSERT OF shop.orders DO (WAIT '%s'; "+
			"INSERT INTO shop.mails (text) VALUES ('%[1]s'); WAIT '1s'; SELECT 1)", name, wait))
	}
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'waiting'", "3")
	s.run(root, "DROP FLOW shop.dropped")
	s.run(root, "CREATE FLOW shop.dropped ON DELETE OF shop.orders DO (SELECT 1; "+mailNew+")")
	s.run(root, "ALTER FLOW shop.paused PAUSE")
	s.pass(2 * time.Hour)
	s.runWhere("flow = 'shop.witness' AND status = 'completed'")
	s.eventually(user("alice"), "SELECT text FROM shop.mails", "witness")
	s.explains(s.runWhere("flow = 'shop.paused'"), "step 1 has been waiting since TIME and the flow is "+
		"paused; ALTER FLOW shop.paused RESUME continues it")
	s.restart()
	s.run(root, "ALTER FLOW shop.paused RESUME")
	s.runWhere("flow = 'shop.paused' AND status = 'completed'")
	s.eventually(user("alice"), "SELECT text FROM shop.mails ORDER BY id", "witness paused")
}

// TestFlow_concurrency has as many runs at work as the flow allows, for one owner and for all.
func TestFlow_concurrency(t *testing.T) {
	t.Parallel()
	hold := make(chan struct{})
	url, host := receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-hold:
		case <-r.Context().Done():
		}
	})
	s := openShop(t, flows.Options{Hosts: []string{host}})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (HTTP GET '"+url+"') "+
		"WITH (concurrency = 3, owner_concurrency = 2)")
	const states = "SELECT owner_id, status, COUNT(*) FROM system.flow_runs GROUP BY 1, 2 ORDER BY 1, 2"
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1), (2), (3)")
	s.eventually(root, states, "alice|queued|1 alice|running|2")
	s.run(user("bob"), "INSERT INTO shop.orders (id) VALUES (1), (2)")
	s.eventually(root, states, "alice|queued|1 alice|running|2 bob|queued|1 bob|running|1")
	first := s.runWhere("owner_id = 'alice' ORDER BY run_id")
	s.explains(first, "step 1 has been running since TIME; each attempt times out after 30s")
	s.explains(s.runWhere("owner_id = 'alice' AND status = 'queued'"),
		"step 1 has been waiting since TIME for run '"+first+"' of the same owner to finish or start waiting")
	s.explains(s.runWhere("owner_id = 'bob' AND status = 'queued'"),
		"step 1 has been waiting since TIME for other runs to finish; the flow's concurrency is 3")
	close(hold)
	s.eventually(root, states, "alice|completed|3 bob|completed|2")
}

// TestFlow_explain says what each kind of step waits for, and what ends the wait.
func TestFlow_explain(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.inner ON RUN DO (WAIT '1h')")
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (STEP nap WAIT '1h'; "+
		"STEP paid WAIT UNTIL SELECT 1\n FROM shop.orders WHERE state = 'paid'; "+
		"STEP never WAIT UNTIL SELECT 1 FROM shop.sums TIMEOUT '1h'; STEP other RUN FLOW inner; "+
		"STEP bad INSERT INTO shop.orders (id) VALUES (NEW.id)) WITH (retries = 1, backoff = '10m')")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	id := s.runWhere("flow = 'shop.f'")
	s.explains(id, "step nap has been waiting since TIME until TIME")
	s.pass(time.Hour)
	s.explains(id, "step paid has been waiting since TIME for a row from SELECT 1 FROM shop.orders "+
		"WHERE state = 'paid'; it has no timeout")
	s.run(user("alice"), "UPDATE shop.orders SET state = 'paid'")
	s.explains(id, "step never has been waiting since TIME for a row from SELECT 1 FROM shop.sums; "+
		"it times out and continues at TIME")
	s.pass(time.Hour)
	s.explains(id, "step other has been waiting since TIME for run '"+
		s.runWhere("flow = 'shop.inner' AND status = 'waiting'")+"' of shop.inner to finish")
	s.pass(time.Hour)
	s.runWhere("status = 'retrying'")
	if got := s.text(root, "EXPLAIN FLOW RUN '"+id+"'"); !strings.Contains(got, "step bad has been failing") ||
		!strings.Contains(got, "(attempts: 1 of 2)") || !strings.Contains(got, "has a row with") {
		t.Errorf("a run that is retried: %s", got)
	}
	s.refuses(user("alice"), "EXPLAIN FLOW RUN '"+id+"'", fault.NotFound)
	s.refuses(root, "EXPLAIN FLOW RUN '1-9999-1'", fault.InvalidParameter)
}

// TestFlow_obstacles shows why a flow has no runs, or a change has none that could begin.
func TestFlow_obstacles(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders WHEN NEW.n > 0 DO ("+mailNew+")")
	s.run(root, "ALTER TABLE shop.orders DROP COLUMN n")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.run(root, "RETRY FLOW RUN '"+s.runWhere("status = 'failed' AND error LIKE 'the WHEN condition failed%'")+"'")
	s.eventually(user("alice"), "SELECT about FROM shop.mails", "1")
	s.run(root, "DROP TABLE shop.orders")
	s.eventually(root, "SELECT status, message FROM system.flows WHERE name = 'shop.f'",
		"stopped|table shop.orders does not exist, or root is not allowed to read it")
	if app, _ := s.Flows().(*flows.Service).FlowStats(); app.Stopped != 1 {
		t.Errorf("%d flows count as stopped, want 1", app.Stopped)
	}
}

// TestFlow_listsRareRuns finds a dead letter, and the run of a quiet flow, among many that completed.
// The system tables show the last 1,000 completed runs of a shard, and 10,000 others.
func TestFlow_listsRareRuns(t *testing.T) { testListsRareRuns(t, 1100) }

func TestFlow_listsRareRuns_system(t *testing.T) { testListsRareRuns(t, 10_500) }

func testListsRareRuns(t *testing.T, runs int) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.busy ON INSERT OF shop.orders WHEN NEW.id > 0 DO (SELECT 1)")
	s.run(root, "CREATE FLOW shop.quiet ON INSERT OF shop.orders WHEN NEW.id = 0 DO (SELECT 1)")
	s.run(root, "CREATE FLOW shop.bad ON INSERT OF shop.orders WHEN NEW.id = 0 DO (DELETE FROM shop.none) "+
		"WITH (retries = 0)")
	rows := make([]string, runs)
	for i := range rows {
		rows[i] = fmt.Sprintf("(%d)", i)
	}
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES "+strings.Join(rows, ", "))
	last := s.text(user("alice"), "SELECT MAX(_seq) FROM shop.orders")
	s.runWhere("status = 'completed' AND run_id LIKE '%-" + last + "'")
	s.eventually(root, "SELECT flow FROM system.flow_dead_letters", "shop.bad")
	if got := s.run(root, "SHOW FLOW RUNS FOR shop.quiet").Rows; len(got) != 1 {
		t.Errorf("the quiet flow shows %d runs", len(got))
	}
}

// TestFlow_createdAtOnce gives each of several flows that are made at the same time its runs.
func TestFlow_createdAtOnce(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	var wg sync.WaitGroup
	for i := range 16 {
		wg.Go(func() {
			sql := fmt.Sprintf("CREATE FLOW shop.f%d ON INSERT OF shop.orders DO (%s)", i, mailNew)
			if _, err := s.Query(t.Context(), root, sql); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.eventually(user("alice"), "SELECT COUNT(*) FROM shop.mails", "16")
}

// TestFlow_lease has another node take the lease of a shard. What the former holder writes about a run
// is refused: the run is completed only under a new lease, and has its effect once.
func TestFlow_lease(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+mailNew+")")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	const completed = "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'"
	s.eventually(root, completed, "1")
	service := s.Flows().(*flows.Service)
	shard := service.On(keyspace.ShardOf("alice", service.DB.Shards()))
	type lease struct{ Node, Term int }
	holder := func() (l lease, seq clock.Seq) {
		seq, err := shard.Get(catalog.KeptCursors, "lease", &l)
		if err != nil {
			t.Fatal(err)
		}
		return l, seq
	}
	own, seq := holder()
	if err := shard.Put(t.Context(), catalog.KeptCursors, "lease", lease{7, 2}, seq); err != nil {
		t.Fatal(err)
	}
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (2)")
	s.eventually(root, completed, "2")
	if now, _ := holder(); now != own {
		t.Errorf("the run was completed while %v had the lease", now)
	}
	s.eventually(user("alice"), "SELECT about FROM shop.mails ORDER BY id", "1 2")
}

// TestFlow_rights follows no more rows than the creator may read now, or could when the flow was made.
func TestFlow_rights(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(user("alice"), "CREATE FLOW shop.own ON INSERT OF shop.orders DO ("+mailNew+")")
	s.refuses(user("alice"), "ALTER FLOW shop.own SET (schedule = '@every 1s')", fault.InvalidParameter)
	s.refuses(engine.Identity{Caller: "nobody", Role: ident.RoleDBA},
		"CREATE FLOW shop.g ON RUN DO (SELECT 1)", fault.UserNotFound)
	s.run(root, "ALTER USER 'alice' SET ROLE service")
	s.run(root, "ALTER USER 'bob' SET ROLE service")
	s.run(engine.Identity{Caller: "bob", Role: ident.RoleService},
		"CREATE FLOW shop.shared ON INSERT OF shop.sums DO ("+mailNew+")")
	s.run(root, "ALTER TABLE shop.sums SET (ACCESS = 'private')")
	s.run(root, "CREATE FLOW shop.witness ON INSERT OF shop.sums DO (WAIT '100ms')")
	s.run(root, "INSERT INTO shop.carol.orders (id) VALUES (1)")
	s.run(root, "INSERT INTO shop.alice.orders (id) VALUES (2)")
	s.run(root, "INSERT INTO shop.sums VALUES (3, 3)")
	s.eventually(root, "SELECT flow, owner_id, status FROM system.flow_runs ORDER BY flow",
		"shop.own|alice|completed shop.witness||completed")
}

// TestFlow_manyOfOneUser bounds the flows that a user has.
func TestFlow_manyOfOneUser(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	const create = "CREATE FLOW shop.f%d ON RUN DO (SELECT 1)"
	for i := range 100 {
		s.run(user("alice"), fmt.Sprintf(create, i))
	}
	s.refuses(user("alice"), fmt.Sprintf(create, 100), fault.PermissionDenied)
	s.run(user("bob"), fmt.Sprintf(create, 100))
}

// TestFlow_refusesOptions that would have no effect.
func TestFlow_refusesOptions(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON RUN DO (SELECT 1)")
	for sql, want := range map[string]fault.Code{
		"CREATE FLOW shop.g ON RUN WHEN EVENT.seq > 0 DO (SELECT 1)":                 fault.InvalidSQL,
		"CREATE FLOW shop.g ON RUN DO (SELECT 1) WITH (schedule = '@daily')":         fault.InvalidSQL,
		"CREATE FLOW shop.g ON RUN DO (SELECT 1) WITH (overlap = 'skip')":            fault.InvalidParameter,
		"CREATE FLOW shop.g ON SCHEDULE '@daily' DO (SELECT 1) WITH (overlap = 'x')": fault.InvalidParameter,
		"ALTER FLOW shop.f SET (start = 'earliest')":                                 fault.InvalidParameter,
		"REPLAY FLOW shop.f FROM 'earliest'":                                         fault.InvalidParameter,
	} {
		s.refuses(root, sql, want)
	}
}

// TestFlow_redirects follows a redirect to an allowed host only, with the body and without the step's
// headers.
func TestFlow_redirects(t *testing.T) {
	t.Parallel()
	echo := func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s %d [%s]", r.Method, r.ContentLength, r.Header.Get("X-Key"))
	}
	allowed, second := receiver(t, echo)
	forbidden, _ := receiver(t, func(http.ResponseWriter, *http.Request) { t.Error("a forbidden host was called") })
	url, first := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/near":
			http.Redirect(w, r, "/echo", http.StatusTemporaryRedirect)
		case "/far":
			http.Redirect(w, r, allowed, http.StatusTemporaryRedirect)
		case "/forbidden":
			http.Redirect(w, r, forbidden, http.StatusTemporaryRedirect)
		case "/get":
			http.Redirect(w, r, "/echo", http.StatusFound)
		default:
			echo(w, r)
		}
	})
	s := openShop(t, flows.Options{Hosts: []string{first, second}})
	for _, path := range []string{"near", "far", "forbidden", "get"} {
		s.run(root, fmt.Sprintf("CREATE FLOW shop.%s ON RUN DO (STEP a HTTP POST '%s/%[1]s' HEADERS (x_key = 'k') "+
			"BODY 'abc'; INSERT INTO shop.mails (text) VALUES (STEP.a.body)) WITH (retries = 0)", path, url))
		s.run(root, "RUN FLOW shop."+path)
	}
	s.eventually(root, "SELECT flow, status FROM system.flow_runs ORDER BY flow",
		"shop.far|completed shop.forbidden|failed shop.get|failed shop.near|completed")
	s.eventually(root, "SELECT text FROM shop.mails ORDER BY text", "POST 3 [] POST 3 [k]")
}

// TestFlow_group answers in the group of the row, as the creator or as the member that AS USER names.
func TestFlow_group(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "ALTER TABLE shop.mails SET (AUTHOR = 'text')")
	s.run(root, "CREATE GROUP 'room'")
	s.run(root, "ALTER GROUP 'room' ADD MEMBER 'alice'")
	s.run(root, "ALTER GROUP 'room' ADD MEMBER 'bob'")
	for name, as := range map[string]string{"creator": "", "member": "AS USER 'bob'", "stranger": "AS USER 'eve'"} {
		s.run(root, "CREATE FLOW shop."+name+" ON INSERT OF shop.orders "+as+
			" DO (INSERT INTO shop.mails (about) VALUES (NEW.id)) WITH (retries = 0)")
	}
	s.run(user("alice"), "INSERT INTO shop.room.orders (id) VALUES (1)")
	s.eventually(root, "SELECT flow, status FROM system.flow_runs ORDER BY flow",
		"shop.creator|completed shop.member|completed shop.stranger|failed")
	s.eventually(user("alice"), "SELECT text FROM shop.room.mails ORDER BY text", "bob root")
}
