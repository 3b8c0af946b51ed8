package flows_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

// openEditableChat answers each new or edited question, and logs how the steps end.
func openEditableChat(t *testing.T) turnChat {
	c := openTurnChat(t, nil)
	c.run(root, `CREATE TABLE shop.ends (question VARCHAR(20) PRIMARY KEY, reason TEXT, replaced INT);
		CREATE OR REPLACE FLOW shop.answer ON INSERT, UPDATE OF shop.turns WHEN NOT (NEW.question <=> OLD.question) DO (
		STEP late WHEN NEW.question = 'late' WAIT '1h';
		STEP a`+strings.Replace(generateTurn, "(note)", "(note WITH APPROVAL)", 1)+`
		INSERT INTO ends VALUES (NEW.question, STEP.a.finish_reason, IF(STEP.a.replaced, 1, 0))) WITH (owner_concurrency = 2)`)
	return c
}

func (c turnChat) ends(want string) {
	c.t.Helper()
	c.eventually(c.alice, "SELECT question, reason, replaced FROM shop.ends ORDER BY question", want)
}

func TestParts_replacedWhileWaiting(t *testing.T) {
	t.Parallel()
	c := openEditableChat(t)
	const replaced = "first|cancelled|1 second|stop|0"
	for _, test := range []struct{ change, ends, parts string }{
		{"UPDATE shop.turns SET question = 'second'", replaced, "/New."},
		{"UPDATE shop.turns SET question = 'second', answer = '', parts = NULL", replaced, "/New."},
		{"BEGIN; DELETE FROM shop.turns; INSERT INTO shop.turns (id, question) VALUES (1, 'second'); COMMIT", replaced, "/New."},
		{"UPDATE shop.turns SET parts = NULL, answer = 'New.'", "first|cancelled|1", ""},
	} {
		c.provider.Script(modeltest.Reply{Text: []string{"Old."}, ToolCalls: notes("a")}, says("New."))
		c.ask(1, "first", "")
		c.shows(1, "/Old.<approval-requested>")
		id := c.text(c.alice, "SELECT parts->>'$[2].approval.id' FROM shop.turns")
		c.run(c.alice, test.change)
		c.ends(test.ends)
		c.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status <> 'completed'", "0")
		c.has(1, "answer", "New.")
		c.shows(1, test.parts)
		c.run(c.alice, "DELETE FROM shop.turns; DELETE FROM shop.ends")
		c.await("the run's removal", func() bool { return c.storedRuns() == "" })
		c.refuses(c.alice, approveSQL(id), fault.NotFound)
		c.expect(c.alice, "SELECT COUNT(*) FROM shop.notes", "0")
	}
}

func TestParts_replacedWhileStreaming(t *testing.T) {
	t.Parallel()
	c := openEditableChat(t)
	old, resume := stalled(t, says("Old", " rest"))
	c.provider.Script(old, says("New."))
	c.ask(1, "first", "")
	c.has(1, "answer", "Old")
	c.run(c.alice, "UPDATE shop.turns SET question = 'second'")
	c.shows(1, "/New.")
	resume()
	c.ends("first|cancelled|1 second|stop|0")
	c.has(1, "answer", "New.")
}

func TestParts_laterEventKeepsTheRow(t *testing.T) {
	t.Parallel()
	c := openEditableChat(t)
	c.provider.Script(says("New."), says("Old."))
	c.ask(1, "late", "")
	c.runWhere("status = 'waiting'")
	c.run(c.alice, "UPDATE shop.turns SET question = 'second'")
	c.ends("second|stop|0")
	c.pass(2 * time.Hour)
	c.ends("late|cancelled|1 second|stop|0")
	c.shows(1, "/New.")
}

func TestParts_copiedTurnIsNotAnsweredAgain(t *testing.T) {
	t.Parallel()
	c := openTurnChat(t, nil)
	c.provider.Script(says("First."))
	c.ask(1, "one", "")
	c.has(1, "outcome", "stop 0 0")
	c.run(c.alice, `INSERT INTO shop.turns (id, question, answer, parts, outcome) SELECT 2, question, answer, parts, 'copy' FROM shop.turns;
		INSERT INTO shop.turns (id, question, parts) VALUES (3, 'three', '[{"type":"text","text":"..."}]')`)
	c.has(3, "outcome", "stop 0 0")
	c.has(2, "answer, outcome", "First.|copy")
}
