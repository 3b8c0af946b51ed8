package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

const (
	notesWithTextKey = "CREATE NAMESPACE chat; CREATE TABLE chat.notes (id TEXT PRIMARY KEY, body TEXT, FULLTEXT words (body))"
	insertNote       = "INSERT INTO chat.notes VALUES (?, ?)"
	appendToNote     = "UPDATE chat.notes SET body = CONCAT(body, ?) WHERE id = ?"
	countNotes       = "SELECT COUNT(*) FROM chat.notes WHERE MATCH (body) AGAINST (?)"
)

func openLooseNotes(t *testing.T, o engine.Options) *searchBench {
	return openSearch(t, notesWithTextKey, o, loose)
}

// distinctWords returns a text of the numbers below n.
func distinctWords(n int) string {
	var words strings.Builder
	for i := range n {
		fmt.Fprint(&words, " ", i)
	}
	return words.String()
}

// indexBytes returns the size of an owner's keys in the index words.
func (b *searchBench) indexBytes(owner ident.UserID) (size int) {
	_, keys := b.entries(owner, "")
	for _, key := range keys {
		size += len(key)
	}
	return size
}

// Indexes of release 0.3 store the primary key with every word, so a small row can need a huge write.
func TestFullText_indexThatRepeatsLongKeys_system(t *testing.T) {
	t.Parallel()
	var o engine.Options
	o.MemoryLimits.User = 32 << 20
	b := &searchBench{bench: open(t, t.TempDir(), o)}
	b.Run(root, notesWithTextKey)
	const drop, create = "DROP INDEX words ON chat.notes", "CREATE FULLTEXT INDEX words ON chat.notes (body)"
	longest := strings.Repeat("k", 1024)
	b.makeLoose(func(x *ddl.Index) { x.KeyDigests, x.Tokenizer = false, 0 })
	b.Fails(alice, fault.ValueOutOfRange, insertNote, longest+"k", "first")

	b.Run(alice, insertNote, longest, "first sec")
	b.Run(alice, appendToNote, "ond", longest)
	b.wantEntries("alice", textindex.Pending, 0)
	b.Fails(alice, fault.RateLimitExceeded, insertNote, longest[1:], distinctWords(20_000))
	b.Fails(alice, fault.RateLimitExceeded, appendToNote, distinctWords(20_000), longest)
	for i := range 4 {
		b.Run(alice, insertNote, longest[1+i:], distinctWords(4000))
	}
	b.Fails(alice, fault.RateLimitExceeded, "DELETE FROM chat.notes")

	b.Run(root, "ALTER TABLE chat.notes COMMENT = 'keeps the form of its index'")
	b.Run(alice, "DELETE FROM chat.notes WHERE id = ?", longest[1:])
	check := func(digests int) {
		t.Helper()
		b.Want(alice, "1", countNotes, "second")
		b.Want(alice, "0", countNotes, "sec")
		b.Want(alice, "3", countNotes, "7")
		b.wantEntries("alice", row.DigestPrefix, digests)
		b.wantSound("chat.notes")
	}
	check(0)
	before := b.indexBytes("alice")
	b.Run(root, drop+"; "+create)
	b.pack()
	check(0)
	if after := b.indexBytes("alice"); after > before/25 {
		t.Errorf("the index had %d bytes, and has %d after it was created again", before, after)
	}
}

// Scores don't depend on which rows are indexed, so a transaction that has written all rows, and
// therefore analyzes them, must find the same as the index.
func TestFullText_longKeys(t *testing.T) {
	inEachFormat(t, func(t *testing.T, format string) { testFullTextLongKeys(t, true, format) })
}

func TestFullText_longKeys_system(t *testing.T) {
	testkit.SkipIfShort(t)
	inEachFormat(t, func(t *testing.T, format string) { testFullTextLongKeys(t, false, format) })
}

func testFullTextLongKeys(t *testing.T, small bool, format string) {
	t.Parallel()
	// Under the race detector, Pebble checks every lookup of a digest, and one search can take minutes.
	count := 4000
	if small {
		count = 500
	}
	b := openSearch(t, notesWithTextKey, engine.Options{}, format)
	r := &searchRun{rand: rand.New(rand.NewPCG(3, 1)), skewed: true}
	var rows []string
	for i := range count { // the keys are on both sides of the length from which digests are used
		rows = append(rows, fmt.Sprintf("('%04d%s', '%s')", i, strings.Repeat("k", 50+i%40), r.text()))
	}
	b.Run(alice, "INSERT INTO chat.notes VALUES "+strings.Join(rows, ", "))
	b.Run(bob, "INSERT INTO chat.notes VALUES "+strings.Join(rows[:50], ", "))
	b.pack()
	check := func(table string) {
		t.Helper()
		c := b.Client(alice)
		defer c.Session.Close()
		var searches, found []string
		for _, query := range []string{"'w1 w2 w40'", "'w1 w55 cat'", `'+ru* -w3' IN BOOLEAN MODE`, `'"w1 w2"' IN BOOLEAN MODE`} {
			for _, clauses := range []string{"ORDER BY 2 DESC LIMIT 5", "ORDER BY id"} {
				match := "MATCH (body) AGAINST (" + query + ")"
				sql := fmt.Sprintf("SELECT LEFT(id, 4), ROUND(%s, 8) FROM %s WHERE %[1]s %[3]s", match, table,
					strings.Replace(clauses, "2", match, 1))
				got, err := c.Send(sql)
				if err != nil || got == "" {
					t.Fatalf("%s: %q, %v", sql, got, err)
				}
				searches, found = append(searches, sql), append(found, got)
			}
		}
		c.OK("", "BEGIN; UPDATE "+table+" SET body = CONCAT(' ', body)")
		for i, sql := range searches {
			c.OK(found[i], sql)
		}
		c.OK("", "ROLLBACK")
		b.wantSound(table)
	}
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	b.Run(alice, "UPDATE chat.notes SET body = CONCAT(body, '0 w40') WHERE id < '0200'")
	b.Complete("BACKUP DATABASE TO STORAGE safe")
	b.Run(alice, "UPDATE chat.notes SET body = 'w55 running' WHERE id < '0050' OR id > '3950'")
	b.Run(alice, "DELETE FROM chat.notes WHERE id BETWEEN '0150' AND '0250'")
	b.Run(alice, "UPDATE chat.notes SET id = CONCAT(id, 'longer') WHERE id BETWEEN '0300' AND '0350'")
	check("chat.notes")
	b.settle()
	b.wantEntries("alice", textindex.Pending, 0)
	b.MoveRows("notes", "alice", false)
	b.Complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	b.Complete("RESTORE NAMESPACE chat AS back FROM STORAGE safe")
	check("back.notes")
	b.Complete("ERASE USER 'alice'")
	b.wantEntries("alice", "", 0)
	b.Run(bob, "DELETE FROM chat.notes")
	b.pack()
	b.wantEntries("bob", "", 0)
}

func TestFullText_newPrimaryKeyPacksLooseIndex(t *testing.T) {
	t.Parallel()
	b := openSearch(t, notesWithTitle, engine.Options{}, loose)
	b.Run(alice, "INSERT INTO chat.notes (id, title, body) VALUES (1, REPEAT('k', 100), 'cat')")
	b.Run(root, "ALTER TABLE chat.notes DROP PRIMARY KEY, ADD PRIMARY KEY (title)")
	b.wantEntries("alice", "cat", 0)
	b.Want(alice, "1", findNotes, "cat")
	b.wantSound("chat.notes")
}

func TestFullText_appendedTextWaitsForItsOwnersLimits(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]engine.Options{
		"memory": {MemoryLimits: engine.MemoryLimits{User: 4 << 20}},
		"quota":  {UserLimits: limit.Limits{Bytes: 400_000, ChargeIndexes: true}},
	} {
		t.Run(name, func(t *testing.T) {
			b := openLooseNotes(t, o)
			b.Run(alice, "INSERT INTO chat.notes VALUES ('large', 'cat'), ('small', 'cat')")
			b.Run(alice, appendToNote, distinctWords(30_000), "large")
			b.Run(alice, appendToNote, " dog", "small")
			b.settle()
			b.wantEntries("alice", textindex.Pending, 1)
			b.wantEntries("alice", "dog", 1)
			b.Want(alice, "1", countNotes, "29999")
			b.wantSound("chat.notes")
			b.Run(alice, "DELETE FROM chat.notes")
			b.wantEntries("alice", "", 0)
		})
	}
}

func TestFullText_chargesTheWordsThatAreRemoved_system(t *testing.T) {
	t.Parallel()
	b := openLooseNotes(t, engine.Options{MemoryLimits: engine.MemoryLimits{User: 4 << 20}})
	const rows = 20
	words := distinctWords(4000)
	for i := range rows {
		b.Run(alice, insertNote, fmt.Sprint("distinct", i), words)
		b.Run(alice, insertNote, fmt.Sprint("same", i), strings.Repeat("cat ", len(words)/4))
	}
	oneByOne := "BEGIN;"
	for i := range rows {
		oneByOne += fmt.Sprintf("DELETE FROM chat.notes WHERE id = 'distinct%d';", i)
	}
	for _, sql := range []string{
		"DELETE FROM chat.notes WHERE id LIKE 'distinct%'",
		"UPDATE chat.notes SET body = 'dog' WHERE id LIKE 'distinct%'",
		oneByOne + "COMMIT",
	} {
		if _, err := b.DB.Query(t.Context(), alice, sql); !fault.Is(err, fault.RateLimitExceeded) {
			t.Errorf("%.60s: %v, want RATE_LIMIT_EXCEEDED", sql, err)
		}
	}
	b.Run(alice, "DELETE FROM chat.notes WHERE id LIKE 'same%'")
	b.Run(alice, "DELETE FROM chat.notes WHERE id = 'distinct0'")
	b.Want(alice, fmt.Sprint(rows-1), countNotes, "3999")
	b.wantSound("chat.notes")
}

func TestFullText_indexingLeavesMemoryForTheOwnersRequests(t *testing.T) {
	t.Parallel()
	b := openLooseNotes(t, engine.Options{MemoryLimits: engine.MemoryLimits{User: 4 << 20}})
	b.Run(alice, "INSERT INTO chat.notes VALUES ('large', 'cat')")
	b.Run(alice, appendToNote, distinctWords(15_000), "large") // its entries need 3 MB
	b.settle()
	b.wantEntries("alice", textindex.Pending, 1)
	b.Want(alice, "1", countNotes, "14999")
}

func TestFullText_deleteFitsBesideIndexing(t *testing.T) {
	t.Parallel()
	b := openLooseNotes(t, engine.Options{MemoryLimits: engine.MemoryLimits{User: 4 << 20}})
	b.Run(alice, "INSERT INTO chat.notes VALUES ('large', 'cat'), ('small', 'cat')")
	b.Run(alice, appendToNote, distinctWords(30_000), "large")
	var indexing memory.Account // the most that the settler holds before it gives up on a row
	indexing.Open(b.DB.Settler().Memory, memory.PayerOf("", ident.RoleService, "alice"))
	defer indexing.Close()
	if err := indexing.Grow(fulltext.MemoryShare(indexing.Limit())); err != nil {
		t.Fatal(err)
	}
	b.Run(alice, "DELETE FROM chat.notes")
	b.wantEntries("alice", "", 0)
}
