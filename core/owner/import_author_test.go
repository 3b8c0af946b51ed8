package owner_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
)

func TestOwner_usersImportOnlyTheirOwnName(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY, who TEXT)")
	for _, g := range []string{"old", "unsigned", "target"} {
		b.Run(root, "CREATE GROUP '"+g+"'; ALTER GROUP '"+g+"' ADD MEMBER 'alice' ROLE admin")
	}
	b.Run(root, "INSERT INTO a.old.t VALUES (1, 'alice'), (2, 'bob'); INSERT INTO a.unsigned.t VALUES (3, NULL)")
	b.Run(root, "ALTER TABLE a.t SET (AUTHOR = 'who')")
	inUnsigned := alice
	inUnsigned.Group = "unsigned"
	sent := files.Sent{Ref: files.Ref{Namespace: "a", Path: "f.txt"}}
	if _, err := b.DB.Files().Put(t.Context(), inUnsigned, sent, 1, strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	run := func(who engine.Identity, sql, status string) {
		t.Helper()
		r := b.Run(root, "WAIT FOR JOB '"+b.Job(who, sql)+"'").Rows[0]
		if r[2].Str() != status || status == "failed" && !strings.Contains(r[12].Text(), "AUTHOR") {
			t.Errorf("%s: %s, want %s: %s", sql, r[2].Str(), status, r[12].Text())
		}
	}
	export := b.Run(alice, "EXPORT USER DATA FOR 'old'").Rows[0]
	b.Run(root, "WAIT FOR JOB '"+export[1].Str()+"'")
	forAlice := root
	forAlice.As = "alice"

	run(alice, "COPY USER 'old' TO 'target'", "failed")
	run(forAlice, "COPY USER 'old' TO 'target'", "failed")
	run(alice, "COPY USER 'old' TO 'alice'", "failed")
	run(alice, "IMPORT USER DATA FROM '"+export[0].Str()+"' AS 'target'", "failed")
	b.Want(alice, "", "SELECT * FROM a.target.t UNION SELECT * FROM a.t")
	run(alice, "IMPORT USER DATA FROM '"+export[0].Str()+"' AS 'old'", "completed") // adds nothing

	for range 2 {
		run(alice, "COPY USER 'unsigned' TO 'target'", "completed")
	}
	b.Want(alice, "3 alice", "SELECT * FROM a.target.t")
	b.Want(alice, "alice", "SELECT created_by FROM a.target.user_files")
}
