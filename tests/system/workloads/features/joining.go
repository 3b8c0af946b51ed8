package features

// joining checks that invitations, open and direct groups, blocks, removals and a group's payer
// survive a fault.
func joining(root *actor) script {
	ana, ben, eve := root.newUser("ana"), root.newUser("ben"), root.newUser("eve")
	root.exec("CREATE TABLE @.messages (id INT PRIMARY KEY)")
	root.exec("CREATE GROUP '@_room'")
	root.exec("CREATE GROUP '@_lobby' WITH (join = 'open')")
	root.exec("ALTER GROUP '@_room' ADD MEMBER '@_ana' ROLE admin")
	ana.inGroup("@_room").exec("INSERT INTO @.messages VALUES (1)")
	direct := root.field(eve.once("OPEN DIRECT GROUP WITH '@_ana'"), "id")
	invite := func(option string) string {
		return root.field(ana.once("CREATE INVITE FOR GROUP '@_room' WITH (%s)", option), "token")
	}
	const read, write = "SELECT id FROM @.messages", "REPLACE INTO @.messages VALUES (2)"
	const join = "JOIN GROUP BY INVITE '%s'"
	const setPayer = "ALTER GROUP '@_room' SET (payer = '%s')"
	const readPayer = "SELECT payer FROM system.groups WHERE id = '@_room'"
	var paysForItself bool
	var link, personal string
	return script{
		before: func() {
			link, personal = invite("uses = 1"), invite("user = '@_eve'")
			ana.exec("BLOCK USER '@_eve'")
			if paysForItself = root.env.Upgraded(); paysForItself {
				root.exec(setPayer, "group")
			}
		},
		during: func() {
			eve.inGroup(direct).refuses("PERMISSION_DENIED", write)
			ben.inGroup("@_room").refuses("GROUP_NOT_FOUND", read)
		},
		after: func() {
			if paysForItself {
				ana.refuses("PERMISSION_DENIED", setPayer, "creator")
				root.shows("group", readPayer)
				root.exec(setPayer, "creator")
				root.shows("creator", readPayer)
			}

			ben.once(join, link)
			ben.inGroup("@_room").expect(1, read)
			ben.shows("@_room", "SHOW GROUPS")
			eve.refuses("NOT_FOUND", join, link)
			ana.once("ALTER GROUP '@_room' DROP MEMBER '@_ben'")
			ben.inGroup("@_room").refuses("GROUP_NOT_FOUND", read)

			eve.shows(personal, "SHOW INVITES")
			eve.exec("DROP INVITE '%s'", personal)
			eve.refuses("NOT_FOUND", join, personal)

			ana.shows("@_eve", "SHOW BLOCKED USERS")
			eve.inGroup(direct).refuses("PERMISSION_DENIED", write)
			ana.exec("UNBLOCK USER '@_eve'")
			eve.inGroup(direct).exec(write)
		},
		last: func() {
			root.check(root.compare(ana.once("OPEN DIRECT GROUP WITH '@_eve'"), direct))
			eve.shows("@_lobby", "SHOW OPEN GROUPS")
			eve.exec("JOIN GROUP '@_lobby'")
			root.shows("@_eve", "SHOW MEMBERS OF '@_lobby'")
		},
	}
}
