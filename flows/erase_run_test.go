package flows_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

const removed = "(removed by an erasure)"

// wantNoStored fails if the document of any run has a text.
func (s *server) wantNoStored(text string) {
	s.t.Helper()
	db := s.Flows().(*flows.Service).DB
	v := db.View()
	defer v.Release()
	for shard := range int(db.Shards()) + 1 {
		for _, k := range []*catalog.Kept{catalog.KeptOpenRuns, catalog.KeptRuns} {
			docs, err := k.On(ident.ShardID(shard)).Documents(db, v, nil)
			if err != nil {
				s.t.Fatal(err)
			}
			for _, d := range docs {
				if strings.Contains(string(d.Text), text) {
					s.t.Errorf("%s is still in %s", text, d.Text)
				}
			}
		}
	}
}

func TestErase_leavesRunsOfOthers(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	const read = " ON INSERT OF shop.orders DO (STEP x SELECT n, state, EVENT.owner AS who FROM shop.orders WHERE n = NEW.n"
	s.run(root, "CREATE FLOW shop.ended"+read+")")
	s.run(root, "CREATE FLOW shop.waits"+read+"; WAIT '1h')")
	s.run(user("p:42"), "INSERT INTO shop.orders VALUES (1, 42, 'size 42 shoes')")
	s.eventually(root, "SELECT status FROM system.flow_runs ORDER BY flow", "completed waiting")
	const steps = "SELECT input, output FROM system.flow_steps ORDER BY run_id"
	want := s.text(root, steps)
	s.erase("42")
	s.expect(root, steps, want)
}

func TestErase_keepsTheWordingOfErrors(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON RUN DO (UPDATE shop.*.orders SET state = (SELECT text FROM shop.mails)) WITH (retries = 0)")
	s.run(root, "RUN FLOW shop.f")
	s.runWhere("status = 'failed'")
	s.restart()
	s.erase("table")
	if got := s.text(root, "SELECT error FROM system.flow_runs"); !strings.Contains(got, "user table ") {
		t.Errorf("the error is %q", got)
	}
}

func TestErase_removesTextsAsAWhole(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.run(root, `CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY, v TEXT, who TEXT) WITH (AUTHOR = 'who');
		CREATE SHARED TABLE a.gate (id INT PRIMARY KEY); INSERT INTO a.gate VALUES (1);
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'a'; ALTER GROUP 'room' ADD MEMBER '42'`)
	s.run(root, "CREATE FLOW a.f ON INSERT OF a.t DO (SELECT NEW.id AS id, NEW.v AS v, NEW.who AS who; "+
		"INSERT INTO a.gate VALUES (1)) WITH (retries = 0)")
	s.run(user("42"), "INSERT INTO a.room.t (id, v) VALUES (42, 'size 42')")
	s.run(user("a"), "INSERT INTO a.room.t (id, v) VALUES (1, 'hello')")
	s.eventually(root, "SELECT COUNT(*) FROM system.flow_dead_letters", "2")
	s.erase("a")
	s.erase("42")
	s.expect(root, "SELECT error = '"+removed+"' FROM system.flow_runs WHERE error NOT LIKE '%erased-%' ORDER BY 1", "false true")
	steps := s.text(root, "SELECT input, output FROM system.flow_steps")
	for _, want := range []string{"1, hello, erased-", "42, " + removed + ", erased-", `{"id":"42","v":"` + removed + `","who":"erased-`} {
		if !strings.Contains(steps, want) {
			t.Errorf("%s lacks %s", steps, want)
		}
	}
}

// The value may be a user or a word, so the run goes on with it, but does not show or keep it.
func TestErase_valueThatAStepStillNeeds(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.child ON RUN DO (SELECT EVENT.v AS v)")
	const first = " ON INSERT OF shop.orders DO (STEP x SELECT NEW.state AS v; "
	s.run(root, "CREATE FLOW shop.calls"+first+"RUN FLOW shop.child WITH (v = STEP.x.v))")
	s.run(root, "CREATE FLOW shop.copies"+first+"WAIT '1h'; INSERT INTO shop.mails (text) VALUES (STEP.x.v))")
	s.run(root, "CREATE FLOW shop.acts"+first+"WAIT '1h'; EXECUTE AS USER STEP.x.v (INSERT INTO shop.mails (text) VALUES ('hi')))")
	s.run(user("bob"), "INSERT INTO shop.orders VALUES (1, 1, 'alice')")
	const states = "SELECT status FROM system.flow_runs ORDER BY flow"
	s.eventually(root, states, "waiting completed completed waiting")
	s.erase("alice")
	const shown = "SELECT COUNT(*) FROM system.flow_steps WHERE input LIKE '%alice%' OR output LIKE '%alice%'"
	s.expect(root, shown, "0")
	s.run(root, "CREATE USER 'alice' WITH PASSWORD 'of another one'")
	s.restart()
	s.pass(2 * time.Hour)
	s.eventually(root, states, "failed completed completed completed")
	s.expect(user("bob"), "SELECT text FROM shop.mails", "alice")
	s.expect(user("alice"), "SELECT text FROM shop.mails", "")
	s.expect(root, shown, "0")
	s.run(root, "CANCEL FLOW RUN '"+s.runWhere("status = 'failed'")+"'")
	s.runWhere("status = 'cancelled'")
	s.wantNoStored("alice")
}

func TestErase_valueInALaterPageOfALoop(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.fillSums(40)
	s.run(root, "CREATE FLOW shop.f ON RUN DO (FOR EACH r IN (SELECT id, IF(id = 38, 'alice', 'bob') AS who "+
		"FROM shop.sums ORDER BY id) DO (WHEN EACH.r.id = 1 WAIT '1h'; "+
		"EXECUTE AS USER EACH.r.who (INSERT INTO shop.mails (text) VALUES ('hi'))))")
	s.run(root, "RUN FLOW shop.f")
	s.runWhere("status = 'waiting'")
	s.erase("alice")
	s.run(root, "CREATE USER 'alice' WITH PASSWORD 'of another one'")
	s.pass(2 * time.Hour)
	s.runWhere("status = 'completed'")
	s.expect(root, "SELECT _owner, COUNT(*) FROM shop.*.mails GROUP BY _owner", "bob|39")
	s.wantNoStored("alice")
}

func TestErase_runOfRelease03(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.run(root, "CREATE FLOW shop.f ON RUN DO (SELECT 1)")
	flow, _, _ := strings.Cut(s.text(root, "RUN FLOW shop.f"), "-")
	redact, err := s.Flows().(*flows.Service).Redactor(t.Context(), ident.SystemShard, "doris", "erased-2")
	if err != nil {
		t.Fatal(err)
	}
	for _, members := range []string{
		`"steps":[{"name":"a","input":["doris"]}]`,
		`"steps":[{"name":"a"}],"outputs":{"a":{"v":{"k":14,"t":"by doris"}}}`,
		`"error":"user doris does not exist"`,
	} {
		d := catalog.Document{Text: json.RawMessage(`{"flow":` + flow + `,"state":"cancelled",` + members + `}`)}
		for _, want := range []bool{true, false} {
			changed, err := redact(catalog.KeptRuns, &d)
			if got := string(d.Text); err != nil || changed != want || strings.Contains(got, "doris") || !strings.Contains(got, removed) {
				t.Errorf("got %s, %v, %v", got, changed, err)
			}
		}
	}
}
