package features

// streams checks that the rows of a STREAM table stay until they expire, and no longer.
func streams(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE STREAM TABLE @.lasting (id INT PRIMARY KEY) WITH (TTL = '24h')")
	root.exec("CREATE STREAM TABLE @.brief (id INT PRIMARY KEY) WITH (TTL = '1s')")
	ana.exec("INSERT INTO @.brief VALUES (1)")
	return script{
		during: func() { ana.exec("INSERT INTO @.lasting VALUES (%d)", root.steps) },
		after: func() {
			ana.expect(row(root.steps, sumTo(root.steps)), "SELECT COUNT(*), SUM(id) FROM @.lasting")
			root.returns("", "SELECT id FROM @.lasting")
		},
		last: func() {
			ana.await("", "SELECT id FROM @.brief")
			ana.shows("@ lasting", "SHOW STREAMS")
		},
	}
}
