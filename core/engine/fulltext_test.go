package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// searchBench has the table chat.notes, and a clock that moves only when the test moves it.
type searchBench struct {
	*bench
	move func(time.Duration)
}

const notesWithTitle = "CREATE NAMESPACE chat; CREATE TABLE chat.notes (id INT PRIMARY KEY, title TEXT, body TEXT, n INT DEFAULT 0, " +
	"FULLTEXT KEY words (title, body), INDEX (n))"

// The formats of an index. One from before release 0.5 has loose entries until it is converted.
const loose, packed = "loose", "packed"

func inEachFormat(t *testing.T, test func(t *testing.T, format string)) {
	t.Parallel()
	for _, format := range []string{loose, packed} {
		t.Run(format, func(t *testing.T) { test(t, format) })
	}
}

func openSearch(t *testing.T, schema string, o engine.Options, format string) *searchBench {
	t.Helper()
	b := new(searchBench)
	o.Now, b.move = enginetest.Clock(time.Now())
	b.bench = open(t, t.TempDir(), o)
	if b.Run(root, schema); format == loose {
		b.makeLoose(func(*ddl.Index) {})
	}
	return b
}

func openNotes(t *testing.T) *searchBench {
	return openSearch(t, notesWithTitle, engine.Options{}, packed)
}

// settle indexes all appended text.
func (b *searchBench) settle() {
	b.T.Helper()
	b.move(6 * time.Second)
	if err := b.DB.Settler().Sweep(b.T.Context()); err != nil {
		b.T.Fatal(err)
	}
}

func (b *searchBench) problems(table string) (list []string) {
	b.T.Helper()
	for _, r := range b.Run(root, "CHECK TABLE "+table).Rows {
		if r[4].Str() != "ok" {
			list = append(list, r[5].Text())
		}
	}
	return list
}

func (b *searchBench) wantSound(table string) {
	b.T.Helper()
	if problems := b.problems(table); problems != nil {
		b.T.Fatalf("CHECK TABLE %s: %q", table, problems)
	}
}

// entries returns the partition of chat.notes that has an owner's rows, and the owner's keys in the
// index words that start with prefix.
func (b *searchBench) entries(owner ident.UserID, prefix string) (part store.Partition, keys [][]byte) {
	b.T.Helper()
	db := b.DB.Settler().Tables.DB
	t, err := b.DB.Settler().Catalog.Snapshot().Table("chat", "notes")
	if err != nil {
		b.T.Fatal(err)
	}
	part, _ = db.Partition(t.Partition(t.Shard(owner, db.Shards())))
	v := db.View()
	defer v.Release()
	lo := append(row.IndexPrefix(owner, t.Index("words").ID, 0), prefix...)
	it := v.Scan(part, store.Range{Lo: lo, Hi: row.PrefixEnd(lo)})
	for it.Next() {
		keys = append(keys, append([]byte(nil), it.Key()...))
	}
	if err := it.Close(); err != nil {
		b.T.Fatal(err)
	}
	return part, keys
}

func (b *searchBench) wantEntries(owner ident.UserID, prefix string, want int) {
	b.T.Helper()
	if _, keys := b.entries(owner, prefix); len(keys) != want {
		b.T.Errorf("%s has the entries %q, want %d", owner, keys, want)
	}
}

const findNotes = "SELECT id FROM chat.notes WHERE MATCH (title, body) AGAINST (?)"

func TestFullText_indexesStreamedTextOnce(t *testing.T) {
	t.Parallel()
	b := openSearch(t, notesWithTitle, engine.Options{}, loose)
	run := func() {
		t.Helper()
		if err := b.DB.Settler().Run(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	b.Run(alice, "INSERT INTO chat.notes (id, body) VALUES (1, 'ele')")
	b.Run(alice, "UPDATE chat.notes SET body = CONCAT(body, ?) WHERE id = 1", "phant")
	b.Run(alice, "UPDATE chat.notes SET body = CONCAT(body, ?), n = 1 WHERE id = 1", " zebra")
	b.Run(alice, "UPDATE chat.notes SET body = 'elephant zebra lion' WHERE id = 1")
	run()
	b.wantEntries("alice", "", 3) // the document, the pending entry and "ele"
	b.Want(alice, "1", findNotes, "elephants")
	b.Want(alice, "", findNotes, "ele")

	seq := b.Rows(alice, "SELECT _seq FROM chat.notes")
	b.move(time.Minute)
	run()
	b.wantEntries("alice", textindex.Pending, 0)
	b.wantEntries("alice", "lion", 1)
	b.Want(alice, "1", findNotes, "lion")
	b.Want(alice, seq, "SELECT _seq FROM chat.notes")
	b.wantSound("chat.notes")
}

func TestFullText_checkTableFindsDamage(t *testing.T) {
	t.Parallel()
	for prefix, format := range map[string]string{"cat": loose, textindex.Documents: loose,
		textblock.DirectoryKey: packed, "\x00b\x00\x00\x00\x00r": packed, "\x00b\x00\x00\x00\x00w": packed} {
		b := openSearch(t, notesWithTitle, engine.Options{}, format)
		b.Run(alice, "INSERT INTO chat.notes (id, body) VALUES (1, 'cat dog')")
		b.MoveRows("notes", "alice", false)
		b.pack()
		part, keys := b.entries("alice", prefix)
		var batch store.Batch
		batch.Delete(part, keys[0])
		if err := b.DB.Settler().Tables.DB.Commit(&batch, true); err != nil {
			t.Fatal(err)
		}
		if problems := b.problems("chat.notes"); len(problems) == 0 || !strings.Contains(problems[0], "index words") {
			t.Errorf("without the entry %q, CHECK TABLE reports %q", prefix, problems)
		}
	}
}

func TestFullText_restoreCopyAndErase(t *testing.T) { inEachFormat(t, testFullTextRestoreCopyAndErase) }

func testFullTextRestoreCopyAndErase(t *testing.T, format string) {
	b := openSearch(t, notesWithTitle, engine.Options{}, format)
	job := func(sql string) {
		t.Helper()
		b.move(time.Second)
		rows := b.Run(root, sql).Rows
		for _, id := range rows[0][:min(2, len(rows[0]))] { // some statements return another id before the job's
			if b.Rows(root, "SELECT COUNT(*) FROM system.jobs WHERE job_id = ?", id.Text()) == "1" {
				if got := b.finished(id.Text()); !strings.HasPrefix(got, "completed") {
					t.Fatalf("%s: %s", sql, got)
				}
				return
			}
		}
		t.Fatalf("%s returned no job: %v", sql, rows)
	}
	search := func(who engine.Identity, ns string) string {
		return b.Rows(who, "SELECT id, MATCH (title, body) AGAINST ('cat catfish dog bird') FROM "+ns+".notes")
	}
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	b.Run(bob, "INSERT INTO chat.notes (id, body) VALUES (1, 'cat')")
	b.Run(alice, "INSERT INTO chat.notes (id, body) VALUES (1, 'cat'), (2, 'cat'), (3, 'cat'), (4, 'dog'), (5, 'dog')")
	b.pack()
	b.Run(alice, "UPDATE chat.notes SET body = CONCAT(body, 'fish') WHERE id <= 3")
	b.MoveRows("notes", "alice", false)
	job("BACKUP DATABASE TO STORAGE safe") // with three pending rows
	b.Run(alice, "UPDATE chat.notes SET body = 'bird' WHERE id = 1")
	b.Run(alice, "DELETE FROM chat.notes WHERE id = 2")
	b.Run(alice, "UPDATE chat.notes SET body = CONCAT(body, ' bird') WHERE id = 4")
	b.Run(root, "CREATE FULLTEXT INDEX later ON chat.notes (body)")
	job("BACKUP DATABASE TO STORAGE safe INCREMENTAL")
	want := search(alice, "chat")
	same := func(who engine.Identity, ns string) {
		t.Helper()
		if got := search(who, ns); got != want {
			t.Errorf("%s finds in %s:\n%s\nwant:\n%s", who.Caller, ns, got, want)
		}
		b.Want(who, "1\n4", "SELECT id FROM "+ns+".notes WHERE MATCH (body) AGAINST ('bird')")
		b.wantSound(ns + ".notes")
	}
	job("RESTORE NAMESPACE chat AS back FROM STORAGE safe")
	same(alice, "back")

	b.Run(alice, "UPDATE chat.notes SET body = CONCAT(body, 'gone') WHERE id = 5")
	b.Run(alice, "INSERT INTO chat.notes (id, body) VALUES (6, 'cat')")
	b.Run(alice, "UPDATE chat.notes SET body = CONCAT(body, 's') WHERE id = 6")
	job("RESTORE USER 'alice' FROM STORAGE safe")
	same(alice, "chat")

	job("COPY USER 'alice' TO 'carol'")
	same(engine.Identity{Caller: "carol", Role: ident.RoleUser}, "chat")

	job("ERASE USER 'alice'")
	b.wantRecent("alice", 0, 0)
	b.wantEntries("alice", "", 0)
	b.Want(bob, "1", findNotes, "cat")
	b.wantSound("chat.notes")

	b.Run(root, "TRUNCATE TABLE chat.notes")
	b.Run(bob, "INSERT INTO chat.notes (id, body) VALUES (2, 'cat')")
	b.Want(bob, "2", findNotes, "cat")
}

func TestFullText_plans(t *testing.T) {
	t.Parallel()
	b := openNotes(t)
	const match = "MATCH (title, body) AGAINST ('cat')"
	const search = "Word search in chat.notes by words: " + match
	for clauses, want := range map[string]string{
		"WHERE #":                            search + " chat.notes range words",
		"WHERE # > 0.5 AND id > 3":           search + ", filter",
		"WHERE # ORDER BY # DESC LIMIT 5":    search + ", best first chat.notes",
		"WHERE # ORDER BY id DESC LIMIT 5":   search + ", backward",
		"ORDER BY # DESC LIMIT 5":            "All rows of chat.notes, filter " + match + " = 0",
		"WHERE # AND n = 1 ORDER BY # DESC":  "Range of chat.notes by n",
		"WHERE # >= 0":                       "All rows of chat.notes",
		"WHERE NOT #":                        "All rows of chat.notes",
		"WHERE # OR n + 1 = 2":               "All rows of chat.notes",
		"WHERE id = 1 AND #":                 "Row of chat.notes by PRIMARY",
		"WHERE # ORDER BY # DESC, n LIMIT 5": search + ", best first",
	} {
		sql := "EXPLAIN SELECT id FROM chat.notes " + strings.ReplaceAll(clauses, "#", match)
		if got := withoutIndexOnly(b.Rows(alice, sql)); !strings.Contains(got, want) {
			t.Errorf("%s:\n%s\nwant %s", sql, got, want)
		}
	}

	// A cached plan must not outlive the arguments that made it valid.
	b.Run(alice, "INSERT INTO chat.notes (id, body) VALUES (1, 'cat'), (2, 'dog'), (3, 'cow')")
	const above = "SELECT COUNT(*) FROM chat.notes WHERE MATCH (title, body) AGAINST (?) > ?"
	b.Want(alice, "1", above, "cat", 0)
	b.Want(alice, "3", above, "cat", -1)
	const two = findNotes + " ORDER BY MATCH (title, body) AGAINST (?) DESC LIMIT 5"
	b.Want(alice, "1\n2", two, "cat dog", "cat dog")
	b.Want(alice, "2\n1", two, "cat dog", "dog cow")
	b.Want(alice, "", findNotes, nil)

	_, err := b.DB.Subscribe(t.Context(), alice, engine.Subscription{SQL: "SELECT id FROM chat.notes WHERE " + match})
	if !fault.Is(err, fault.LiveUnsupportedQuery) || !strings.Contains(err.Error(), "MATCH") {
		t.Errorf("a live query with MATCH: %v", err)
	}
}

func TestFullText_searchesAllGroups(t *testing.T) {
	t.Parallel()
	b := openNotes(t)
	for group, rows := range map[string]string{
		"a": "(1, 'cat'), (2, 'dog'), (3, 'cat and dog')", "b": "(1, 'cow'), (2, 'cat'), (3, 'cow'), (4, 'cow')", "private": "(1, 'cat')",
	} {
		b.Run(root, "CREATE GROUP '"+group+"'")
		b.Run(root, "EXECUTE IN GROUP '"+group+"' (INSERT INTO chat.notes (id, body) VALUES "+rows+")")
	}
	b.Run(root, "ALTER GROUP 'a' ADD MEMBER 'alice'")
	b.Run(root, "ALTER GROUP 'b' ADD MEMBER 'alice'")
	const match = "MATCH (title, body) AGAINST ('cat')"
	const from = "SELECT _owner, id FROM chat.groups.notes WHERE " + match
	b.Want(alice, "a 1\na 3\nb 2", from)
	b.Want(alice, "b 2\na 1", from+" ORDER BY "+match+" DESC LIMIT 2")
	b.Want(alice, "a 1\na 3", from+" AND _owner = 'a' ORDER BY "+match+" DESC LIMIT 5")
	b.Want(alice, b.Rows(alice, "SELECT "+match+` FROM chat."b".notes`), "SELECT "+match+" FROM chat.groups.notes WHERE _owner = 'b'")
	b.Want(bob, "", from)
	b.Fails(root, fault.Unsupported, "SELECT id FROM chat.*.notes WHERE "+match)
}

// testClusterFullText searches groups where each node has one of three shards.
func testClusterFullText(t *testing.T, ns *nodes) {
	ns.addPeople()
	ns.must(1, root, "CREATE TABLE app.notes (id INT PRIMARY KEY, body TEXT) WITH (READERS = 'users')")
	ns.must(1, root, "CREATE GROUP 'room'")
	const insert = "INSERT INTO app.notes VALUES (1, 'black cat'), (2, 'dog'), (3, 'cow'), (4, 'cat')"
	for i := range people {
		ns.must(1, root, fmt.Sprintf("CREATE GROUP 'g%d'", i))
		ns.must(1, root, fmt.Sprintf("ALTER GROUP 'g%d' ADD MEMBER 'u0'", i))
		ns.must(1, root, fmt.Sprintf("ALTER GROUP 'room' ADD MEMBER 'u%d'", i))
		ns.must(1, root, fmt.Sprintf("EXECUTE IN GROUP 'g%d' (%s)", i, insert))
		ns.must(1, person(i), insert)
	}
	ns.must(2, root, "CREATE FULLTEXT INDEX words ON app.notes (body)")
	for _, e := range ns.open {
		if err := e.Settler().Pack(t.Context(), fulltext.PackAll); err != nil {
			t.Fatal(err)
		}
	}
	for i := range people {
		const extend = "UPDATE app.notes SET body = CONCAT(body, 'fish') WHERE id = 4"
		ns.must(1, root, fmt.Sprintf("EXECUTE IN GROUP 'g%d' (%s)", i, extend))
		ns.must(1, person(i), extend)
	}
	const match = "MATCH (body) AGAINST ('cat')"
	search := func(table string) string {
		return "SELECT MIN(" + match + "), MAX(" + match + "), MAX(id), COUNT(*) FROM app." + table + " WHERE " + match
	}
	one := ns.must(1, person(0), search("notes"))
	if !strings.HasSuffix(one, " 1 1 ]") {
		t.Fatalf("a user finds %s", one)
	}
	all := strings.TrimSuffix(one, "1 ]") + fmt.Sprint(people, " ]")
	for id := range ns.open {
		check := func(who engine.Identity, table, want string) {
			t.Helper()
			if got := ns.must(id, who, search(table)); got != want {
				t.Errorf("node %d finds %s in %s, want %s", id, got, table, want)
			}
		}
		check(person(0), "groups.notes", all)
		check(inRoom(person(0)), "@members.notes", all)
		for i := range people {
			check(person(0), fmt.Sprintf(`"u%d".notes`, i), one)
		}
	}
}
