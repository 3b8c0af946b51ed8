package features

// rules checks that a grant, a policy or OWNERS holds on every node as soon as it is acknowledged.
func rules(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY, n INT)")
	ana.exec("INSERT INTO @.notes VALUES (1, 0)")
	const update, read = "UPDATE @.notes SET n = n + 1", "SELECT n FROM @.notes WHERE id = 1"
	// A delayed attempt may arrive after the next GRANT, so this one changes nothing.
	const probe = "UPDATE @.notes SET n = n"
	const insert = "INSERT INTO @.notes VALUES (-%d, 0)"
	return script{
		before: func() {
			root.exec("CREATE OR REPLACE POLICY p ON @.notes FOR INSERT CHECK (id <> -%d)", root.phase)
			ana.refuses("PERMISSION_DENIED", insert, root.phase)
		},
		during: func() {
			root.exec("GRANT SELECT, UPDATE ON @.notes TO user")
			ana.exec(update)
			root.exec("REVOKE SELECT, UPDATE ON @.notes FROM user")
			ana.refuses("PERMISSION_DENIED", probe)
			ana.refuses("PERMISSION_DENIED", read)
		},
		after: func() {
			ana.refuses("PERMISSION_DENIED", probe)
			ana.refuses("PERMISSION_DENIED", insert, root.phase)
			root.exec("GRANT SELECT ON @.notes TO user")
			ana.expect(root.steps, read)
			root.exec("REVOKE SELECT ON @.notes FROM user")
			ana.refuses("PERMISSION_DENIED", read)
			root.exec("ALTER TABLE @.notes SET (OWNERS = 'groups')")
			root.refuses("PERMISSION_DENIED", `UPDATE @."@_ana".notes SET n = n`)
			root.exec("ALTER TABLE @.notes SET (OWNERS = 'users')")
		},
		last: func() {
			root.exec("ALTER TABLE @.notes SET (OWNERS = 'users')")
			root.exec("CREATE GROUP '@_room'")
			root.refuses("PERMISSION_DENIED", `INSERT INTO @."@_room".notes VALUES (1, 0)`)
			root.expect("INSERT, DELETE", "SELECT privileges FROM system.stranger_access "+
				"WHERE name = '@.notes' AND scope = 'own rows'")
			root.shows("INSERT", "SHOW GRANTS ON @.notes")
			root.shows("id <>", "SHOW POLICIES ON @.notes")
			root.exec("DROP POLICY p ON @.notes")
			ana.exec(insert, root.phase)
		},
	}
}
