package flows_test

import "testing"

func TestFlow_stepsCountForTheirUser(t *testing.T) {
	t.Parallel()
	a := openAssistant(t, 0, nil)
	a.run(root, "CREATE TABLE shop.marks (id INT PRIMARY KEY, n INT)")
	a.run(root, "CREATE FLOW shop.mark ON INSERT OF shop.marks DO (UPDATE marks SET n = 7 WHERE id = NEW.id)")
	a.run(user("dora"), "INSERT INTO shop.marks VALUES (1, 0)")
	a.eventually(root, "SELECT namespace, calls, rows_written FROM system.statement_stats WHERE source = 'flow'", "shop|1|1")
	a.eventually(root, "SELECT calls FROM system.user_stats WHERE user_id = 'dora'", "2")
}
