package features

// views checks that every node uses a view's latest definition, with the caller's rows.
func views(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.numbers (id INT PRIMARY KEY)")
	ana.exec("INSERT INTO @.numbers VALUES (1)")
	root.exec("INSERT INTO @.numbers VALUES (2)")
	const read = "SELECT n FROM @.scaled"
	return script{
		during: func() {
			root.exec("CREATE OR REPLACE VIEW @.scaled AS SELECT id * %d AS n FROM @.numbers", root.steps)
			ana.returns(root.steps, read)
		},
		after: func() {
			ana.expect(root.steps, read)
			root.expect(2*root.steps, read)
		},
		last: func() {
			root.shows("numbers", "SHOW CREATE VIEW @.scaled")
			root.exec("DROP VIEW @.scaled")
			ana.refuses("TABLE_NOT_FOUND", read)
		},
	}
}
