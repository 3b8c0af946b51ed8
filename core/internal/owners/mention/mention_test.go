package mention_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/mention"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// example is a text with users whom it names, and with others whose ids only look like its words.
type example struct {
	text          string
	named, others []ident.UserID
}

func ids(list ...ident.UserID) []ident.UserID { return list }

func check(t *testing.T, in func(string, ident.UserID) bool, examples []example) {
	t.Helper()
	for _, e := range examples {
		for want, users := range map[bool][]ident.UserID{true: e.named, false: e.others} {
			for _, u := range users {
				if in(e.text, u) != want {
					t.Errorf("%q in %s: want %v", u, e.text, want)
				}
			}
		}
	}
}

func TestInSQL(t *testing.T) {
	check(t, mention.InSQL, []example{
		{`SELECT * FROM a."Ann".t, a.bob.t`, ids("Ann", "bob"), ids("*", "a", "t", "a.bob", "select")},
		{`SELECT a.t.v FROM a.t JOIN a.*.u LIMIT 1`, nil, ids("t", "v", "*", "1", "a.t")},
		{`DELETE FROM a.*.t WHERE _owner = 42 OR w IN ('o''n', 'a b')`, ids("42", "o'n"), ids("a", "w")},
		{`SELECT * FROM a."*".t`, ids("*"), nil},
		{`DROP USER IF EXISTS ann`, ids("ann"), ids("if", "exists")},
		{`COPY USER ann TO bob`, ids("ann", "bob"), ids("to")},
		{`CREATE USER TABLE t (id INT)`, nil, ids("table", "t")},
		{`SELECT * FROM a."ann".t, a."b...`, ids("ann"), nil},
	})
}

func TestMessageWithoutMarks(t *testing.T) {
	room := ident.GroupID("room").Owner()
	check(t, detail.Marks("").Names, []example{
		{"user ann now has role admin in group room", ids("ann", room), ids("an", "admin", "room")},
		{"3 rows of 2 owners inserted", nil, ids("3", "2", "rows", "owners")},
		{"3 rows of ann removed", ids("ann"), nil},
		{`table "t" has id = 1, who = bob of user "a\"b"`, ids("bob", `a"b`), ids("t", "1", "id")},
		{"TIMEOUT: ann: too slow", ids("ann"), ids("TIMEOUT", "slow")},
	})
}

func TestInResult(t *testing.T) {
	check(t, func(text string, u ident.UserID) bool { return mention.InResult([]byte(text), u) }, []example{
		{`{"affected":1,"returned":{"columns":[{"name":"id"}],"rows":[[{"k":1,"v":"r\u0026d"}]]}}`,
			ids("r&d"), ids("affected", "1", "id", "v")},
		{"user ann created", ids("ann"), ids("created")},
		{`{"error":{"message":"ann has no user table","marks":"u3w18"}}`, ids("ann"), ids("table")},
	})
}
