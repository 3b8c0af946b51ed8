package features

// accounts checks that replaced keys, dropped users and READ ONLY stay in force on every node.
func accounts(root *actor) script {
	withKey := func(statement string) *actor {
		return root.withToken(root.field(root.once("%s", statement), "api_key"))
	}
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY)")
	reader := withKey("CREATE USER '@_reader' WITH API KEY READ ONLY")
	dropped := withKey("CREATE USER '@_dropped' WITH API KEY")
	current := withKey("CREATE USER '@_ana' WITH API KEY")
	var previous *actor
	const read = "SELECT id FROM @.notes"
	current.exec("INSERT INTO @.notes VALUES (1)")
	dropped.exec("INSERT INTO @.notes VALUES (2)")
	root.once("DROP USER '@_dropped'")
	const audited = "SELECT COUNT(DISTINCT kind) FROM system.audit_log " +
		"WHERE kind = 'DROP USER' AND object LIKE '%%@_dropped%%'"
	root.await(1, audited)
	verify := func() {
		previous.refuses("INVALID_CREDENTIALS", read)
		dropped.refuses("INVALID_CREDENTIALS", read)
		current.expect(1, read)
		reader.expect("", read)
		reader.refuses("PERMISSION_DENIED", "INSERT INTO @.notes VALUES (3)")
	}
	return script{
		before: func() {
			previous, current = current, withKey("ALTER USER '@_ana' SET API KEY")
			verify()
		},
		after: verify,
		last: func() {
			root.expect(1, audited)
			root.shows("@_ana", "SHOW USERS")
			ben := root.newUser("ben")
			root.exec("CREATE OR REPLACE POLICY p ON @.notes CHECK (TOKEN_CLAIM('sub') = CURRENT_USER())")
			for _, n := range root.env.Members() {
				ben.at(n).exec("REPLACE INTO @.notes VALUES (4)")
				current.at(n).refuses("PERMISSION_DENIED", "REPLACE INTO @.notes VALUES (4)") // no token
			}
			root.once("RESTORE USER '@_dropped'")
			withKey("ALTER USER '@_dropped' SET API KEY").expect(2, read)
		},
	}
}
