package embedfill_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

// A fill is neither a change nor a conflict, and restored texts get their vectors again.
func TestFill_afterUndo(t *testing.T) {
	f := start(t, engine.Options{})
	f.Run(root, "CREATE USER TABLE app.memories"+columns+" WITH (HISTORY = '30d')")
	f.insertTexts(alice, "memories", "old", 2)
	f.awaitFilled(alice, "memories")
	err := f.DB.Execute(t.Context(), alice, engine.Request{Label: "turn", SQL: `
		UPDATE app.memories SET body = 'edited' WHERE id = 1; DELETE FROM app.memories WHERE id = 2;
		INSERT INTO app.memories (id, body) VALUES (3, 'new')`}, func(*engine.Result) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	label := "turn"
	for i, want := range []string{"old 1\nold 2", "edited\nnew"} { // undo, then redo
		f.awaitFilled(alice, "memories")
		label = f.Run(alice, "UNDO CHANGES LABEL $1", label).Rows[0][0].Text()
		f.Want(alice, want, "SELECT body FROM app.memories ORDER BY id")
		f.awaitFilled(alice, "memories")
		if n := len(f.Run(alice, "SHOW CHANGES IN app.memories").Rows); n != 8+3*i {
			t.Errorf("%d changes after %d undos, want %d", n, i+1, 8+3*i)
		}
	}
}
