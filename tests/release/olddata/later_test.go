package olddata_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

var (
	alice = blackbox.Basic("alice", "Alice-pass-3141")
	bob   = blackbox.Basic("bob", "Bob-pass-3141")
)

// match returns the first match of pattern in text as a line, or all of text if there is none.
func match(pattern, text string) string {
	if found := regexp.MustCompile(pattern).FindString(text); found != "" {
		return found + "\n"
	}
	return text
}

func (s *server) inRoom(user, sql string) string {
	return s.ask(sql, "--as", user, "--group", "room-1")
}

// groupAnswers reads the group, its rows and the files.
func (s *server) groupAnswers() string {
	return s.ask("SELECT user_id, role FROM system.group_members WHERE group_id = 'room-1' ORDER BY user_id") +
		s.ask("SELECT _owner, id, text, sender, photo, changed FROM team.groups.posts ORDER BY id", "--as", "bob") +
		s.inRoom("bob", "SELECT path, size, sha256 FROM team.user_files") +
		s.get("/v1/files/team/photos/beach.txt", bob, "room-1") +
		s.get("/v1/files/team/notes.txt", alice, "")
}

// laterAnswers asks about the features that release 0.2 added.
func (s *server) laterAnswers() string {
	key, err := os.ReadFile(filepath.Join(s.dir, "data", "api-key.json"))
	if err != nil {
		s.t.Fatal(err)
	}
	bearer := "Bearer " + strings.TrimSpace(match(`kalam_[^"]*`, string(key)))
	const spam = "INSERT INTO team.posts (id, text) VALUES (8, 'spam, spam')"
	out := s.groupAnswers() +
		"-- rules that must still hold\n" +
		match("PERMISSION_DENIED", s.inRoom("bob", "DELETE FROM team.posts WHERE id = 1")) +
		match("CHECK_VIOLATION", s.inRoom("bob", spam)) +
		match("^ERROR [A-Z_]*", s.inRoom("alice", "DELETE FROM team.user_files")) +
		s.ask("SELECT status FROM system.erasures") +
		match(`"role":"[a-z]*"`, s.get("/v1/api/auth/me", bearer, "")) +
		"-- the backup\n" +
		match(`"status":"[a-z]*"`, s.complete("RESTORE NAMESPACE team AS team_then FROM STORAGE local")) +
		s.ask("SELECT id, text, sender FROM team_then.posts ORDER BY id", "--group", "room-1") +
		"-- flows and topics go on\n" +
		s.ask("SELECT name FROM system.flows WHERE name LIKE 'team.%' ORDER BY name")
	s.inRoom("bob", "INSERT INTO team.posts (id, text) VALUES (40, 'new'), (99, 'the one that a run waits for')")
	return out + s.await("SELECT n FROM team.counts", "5") +
		s.await("SELECT id, note FROM team.later", "after") +
		match(`"offset":[0-9"]*,"key":"[0-9]*"`, s.ask("CONSUME FROM team.feed FROM 3 LIMIT 1 WAIT '20s'"))
}

// await returns the answer to a query in the group once it contains text.
func (s *server) await(sql, text string) (answer string) {
	s.t.Helper()
	testkit.Eventually(s.t, sql+" returns "+text, func() bool {
		answer = s.ask(sql, "--group", "room-1")
		return strings.Contains(answer, text)
	})
	return answer
}
