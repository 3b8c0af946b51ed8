package features

// temporaryTables joins a connection's temporary tables with a user's rows, on any node. One of
// them hides a permanent table, which no fault may expose to the connection's DELETE.
func temporaryTables(root *actor) script {
	ana := root.newUser("ana")
	key := root.field(root.once("CREATE USER '@' WITH API KEY ROLE service"), "api_key")
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY, n INT)")
	ana.exec("INSERT INTO @.notes VALUES (1, 10), (2, 20), (3, 30)")
	use := func() {
		root.eventually(func() error {
			s := root.connectMySQL(root.client.AnyNode(), root.expand("@"), key)
			defer s.close()
			s.exec("CREATE TEMPORARY TABLE wanted (id INT PRIMARY KEY)")
			s.exec("INSERT INTO wanted VALUES (?), (3)", 1)
			s.exec("BEGIN")
			s.exec("SET kalam_user = ?", root.expand("@_ana"))
			s.exec("CREATE TEMPORARY TABLE notes AS SELECT n FROM notes JOIN wanted USING (id)")
			s.exec("SAVEPOINT filled")
			s.exec("DELETE FROM notes")
			s.exec("ROLLBACK TO filled")
			s.expect("40", "SELECT SUM(n) FROM notes WHERE n > ?", 0)
			s.exec("DELETE FROM notes")
			s.exec("COMMIT")
			s.exec("DROP TEMPORARY TABLE wanted") // the other ends with the connection
			return s.err
		})
		ana.expect("60", "SELECT SUM(n) FROM @.notes")
	}
	return script{during: use, after: use, last: use}
}
