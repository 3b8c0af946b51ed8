package features

import (
	"fmt"
	"net/http"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// fileCopies checks that each COPY FILE of a request or a flow makes exactly one copy, which every
// node serves.
func fileCopies(root *actor) script {
	if !root.hasLocalStorage() {
		return script{}
	}
	ana, ben := root.newUser("ana"), root.newUser("ben")
	root.exec("CREATE GROUP '@_inbox'")
	root.exec("ALTER GROUP '@_inbox' ADD MEMBER '@_ben'")
	root.exec("CREATE TABLE @.messages (id INT PRIMARY KEY, upload TEXT, attachment FILE)")
	inbox := ben.inGroup("@_inbox")

	var source, content, copied string
	copies := 0
	prepare := func() {
		if source == "" {
			root.exec("CREATE FLOW @.keep ON INSERT OF @.messages DO (" +
				"STEP kept COPY FILE NEW.upload IN @ FROM USER '@_ana' TO GROUP EVENT.owner; " +
				"UPDATE @.messages SET attachment = STEP.kept.id WHERE id = NEW.id" +
				") WITH (retries = 20, backoff = '100ms')")
		}
		content = fmt.Sprint("the attachment of phase ", root.phase)
		ana.transfer(http.StatusCreated, http.MethodPut, root.expand("/v1/files/@/%d", root.phase),
			content, nil)
		source = root.field(ana.exec("SELECT id FROM @.user_files WHERE path = '%d'", root.phase), "id")
	}
	copyTwice := func() {
		copies++
		inbox.exec("INSERT INTO @.messages (id, upload) VALUES (%d, '%s')", copies, source)
		copied = root.field(root.exec("COPY FILE '%s' IN @ FROM USER '@_ana' TO USER '@_ben'", source),
			"id")
	}
	verify := func() {
		inbox.await(copies, "SELECT COUNT(DISTINCT attachment) FROM @.messages")
		inbox.expect(copies, "SELECT COUNT(*) FROM @.user_files")
		ben.expect(copies, "SELECT COUNT(*) FROM @.user_files")
		ben.expectFile(content, root.expand("/v1/files/@?id=%s", copied))
	}
	if root.env.Has(harness.Release) { // release 0.5 lacks the statement
		return script{last: func() { prepare(); copyTwice(); verify() }}
	}
	return script{before: prepare, during: copyTwice, after: verify}
}
