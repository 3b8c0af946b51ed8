package flows_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

var mailStep = regexp.MustCompile(`<([^<>]+)>`)

// define replaces shop.f. In its steps, <x> is a statement that writes a mail with the text x, and
// FAIL is one that fails.
func (s *server) define(steps string) {
	s.t.Helper()
	steps = mailStep.ReplaceAllString(steps, "INSERT INTO shop.mails (about, text) VALUES (NEW.id, $1)")
	steps = strings.ReplaceAll(steps, "FAIL", "INSERT INTO shop.none VALUES (1)")
	s.run(root, "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.orders DO ("+steps+") WITH (retries = 0)")
}

const mailTexts = "SELECT text FROM shop.mails ORDER BY id"

func TestRetry_currentVersion(t *testing.T) {
	t.Parallel()
	const each = "FOR EACH r IN (SELECT id FROM shop.sums ORDER BY id) DO "
	const failsAt2 = "WHEN EACH.r.id = 2 FAIL"
	s := openShop(t, flows.Options{})
	s.fillSums(3)
	for i, c := range []struct {
		name     string
		versions []string // each but the last one fails
		want     string   // the mails, or a part of the refusal
	}{
		{"failed step edited", []string{"<'a'>; FAIL; <'c'>", "<'a'>; <'b'>; <'c'>"}, "a b c"},
		{"step added first", []string{"<'a'>; FAIL", "<'x'>; <'a'>; <'b'>"}, "a x b"},
		{"reordered", []string{"<'a'>; <'b'>; FAIL; <'c'>", "<'c'>; <'b'>; <'d'>; <'a'>"}, "a b c d"},
		{"finished step removed", []string{"<'a'>; FAIL; <'c'>", "<'c'>"}, "a c"},
		{"nothing left", []string{"<'a'>; FAIL", "<'a'>"}, "a"},
		{"named step edited", []string{"STEP one <'a'>; FAIL", "<'b'>; STEP one <'other'>"}, "a b"},
		{"spacing and a new name", []string{"<'a'>; FAIL", "STEP one <  'a'>; <'b'>"}, "a b"},
		{"result kept", []string{"STEP n SELECT COUNT(*) AS n FROM shop.mails; <'a'>; FAIL",
			"<'a'>; STEP m SELECT COUNT(*) AS n FROM shop.mails; <STEP.m.n>"}, "a 0"},
		{"condition evaluated again", []string{"WHEN NEW.id > 0 FAIL", "WHEN NEW.id = 0 <'a'>; <'b'>"}, "b"},
		{"moved twice", []string{"<'a'>; <'b'>; FAIL", "FAIL; <'b'>; <'a'>", "<'b'>; <'c'>; <'a'>"}, "a b c"},
		{"equal steps", []string{"<'a'>; FAIL", "<'a'>; <'a'>"}, "a a"},
		{"inside a loop", []string{"<'a'>; SELECT 1; " + each + "(<EACH.r.id>; STEP x " + failsAt2 + ")",
			each + "(STEP x <'x'>; <EACH.r.id>); <'a'>; <'z'>"}, "a 1 2 x x 3 z"},
		{"round is finished", []string{each + "(<EACH.r.id>; " + failsAt2 + ")", each + "(<EACH.r.id>)"}, "1 2 3"},
		{"loop is finished", []string{each + "(<EACH.r.id>); FAIL", "<'x'>; " + each + "(<EACH.r.id>)"}, "1 2 3 x"},

		{"unnamed step edited", []string{"<'a'>; FAIL", "<'A'>; <'b'>"}, "!may be an edit"},
		{"edited and out of its loop", []string{each + "(" + failsAt2 + ")", each + "(SELECT 1); <'x'>"}, "!may be an edit"},
		{"before the loop", []string{each + "(" + failsAt2 + ")", "<'x'>; " + each + "(SELECT 1)"}, "!comes before"},
		{"loop removed", []string{each + "(" + failsAt2 + ")", "SELECT 1"}, "!changed or removed"},
		{"out of a loop", []string{each + "(<'a'>); FAIL", each + "(SELECT 1); <'a'>"}, "!in a FOR EACH that the run has"},
		{"into a loop", []string{"<'a'>; FAIL", each + "(<'a'>)"}, "!moved into or out of"},
		{"one of two equal steps", []string{"INSERT INTO shop.sums VALUES (0, 0); INSERT INTO shop.sums VALUES (0, 0)",
			"INSERT INTO shop.sums VALUES (0, 0)"}, "!may be either"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &server{s.Engine, t}
			owner := fmt.Sprint("u", i)
			s.define(c.versions[0])
			s.run(user(owner), "INSERT INTO shop.orders (id) VALUES (1)")
			var err error
			for _, steps := range c.versions[1:] {
				id := s.runWhere("status = 'failed' AND owner_id = '" + owner + "'")
				s.define(steps)
				_, err = s.Query(t.Context(), root, "RETRY FLOW RUN '"+id+"' CURRENT VERSION")
			}
			if reason, refused := strings.CutPrefix(c.want, "!"); refused {
				if !fault.Is(err, fault.InvalidParameter) || !strings.Contains(err.Error(), reason) {
					t.Errorf("got %v, want a refusal with %q", err, reason)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			s.runWhere("status IN ('completed', 'failed') AND owner_id = '" + owner + "'")
			s.expect(root, "SELECT status, error FROM system.flow_runs WHERE owner_id = '"+owner+"'", "completed|")
			s.expect(user(owner), mailTexts, c.want)
		})
	}
}

// The loop moves to the index that an inner loop then takes, and both have stored pages.
func TestRetry_keepsThePagesOfALoop(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.fillSums(70)
	const each = "FOR EACH r IN (SELECT id FROM shop.sums ORDER BY id) DO "
	s.define("SELECT 1; " + each + "(<EACH.r.id>; WHEN EACH.r.id = 5 FAIL)")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.runWhere("status = 'failed'")
	s.define(each + "(WHEN EACH.r.id = 6 FOR EACH q IN (SELECT -id AS id FROM shop.sums) DO (<EACH.q.id>); <EACH.r.id>)")
	s.run(root, "ALTER FLOW shop.f PAUSE")
	s.run(root, "RETRY FLOW shop.f CURRENT VERSION")
	s.restart()
	s.run(root, "ALTER FLOW shop.f RESUME")
	s.eventually(root, runStates, "completed|1")
	s.expect(user("alice"), "SELECT COUNT(*), COUNT(DISTINCT text) FROM shop.mails", "140|140")
}

func TestRetry_idsOfCalls(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	ids := make(map[string]string)
	url, host := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if ids[r.URL.Path] += r.Header.Get("webhook-id"); r.URL.Path == "/old" {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	s := openShop(t, flows.Options{Hosts: []string{host}})
	call := func(name, path string) string { return name + " HTTP POST '" + url + path + "';" }
	s.define(call("", "/first") + call("STEP main", "/old") + "<'a'>")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.runWhere("status = 'failed'")
	s.define(call("", "/added") + call("", "/first") + call("STEP main", "/new") + "<'a'>")
	s.run(root, "RETRY FLOW shop.f CURRENT VERSION")
	s.eventually(root, runStates, "completed|1")
	mu.Lock()
	defer mu.Unlock()
	if ids["/new"] != ids["/old"] || ids["/added"] == "" || ids["/added"] == ids["/first"] ||
		len(ids["/first"]) > len(ids["/added"]) {
		t.Errorf("the ids of the calls are %v", ids)
	}
}

// message returns the message of a statement that must succeed.
func (s *server) message(id engine.Identity, sql string) string {
	s.t.Helper()
	return s.run(id, sql).Message
}

func TestRetry_allDeadLetters_system(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.define("STEP first WHEN NEW.id > 1 FAIL; <'a'>; FAIL")
	s.insertOrders("alice", 300, "NULL")
	s.insertOrders("bob", 2, "NULL")
	s.eventually(root, runStates, "failed|302")
	s.refuses(user("alice"), "RETRY FLOW shop.f", fault.NotFound)
	if got := s.message(root, "RETRY FLOW shop.f"); !strings.HasSuffix(got, "302 retried, 0 not retried") {
		t.Error(got)
	}
	s.eventually(root, runStates, "failed|302")

	s.define("<'b'>") // may be an edit of the step that order 1 has finished
	if got := s.message(root, "RETRY FLOW shop.f CURRENT VERSION"); !strings.Contains(got, "300 retried, 2 not retried; run ") {
		t.Error(got)
	}
	s.eventually(root, runStates, "completed|300 failed|2")
	s.refuses(root, "RETRY FLOW shop.f CURRENT VERSION", fault.InvalidParameter)
	s.expect(user("bob"), "SELECT about, text FROM shop.mails ORDER BY id", "1|a 2|b")
	got := strings.Fields(s.text(user("alice"), "SELECT about FROM shop.mails ORDER BY id"))
	if len(got) != 300 || !slices.Equal(got[:3], []string{"1", "2", "3"}) {
		t.Errorf("alice has %d mails, beginning with %v", len(got), got[:3])
	}

	s.run(root, "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.sums DO (SELECT 1)")
	if _, err := s.Query(t.Context(), root, "RETRY FLOW shop.f CURRENT VERSION"); err == nil ||
		!strings.Contains(err.Error(), "is triggered by insert of shop.sums") {
		t.Errorf("with another source: %v", err)
	}
}

func TestRename_backlogAndDeadLetters(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	s.define("<NEW.state>; FAIL")
	s.run(user("bob"), "INSERT INTO shop.orders (id, state) VALUES (1, 'letter')")
	s.runWhere("status = 'failed'")
	flow := "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.orders WHEN NEW.state <> 'skip' AND EVENT.seq > 0 DO (" +
		"INSERT INTO shop.mails (about, text) VALUES (NEW.id, NEW.state); " +
		"INSERT INTO shop.mails (text) VALUES (LENGTH(NEW.state))) WITH (retries = 0)"
	s.run(root, flow)
	s.run(root, "ALTER FLOW shop.f PAUSE")
	s.run(user("alice"), "INSERT INTO shop.orders (id, state) VALUES (1, REPEAT('x', 5000)), (2, 'skip')")
	s.run(root, "ALTER TABLE shop.orders RENAME COLUMN state TO phase")
	s.run(user("alice"), "INSERT INTO shop.orders (id, phase) VALUES (3, 'between')")
	s.run(root, "ALTER TABLE shop.orders RENAME COLUMN phase TO stage")
	s.refuses(root, flow, fault.ColumnNotFound)
	s.run(root, strings.ReplaceAll(flow, "state", "stage"))
	s.run(user("alice"), "INSERT INTO shop.orders (id, stage) VALUES (4, 'after')")
	s.run(root, "ALTER FLOW shop.f RESUME")
	s.run(root, "RETRY FLOW shop.f CURRENT VERSION")
	s.eventually(root, runStates, "completed|4")
	s.expect(user("alice"), "SELECT LEFT(text, 7) FROM shop.mails ORDER BY id", "xxxxxxx 5000 between 7 after 5")
	s.expect(user("bob"), mailTexts, "letter 6")
}

// TestRetry_missingValue follows the advice for a column that was added to a finished step.
func TestRetry_missingValue(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	retryWith := func(steps string) {
		s.run(root, "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.orders DO ("+steps+") WITH (retries = 0)")
		s.run(root, "RETRY FLOW shop.f CURRENT VERSION")
	}
	retryWith("STEP r SELECT 1 AS a; STEP w SELECT STEP.r.b")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.runWhere("status = 'failed' AND error LIKE '%give that step a new name%'")
	s.run(root, "ALTER TABLE shop.orders ADD COLUMN z INT DEFAULT 7")
	retryWith("STEP r2 SELECT 1 AS a, 2 AS b; STEP w SELECT STEP.r2.b, NEW.z")
	s.runWhere("status = 'failed' AND error LIKE '%added after the change%'")
	retryWith("STEP r2 SELECT 1 AS a, 2 AS b; STEP z SELECT z FROM shop.orders; STEP w SELECT STEP.r2.b, STEP.z.z")
	s.runWhere("status = 'completed'")
}
