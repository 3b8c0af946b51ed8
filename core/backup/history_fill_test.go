package backup_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/store/storetest"
)

// answer returns the rows of a statement, or the code of its error.
func (s *server) answer(who, label, sql string) (text string) {
	id := engine.Identity{Caller: ident.UserID(who), Role: ident.RoleService} // it may write SHARED tables
	err := s.Execute(s.t.Context(), id, engine.Request{SQL: sql, Label: label},
		func(r *engine.Result) error {
			rows, err := r.Whole(s.t.Context())
			text = joinRows(engine.Table{Rows: rows.Rows}, " ", "\n")
			return err
		})
	if err != nil {
		return "error " + string(fault.CodeOf(err))
	}
	return text
}

// wantSame runs a statement on s and its restored copies, which must give the same answer.
func (s *server) wantSame(copies []*server, who, label, sql string) {
	s.t.Helper()
	want := s.answer(who, label, sql)
	for i, c := range copies {
		if got := c.answer(who, label, sql); got != want {
			s.t.Fatalf("%s, as %s on copy %d:\n%s\nwant:\n%s", sql, who, i, got, want)
		}
	}
}

var pastTables = []string{"chat.notes", "chat.`room`.notes", "chat.board", "chat.plain"}

// changeWithLabels makes random changes under eight labels, and returns the moment after each.
func (s *server) changeWithLabels(r *rand.Rand, first int) (moments []string) {
	for turn := first; turn < first+8; turn++ {
		for range 6 {
			sql := []string{
				"INSERT IGNORE INTO %s VALUES (%d, 'a')", "REPLACE INTO %s VALUES (%d, REPEAT('b', 1100))",
				"UPDATE %s SET v = CONCAT(v, '+') WHERE id >= %d", "UPDATE %s SET v = CONCAT(v, '-') WHERE id <= %d",
				"DELETE FROM %s WHERE id = %d",
			}[r.IntN(5)]
			write := fmt.Sprintf(sql, pastTables[r.IntN(3)], r.IntN(4))
			if got := s.answer("alice", fmt.Sprint("turn ", turn), write); got != "" {
				s.t.Fatalf("%s: %s", write, got)
			}
			s.run(user("alice"), fmt.Sprintf(sql, "chat.plain", r.IntN(4)))
		}
		if r.IntN(4) == 0 {
			s.flushTable("chat.notes")
		}
		moments = append(moments, moment())
	}
	return moments
}

func TestRestore_answersAboutThePastLikeTheOriginal(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"", "INCREMENTAL", "CONTINUOUS"} {
		t.Run("backup "+kind, func(t *testing.T) {
			t.Parallel()
			place, r := t.TempDir(), storetest.Seed(t)
			s := start(t, place, engine.Options{Shards: 3, Backups: neverMerged})
			s.schema()
			moments := []string{moment()}
			s.script(root, `CREATE TABLE chat.plain (id INT PRIMARY KEY, v TEXT);
				CREATE TABLE chat.notes (id INT PRIMARY KEY, v TEXT) WITH (HISTORY = '30d');
				CREATE SHARED TABLE chat.board (id INT PRIMARY KEY, v TEXT) WITH (HISTORY = '30d', ACCESS = 'public')`)
			s.labelled("mixed", "INSERT INTO chat.plain VALUES (-1, 'a'); INSERT INTO chat.notes VALUES (-1, 'a')")
			moments = append(moments, s.changeWithLabels(r, 0)...)
			s.job(backUpAll + " " + kind)
			moments = append(moments, s.changeWithLabels(r, 8)...)
			changes := s.answer("alice", "", "SHOW CHANGES")
			moments = append(moments, s.changeWithLabels(r, 16)...)
			if kind == "CONTINUOUS" {
				s.ship()
			} else {
				s.job(backUpAll + " " + kind)
			}
			if kind != "" {
				earlier := start(t, place, engine.Options{Shards: 1})
				earlier.job("RESTORE DATABASE FROM STORAGE safe UNTIL '" + moments[16] + "'")
				if got := earlier.answer("alice", "", "SHOW CHANGES"); got != changes {
					t.Errorf("the changes until a moment:\n%s\nwant:\n%s", got, changes)
				}
				earlier.refuses(fault.NotFound, "UNDO CHANGES LABEL 'turn 16'")
				earlier.answer("alice", "", "UNDO CHANGES LABEL 'turn 15'")
				earlier.expect(user("alice"), "SELECT * FROM chat.notes", s.rows(user("alice"), asOf("chat.notes", moments[15])))
			}

			// The second copy comes from a backup of the first, whose tables may arrive in an increment.
			copies := []*server{start(t, place, engine.Options{Shards: 2}), start(t, place, engine.Options{Shards: 1})}
			again := backUpAll + " PATH 'second' " + strings.TrimSuffix(kind, "CONTINUOUS")
			copies[0].job(again)
			copies[0].job("RESTORE DATABASE FROM STORAGE safe PATH 'backups'")
			for _, each := range []*server{s, copies[0]} {
				each.run(user("alice"), "UPDATE chat.plain SET v = CONCAT(v, '!')")
			}
			copies[0].job(again)
			copies[1].job("RESTORE DATABASE FROM STORAGE safe PATH 'second'")
			for _, c := range copies {
				if err := c.TrimHistory(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			for turn := 23; turn >= 0; turn-- {
				s.wantSame(copies, "alice", "", fmt.Sprintf("SHOW CHANGES LABEL 'turn %d'", turn))
			}
			for _, name := range pastTables {
				s.wantSame(copies, "alice", "", "SELECT *, _seq FROM "+name+" WHERE _deleted")
				for _, at := range moments {
					s.wantSame(copies, "alice", "", asOf(name, at))
				}
			}
			for turn := 23; turn >= 0; turn-- {
				s.wantSame(copies, "alice", fmt.Sprint("undo ", turn), fmt.Sprintf("UNDO CHANGES LABEL 'turn %d'", turn))
				for _, name := range pastTables {
					s.wantSame(copies, "alice", "", "SELECT * FROM "+name)
				}
			}
			for _, c := range copies {
				c.expect(user("alice"), "SELECT * FROM chat.notes", "-1 a")
				c.refuses(fault.Unsupported, "UNDO CHANGES LABEL 'mixed'")
				c.check("chat.notes")
				c.check("chat.plain")
			}
		})
	}
}

func TestBackup_hasOldVersionsOnlyWhereNeeded(t *testing.T) {
	t.Parallel()
	place, alice := t.TempDir(), user("alice")
	s := start(t, place, engine.Options{Shards: 1})
	s.script(root, "CREATE NAMESPACE n; CREATE TABLE n.t (id INT PRIMARY KEY, v TEXT)")
	s.script(alice, "INSERT INTO n.t VALUES (1, REPEAT('overwritten', 99)); UPDATE n.t SET v = 'a'")
	s.job(backUpAll)
	if strings.Contains(unpacked(t, place), "overwritten") {
		t.Error("the backup has an old version of a table without HISTORY")
	}
	missing := moment()
	s.run(alice, "UPDATE n.t SET v = 'b'")
	s.job(backUpAll + " INCREMENTAL")
	s.run(root, "ALTER TABLE n.t SET (HISTORY = '1d')")
	kept := moment()
	s.run(alice, "UPDATE n.t SET v = 'c'")
	s.job(backUpAll + " INCREMENTAL")
	other := start(t, place, engine.Options{Shards: 1})
	other.job("RESTORE DATABASE FROM STORAGE safe")
	other.refuses(fault.ValueOutOfRange, asOf("n.t", missing))
	other.expect(alice, asOf("n.t", kept), "1 b")
}

func TestRestore_namespaceWithFilesInTheHistory(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	s := start(t, place, engine.Options{Shards: 1})
	s.schema()
	s.put("a.png", "deleted before the backup")
	s.put("b.png", "deleted with another namespace's change")
	s.script(root, createWithHistory+"; ALTER TABLE chat.user_files SET (HISTORY = '7d')")
	s.labelled("turn", "DELETE FROM chat.user_files WHERE path LIKE '%a.png'")
	s.labelled("wide", "DELETE FROM chat.user_files; INSERT INTO n.t VALUES (1, 'a')")
	s.job("BACKUP NAMESPACE chat TO STORAGE safe")
	s.run(root, "DROP NAMESPACE chat CASCADE")
	other := start(t, place, engine.Options{Shards: 2})
	for _, restored := range []*server{s, other} {
		restored.job("RESTORE NAMESPACE chat FROM STORAGE safe")
		if err := errors.Join(restored.Files().Look(t.Context()), restored.Files().Sweep(t.Context())); err != nil {
			t.Fatal(err)
		}
		restored.run(user("alice"), undoTurn)
		restored.wantFile("a.png", "deleted before the backup")
	}
	s.run(user("alice"), "UNDO CHANGES LABEL 'wide'")
	if text := other.refuses(fault.Unsupported, "UNDO CHANGES LABEL 'wide'"); strings.Contains(text, "n.t") {
		t.Errorf("the backup names another namespace's table: %s", text)
	}
}

func TestRestore_usersWhoLeftStayOutOfTheHistory(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"erased after the backups", "erased between them", "id reused between them"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			place := t.TempDir()
			s := start(t, place, engine.Options{Shards: 2})
			s.schema()
			s.script(root, `ALTER GROUP 'room' ADD MEMBER 'bob' ROLE admin;
				CREATE TABLE chat.said (id INT PRIMARY KEY, who TEXT, v TEXT) WITH (AUTHOR = 'who', HISTORY = '1d');
				CREATE TABLE chat.votes (id INT, who TEXT, v TEXT, PRIMARY KEY (id, who)) WITH (AUTHOR = 'who', HISTORY = '1d')`)
			names := []string{"chat.`room`.said", "chat.`room`.votes", "chat.said"}
			for _, name := range names {
				s.labelled("turn", "INSERT INTO "+name+" (id, v) VALUES (1, 'a'), (2, 'a')")
			}
			before := moment()
			for _, name := range names {
				s.labelled("turn", "UPDATE "+name+" SET v = 'b'; DELETE FROM "+name+" WHERE id = 2")
			}
			s.job(backUpAll)
			const create = "CREATE USER 'alice' WITH PASSWORD 'another-password'"
			if strings.HasPrefix(how, "erased") {
				s.eraseUser("alice")
			} else {
				s.script(root, "DROP USER 'alice'; "+create)
			}
			if strings.Contains(how, "between") {
				s.job(backUpAll + " INCREMENTAL")
			}
			other := start(t, place, engine.Options{Shards: 1})
			other.job("RESTORE DATABASE FROM STORAGE safe")
			for _, name := range names[:2] {
				s.wantSame([]*server{other}, "bob", "", asOf(name, before))
				s.wantSame([]*server{other}, "bob", "", "SELECT * FROM "+name+" WHERE id = 2 OR NOT _deleted")
			}
			var changes string
			for _, name := range []string{"said", "votes"} {
				changes += other.rows(engine.Identity{Caller: "bob", Role: ident.RoleUser, Group: "room"},
					"SHOW CHANGES IN chat."+name)
			}
			if strings.Contains(changes, "alice") || strings.Contains(changes, "turn") || !strings.Contains(changes, "DELETE") {
				t.Errorf("the group's changes: %s", changes)
			}
			other.expect(root, "SELECT COUNT(*) FROM system.usage WHERE table_name = 'labels'", "0")
			if strings.HasPrefix(how, "erased") {
				other.run(root, create)
			}
			other.expect(user("alice"), "SHOW CHANGES", "")
			other.expect(user("alice"), "SELECT * FROM chat.said WHERE _deleted", "")
			other.refuses(fault.NotFound, undoTurn)
			other.check("chat.votes")
		})
	}
}
