package exec_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// inRoom is a member of the group "room" whose plain table names mean its rows.
func inRoom(user ident.UserID) session.Identity {
	return session.Identity{Caller: user, Role: ident.RoleUser, Group: "room"}
}

var ann, bob, cat = inRoom("ann"), inRoom("bob"), inRoom("cat") // ann is admin, the others write

// room is a process with a table whose rows in the group "room" are by several members: 1 and 2
// by bob, 3 by cat, 4 by ann, 5 by nobody.
func room(t *testing.T, planAll bool) *process {
	t.Helper()
	p := inMemoryPlanning(t, planAll)
	for i, c := range []group.Change{
		{Kind: group.Create}, {Kind: group.Add, Member: "bob", Role: ident.Writer},
		{Kind: group.Add, Member: "cat", Role: ident.Writer},
	} {
		c.Group, c.By, c.At, c.ID = "room", group.Asker{User: "ann"}, time.Now(), fmt.Sprint(i)
		if _, err := p.made.UserGroups.Change(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	p.run(root, "CREATE NAMESPACE app")
	p.run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, v TEXT, tag INT, sender TEXT, UNIQUE (tag))")
	p.run(ann, "INSERT INTO app.t (id, v) VALUES (5, 'e')")
	p.run(root, "ALTER TABLE app.t SET (AUTHOR = 'sender')")
	p.run(bob, "INSERT INTO app.t (id, v, tag) VALUES (1, 'a', 1), (2, 'b', 2)")
	p.run(cat, "INSERT INTO app.t (id, v, tag) VALUES (3, 'c', 3)")
	p.run(ann, "INSERT INTO app.t (id, v, tag) VALUES (4, 'd', 4)")
	return p
}

const roomRows = "1 a 1 bob\n2 b 2 bob\n3 c 3 cat\n4 d 4 ann\n5 e  "

func TestExecutor_WritersChangeTheirOwnRows(t *testing.T) {
	for _, planAll := range []bool{false, true} {
		p := room(t, planAll)
		p.run(root, "CREATE TABLE app.plain (id INT PRIMARY KEY, n INT)")
		p.run(bob, "INSERT INTO app.plain VALUES (1, 0)")
		for _, c := range []struct{ sql, key, whose string }{
			{"UPDATE app.t SET v = 'x' WHERE id = 3", "id = 3", "cat"},
			{"UPDATE app.t SET v = 'x'", "id = 3", "cat"},
			{"UPDATE app.t SET v = 'x' ORDER BY id DESC LIMIT 2", "id = 5", "no author"},
			{"UPDATE app.t SET id = id + 10 WHERE id > 1", "id = 3", "cat"},
			{"UPDATE app.t SET v = CONCAT(v, 'x') WHERE id = 4", "id = 4", "ann"},
			{"UPDATE app.t SET v = CONCAT(v, 'x') WHERE id = 5", "id = 5", "no author"},
			{"DELETE FROM app.t WHERE id = 3", "id = 3", "cat"},
			{"UPDATE app.plain p, app.t SET p.n = 1, t.v = 'x' WHERE t.id = 3", "id = 3", "cat"},
			{"DELETE p, t FROM app.plain p, app.t WHERE t.id = 3", "id = 3", "cat"},
			{"DELETE FROM app.t WHERE v <> 'b'", "id = 3", "cat"},
			{"REPLACE INTO app.t (id, v) VALUES (6, 'x'), (4, 'x')", "id = 4", "ann"},
			{"REPLACE INTO app.t (id, v, tag) VALUES (6, 'x', 3)", "id = 3", "cat"}, // by its tag
			{"INSERT INTO app.t (id) VALUES (3) ON DUPLICATE KEY UPDATE v = 'x'", "id = 3", "cat"},
			{"INSERT INTO app.t (id, tag) VALUES (7, 3) ON DUPLICATE KEY UPDATE v = 'x'", "id = 3", "cat"},
			{"INSERT INTO app.t (id) VALUES (3) ON CONFLICT (id) DO UPDATE SET v = 'x'", "id = 3", "cat"},
		} {
			for _, sql := range []string{c.sql, "BEGIN; INSERT INTO app.t (id) VALUES (9); " +
				"UPDATE app.t SET v = 'y' WHERE id IN (1, 9); " + c.sql + "; COMMIT"} {
				_, err := p.query(bob, sql)
				if !fault.Is(err, fault.PermissionDenied) || !strings.Contains(err.Error(), c.key) ||
					!strings.Contains(err.Error(), c.whose) {
					t.Errorf("%s: %v", sql, err)
				}
			}
			if got := p.run(ann, "SELECT id, v, tag, sender FROM app.t ORDER BY id"); got != roomRows {
				t.Fatalf("after %s:\n%s", c.sql, got)
			}
		}
		for _, sql := range []string{
			"UPDATE app.t SET v = 'x' WHERE id = 1", "UPDATE app.t SET v = CONCAT(v, 'y') WHERE id = 1",
			"UPDATE app.t SET v = CONCAT(v, 'z') WHERE id = 77",
			"REPLACE INTO app.t (id, v) VALUES (2, 'x')", "INSERT IGNORE INTO app.t (id) VALUES (3)",
			"INSERT INTO app.t (id) VALUES (1) ON DUPLICATE KEY UPDATE v = CONCAT(v, '!')",
			"UPDATE app.t SET id = 20 WHERE id = 2",
			"BEGIN; INSERT INTO app.t (id) VALUES (9); UPDATE app.t SET v = 'y' WHERE id = 9; " +
				"DELETE FROM app.t WHERE id IN (9, 20); INSERT INTO app.t (id, v) VALUES (9, 'z'); COMMIT",
		} {
			p.run(bob, sql)
		}
		const want = "1 xy! bob\n3 c cat\n4 d ann\n5 e \n9 z bob"
		if got := p.run(cat, "SELECT id, v, sender FROM app.t ORDER BY id"); got != want {
			t.Errorf("bob's rows are\n%s\nwant\n%s", got, want)
		}
		p.run(ann, "UPDATE app.t SET v = 'ann'; UPDATE app.t SET v = CONCAT(v, '+') WHERE id = 1")
		p.run(ann, "DELETE FROM app.t WHERE id > 3; REPLACE INTO app.t (id, v) VALUES (3, 'new')")
		const after = "1 ann+ bob\n3 new ann"
		if got := p.run(ann, "SELECT id, v, sender FROM app.t ORDER BY id"); got != after {
			t.Errorf("an admin leaves\n%s\nwant\n%s", got, after)
		}
	}
}

func TestExecutor_AuthorsWithinATransaction(t *testing.T) {
	p := room(t, false)
	s := p.x.NewSession()
	defer s.Close()
	as := func(user ident.UserID, sql string) error {
		id := session.Identity{Caller: "app", Role: ident.RoleService, As: user, Group: "room"}
		return p.x.Run(t.Context(), id, exec.Request{SQL: sql, Session: s},
			func(*exec.Result) error { return nil })
	}
	for _, sql := range []string{"BEGIN", "INSERT INTO app.t (id, v) VALUES (8, 'x')"} {
		if err := as("cat", sql); err != nil {
			t.Fatal(err)
		}
	}
	for _, sql := range []string{"UPDATE app.t SET v = 'y' WHERE id = 8", "DELETE FROM app.t WHERE id = 8"} {
		if err := as("bob", sql); !fault.Is(err, fault.PermissionDenied) {
			t.Errorf("%s, which cat has inserted before: %v", sql, err)
		}
	}
	if err := as("ann", "UPDATE app.t SET v = 'z' WHERE id = 8; COMMIT"); err != nil {
		t.Error(err)
	}
	if got := p.run(ann, "SELECT v, sender FROM app.t WHERE id = 8"); got != "z cat" {
		t.Error(got)
	}
}

// overtaken is a log that lets others write before the first append.
type overtaken struct {
	replica.Log
	once   sync.Once
	before func()
}

func (o *overtaken) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	if len(c.Writes) > 0 && c.Writes[0].Op == row.Append {
		o.once.Do(o.before)
	}
	return o.Log.Propose(ctx, c)
}

func TestExecutor_AppendsMeetTheRowThatWasChecked(t *testing.T) {
	for others, want := range map[string]struct {
		code fault.Code
		text string
	}{
		"REPLACE INTO app.t (id, v) VALUES (1, 'ann')": {fault.PermissionDenied, "ann"},
		"DELETE FROM app.t WHERE id = 1":               {"", ""},
		"UPDATE app.t SET v = 'ann' WHERE id = 1":      {"", "ann+"},
	} {
		p := room(t, false)
		p.log.Log = &overtaken{Log: p.log.Log, before: func() { p.run(ann, others) }}
		_, err := p.query(bob, "UPDATE app.t SET v = CONCAT(v, '+') WHERE id = 1")
		if fault.CodeOf(err) != want.code {
			t.Errorf("after %s: %v", others, err)
		}
		if got := p.run(ann, "SELECT v FROM app.t WHERE id = 1"); got != want.text {
			t.Errorf("after %s the text is %q, want %q", others, got, want.text)
		}
	}
}

func TestExecutor_RemovedMemberWritesNoSecondTable(t *testing.T) {
	p := room(t, false)
	own := session.Identity{Caller: "bob", Role: ident.RoleUser}
	p.run(own, "INSERT INTO app.t (id, v) VALUES (1, 'own')")
	s := p.x.NewSession()
	defer s.Close()
	run := func(sql string) error {
		return p.x.Run(t.Context(), own, exec.Request{SQL: sql, Session: s}, func(*exec.Result) error { return nil })
	}
	if err := run("BEGIN; DELETE a, b FROM app.t a, app.room.t b WHERE b.id = 1"); err != nil {
		t.Fatal(err)
	}
	remove := group.Change{Kind: group.Remove, Member: "bob", Group: "room", By: group.Asker{User: "ann"}, At: time.Now(), ID: "last"}
	if _, err := p.made.UserGroups.Change(t.Context(), remove); err != nil {
		t.Fatal(err)
	}
	if err := run("COMMIT"); !fault.Is(err, fault.TransactionConflict) {
		t.Errorf("COMMIT after the removal: got %v, want a conflict", err)
	}
	if got := p.run(ann, "SELECT id, v, tag, sender FROM app.t ORDER BY id"); got != roomRows {
		t.Errorf("the group's rows are:\n%s", got)
	}
}

func TestExecutor_ManyAppendToTheirRow(t *testing.T) {
	p := room(t, false)
	var wg sync.WaitGroup
	const writers, each = 8, 20
	for range writers {
		wg.Go(func() {
			for range each {
				if _, err := p.query(bob, "UPDATE app.t SET v = CONCAT(v, '+') WHERE id = 1"); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	want := fmt.Sprint(1 + writers*each)
	if got := p.run(bob, "SELECT LENGTH(v) FROM app.t WHERE id = 1"); got != want {
		t.Errorf("the text has %s characters, want %s", got, want)
	}
}
