package flows_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/replica"
	statements "github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// openShopOn is openShop with an engine whose services for flows are changed by wrap.
func openShopOn(t *testing.T, limits engine.Options, wrap func(*engine.Host)) *shop {
	t.Helper()
	s := &shop{server: &server{t: t}, dir: t.TempDir(), began: time.Now(), base: limits}
	s.base.Flows = func(ctx context.Context, h engine.Host) (statements.Flows, error) {
		wrap(&h)
		return flows.Open(s.opts)(ctx, h)
	}
	s.open()
	s.schema()
	return s
}

// hookedLog calls before with each command that flows and topics propose for their own tables.
type hookedLog struct {
	replica.Log
	before func(context.Context, *command.Command) error
}

func (l hookedLog) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	if err := l.before(ctx, c); err != nil {
		return apply.Outcome{}, err
	}
	return l.Log.Propose(ctx, c)
}

// stopAfter returns a shop whose flows hang once, after the nth statement that contains text has taken
// effect. The returned function waits for that and restarts the server.
func stopAfter(t *testing.T, text string, nth int32) (s *shop, restart func()) {
	var seen atomic.Int32
	var stopped atomic.Bool
	s = openShopOn(t, engine.Options{}, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			err := run(ctx, id, req, sink)
			if strings.Contains(req.SQL, text) && seen.Add(1) == nth {
				stopped.Store(true)
				<-ctx.Done()
				return ctx.Err()
			}
			return err
		}
		// Until then, nothing that is stored in the background becomes durable.
		h.Tables = h.Tables.Over(hookedLog{h.Log, func(ctx context.Context, c *command.Command) error {
			for _, w := range c.Writes {
				doc := string(w.Payload)
				if !stopped.Load() && (strings.Contains(doc, `"state":"waiting"`) || strings.Contains(doc, `"state":"completed"`)) {
					<-ctx.Done()
					return ctx.Err()
				}
			}
			return nil
		}})
	})
	return s, func() {
		s.await("the flow to reach "+text, stopped.Load)
		s.restart()
	}
}

// TestFlow_readIsStoredBeforeWrite restarts between a write and the step that uses an earlier result.
func TestFlow_readIsStoredBeforeWrite(t *testing.T) {
	t.Parallel()
	const use = "; INSERT INTO shop.mails (text) VALUES (COALESCE(STEP.had.v, 'none'))"
	for name, c := range map[string]struct{ steps, stop, want string }{
		"a row": {"STEP had SELECT n AS v FROM shop.sums WHERE id = 1; UPDATE shop.sums SET n = 0", "UPDATE", "100"},
		"no row": {"STEP had SELECT n AS v FROM shop.sums WHERE id = 2; INSERT INTO shop.sums VALUES (2, 5)",
			"INTO shop.sums", "none"},
		"a row before other reads": {"STEP had WITH s AS (SELECT n FROM shop.sums) SELECT n AS v FROM s; SELECT 1; " +
			"DELETE FROM shop.sums", "DELETE", "100"},
		"JSON that a write returned": {"STEP doc UPDATE shop.sums SET n = 1 RETURNING CAST('null' AS JSON) AS a, " +
			`CAST('"<"' AS JSON) AS b; STEP had SELECT CONCAT(JSON_TYPE(STEP.doc.a), STEP.doc.b) AS v`, "UPDATE", `NULL"<"`},
		"the first of many returned rows": {"STEP had INSERT INTO shop.sums VALUES (7, 0), (8, 0), (9, 0) " +
			"RETURNING id AS v, REPEAT('x', 30000) AS filler", "INTO shop.sums", "7"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, restart := stopAfter(t, c.stop, 1)
			s.run(root, "INSERT INTO shop.sums VALUES (1, 100)")
			s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+c.steps+use+")")
			s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
			restart()
			s.eventually(user("alice"), "SELECT text FROM shop.mails", c.want)
		})
	}
}

// TestFlow_readIsStoredBeforeNextRun restarts when a run waits and the owner's next run has written.
func TestFlow_readIsStoredBeforeNextRun(t *testing.T) {
	t.Parallel()
	s, restart := stopAfter(t, "UPDATE", 2)
	s.run(root, "INSERT INTO shop.sums VALUES (1, 0)")
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (UPDATE shop.sums SET n = n + 1; "+
		"STEP had SELECT n FROM shop.sums; WAIT '1h'; INSERT INTO shop.mails (about, text) VALUES (NEW.id, STEP.had.n))")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1), (2)")
	restart()
	s.eventually(root, "SELECT status FROM system.flow_runs", "waiting waiting")
	s.pass(time.Hour)
	s.eventually(user("alice"), "SELECT about, text FROM shop.mails ORDER BY about", "1|1 2|2")
}

// TestFlow_lostReturnedRow fails a step rather than give it NULL for a value that is gone.
func TestFlow_lostReturnedRow(t *testing.T) {
	t.Parallel()
	s, restart := stopAfter(t, "INTO shop.sums", 1)
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (STEP had INSERT INTO shop.sums VALUES (1, 1) "+
		"RETURNING REPEAT('x', 70000) AS v; INSERT INTO shop.mails (text) VALUES (STEP.had.v))")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	restart()
	s.runWhere("status = 'failed' AND step = '2' AND error LIKE '%RETURNING rows were over%'")
}

// TestFlow_writesAloneAreStoredOnce counts the documents that runs without reads write.
func TestFlow_writesAloneAreStoredOnce(t *testing.T) {
	t.Parallel()
	var open atomic.Int32
	s := openShopOn(t, engine.Options{}, func(h *engine.Host) {
		h.Tables = h.Tables.Over(hookedLog{h.Log, func(_ context.Context, c *command.Command) error {
			if len(c.Writes) > 0 && c.Writes[0].Table == catalog.KeptOpenRuns.Table().ID {
				open.Add(1)
			}
			return nil
		}})
	})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+mailNew+"; "+mailNew+"; SELECT 1; SELECT 2)")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.runWhere("status = 'completed'")
	if n := open.Load(); n != 0 {
		t.Errorf("the run was stored %d times before its end", n)
	}
}

// TestFlow_keepsValues copies rows of every type through NEW, OLD, a step's result and another flow's
// EVENT, with a restart in between.
func TestFlow_keepsValues(t *testing.T) {
	t.Parallel()
	columns := [][]string{ // a type, then a value for each row
		{"BYTES", "X'FF00FE80'", "X''", "X'616263'"},
		{"BIGINT", "9223372036854775807", "-9223372036854775808", "9007199254740993"},
		{"BIGINT UNSIGNED", "18446744073709551615", "0", "1"},
		{"DECIMAL(65, 30)", "'" + strings.Repeat("9", 35) + "." + strings.Repeat("1", 30) + "'", "-0.5", "0"},
		{"FLOAT", "0.1", "3.4e38", "1e-45"},
		{"DOUBLE", "0.30000000000000004e0", "1.7976931348623157e308", "5e-324"},
		{"JSON", `'"a <b> string"'`, "'null'", `'{"z":12345678901234567890,"a":[1.10,"1"]}'`},
		{"JSON", `'"12"'`, `'"{}"'`, `'true'`},
		{"TEXT", "'é\u2028<\\0'", "''", "'null'"},
		{"BOOLEAN", "true", "false", "true"},
		{"DATE", "'0001-01-01'", "'9999-12-31'", "'1969-12-31'"},
		{"TIME", "'-838:59:59.999999'", "'00:00:00'", "'100:00:00.000001'"},
		{"DATETIME", "'0001-01-01 00:00:00.000001'", "'9999-12-31 23:59:59.999999'", "'1970-01-01'"},
		{"TIMESTAMP", "'2026-03-29 02:30:00.123456'", "'1969-12-31 23:59:59.5'", "'1970-01-01'"},
		{"UUID", "'01890a5d-ac96-774b-bcce-b302099a8057'", "'ffffffff-ffff-ffff-ffff-ffffffffffff'", "NULL"},
		{"ENUM('2', '1', 'x')", "'1'", "'2'", "'x'"},
		{"EMBEDDING(2)", "'[0.1, -3.4e38]'", "'[1e-45, 0]'", "'[1, 2]'"},
	}
	list := func(f func(i int) string) string {
		parts := make([]string, len(columns))
		for i := range columns {
			parts[i] = f(i)
		}
		return strings.Join(parts, ", ")
	}
	each := func(format string) string { return list(func(i int) string { return fmt.Sprintf(format, i) }) }
	s := openShop(t, flows.Options{})
	copies := []string{"from_new", "from_old", "from_step", "from_event"}
	for _, table := range append(copies, "source") {
		s.run(root, "CREATE TABLE shop."+table+" (id INT PRIMARY KEY, moved INT, "+
			list(func(i int) string { return fmt.Sprintf("c%d %s", i, columns[i][0]) })+")")
	}
	s.run(root, "CREATE FLOW shop.inner ON RUN DO (INSERT INTO shop.from_event VALUES (EVENT.id, 1, "+each("EVENT.c%d")+"))")
	s.run(root, "CREATE FLOW shop.f ON UPDATE OF shop.source DO (STEP had SELECT * FROM shop.source WHERE id = NEW.id; WAIT '1h'; "+
		"INSERT INTO shop.from_new VALUES (NEW.id, 1, "+each("NEW.c%d")+"); "+
		"INSERT INTO shop.from_old VALUES (NEW.id, 1, "+each("OLD.c%d")+"); "+
		"INSERT INTO shop.from_step VALUES (NEW.id, 1, "+each("STEP.had.c%d")+"); "+
		"RUN FLOW inner WITH (id = NEW.id, "+each("c%d = NEW.c%[1]d")+")) WITH (retries = 0)")
	alice := user("alice")
	for id := 1; id <= 3; id++ {
		s.run(alice, fmt.Sprintf("INSERT INTO shop.source VALUES (%d, 0, %s)", id, list(func(i int) string { return columns[i][id] })))
	}
	s.run(alice, "INSERT INTO shop.source (id) VALUES (4); UPDATE shop.source SET moved = 1")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'waiting'", "4")
	s.restart()
	s.pass(time.Hour)
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status IN ('completed', 'failed') AND flow = 'shop.f'", "4")
	if failed := s.text(root, "SELECT step, error FROM system.flow_dead_letters"); failed != "" {
		t.Fatal(failed)
	}
	rowsOf := func(table string) [][]value.Value {
		return s.run(alice, "SELECT "+each("c%d")+" FROM shop."+table+" ORDER BY id").Rows
	}
	want := rowsOf("source")
	for _, table := range copies {
		for i, row := range rowsOf(table) {
			for j, got := range row {
				if got != want[i][j] {
					t.Errorf("%s, %s: got %s %q, want %q", table, columns[j][0], got.Kind(), got.Text(), want[i][j].Text())
				}
			}
		}
	}
}

// TestFlow_storedBytesAreRefusedByOlderNodes checks the two things that release 0.2 does with a stored
// value: it keeps only the members k and t, and passes them to value.Parse.
func TestFlow_storedBytesAreRefusedByOlderNodes(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (STEP a SELECT X'FF00' AS raw, X'6162' AS plain; WAIT '1h')")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	id := s.runWhere("status = 'waiting'")
	service := s.Flows().(*flows.Service)
	var doc struct {
		Outputs map[string]map[string]struct {
			K value.Kind
			T string
		}
	}
	if _, err := service.On(keyspace.ShardOf("alice", service.DB.Shards())).Get(catalog.KeptOpenRuns, id, &doc); err != nil {
		t.Fatal(err)
	}
	raw, plain := doc.Outputs["a"]["raw"], doc.Outputs["a"]["plain"]
	if v, err := value.Parse(raw.K, raw.T); err == nil {
		t.Errorf("%+v is read as %q", raw, v.Text())
	}
	if plain.K != value.Bytes || plain.T != "ab" {
		t.Errorf("bytes that are valid UTF-8 are stored as %+v", plain)
	}
}

// TestFlow_erasesIdInBytes finds a user's id in a result that is stored in base64.
func TestFlow_erasesIdInBytes(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON RUN DO (STEP a SELECT X'FF20616C696365' AS v, 'alice' AS who; SELECT 1 FROM shop.sums)")
	s.run(root, "RUN FLOW shop.f")
	id := s.runWhere("status = 'completed'")
	s.run(root, "ERASE USER 'alice'")
	s.eventually(root, "SELECT status FROM system.erasures", "completed")
	if got := s.text(root, "SELECT * FROM system.flow_steps"); strings.Contains(got, "alice") || !strings.Contains(got, `"v":"`+removed) {
		t.Errorf("the steps are %s", got)
	}

	// A completed run has such a value only while another run may use it.
	redact, err := s.Flows().(*flows.Service).Redactor(t.Context(), ident.SystemShard, "bob", "erased-2")
	if err != nil {
		t.Fatal(err)
	}
	flow, _, _ := strings.Cut(id, "-")
	d := catalog.Document{Text: json.RawMessage(`{"flow":` + flow + `,"state":"completed","outputs":{"a":{"v":{"k":142,"t":"Ym9i"}}}}`)}
	if changed, err := redact(catalog.KeptOpenRuns, &d); err != nil || !changed || !strings.Contains(string(d.Text), removed) {
		t.Errorf("got %s, %v, %v", d.Text, changed, err)
	}
}

// smallLog refuses commands over 100 kB, as the Raft log refuses those over its limit.
func smallLog(h *engine.Host) {
	h.Tables = h.Tables.Over(hookedLog{h.Log, func(_ context.Context, c *command.Command) error {
		size := 0
		for _, w := range c.Writes {
			size += len(w.Payload)
		}
		if size > 100_000 {
			return fault.New(fault.PayloadTooLarge, "the write is too large")
		}
		return nil
	}})
}

// TestFlow_tooLarge makes a dead letter of a run that can't be stored, and goes on with the next.
func TestFlow_tooLarge(t *testing.T) {
	t.Parallel()
	const use = "INSERT INTO shop.mails (about) VALUES (LENGTH(NEW.state))"
	for name, c := range map[string]struct{ steps, want string }{
		"a row under a flow that waits": {"WAIT '1ms'; " + use, "failed"},
		"a row under a flow that reads": {"SELECT 1; " + use, "failed"},
		"a result": {"STEP a SELECT state FROM shop.orders WHERE id = NEW.id; " +
			"INSERT INTO shop.mails (text) VALUES (STEP.a.state)", "failed"},
		"a row whose step is retried":  {"INSERT INTO shop.sums VALUES (NEW.id, LENGTH(NEW.state))", "failed"},
		"a row that is never stored":   {use, "completed"},
		"a column that no step uses":   {"WAIT '1ms'; " + mailNew, "completed"},
		"a result that is only logged": {"SELECT state FROM shop.orders WHERE id = NEW.id", "completed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openShopOn(t, engine.Options{}, smallLog)
			s.run(root, "INSERT INTO shop.sums VALUES (1, 0)")
			s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO ("+c.steps+")")
			s.run(user("alice"), "INSERT INTO shop.orders VALUES (0, 0, 'x'), (1, 0, REPEAT('x', 200000)), (2, 0, 'x')")
			s.eventually(root, "SELECT status FROM system.flow_runs ORDER BY run_id", "completed "+c.want+" completed")
			if c.want == "failed" {
				s.run(root, "RETRY FLOW RUN '"+s.runWhere("error LIKE 'the run is too large to be stored%'")+"'")
				s.runWhere("status = 'failed' AND error LIKE 'the step needs a value that was not stored%'")
			}
		})
	}
}

// TestFlow_tooLargeForCluster_system keeps a write away from a log that would accept it, but then time out.
func TestFlow_tooLargeForCluster_system(t *testing.T) {
	t.Parallel()
	s := openShopOn(t, engine.Options{}, func(h *engine.Host) { // any log but the local one is a cluster's
		h.Tables = h.Tables.Over(hookedLog{h.Log, func(context.Context, *command.Command) error { return nil }})
	})
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (SELECT NEW.state AS a; WAIT '1ms')")
	s.run(user("alice"), `INSERT INTO shop.orders VALUES (1, 0, REPEAT('"', 7000000)), (2, 0, 'x')`)
	s.eventually(root, "SELECT status FROM system.flow_runs ORDER BY run_id", "failed completed")
}
