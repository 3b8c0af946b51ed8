package features

// flowRepair checks that dead letters, cancellations and pauses survive a fault, and that a retry
// repeats no finished step.
func flowRepair(root *actor) script {
	root.exec("CREATE TABLE @.totals (id INT PRIMARY KEY, begun INT, changes INT)")
	root.exec("CREATE TABLE @.slots (id INT PRIMARY KEY)")
	root.exec("CREATE TABLE @.source (id INT PRIMARY KEY)")
	root.exec("INSERT INTO @.totals VALUES (1, 0, 0)")
	root.exec("INSERT INTO @.slots VALUES (0), (1), (2)")
	root.exec(`CREATE FLOW @.claim ON RUN DO (UPDATE @.totals SET begun = begun + 1;
		INSERT INTO @.slots VALUES (EVENT.slot)) WITH (retries = 5, backoff = '10ms')`)
	root.exec(`CREATE FLOW @.tally ON INSERT OF @.source
		DO (UPDATE @.totals SET changes = changes + 1) WITH (retries = 20, backoff = '100ms')`)
	root.exec("ALTER FLOW @.tally PAUSE")
	root.exec("ALTER FLOW system.remove_old_actions SET (schedule = '7 4 * * *')")

	const status = "SELECT status FROM system.flow_runs WHERE run_id = '%s'"
	var runs [3]string
	for i := range runs { // each fails, because its slot is taken
		runs[i] = root.field(root.exec("RUN FLOW @.claim WITH (slot = %d)", i), "run_id")
		root.await("failed", status, runs[i])
	}
	root.exec("CANCEL FLOW RUN '%s'", runs[2])
	return script{
		before: func() { root.exec("INSERT INTO @.source VALUES (%d)", root.phase) },
		after: func() {
			root.await(2, "SELECT COUNT(*) FROM system.flow_dead_letters WHERE flow = '@.claim'")
			root.await("cancelled", status, runs[2])
			root.expect("3 0", "SELECT begun, changes FROM @.totals")
			root.shows("7 4 * * *", "SHOW FLOWS")
		},
		last: func() {
			root.shows(runs[0], "SHOW FLOW RUNS FOR @.claim")
			root.shows("failed", "EXPLAIN FLOW RUN '%s'", runs[0])
			root.exec("DELETE FROM @.slots")
			root.once("RETRY FLOW RUN '%s'", runs[0])
			root.await("0", "SELECT id FROM @.slots")
			root.once("RETRY FLOW @.claim")
			root.await("0, 1", "SELECT id FROM @.slots ORDER BY id")
			root.exec("DROP FLOW @.claim")
			root.refuses("NOT_FOUND", "RUN FLOW @.claim")

			root.exec("ALTER FLOW @.tally RESUME")
			root.await(row(3, root.phase), "SELECT begun, changes FROM @.totals")
			root.await("", "SELECT status FROM system.flow_runs "+
				"WHERE flow = '@.tally' AND status <> 'completed'")
			root.once("REPLAY FLOW @.tally FROM 'earliest'")
			root.await(2*root.phase, "SELECT changes FROM @.totals")
		},
	}
}
