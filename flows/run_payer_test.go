package flows_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// openBoard starts an assistant with two calls an hour, an embedding model and a SHARED table.
func openBoard(t *testing.T) *assistant {
	t.Parallel()
	a := openAssistant(t, 2, nil)
	a.run(root, "CREATE MODEL mini WITH (api = 'ollama', url = '"+a.provider.URL(modelapi.Ollama)+`', name = 'n', dimensions = 4);
		GRANT EXECUTE ON MODEL mini TO user;
		CREATE SHARED TABLE shop.board (id INT PRIMARY KEY, answer TEXT);
		CREATE SHARED TABLE shop.relay (id INT PRIMARY KEY);
		CREATE PROCEDURE shop.post(n INT) DO (INSERT INTO board (id) VALUES (n));
		GRANT EXECUTE ON PROCEDURE shop.post TO visitor, user;
		CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'alice' ROLE admin; ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin`)
	return a
}

const (
	embedStep    = "SELECT EMBED('mini', 'a') IS NULL AS missing"
	embedTwice   = "SELECT EMBED('mini', 'a'), EMBED('mini', 'b')"
	generateStep = "GENERATE USING chat MESSAGES (SELECT 'user' AS role, 'hi' AS content) %s INTO board.answer WHERE id = NEW.id"
)

// paidRuns waits until a number of runs of shop.paid are in a state.
func (a *assistant) paidRuns(status string, n int) {
	a.t.Helper()
	a.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE flow LIKE '%paid' AND status = '"+status+"'", fmt.Sprint(n))
}

func TestPayer_whoeverCausesARunPays(t *testing.T) {
	t.Parallel()
	const post, onBoard = "CALL shop.post(%d)", "ON INSERT OF shop.board DO "
	const paid, first, embeds = "CREATE FLOW shop.paid ", "; CREATE FLOW shop.first " + onBoard, "(" + embedStep + ")"
	alice, visitor := user("alice"), user(string(principal.Visitor))
	for name, c := range map[string]struct {
		who           engine.Identity
		schema, cause string
	}{
		"a visitor's GENERATE":  {visitor, paid + onBoard + "(" + fmt.Sprintf(generateStep, "") + ")", post},
		"a procedure as a step": {alice, "CREATE PROCEDURE shop.p() DO " + embeds + ";" + paid + onBoard + "(CALL shop.p())", post},
		"a chain":               {visitor, paid + "ON INSERT OF shop.relay DO " + embeds + first + "(INSERT INTO relay VALUES (NEW.id))", post},
		"a child run":           {alice, paid + "ON RUN DO " + embeds + first + "(RUN FLOW paid) WITH (retries = 0)", post},
		"a transaction in a group": {alice, paid + "ON INSERT OF shop.asks DO " + embeds,
			"BEGIN; INSERT INTO shop.room.asks (id) VALUES (%d); COMMIT"},
		"a stream": {alice, "CREATE STREAM TABLE shop.s (id INT PRIMARY KEY) WITH (TTL = '1h');" + paid + "ON STREAM shop.s DO " + embeds,
			"INSERT INTO shop.room.s VALUES (%d)"},
		"a new member": {alice, paid + "ON ACTION 'member joined' DO " + embeds, "ALTER GROUP 'room' ADD MEMBER 'u%d'"},
	} {
		t.Run(name, func(t *testing.T) {
			a := openBoard(t)
			a.run(root, c.schema)
			for i := range 4 {
				a.run(c.who, fmt.Sprintf(c.cause, i))
			}
			a.paidRuns("failed", 2)
			a.paidRuns("completed", 2)
			a.run(user("bob"), fmt.Sprintf(c.cause, 9))
			a.paidRuns("completed", 3)
			a.refuses(user("bob"), embedTwice, fault.RateLimitExceeded)
			if n := len(a.provider.Requests()); n != 3 {
				t.Errorf("%d requests, want 3", n)
			}
		})
	}
}

func TestPayer_lendsNoRightsToTools(t *testing.T) {
	a := openBoard(t)
	a.run(root, "CREATE FLOW shop.paid ON INSERT OF shop.board DO ("+fmt.Sprintf(generateStep, "TOOLS (note)")+`);
		CREATE FLOW shop.first ON INSERT OF shop.asks DO (INSERT INTO board (id) VALUES (NEW.id))`)
	a.run(user(string(principal.Visitor)), "CALL shop.post(1)")
	a.run(user("alice"), askSQL(2))
	a.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE error LIKE '%this run has none%'", "2")
}

func TestPayer_rowsOfAnotherUser(t *testing.T) {
	a, alice, bob := openBoard(t), user("alice"), user("bob")
	a.run(root, `CREATE PROCEDURE shop.send() DO (INSERT INTO shop.bob.asks (id) VALUES (1));
		GRANT EXECUTE ON PROCEDURE shop.send TO user;
		CREATE FLOW shop.paid ON INSERT OF shop.asks DO (`+embedStep+")")
	a.run(bob, "CREATE FLOW shop.own_paid ON INSERT OF shop.asks DO ("+embedStep+")")
	a.run(alice, "CALL shop.send()")
	a.paidRuns("completed", 2)
	for _, who := range []engine.Identity{alice, bob} { // she pays for the app's flow, and he for his own
		a.run(who, embedStep)
		a.refuses(who, embedStep, fault.RateLimitExceeded)
	}
}

func TestFlow_stepsCountForTheirUser(t *testing.T) {
	t.Parallel()
	a := openAssistant(t, 0, nil)
	a.run(root, "CREATE TABLE shop.marks (id INT PRIMARY KEY, n INT)")
	a.run(root, "CREATE FLOW shop.mark ON INSERT OF shop.marks DO (UPDATE marks SET n = 7 WHERE id = NEW.id)")
	a.run(user("dora"), "INSERT INTO shop.marks VALUES (1, 0)")
	a.eventually(root, "SELECT namespace, calls, rows_written FROM system.statement_stats WHERE source = 'flow'", "shop|1|1")
	a.eventually(root, "SELECT calls FROM system.user_stats WHERE user_id = 'dora'", "2")
}
