package flows_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/flows"
)

func TestCopyFile_inAFlow(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.run(root, `CREATE NAMESPACE support; CREATE GROUP 'acme';
		CREATE TABLE support.messages (id INT PRIMARY KEY, sender TEXT, upload TEXT, attachment FILE);
		CREATE FLOW support.keep ON INSERT OF support.messages DO (
			STEP copy COPY FILE NEW.upload IN support FROM USER NEW.sender TO GROUP EVENT.owner;
			UPDATE messages SET attachment = STEP.copy.id WHERE id = NEW.id) WITH (retries = 0)`)
	stored, err := s.Files().Put(t.Context(), user("alice"),
		files.Sent{Ref: files.Ref{Namespace: "support", Path: "bug.txt"}}, 3, strings.NewReader("bug"))
	if err != nil {
		t.Fatal(err)
	}
	insert := "INSERT INTO support.messages VALUES (1, 'alice', '" + stored.ID + "', NULL)"
	acme := root
	acme.Group = "acme"
	s.run(acme, insert)
	s.eventually(acme, "SELECT f.name FROM support.messages m JOIN support.user_files f ON f.id = m.attachment", "bug.txt")

	s.run(user("alice"), insert) // the steps for a user's row act for that user
	s.eventually(root, "SELECT error LIKE '%acting for a user%' FROM system.flow_dead_letters", "true")
}
