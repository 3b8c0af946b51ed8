package embedfill_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// startWithShare returns a fixture that embeds share texts an hour for each payer. It has the
// SHARED table app.board, and the groups one and two of alice and bob.
func startWithShare(t *testing.T, share int) *fixture {
	f := start(t, engine.Options{Models: engine.ModelOptions{CallsPerHour: 2 * share}})
	f.Run(root, "CREATE SHARED TABLE app.board"+columns+`;
		CREATE PROCEDURE app.post(k INT, words TEXT) DO (INSERT INTO board (id, body) VALUES (k, words));
		GRANT EXECUTE ON PROCEDURE app.post TO visitor, user`)
	for _, g := range []string{"one", "two"} {
		f.Run(root, fmt.Sprintf("CREATE GROUP '%s'; ALTER GROUP '%[1]s' ADD MEMBER 'alice'; ALTER GROUP '%[1]s' ADD MEMBER 'bob'", g))
	}
	return f
}

// settlesAt checks how many texts with a prefix are sent before any budget has refilled.
func (f *fixture) settlesAt(prefix string, want int) {
	f.T.Helper()
	f.pass(2 * time.Second)
	testkit.Eventually(f.T, "texts of "+prefix, func() bool { return f.sent(prefix) >= want })
	for range 2 { // in the meantime, every column has had a turn
		f.Run(root, "REPLACE INTO app.notes (id, body) VALUES (1, UUID())")
		f.pass(2 * time.Second)
		testkit.Eventually(f.T, "a later text", func() bool { return f.unfilled(root, "notes") == 0 })
	}
	f.wantSent(prefix, want)
}

func TestPayer_oneBudgetInAllTables(t *testing.T) {
	f := startWithShare(t, 2)
	f.Run(root, "ALTER TABLE app.notes ADD reply TEXT DEFAULT ''")
	f.insertTexts(alice, "one.notes", "alice", 3)
	f.Run(alice, "BEGIN; INSERT INTO app.two.notes (id, body) VALUES (1, 'alice'); "+
		"INSERT INTO app.notes (id, body) VALUES (1, 'alice'); COMMIT")
	for i := range 4 {
		f.Run(alice, "CALL app.post($1, 'alice')", i)
		f.Run(engine.Identity{Caller: principal.Visitor, Role: ident.RoleUser}, "CALL app.post($1, 'visitor')", 10+i)
		f.Run(root, "CALL app.post($1, 'root')", 20+i)
	}
	// Changing another column does not take over the cost.
	f.Run(bob, "UPDATE app.one.notes SET n = 1")
	for range 3 {
		f.Run(bob, "UPDATE app.one.notes SET reply = CONCAT(reply, 'more') WHERE id = 1")
	}
	f.Run(root, "UPDATE app.board SET n = 1")
	f.Run(bob, "INSERT INTO app.one.notes (id, body) VALUES (8, 'bob'), (9, 'bob')")
	for prefix, want := range map[string]int{"alice": 2, "bob": 2, "visitor": 2, "root": 4} {
		f.settlesAt(prefix, want)
	}
}

func TestPayer_floodBlocksNobodyAndLosesNothing(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprint("restart ", restarts), func(t *testing.T) {
			f := startWithShare(t, 100)
			f.insertTexts(alice, "one.notes", "alice", 400)
			f.Run(bob, "INSERT INTO app.one.notes (id, body) VALUES (1000, 'bob')")
			f.settlesAt("bob", 1)
			if n := f.sent("alice"); n > 110 {
				t.Errorf("%d texts were sent with a share of 100", n)
			}
			if restarts {
				f.Close()
				f.Open()
			}
			testkit.Eventually(t, "the skipped rows", func() bool {
				f.pass(2 * time.Minute)
				return f.unfilled(bob, "one.notes") == 0
			})
			f.wantSent("alice", 400)
		})
	}
}

func TestPayer_droppedWriterStaysLimited(t *testing.T) {
	f := startWithShare(t, 2)
	f.Run(root, "CREATE USER 'carol'")
	for i := range 9 {
		f.Run(engine.Identity{Caller: "carol", Role: ident.RoleUser}, "CALL app.post($1, 'carol')", i)
	}
	f.settlesAt("carol", 2)
	f.Run(root, "DROP USER 'carol'")
	f.pass(3 * time.Minute)
	f.settlesAt("carol", 4)
}

func TestPayer_newModelCostsWritersNothing(t *testing.T) {
	f := startWithShare(t, 2)
	for i := range 9 {
		f.Run(alice, "CALL app.post($1, 'alice')", i)
	}
	f.settlesAt("alice", 2)
	f.Run(root, "ALTER MODEL mini SET (name = 'text-embedding-3-large')")
	f.settlesAt("alice", 11)
}

func TestPayer_groupsDoNotMultiplyTokens(t *testing.T) {
	f := start(t, engine.Options{Models: engine.ModelOptions{TokensPerDay: 1000}})
	f.Run(root, "CREATE USER 'carol'")
	carol := engine.Identity{Caller: "carol", Role: ident.RoleUser}
	// The provider counts words, so both it and the estimate give each text 500 tokens.
	insert := "BEGIN; "
	for i := range 8 {
		f.Run(root, fmt.Sprintf("CREATE GROUP 'g%d'; ALTER GROUP 'g%[1]d' ADD MEMBER 'carol'", i))
		insert += fmt.Sprintf("INSERT INTO app.g%d.notes (id, body) VALUES (1, REPEAT('abc ', 500)); ", i)
	}
	f.Run(carol, insert+"COMMIT")
	f.settlesAt("abc", 2)
	// Now each group pays for itself.
	f.Run(root, "DROP USER 'carol'")
	f.pass(3 * time.Minute)
	f.settlesAt("abc", 4)
}

func TestPayer_textOverTheWholeLimitWaits(t *testing.T) {
	f := start(t, engine.Options{Models: engine.ModelOptions{TokensPerDay: 100}})
	f.Run(alice, "INSERT INTO app.notes (id, body) VALUES (1, REPEAT('long', 101)), (2, 'short')")
	f.settlesAt("short", 1)
	f.awaitProblem("about 101 tokens")
	f.wantSent("long", 0)
	f.Close()
	f.Opts.Models.TokensPerDay = 101
	f.Open()
	f.awaitFilled(alice, "notes")
}
