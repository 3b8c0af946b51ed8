package features

// flowTools adds a tool that is a flow, and checks that each call runs once, as the user who asked.
// Its service is the model of generate, which refuses a GET.
func flowTools(root *actor, origin string) script {
	cleo := root.newUser("cleo")
	root.exec("CREATE TABLE @.lookups (id INT PRIMARY KEY, answer TEXT)")
	root.exec("CREATE FLOW @.note ON RUN (word TEXT) DO (HTTP GET '%s/' ACCEPT (400); "+
		"INSERT INTO notes VALUES (EVENT.word, CURRENT_USER()) RETURNING token) "+
		"WITH (retries = 20, backoff = '100ms')", origin)
	root.exec("CREATE FLOW @.look_up ON INSERT OF @.lookups DO (GENERATE USING @_chat " +
		"MESSAGES (SELECT 'user' AS role, 'why?' AS content) TOOLS (FLOW note) " +
		"INTO lookups.answer WHERE id = NEW.id) WITH (retries = 20, backoff = '100ms', " +
		"owner_concurrency = 8, keep_texts = false)")
	asked := 0
	return script{
		during: func() {
			asked++
			cleo.exec("INSERT INTO @.lookups (id) VALUES (%d)", asked)
		},
		after: func() {
			cleo.await(asked, "SELECT COUNT(*) FROM @.lookups JOIN @.notes "+
				"ON answer = CONCAT('Wait.\n\nI noted ', token) WHERE who = '@_cleo'")
			cleo.expect(asked, "SELECT COUNT(*) FROM @.notes")
		},
	}
}
