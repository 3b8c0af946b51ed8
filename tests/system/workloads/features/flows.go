package features

import (
	"fmt"
	"strings"
)

// flows checks that each acknowledged write and RUN FLOW has its effects exactly once, and that
// waiting runs survive a fault.
func flows(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.orders (id INT PRIMARY KEY)")
	root.exec("CREATE TABLE @.released (id INT PRIMARY KEY)")
	root.exec("CREATE TABLE @.effects (kind TEXT, id INT, n INT, PRIMARY KEY (kind, id))")
	effect := func(kind, id string) string {
		return fmt.Sprintf("INSERT INTO @.effects VALUES ('%s', %s, 1) "+
			"ON DUPLICATE KEY UPDATE n = n + 1", kind, id)
	}
	create := func(definition string, steps ...string) {
		root.exec("CREATE FLOW %s DO (%s) WITH (retries = 20, backoff = '100ms')", definition,
			strings.Join(steps, "; "))
	}
	create("@.ordered ON INSERT OF @.orders",
		effect("trigger", "NEW.id"), "WAIT '1s'", effect("timer", "NEW.id"))
	create("@.called ON RUN AS USER '@_ana'", effect("call", "EVENT.number"))
	create("@.held ON RUN AS USER '@_ana'",
		"WAIT UNTIL SELECT id FROM @.released WHERE id = EVENT.number TIMEOUT '1h'",
		effect("condition", "EVENT.number"))
	create("@.rounds ON SCHEDULE '@every 30d' FOR EACH USER IN @.orders",
		effect("round", "EVENT.number"))

	const count = "SELECT COUNT(*) FROM @.effects WHERE kind = '%s'"
	const repeated = "SELECT kind, id, n FROM @.effects WHERE n <> 1"
	rounds := 0
	return script{
		before: func() { root.exec("RUN FLOW @.held WITH (number = %d)", root.phase) },
		during: func() {
			ana.exec("INSERT INTO @.orders VALUES (%d)", root.steps)
			root.exec("RUN FLOW @.called WITH (number = %d)", root.steps)
			if rounds < root.phase {
				rounds++
				root.exec("RUN FLOW @.rounds WITH (number = %d)", rounds)
			}
		},
		after: func() {
			ana.expect(0, count+" AND id = %d", "condition", root.phase)
			ana.exec("INSERT INTO @.released VALUES (%d)", root.phase)
			ana.await(root.steps, count, "trigger")
			ana.await(root.steps, count, "call")
			ana.expect("", repeated)
		},
		last: func() {
			ana.await(root.steps, count, "timer")
			ana.await(root.phase, count, "condition")
			ana.await(rounds, count, "round")
			root.await("", "SELECT flow, status, error FROM system.flow_runs "+
				"WHERE flow LIKE '@.%%' AND status <> 'completed'")
			ana.expect("", repeated)
		},
	}
}
