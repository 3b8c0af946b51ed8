package engine_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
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

func TestTextSearch_stopsAtTheDeadline(t *testing.T) {
	b := inMemory(t)
	b.Run(root, notesWithTextKey)
	b.Run(alice, insertNote, "a", "cat")
	b.Run(alice, appendToNote, strings.Repeat(" a", 500_000), "a")
	prefixes := strings.ReplaceAll(distinctWords(256)[1:], " ", "* ") + "*"
	for _, sql := range []string{
		"SELECT SNIPPET(REPEAT('a ', 8000000), '" + prefixes + "')",
		"SELECT id FROM chat.notes WHERE MATCH (body) AGAINST ('" + prefixes + "' IN BOOLEAN MODE)",
		"INSERT INTO chat.notes VALUES ('b', REPEAT('東', 5000000))",
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		began := time.Now()
		err := b.DB.Execute(ctx, alice, engine.Request{SQL: sql}, func(res *engine.Result) error {
			_, err := res.Rows.Next(ctx)
			return err
		})
		cancel()
		if took := time.Since(began); !fault.Is(err, fault.StatementTimeout) || took > timelimit.Slower*2*time.Second {
			t.Errorf("%.50s: got %v after %v", sql, err, took)
		}
	}
}
