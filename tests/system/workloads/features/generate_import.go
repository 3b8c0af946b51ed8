package features

import "crypto/rand"

// importedAnswers adds a flow that would overwrite imported answers in another table. It checks
// that each such run fails and keeps the answer, until it is retried.
func importedAnswers(root *actor) script {
	dora := root.newUser("dora")
	root.exec("CREATE TABLE @.prompts (id INT PRIMARY KEY)")
	root.exec("CREATE TABLE @.replies (id INT PRIMARY KEY, body TEXT)")
	root.exec("CREATE FLOW @.reply ON INSERT OF @.prompts DO (GENERATE USING @_chat " +
		"MESSAGES (SELECT 'user' AS role, 'why?' AS content) TOOLS (note) " +
		"INTO replies.body WHERE id = NEW.id) WITH (retries = 20, backoff = '100ms', " +
		"owner_concurrency = 8)")
	imported := 0
	return script{
		during: func() {
			imported++
			dora.exec("INSERT INTO @.replies VALUES (%d, 'Imported.')", imported)
			importer := *dora
			importer.requestID = "kalam-import-" + rand.Text()
			importer.exec("INSERT INTO @.prompts VALUES (%d)", imported)
		},
		after: func() {
			root.await(imported, "SELECT COUNT(*) FROM system.flow_dead_letters WHERE flow = '@.reply'")
			dora.expect(imported, "SELECT COUNT(*) FROM @.replies WHERE body = 'Imported.'")
		},
		last: func() {
			root.once("RETRY FLOW @.reply")
			dora.await(imported, "SELECT COUNT(*) FROM @.replies JOIN @.notes "+
				"ON body = CONCAT('Wait.\n\nI noted ', token)")
		},
	}
}
