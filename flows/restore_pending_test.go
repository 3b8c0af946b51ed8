package flows_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
)

const (
	backUpAll  = "BACKUP DATABASE TO STORAGE safe"
	restoreAll = "RESTORE DATABASE FROM STORAGE safe"
)

// Each owner has an ended run, one that has written but was never stored, and two behind that.
func TestRestore_resumesPendingChanges(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"full", "incremental", "split"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			s, hold := backedUpShop(t, folder)
			s.run(root, `CREATE FLOW shop.f ON UPDATE OF shop.orders WHEN NEW.n <> 3 DO (
				STEP w INSERT INTO shop.mails (about, text) VALUES (OLD.n, 'held') RETURNING about;
				INSERT INTO shop.mails (text) VALUES (CONCAT(STEP.w.about, '>', NEW.n))) WITH (timeout = '1h')`)
			s.completes(backUpAll)
			owners := strings.Fields("a b c d e f")
			for _, u := range owners {
				s.run(user(u), "INSERT INTO shop.orders (id, n) VALUES (1, 0); UPDATE shop.orders SET n = 1")
			}
			s.eventually(root, runStates, "completed|6")
			hold.Store(true)
			for _, u := range owners {
				s.run(user(u), strings.Repeat("UPDATE shop.orders SET n = n + 1;", 4))
				s.eventually(user(u), mailTexts, "held 0>1 held")
			}
			if kind == "split" {
				s.split()
			}
			if kind == "full" {
				s.completes(backUpAll)
			} else {
				s.completes(backUpAll + " INCREMENTAL")
			}
			s = newServer(t, s, folder)
			s.pass(72 * time.Hour)
			s.completes(restoreAll, "18 pending changes resume in these flows: shop.f")
			for _, u := range owners {
				s.eventually(user(u), mailTexts, "held 0>1 held 1>2 held 3>4 held 4>5")
			}
		})
	}
}

func TestRestore_repeatsACallWithItsKey(t *testing.T) {
	t.Parallel()
	calls := make(chan string, 8)
	url, host := receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		calls <- r.Header.Get("webhook-id") + " " + string(body)
	})
	folder, o := t.TempDir(), flows.Options{Hosts: []string{host}}
	s := withBackups(t, folder, "", o)
	s.schema()
	s.run(root, "CREATE FLOW shop.f ON INSERT OF shop.sums DO (HTTP POST '"+url+"' BODY RUN.id); "+
		"ALTER FLOW shop.f PAUSE; INSERT INTO shop.sums VALUES (1, 1)")
	s.completes(backUpAll)
	second := withBackups(t, folder, "", o)
	second.completes(restoreAll, "1 pending")
	second.completes(backUpAll + " PATH 'second'")
	third := withBackups(t, folder, "", o)
	third.completes(restoreAll+" PATH 'second'", "1 unfinished")
	for _, s := range []*server{s, second, third} {
		s.run(root, "ALTER FLOW shop.f RESUME")
		s.eventually(root, runStates, "completed|1")
	}
	if a, b, c := <-calls, <-calls, <-calls; a != b || a != c {
		t.Errorf("the calls differ: %q, %q, %q", a, b, c)
	}
}

func TestRestore_holdsPendingChangesWithUntil(t *testing.T) {
	t.Parallel()
	s := withBackups(t, t.TempDir(), "", flows.Options{})
	s.schema()
	s.completes(backUpAll)
	s.define("<NEW.id>")
	s.run(root, "ALTER FLOW shop.f PAUSE")
	for _, u := range []string{"bob", "alice"} {
		s.run(user(u), "INSERT INTO shop.orders (id) VALUES (1), (2)")
	}
	moment := s.text(user("alice"), "SELECT DATE_FORMAT(MAX(_updated), '%Y-%m-%d %H:%i:%s.%f') FROM shop.orders")
	s.eventually(root, "SELECT NOW(3) > '"+moment+"'", "true")
	s.run(root, "DROP NAMESPACE shop CASCADE")
	s.completes(backUpAll + " INCREMENTAL")
	s.run(root, "ERASE USER 'bob'")
	s.eventually(root, "SELECT status FROM system.erasures", "completed")
	for _, c := range []struct{ sql, states, mails string }{
		{"RETRY FLOW shop.f", "completed|3", "3 1 2"},
		{"REPLAY FLOW shop.f FROM 'now'", "cancelled|2 completed|1", "3"},
	} {
		s.completes("RESTORE NAMESPACE shop FROM STORAGE safe UNTIL '"+moment+"'", "2 pending changes wait")
		s.run(root, "ALTER FLOW shop.f RESUME")
		s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (3)")
		s.eventually(root, runStates, "completed|1 failed|2")
		s.run(root, c.sql)
		s.eventually(root, runStates, c.states)
		s.expect(user("alice"), mailTexts, c.mails)
		s.run(root, "DROP NAMESPACE shop CASCADE")
	}
}

func TestRestore_holdsARestoredBacklogWithUntil(t *testing.T) {
	t.Parallel()
	s, alice := withBackups(t, t.TempDir(), "", flows.Options{}), user("alice")
	s.schema()
	s.define("<NEW.id>")
	s.run(root, "ALTER FLOW shop.f PAUSE")
	s.run(alice, "INSERT INTO shop.orders (id) VALUES (1), (2)")
	s.completes(backUpAll)
	s.run(root, "DROP NAMESPACE shop CASCADE")
	s.completes("RESTORE NAMESPACE shop FROM STORAGE safe", "2 pending changes resume")
	s.run(alice, "INSERT INTO shop.orders (id) VALUES (3)")
	moment := s.text(alice, "SELECT DATE_FORMAT(MAX(_updated), '%Y-%m-%d %H:%i:%s.%f') FROM shop.orders")
	s.eventually(root, "SELECT NOW(3) > '"+moment+"'", "true")
	s.completes(backUpAll + " INCREMENTAL")
	s.run(root, "DROP NAMESPACE shop CASCADE")
	s.completes("RESTORE NAMESPACE shop FROM STORAGE safe UNTIL '"+moment+"'", "3 pending changes wait")
	s.eventually(root, runStates, "failed|3")
	s.run(root, "RETRY FLOW shop.f; ALTER FLOW shop.f RESUME")
	s.eventually(alice, mailTexts, "1 2 3")
}

// The backlog is more than an owner may have in memory, so the owner has a position of its own.
func TestRestore_keepsTheOrderOfABacklog(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	s, hold := backedUpShop(t, folder)
	s.defineMail("held", " WITH (timeout = '1h')")
	s.fillSums(1200)
	hold.Store(true)
	s.pass(time.Minute)
	s.run(user("alice"), "INSERT INTO shop.orders (id) SELECT id FROM shop.sums ORDER BY id")
	s.cursorsStored(true)
	s.completes(backUpAll)
	s = newServer(t, s, folder)
	s.pass(time.Hour)
	s.completes(restoreAll, "1200 pending")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (5000)")
	s.eventually(user("alice"), "SELECT about FROM shop.mails ORDER BY _seq",
		s.text(user("alice"), "SELECT id FROM shop.orders ORDER BY id"))
}

func TestRestore_resumesActions(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	s, _ := backedUpShop(t, folder)
	for i, action := range []string{"user created", "member joined", "member left", "failed login"} {
		s.run(root, fmt.Sprintf("CREATE FLOW shop.f%d ON ACTION '%s' DO (INSERT INTO shop.mails (text) "+
			"VALUES (CONCAT(%[1]d, EVENT.object))); ALTER FLOW shop.f%[1]d PAUSE", i, action))
	}
	s.run(root, "CREATE USER 'carol' WITH PASSWORD 'a password'; CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'bob'")
	s.completes(backUpAll)
	s.run(root, "CREATE USER 'dora' WITH PASSWORD 'a password'; ALTER GROUP 'room' DROP MEMBER 'bob'")
	s.completes(backUpAll + " INCREMENTAL")
	s = newServer(t, s, folder)
	s.completes(restoreAll, "4 pending", "not restored: shop.f3")
	s.run(root, "ALTER FLOW shop.f0 RESUME; ALTER FLOW shop.f1 RESUME; ALTER FLOW shop.f2 RESUME")
	s.eventually(root, "SELECT text FROM shop.*.mails ORDER BY text", "0carol 0dora 1bob 2bob")
}

func TestRestore_runsAMissedTime(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	s, _ := backedUpShop(t, folder)
	s.run(root, "CREATE FLOW shop.f ON SCHEDULE '@every 1h' DO (INSERT INTO shop.mails (text) VALUES (RUN.id)) "+
		"WITH (missed = 'run')")
	s.pass(70 * time.Minute)
	s.eventually(root, runStates, "completed|1")
	s.completes(backUpAll)
	s.pass(time.Hour)
	s.eventually(root, runStates, "completed|2")
	restored := newServer(t, s, folder)
	restored.pass(130 * time.Minute)
	restored.completes(restoreAll)
	restored.eventually(root, mailTexts, s.text(root, mailTexts))
}

func TestRestore_keepsTheAskerOfAPendingChange(t *testing.T) {
	t.Parallel()
	a, alice := openAssistant(t, 0, nil), user("alice")
	a.run(root, answerFlow(withNote)+"; CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	flow := a.text(root, "SELECT name FROM system.flows WHERE name LIKE 'shop.%'")
	a.run(root, "ALTER FLOW "+flow+" PAUSE")
	a.provider.Script(modeltest.Reply{ToolCalls: notes("a")}, says("Done."))
	a.run(alice, askSQL(1))
	a.completes("BACKUP NAMESPACE shop TO STORAGE safe")
	a.run(root, "DROP NAMESPACE shop CASCADE")
	a.completes("RESTORE NAMESPACE shop FROM STORAGE safe", "1 pending")
	a.run(root, "ALTER FLOW "+flow+" RESUME")
	a.eventually(alice, "SELECT body, who FROM shop.notes", "a|alice")
}
