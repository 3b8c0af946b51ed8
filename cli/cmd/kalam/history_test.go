package main_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

func TestKalam_history(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	s.Process(t) // the names are fixed, so the server must be the test's own
	for _, sql := range []string{
		"CREATE NAMESPACE app",
		"CREATE USER TABLE app.notes (id BIGINT PRIMARY KEY, body TEXT, f FILE) WITH (HISTORY = '30d')",
		"INSERT INTO app.notes (id, body) VALUES (9007199254740993, 'a')",
	} {
		testkit.Must(t, s.Root(), sql)
	}
	wantBodies := func(t *testing.T, want string) {
		t.Helper()
		rows := testkit.Must(t, s.Root(), "SELECT body FROM app.notes ORDER BY id").Strings()
		if got := fmt.Sprint(rows); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}

	t.Run("shell", func(t *testing.T) {
		k := newKalam(t, "KALAM_PASSWORD="+blackbox.RootPassword, "KALAM_URL="+s.URL)
		const update = "UPDATE app.notes SET body = 'b\x1b'"
		const diff = `  id: "9007199254740993"` + "\n" + `- body: "a"` + "\n" + `+ body: "b\u001b"` +
			"\n  f: null\n(1 change)\n"
		k.want(0, "UPDATE app.notes\n"+diff, "nothing was committed", "", "--dry-run", "-c", update)
		k.want(0, `+ body: "yz"`, "", "USE app;\n\\dt\nBEGIN; SELECT 1; INSERT INTO notes (id, body) "+
			"VALUES (2, 'y'); UPDATE notes SET body = CONCAT(body, 'z') WHERE id = 2; COMMIT;", "--dry-run")
		k.want(0, `"old_row":{"id":"9007199254740993","body":"a","f":null},"new_row":null}`, "", "",
			"--dry-run", "--format", "ndjson", "-c", "DELETE FROM app.notes")
		k.want(0, `app.notes,DELETE,"{""id""`, "", "",
			"--dry-run", "--format", "csv", "-c", "DELETE FROM app.notes")
		k.want(0, "(0 changes)", "", "", "--dry-run", "-c", "DELETE FROM app.notes WHERE id = 0")
		k.want(1, "", "cannot preview", "", "--dry-run", "-c", "DROP TABLE app.notes")
		k.want(1, "", "PERMISSION_DENIED", "\\dry-run on\n\\dt app; DELETE FROM app.notes\n")
		k.want(1, "", "neither dry runs nor labels", `\import app.notes notes.csv`, "--dry-run")
		k.want(1, "", "not supported in a transaction", "BEGIN; DELETE FROM app.notes;\n\\dry-run off\n",
			"--dry-run")
		wantBodies(t, "[[a]]")

		k.want(0, "", "", "", "--label", "it's 1", "-c", update)
		k.want(0, "by root with label it's 1\n"+diff, "", `\changes it's 1`)
		k.want(0, `+ body: "a"`, "", `\undo it's 1`, "--dry-run")
		k.want(0, "", "", "\\label two\nUPDATE app.notes SET body = 'c';\n")
		k.want(1, "", "UNDO_CONFLICT", `\undo it's 1`)
		k.want(0, "was changed since", "", `\undo it's 1 skip conflicts`)
		k.want(0, "", "", "\\undo two\n\\undo it's 1\n", "--label", "two")
		wantBodies(t, "[[a]]")

		k.want(0, "HISTORY = '30d'", "", "", "dump", "app")
	})

	t.Run("client", func(t *testing.T) {
		ctx := t.Context()
		c, err := client.New(client.Options{URL: s.URL, User: blackbox.RootUser,
			Password: blackbox.RootPassword, Namespace: "app"})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		rs, err := c.Do(ctx, client.Request{Statements: []client.Statement{{SQL: "DELETE FROM notes"}},
			DryRun: true})
		if err != nil || len(rs.Changes) != 1 || rs.Changes[0].New != nil {
			t.Fatalf("%+v, %v", rs, err)
		}
		if id, err := rs.Changes[0].Old.Int64("id"); id != 9007199254740993 {
			t.Errorf("%d, %v", id, err)
		}
		upload := client.Request{SQL: "INSERT INTO notes VALUES (1, 'file', FILE('f'))", DryRun: true,
			Label: "three", Files: map[string]client.Attachment{"f": {Content: []byte("x")}}}
		if _, err := c.Do(ctx, upload); !fault.Is(err, fault.InvalidParameter) {
			t.Errorf("a dry run with files: %v", err)
		}
		wantBodies(t, "[[a]]")
		upload.DryRun = false
		if _, err := c.Do(ctx, upload); err != nil {
			t.Fatal(err)
		}
		changes, err := c.Changes(ctx, client.ChangesOptions{Table: "app.notes", Label: "three", Limit: 5})
		if err != nil || len(changes) != 1 || changes[0].Old != nil || changes[0].ChangedAt.IsZero() {
			t.Fatalf("%+v, %v", changes, err)
		}
		undo, err := c.Undo(ctx, "three", client.UndoOptions{})
		if err != nil || undo.Undone != 2 { // the note and its file
			t.Fatalf("%+v, %v", undo, err)
		}
		wantBodies(t, "[[a]]")
		if _, err := c.Undo(ctx, undo.Label, client.UndoOptions{}); err != nil {
			t.Fatal(err)
		}
		wantBodies(t, "[[file] [a]]")
	})
}
