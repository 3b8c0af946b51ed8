package flows_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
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

func TestCopyFile_failuresDoNotHoldUpOtherRuns(t *testing.T) {
	t.Parallel()
	db, err := openEngine(t.TempDir(), engine.Options{RootPassword: "root-password",
		Flows: flows.Open(flows.Options{}), Files: files.Limits{Quota: 10}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	s := &server{db, t}
	s.run(root, `CREATE NAMESPACE app; CREATE GROUP 'acme'; CREATE GROUP 'full';
		CREATE USER 'gone'; DROP USER 'gone';
		CREATE TABLE app.sent (id INT AUTO_INCREMENT PRIMARY KEY, sender TEXT, upload TEXT, receiver TEXT);
		CREATE FLOW app.keep ON INSERT OF app.sent DO (
			COPY FILE NEW.upload IN app FROM USER NEW.sender TO GROUP NEW.receiver
		) WITH (backoff = '10m', concurrency = 1)`)
	stored, err := s.Files().Put(t.Context(), user("alice"),
		files.Sent{Ref: files.Ref{Namespace: "app", Path: "a"}}, 7, strings.NewReader("content"))
	if err != nil {
		t.Fatal(err)
	}
	send := func(group, sender, upload, receiver string) {
		s.run(root, fmt.Sprintf(`INSERT INTO app.%q.sent (sender, upload, receiver) VALUES ('%s', '%s', '%s')`,
			group, sender, upload, receiver))
	}
	send("full", "alice", stored.ID, "full")
	send("full", "alice", stored.ID, "full") // over the quota, which may be raised
	s.eventually(root, "SELECT error LIKE 'QUOTA%' FROM system.flow_runs WHERE status = 'retrying'", "true")

	send("acme", "alice", "deleted", "acme")
	send("acme", "gone", stored.ID, "acme")
	send("acme", "alice", stored.ID, "dropped")
	send("acme", "alice", stored.ID, "acme")
	s.eventually(root, `SELECT COUNT(*) FROM app."acme".user_files`, "1")
	s.eventually(root, "SELECT SUBSTRING_INDEX(error, ':', 1) FROM system.flow_dead_letters ORDER BY 1",
		"FILE_NOT_FOUND GROUP_NOT_FOUND USER_NOT_FOUND")
}

func TestCopyFile_warnsOfReceiverWithoutAccount(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), flows.Options{})
	s.run(root, "CREATE NAMESPACE app; CREATE GROUP 'acme'; CREATE USER 'bob'")
	stored, err := s.Files().Put(t.Context(), user("alice"),
		files.Sent{Ref: files.Ref{Namespace: "app", Path: "a"}}, 1, strings.NewReader("a"))
	if err != nil {
		t.Fatal(err)
	}
	for to, want := range map[string]bool{
		"USER 'bob'": false, "GROUP 'acme'": false, "USER 'typo'": true, "USER 'acme'": true,
	} {
		got := s.run(root, "COPY FILE '"+stored.ID+"' IN app FROM USER 'alice' TO "+to).Warnings
		if strings.Contains(fmt.Sprint(got), "no account has the id") != want {
			t.Errorf("a copy to %s has the warnings %q", to, got)
		}
	}
}
