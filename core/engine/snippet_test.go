package engine_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

func TestSnippet_UsesTheLanguageOfTheIndex(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, body TEXT)")
	b.Run(root, "CREATE VIEW app.v AS SELECT body AS content FROM app.t")
	b.Run(alice, "INSERT INTO app.t VALUES (1, 'Häuser & running')")
	check := func(want string) {
		t.Helper()
		for _, sql := range []string{
			"SELECT SNIPPET(body, ?) FROM app.t", "SELECT SNIPPET(content, ?) FROM app.v",
			"WITH c AS (SELECT * FROM app.t LIMIT 5) SELECT SNIPPET(c.body, ?) FROM c",
		} {
			b.Want(alice, want, sql, "haus run")
		}
	}
	check("Häuser &amp; <mark>running</mark>")
	b.Run(root, "CREATE FULLTEXT INDEX words ON app.t (body) WITH (language = 'german')")
	check("<mark>Häuser</mark> &amp; running")
	b.Run(root, "DROP INDEX words ON app.t")
	check("Häuser &amp; <mark>running</mark>")
}

func TestSnippet_Arguments(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Want(alice, "…b <mark>c</mark> d…", "SELECT SNIPPET(?, ?, ?)", "a b c d e", "c", 5)
	b.Want(alice, "161", "SELECT CHAR_LENGTH(SNIPPET(REPEAT('x', 500), ''))")
	b.Want(alice, "<mark>a</mark> b\na <mark>b</mark>", "SELECT SNIPPET('a b', w) FROM (SELECT 'a' AS w UNION SELECT 'b') x ORDER BY w")
	b.Want(alice, "1", "SELECT 1 WHERE COALESCE(SNIPPET(NULL, 'a'), SNIPPET('a', NULL), SNIPPET('a', 'a', NULL)) IS NULL")
	b.Fails(alice, fault.ValueOutOfRange, "SELECT SNIPPET('a', 'a', 0)")
	b.Fails(alice, fault.ValueOutOfRange, "SELECT SNIPPET('a', 'a', 10001)")
	b.Fails(alice, fault.InvalidSQL, "SELECT SNIPPET('a')")
}
