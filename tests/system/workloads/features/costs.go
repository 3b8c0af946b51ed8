package features

// costs checks that every node lists the work of a request, its procedure and its flow for the user
// who caused it, and forgets that user when the id is used again. Restarts clear the totals, so it
// looks only after the last fault.
func costs(root *actor) script {
	return script{last: func() {
		ana := root.newUser("ana")
		root.exec("CREATE TABLE @.notes (id BIGINT PRIMARY KEY DEFAULT SNOWFLAKE_ID(), body TEXT)")
		root.exec("CREATE PROCEDURE @.note() DO (INSERT INTO @.notes (body) VALUES ('private'))")
		root.exec("GRANT EXECUTE ON PROCEDURE @.note TO user")
		root.exec("CREATE FLOW @.mark ON INSERT OF @.notes DO " +
			"(UPDATE @.notes SET body = 'private too' WHERE id = NEW.id)")
		for _, n := range root.env.Members() {
			ana.at(n).exec("CALL @.note()")
		}
		const listed = "FROM system.statement_stats WHERE statement LIKE '%%@.note%%'"
		root.await("flow, procedure, request",
			"SELECT DISTINCT source "+listed+" AND rows_written > 0 ORDER BY source")
		root.await(1, "SELECT IF(SUM(calls) >= %d, 1, 0) FROM system.user_stats WHERE user_id = '@_ana'",
			2*len(root.env.Members()))
		root.expect(0, "SELECT COUNT(*) "+listed+" AND CONCAT_WS('', statement, plan) LIKE '%%private%%'")
		ana.await(ana.expand("@_ana"), "SELECT DISTINCT user_id FROM system.user_stats")
		ana.refuses("PERMISSION_DENIED", "SELECT * FROM system.statement_stats")

		ana.await(0, "SELECT COUNT(*) FROM @.notes WHERE body = 'private'")
		root.exec("DROP USER '@_ana'")
		root.newUser("ana")
		root.expect(0, "SELECT COUNT(*) FROM system.user_stats WHERE user_id = '@_ana'")
	}}
}
