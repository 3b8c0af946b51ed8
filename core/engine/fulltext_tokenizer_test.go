package engine_test

import (
	"os"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

// searchExample returns the block of SQL in the manual's page on search that contains a text.
func searchExample(t *testing.T, text string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/data/search.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, rest := range strings.Split(string(page), "```sql\n")[1:] {
		if block, _, _ := strings.Cut(rest, "```"); strings.Contains(block, text) {
			return block
		}
	}
	t.Fatalf("the page has no example with %q", text)
	return ""
}

// wantTokenizer checks the version of a table's index, whose only row has 🎉 and getUserName.
func (b *searchBench) wantTokenizer(table string, version int) {
	b.T.Helper()
	found, snippet := "1", "get<mark>User</mark>Name <mark>🎉</mark>"
	if version == 1 {
		found, snippet = "0", "getUserName 🎉"
	}
	count := "SELECT COUNT(*) FROM " + table + " WHERE MATCH (title, body) AGAINST "
	b.Want(alice, found, count+"('🎉')")
	b.Want(alice, found, count+"('user na' IN PREFIX MODE)")
	b.Want(alice, "1", count+"('getUs' IN PREFIX MODE)")
	b.Want(alice, snippet, "SELECT SNIPPET(body, 'user 🎉') FROM "+table)
	if shown := b.Rows(root, "SHOW CREATE TABLE "+table); strings.Contains(shown, "tokenizer = 1") != (version == 1) {
		b.T.Errorf("version %d is shown as %s", version, shown)
	}
	b.wantSound(table)
}

func TestFullText_indexKeepsItsTokenizer(t *testing.T) {
	t.Parallel()
	b := openNotes(t)
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	b.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.notes (id INT PRIMARY KEY, title TEXT, body TEXT, "+
		"FULLTEXT by_words (title, body) WITH (tokenizer = 1))")
	b.Fails(root, fault.InvalidParameter, "CREATE FULLTEXT INDEX x ON app.notes (body) WITH (tokenizer = 3)")
	b.Fails(root, fault.InvalidParameter, "CREATE FULLTEXT INDEX x ON app.notes (body) WITH (tokenizer = 0)")
	for table, version := range map[string]int{"app.notes": 1, "chat.notes": 2} {
		b.Run(alice, "INSERT INTO "+table+" (id, body) VALUES (1, 'getUs')")
		b.Run(alice, "UPDATE "+table+" SET body = CONCAT(body, 'erName 🎉')")
		b.wantTokenizer(table, version)
		b.settle()
		b.wantTokenizer(table, version)
		b.Run(root, "ALTER TABLE "+table+" MODIFY id VARCHAR(9)")
		b.wantTokenizer(table, version)
		b.Run(root, "CREATE TABLE "+table+"_like LIKE "+table)
		b.Run(alice, "INSERT INTO "+table+"_like SELECT * FROM "+table)
		b.wantTokenizer(table+"_like", version)
	}
	b.Complete("BACKUP DATABASE TO STORAGE safe")
	b.Complete("RESTORE NAMESPACE app AS before_move FROM STORAGE safe")
	b.wantTokenizer("before_move.notes", 1)

	create, drop, _ := strings.Cut(searchExample(t, "tokenizer = 2"), ";")
	b.Run(root, create)
	b.Want(alice, "0", "SELECT COUNT(*) FROM app.notes WHERE MATCH (title, body) AGAINST ('🎉')")
	b.Run(root, drop)
	b.wantTokenizer("app.notes", 2)
	b.Complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	b.Complete("RESTORE NAMESPACE app AS after_move FROM STORAGE safe")
	b.wantTokenizer("after_move.notes", 2)
}

// MySQL must be able to load the dump of a table from release 0.3.
func TestFullText_mysqlDumpOmitsTheTokenizer(t *testing.T) {
	f, _, _ := twoSessions(t, engine.Options{})
	c := connectMySQL(t, f.DB, enginetest.Root)
	c.ok("", "CREATE TABLE u (id INT PRIMARY KEY, s TEXT, FULLTEXT (s) WITH (tokenizer = 1) COMMENT 'c')")
	shown, err := c.send("SHOW CREATE TABLE u")
	if err != nil || strings.Contains(shown, "tokenizer") {
		t.Fatalf("%q, %v", shown, err)
	}
	c.ok(shown, "DROP TABLE u; "+strings.TrimPrefix(shown, "u ")+"; SHOW CREATE TABLE u")
}

func TestFullText_searchAsYouType(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.notes (id INT PRIMARY KEY, title TEXT, body TEXT, FULLTEXT (title, body))")
	b.Run(alice, "INSERT INTO app.notes VALUES (1, 'Trip', 'flights to Lisbon'), (2, NULL, 'flights to Porto'), "+
		"(3, NULL, 'vitamin C'), (4, NULL, 'writes C++')")
	for typed, want := range map[string]string{
		"trip flight lis": "1 <mark>flights</mark> to <mark>Lisbon</mark>", `-"(por `: "2 flights to <mark>Porto</mark>",
		"c++": "4 writes <mark>C++</mark>", "porto lis": "", "": "", "+*)": "",
	} {
		b.Want(alice, want, searchExample(t, "IN PREFIX MODE"), typed)
	}
	const modes = "SELECT MATCH (title, body) AGAINST ('lis') > 0, MATCH (title, body) AGAINST ('lis' IN PREFIX MODE) > 0, " +
		"MATCH (title, body) AGAINST ('lis' IN BOOLEAN MODE) > 0 FROM app.notes WHERE id = 1"
	b.Want(alice, "false true false", modes)
	plan := b.Rows(alice, "EXPLAIN SELECT id FROM app.notes WHERE MATCH (title, body) AGAINST ('lis' in prefix mode)")
	if !strings.Contains(plan, "Word search") || !strings.Contains(plan, "IN PREFIX MODE") {
		t.Errorf("the plan is %s", plan)
	}
}

func TestFullText_recipeForConversations(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, searchExample(t, "TABLE app.turns"))
	b.Run(alice, `INSERT INTO app.turns (chat, n, speaker, said_at, body) VALUES
		(1, 1, 'Tom', '2025-05-08', 'Any plans for the holiday?'), (1, 2, 'Ann', '2025-05-08', 'Lisbon!'),
		(2, 1, 'Tom', '2025-06-01', 'Good morning'), (2, 2, 'Tom', '2025-06-01', 'Nice weather'),
		(3, 1, 'Tom', '2025-07-02', 'I adopted a cat'), (4, 1, 'Ann', '2025-08-03', 'I adopted a dog')`)
	for question, want := range map[string]string{
		"holiday plans":        "Any plans for the holiday?, Lisbon!", // a neighbour, but only in its chat
		"Lisbon":               "Lisbon!, Any plans for the holiday?",
		"What did Ann adopt?":  "I adopted a dog, I adopted a cat",
		"What did tom adopt?":  "I adopted a cat, I adopted a dog",
		"Ann's tomcat adopted": "I adopted a dog, I adopted a cat", // a part of a word is no name
		"Tom's annual adopted": "I adopted a cat, I adopted a dog",
		"adoptions in August?": "I adopted a dog, I adopted a cat",
	} {
		var got []string
		for _, r := range b.Run(alice, searchExample(t, "LAG("), question).Rows {
			got = append(got, r[2].Str())
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %s", question, got, want)
		}
	}
}
