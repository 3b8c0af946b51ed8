package backup_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// mark is in all that the erased user of these tests has written.
const mark = "WOMBAT"

// live gives alice rows that are hot and cold, a file, and rows of a group whose author she is.
func (s *server) live(from int) {
	s.t.Helper()
	alice := user("alice")
	for i := from; i < from+5; i++ {
		s.run(alice, fmt.Sprintf("INSERT INTO chat.messages (id, body, tag, n) VALUES (%d, '%s', '%[2]s', %[1]d)",
			i, mark))
		s.run(alice, fmt.Sprintf("INSERT INTO chat.`room`.said (id, v) VALUES (%d, 'hello')", i))
		if i == from+2 {
			for _, table := range []string{"messages", "said"} {
				job := s.run(root, "FLUSH TABLE chat."+table).Rows[0][0].Str()
				s.run(root, "WAIT FOR JOB '"+job+"'")
			}
		}
	}
	s.put(fmt.Sprint(mark, from, ".txt"), mark)
}

// traces returns what a server still tells of alice, in the namespace and in the system's tables.
func (s *server) traces(ns string) (all []string) {
	s.t.Helper()
	look := func(id engine.Identity, sql string) {
		s.t.Helper()
		got, err := s.Query(s.t.Context(), id, sql)
		if fault.Is(err, fault.UserNotFound) {
			return
		}
		if err != nil {
			s.t.Fatalf("%s: %v", sql, err)
		}
		for _, r := range got.Rows {
			text := ""
			for _, v := range r {
				text += v.Text() + "|"
			}
			if strings.Contains(text, "alice") || strings.Contains(text, mark) {
				all = append(all, sql+": "+text)
			}
		}
	}
	for _, table := range []string{"users", "groups", "group_members", "audit_log", "jobs", "exports",
		"backups", "tables", "namespaces", "storages", "erasures", "usage"} {
		look(root, "SELECT * FROM system."+table)
	}
	for _, table := range []string{"messages", "user_files"} {
		look(root, "SELECT * FROM "+ns+".`alice`."+table)
		look(user("alice"), "SELECT * FROM "+ns+"."+table)
	}
	look(user("bob"), "SELECT * FROM "+ns+".`room`.said")
	look(user("bob"), "SELECT * FROM "+ns+".`room`.said WHERE who = 'alice'")
	return all
}

// TestBackup_erased restores backups from before an erasure, alone and with an increment from after
// it, which no longer names who was erased.
func TestBackup_erased(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{})
	s.schema()
	s.run(root, "ALTER GROUP 'room' ADD MEMBER 'bob' ROLE writer")
	s.run(root, "CREATE TABLE chat.said (id INT PRIMARY KEY, who TEXT, v TEXT, INDEX by_who (who)) "+
		"WITH (AUTHOR = 'who')")
	s.run(user("bob"), "INSERT INTO chat.`room`.said (id, v) VALUES (100, 'from bob')")
	s.live(0)
	s.job("BACKUP DATABASE TO STORAGE 'safe' PATH 'full'")
	s.job("BACKUP DATABASE TO STORAGE 'safe' PATH 'chain'")
	s.job("BACKUP USER 'alice' TO STORAGE 'safe' PATH 'own'")
	s.live(10)
	s.job("BACKUP DATABASE TO STORAGE 'safe' PATH 'chain' INCREMENTAL")
	if len(s.traces("chat")) == 0 {
		t.Fatal("there is nothing to erase")
	}

	begun := s.run(root, "ERASE USER 'alice'").Rows[0]
	s.run(root, "WAIT FOR JOB '"+begun[1].Str()+"'")
	if found := s.traces("chat"); len(found) > 0 {
		t.Fatalf("after the erasure:\n%s", strings.Join(found, "\n"))
	}
	s.run(user("bob"), "INSERT INTO chat.`room`.said (id, v) VALUES (101, 'from bob')")
	s.job("BACKUP DATABASE TO STORAGE 'safe' PATH 'chain' INCREMENTAL")
	said := s.run(user("bob"), "SELECT who FROM chat.`room`.said WHERE id = 1").Rows[0][0].Str()

	for _, path := range []string{"full", "chain"} {
		t.Run(path, func(t *testing.T) {
			from := " FROM STORAGE 'safe' PATH '" + path + "'"
			check := func(s *server, ns string) {
				t.Helper()
				if found := s.traces(ns); len(found) > 0 {
					t.Errorf("%s is restored with\n%s", ns, strings.Join(found, "\n"))
				}
				got := s.run(user("bob"), "SELECT id FROM "+ns+".`room`.said WHERE who = '"+said+"'")
				if want := map[string]int{"full": 5, "chain": 10}[path]; len(got.Rows) != want {
					t.Errorf("%s: %d rows are by %s, want %d", ns, len(got.Rows), said, want)
				}
				for _, table := range []string{"messages", "said", "user_files"} {
					s.check(ns + "." + table)
				}
			}
			s.t = t
			s.job("RESTORE NAMESPACE chat AS " + path + "_again" + from)
			check(s, path+"_again")
			other := start(t, place, engine.Options{})
			other.job("RESTORE DATABASE" + from + " VERIFY ONLY")
			other.job("RESTORE DATABASE" + from)
			check(other, "chat")
		})
	}
	s.t = t
	for _, path := range []string{"full", "chain", "own"} {
		row := s.run(root, "RESTORE USER 'alice' FROM STORAGE 'safe' PATH '"+path+"'").Rows[0]
		s.run(root, "WAIT FOR JOB '"+row[0].Str()+"'")
		got := s.run(root, "SELECT status FROM system.jobs WHERE job_id = '"+row[0].Str()+"'").Rows[0]
		if got[0].Str() != "failed" {
			t.Errorf("RESTORE USER from %s: %s", path, got[0].Str())
		}
	}

	// Who has the id now gets back what is theirs.
	s.run(root, "CREATE USER 'alice' WITH PASSWORD 'new-password'")
	s.run(user("alice"), "INSERT INTO chat.messages (id, body) VALUES (1, 'new')")
	s.job("BACKUP DATABASE TO STORAGE 'safe' PATH 'chain' INCREMENTAL")
	s.run(user("alice"), "DELETE FROM chat.messages")
	s.job("RESTORE USER 'alice' FROM STORAGE 'safe' PATH 'chain'")
	got := s.run(user("alice"), "SELECT id, body FROM chat.messages")
	if len(got.Rows) != 1 || got.Rows[0][1].Str() != "new" {
		t.Errorf("who came after her has %v", got.Rows)
	}
	other := start(t, place, engine.Options{})
	other.job("RESTORE DATABASE FROM STORAGE 'safe' PATH 'chain'")
	got = other.run(user("alice"), "SELECT id, body FROM chat.messages")
	if len(got.Rows) != 1 || got.Rows[0][1].Str() != "new" {
		t.Errorf("on another server who came after her has %v", got.Rows)
	}
	if _, err := other.Auth().Login(t.Context(), "alice", "new-password"); err != nil {
		t.Errorf("the account of who came after her: %v", err)
	}
}
