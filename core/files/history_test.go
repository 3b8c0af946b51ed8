package files_test

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const day = 24 * time.Hour

// historyFixture is a linkFixture whose notes have a history of a week.
type historyFixture struct {
	linkFixture
	now  func() time.Time
	move func(time.Duration)
}

func newHistoryFixture(t *testing.T, limits files.Limits) (f historyFixture) {
	t.Helper()
	t.Parallel()
	f.now, f.move = enginetest.Clock(time.Now())
	f.linkFixture = newLinkFixture(t, engine.Options{Now: f.now, Files: limits})
	f.Run(root, "ALTER TABLE app.notes SET (HISTORY = '7d')")
	return f
}

func (f historyFixture) must(err error) {
	f.T.Helper()
	if err != nil {
		f.T.Fatal(err)
	}
}

func (f historyFixture) send(id engine.Identity, req engine.Request) error {
	return f.DB.Execute(f.T.Context(), id, req, func(*engine.Result) error { return nil })
}

func (f historyFixture) write(id engine.Identity, label, sql string) {
	f.T.Helper()
	f.must(f.send(id, engine.Request{SQL: sql, Label: label}))
}

// addNote stores a file whose path is its content, and a note that refers to it.
func (f historyFixture) addNote(id engine.Identity, key int, content string) {
	f.T.Helper()
	f.Run(id, "INSERT INTO app.notes VALUES ($1, $2)", key, f.put(id, content, content))
}

// sweep removes all contents that may be removed.
func (f historyFixture) sweep() {
	f.T.Helper()
	f.must(cmp.Or(f.DB.Files().Sweep(f.T.Context()), f.DB.Files().Look(f.T.Context())))
	f.move(time.Hour)
	f.must(f.DB.Files().Sweep(f.T.Context()))
}

// wantPhotos compares the contents of the notes' files, after a sweep.
func (f historyFixture) wantPhotos(id engine.Identity, want string) {
	f.T.Helper()
	f.sweep()
	f.wantContents(want, f.links(id, "SELECT FILE_URL(photo) FROM app.notes ORDER BY id"))
}

// wantBytes compares both the stored and the charged bytes of an owner, after a sweep.
func (f historyFixture) wantBytes(owner ident.UserID, want int64) {
	f.T.Helper()
	f.sweep()
	stored, err1 := f.DB.Files().Used(owner)
	usage, err2 := f.DB.Files().Usage(f.T.Context(), owner)
	if f.must(cmp.Or(err1, err2)); stored != want || usage.Total() != want {
		f.T.Errorf("%s stores %d bytes and is charged %d, want %d", owner, stored, usage.Total(), want)
	}
}

func (f historyFixture) wantConflict(id engine.Identity, label, text string) {
	f.T.Helper()
	if err := f.Fails(id, fault.UndoConflict, "UNDO CHANGES LABEL '"+label+"'"); err != nil && !strings.Contains(err.Error(), text) {
		f.T.Errorf("undo of %s: %v, want %q in it", label, err, text)
	}
}

func TestHistory_ofUserFilesFollowsTheTables(t *testing.T) {
	f := newHistoryFixture(t, files.Limits{})
	f.put(alice, "a", "a")
	for _, step := range [][2]string{
		{"SELECT 1", "7d"},
		{"CREATE TABLE app.plain (id INT PRIMARY KEY) WITH (HISTORY = '20d')", "7d"},
		{"ALTER TABLE app.plain ADD COLUMN f FILE", "20d"},
		{"CREATE TABLE app.longer (id INT PRIMARY KEY, f FILE) WITH (HISTORY = '30d')", "30d"},
		{"ALTER TABLE app.longer SET (HISTORY = 'none')", "30d"},
		{"ALTER TABLE app.user_files SET (HISTORY = '2d')", "2d"},
		{"ALTER TABLE app.plain ADD COLUMN n INT", "2d"},
	} {
		f.Run(root, step[0])
		f.Want(root, step[1], "SELECT history FROM system.tables WHERE name = 'user_files'")
	}
}

func TestUndo_bringsFilesBack(t *testing.T) {
	f := newHistoryFixture(t, files.Limits{})
	f.addNote(alice, 1, "one")
	f.addNote(alice, 2, "two")
	f.Run(alice, "INSERT INTO app.notes VALUES (3, $1), (4, $1)", f.put(alice, "copy", "two"))
	f.Complete("FLUSH TABLE app.user_files")
	f.Complete("FLUSH TABLE app.notes")
	for i, deleteFiles := range []func(label string){
		func(label string) { f.write(alice, label, "DELETE FROM app.user_files") },
		func(string) { f.write(alice, "", "DELETE FROM app.user_files") },
		func(label string) {
			f.write(alice, label, "DELETE FROM app.user_files WHERE path = 'one'")
			f.write(alice, "other", "DELETE FROM app.user_files")
		},
	} {
		label := fmt.Sprint("delete", i)
		f.write(alice, label, "DELETE FROM app.notes")
		deleteFiles(label)
		f.move(6 * day)
		f.wantBytes("alice", 6)
		f.must(f.send(alice, engine.Request{SQL: "UNDO CHANGES LABEL '" + label + "'", DryRun: true}))
		f.write(alice, "undo"+label, "UNDO CHANGES LABEL '"+label+"'")
		f.wantPhotos(alice, "one two two two")
		f.Fails(alice, fault.InUse, "DELETE FROM app.user_files")

		f.write(alice, "redo"+label, "UNDO CHANGES LABEL 'undo"+label+"'")
		f.Want(alice, "", "SELECT id FROM app.user_files")
		f.Run(alice, "BEGIN; UNDO CHANGES LABEL 'redo"+label+"'; INSERT INTO app.notes SELECT 5, photo FROM app.notes WHERE id = 1; "+
			"DELETE FROM app.notes WHERE id = 5; COMMIT")
		f.move(8 * day)
		f.wantPhotos(alice, "one two two two")
	}
}

func TestUndo_ofReplacedFiles(t *testing.T) {
	f := newHistoryFixture(t, files.Limits{})
	f.addNote(alice, 1, "old")
	sent := files.Sent{Ref: files.Ref{Namespace: "app", Path: "old"}, Label: "put"}
	_, err := f.DB.Files().Put(t.Context(), alice, sent, -1, strings.NewReader("content"))
	f.must(err)
	f.wantPhotos(alice, "content")
	f.Run(alice, "UNDO CHANGES LABEL 'put'")
	f.wantPhotos(alice, "old")

	part, err := f.DB.Owners().AttachFile(t.Context(), alice, "new", "", strings.NewReader("new"))
	f.must(err)
	f.must(f.send(alice, engine.Request{SQL: "UPDATE app.notes SET photo = FILE('f')", Label: "form",
		Attached: map[string]string{"f": part.ID}}))
	f.write(alice, "", "DELETE FROM app.user_files WHERE path = 'old'")
	f.wantPhotos(alice, "new")
	f.write(alice, "undo", "UNDO CHANGES LABEL 'form'")
	f.wantPhotos(alice, "old")
	f.Want(alice, "old", "SELECT name FROM app.user_files")
	f.write(alice, "redo", "UNDO CHANGES LABEL 'undo'")
	f.wantPhotos(alice, "new")
	f.Want(alice, "new", "SELECT name FROM app.user_files")

	f.Run(alice, "INSERT INTO app.notes SELECT 2, photo FROM app.notes")
	f.Fails(alice, fault.InUse, "UNDO CHANGES LABEL 'redo'")
	f.Run(alice, "UNDO CHANGES LABEL 'redo' SKIP CONFLICTS")
	f.wantPhotos(alice, "old new")
}

func TestUndo_neverLeavesADanglingFile(t *testing.T) {
	f := newHistoryFixture(t, files.Limits{})
	f.Run(root, "ALTER GROUP 'one' ADD MEMBER 'carol' ROLE admin")
	member, admin := inGroup(alice, "one"), inGroup(engine.Identity{Caller: "carol", Role: ident.RoleUser}, "one")
	f.addNote(member, 1, "spam")
	f.addNote(member, 2, "fine")
	f.write(member, "a", "DELETE FROM app.notes")
	f.Run(admin, "DELETE FROM app.user_files WHERE path = 'spam'")
	f.wantConflict(member, "a", "somebody else has deleted")
	f.Run(member, "UNDO CHANGES LABEL 'a' SKIP CONFLICTS")
	f.wantPhotos(member, "fine")

	f.addNote(alice, 1, "taken")
	f.write(alice, "b", "DELETE FROM app.notes")
	f.write(alice, "", "DELETE FROM app.user_files")
	f.put(alice, "taken", "another file")
	f.Fails(alice, fault.DuplicateKey, "UNDO CHANGES LABEL 'b'")
	f.Run(alice, "UNDO CHANGES LABEL 'b' SKIP CONFLICTS")
	f.wantPhotos(alice, "")

	f.addNote(bob, 1, "swept")
	f.write(bob, "c", "DELETE FROM app.notes; DELETE FROM app.user_files")
	f.Run(root, "ALTER TABLE app.user_files SET (HISTORY = 'none')")
	f.wantBytes("bob", 0)
	f.addNote(bob, 2, "unrecorded")
	f.write(bob, "d", "DELETE FROM app.notes")
	f.write(bob, "", "DELETE FROM app.user_files")
	f.wantConflict(bob, "d", "not in the history")
	f.Run(root, "ALTER TABLE app.user_files SET (HISTORY = '7d')")
	f.wantConflict(bob, "c", "has lost its content")
	f.wantConflict(bob, "d", "not in the history")
}

func TestHistory_chargesAndExpiresContents(t *testing.T) {
	f := newHistoryFixture(t, files.Limits{Quota: 10})
	put := func() error {
		sent := files.Sent{Ref: files.Ref{Namespace: "app", Path: "second"}}
		_, err := f.DB.Files().Put(t.Context(), alice, sent, 6, strings.NewReader("second"))
		return err
	}
	for _, id := range []engine.Identity{alice, bob, inGroup(bob, "one")} {
		f.addNote(id, 1, "deleted")
	}
	f.move(time.Second)
	then := f.now().UTC().Format(time.RFC3339Nano)
	f.move(time.Second)
	for _, id := range []engine.Identity{alice, bob, inGroup(bob, "one")} {
		f.write(id, "", "DELETE FROM app.notes; DELETE FROM app.user_files")
	}
	for _, past := range []string{"photo) FROM app.notes", "id) FROM app.user_files"} {
		f.wantContents("FILE_NOT_FOUND", f.links(alice, "SELECT FILE_URL("+past+" AS OF TIMESTAMP $1", then))
	}
	if err := put(); !fault.Is(err, fault.QuotaExceeded) {
		t.Errorf("an upload beside a deleted file: %v", err)
	}
	_, err := f.DB.Files().Erase(t.Context(), "bob", "")
	f.must(err)
	f.wantBytes("bob", 0)
	f.wantBytes(ident.GroupID("one").Owner(), 7)
	f.Run(root, "DROP GROUP 'one'")
	testkit.Eventually(t, "the group's rows are removed", func() bool {
		return f.Rows(root, "SELECT status FROM system.jobs WHERE kind = 'cleanup'") == "completed"
	})
	f.wantBytes(ident.GroupID("one").Owner(), 0)
	f.move(6 * day)
	f.wantBytes("alice", 7)
	f.move(day)
	f.wantBytes("alice", 0)
	f.must(put())
}

// A content that no note keeps any more is either restored or swept, but never both.
func TestUndo_racesWithTheSweep(t *testing.T) {
	f := newHistoryFixture(t, files.Limits{})
	rounds := 30
	if testing.Short() {
		rounds = 5
	}
	for i := range rounds {
		content := fmt.Sprint("content", i)
		id := f.put(alice, content, content)
		f.write(alice, content, "DELETE FROM app.user_files WHERE id = '"+id+"'")
		c := f.Client(alice)
		c.OK("", "BEGIN")
		_, err := c.Send("UNDO CHANGES LABEL '" + content + "'")
		f.must(err)
		f.must(f.DB.Files().DropHistoryNotes(t.Context(), "alice"))
		var sweep sync.WaitGroup
		sweep.Go(func() {
			if err := f.DB.Files().Sweep(t.Context()); err != nil {
				t.Error(err)
			}
		})
		if i == 0 {
			sweep.Wait()
		}
		_, err = c.Send("COMMIT")
		sweep.Wait()
		if fault.Is(err, fault.TransactionConflict) {
			f.Want(alice, "", "SELECT id FROM app.user_files WHERE id = $1", id)
			continue
		}
		f.must(err)
		f.sweep()
		_, r, err := f.DB.Files().OpenByID(t.Context(), alice, "app", id)
		f.must(err)
		if got, err := io.ReadAll(r); err != nil || string(got) != content {
			t.Fatalf("the restored file has %q, %v", got, err)
		}
	}
}

// A restored row has the id and the seq of its original, whose note may still await the sweep.
func TestDelete_ofARestoredCopy(t *testing.T) {
	f := newHistoryFixture(t, files.Limits{})
	f.put(alice, "a", "a")
	f.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	f.Complete("BACKUP NAMESPACE app TO STORAGE safe")
	f.Complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe")
	for _, table := range []string{"app.user_files", "copy.user_files"} {
		f.Want(alice, "a", "DELETE FROM "+table+" RETURNING path")
	}
}
