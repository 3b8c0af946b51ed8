package owner_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/job"
)

// leaver is the user whom these tests erase. The id is unlike other data, so it is not compressed.
const leaver = "zQ7xKv9w"

func inRoom(user ident.UserID) engine.Identity {
	return engine.Identity{Caller: user, Role: ident.RoleUser, Group: "room"}
}

func (b *bench) openRoom() {
	b.T.Helper()
	b.Run(root, "CREATE NAMESPACE app; CREATE GROUP 'room'")
	for _, u := range []string{leaver, "bob"} {
		b.Run(root, "ALTER GROUP 'room' ADD MEMBER '"+u+"' ROLE writer")
	}
}

// authorTables are the ways in which a table can use its AUTHOR column.
var authorTables = []struct{ name, definition string }{
	{"plain", "PRIMARY KEY (id), edited DATETIME ON UPDATE CURRENT_TIMESTAMP"},
	{"key_first", "PRIMARY KEY (who, id), INDEX (v), FULLTEXT INDEX words (v)"},
	{"key_last", "PRIMARY KEY (id, who), UNIQUE (id), twice INT AS (id * 2)"},
	{"indexed", "PRIMARY KEY (id), UNIQUE (who, id), INDEX down (who DESC), FULLTEXT INDEX words (v, who)"},
	{"checked", "PRIMARY KEY (id), CHECK (LENGTH(who) < 9)"},
	{"keyless", "INDEX (who)"},
	{"child", "PRIMARY KEY (who, id), FOREIGN KEY (who, id) REFERENCES app.key_first (who, id) " +
		"ON DELETE CASCADE ENFORCED"},
}

func (b *bench) inAuthorTables(id engine.Identity, format string) {
	b.T.Helper()
	for _, t := range authorTables {
		b.Run(id, fmt.Sprintf(format, "app."+t.name))
	}
}

func (b *bench) authorRows(where string) (all string) {
	b.T.Helper()
	for _, t := range authorTables {
		b.Sound("app." + t.name)
		all += t.name + "\n" + b.Rows(root, `SELECT * FROM app."room".`+t.name+" WHERE "+where+" ORDER BY id") + "\n"
	}
	return all
}

// wantNoLeaver looks for the id in all files, including the store's logs.
func (b *bench) wantNoLeaver() {
	b.T.Helper()
	if left := enginetest.FilesContaining(b.T, b.Dir, leaver); len(left) > 0 {
		b.T.Errorf("the id is still in %v", left)
	}
}

func TestErase_authorInKeysAndIndexes(t *testing.T) {
	t.Parallel()
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	b := open(t, t.TempDir(), engine.Options{Shards: 1})
	b.openRoom()
	b.Run(root, storage)
	for _, table := range authorTables {
		b.Run(root, "CREATE TABLE app."+table.name+" (id INT, who TEXT, v TEXT, "+table.definition+
			") WITH (AUTHOR = 'who')")
	}
	// Two segments: the user has live rows in the first, and only a deleted row in the second.
	for i, rows := range []string{"(1, 'cold'), (2, 'cold')", "(3, 'cold')"} {
		b.inAuthorTables(inRoom(leaver), "INSERT INTO %s (id, v) VALUES "+rows)
		b.inAuthorTables(inRoom("bob"), fmt.Sprintf("INSERT INTO %%s (id, v) VALUES (%d, 'bob')", -i))
		for _, table := range authorTables {
			b.Complete("FLUSH TABLE app." + table.name)
		}
	}
	b.inAuthorTables(inRoom(leaver), "DELETE FROM %s WHERE id = 3")
	b.inAuthorTables(inRoom(leaver), "INSERT INTO %s (id, v) VALUES (4, 'hot'), (5, 'hot')")
	const backup = "BACKUP NAMESPACE app TO STORAGE safe PATH "
	b.Complete(backup + "'before'")
	b.Complete(backup + "'across'")
	b.inAuthorTables(inRoom(leaver), "INSERT INTO %s (id, v) VALUES (6, 'late')")
	b.inAuthorTables(inRoom(leaver), "UPDATE %s SET v = CONCAT(v, ' more') WHERE id IN (2, 6)")
	b.inAuthorTables(inRoom(leaver), "DELETE FROM %s WHERE id = 5")
	b.Complete(backup + "'before' INCREMENTAL")
	current, deleted := b.authorRows("TRUE"), b.authorRows("_deleted")

	b.Complete("ERASE USER '" + leaver + "'")
	alias := b.Rows(root, `SELECT who FROM app."room".plain WHERE id = 1`)
	compare := func(b *bench, where, before string) {
		t.Helper()
		if got, want := b.authorRows(where), strings.ReplaceAll(before, leaver, alias); got != want {
			t.Errorf("the rows WHERE %s are\n%s\nwant\n%s", where, got, want)
		}
	}
	compare(b, "TRUE", current)
	compare(b, "_deleted", deleted)
	b.wantNoLeaver()
	b.Complete(backup + "'across' INCREMENTAL")

	for _, path := range []string{"before", "across"} {
		other := open(t, t.TempDir(), engine.Options{Shards: 1})
		other.Run(root, storage+"; CREATE GROUP 'room'")
		restore := "RESTORE NAMESPACE app FROM STORAGE safe PATH '" + path + "'"
		b.Complete(restore + " VERIFY ONLY")
		other.Complete(restore)
		compare(other, "TRUE", current)
		other.wantNoLeaver()
	}
}

func TestErase_authorInKeyOfStream(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{Shards: 1})
	b.openRoom()
	for i, key := range []string{"who", "id"} {
		name := fmt.Sprint("app.s", i)
		b.Run(root, "CREATE STREAM TABLE "+name+" (id INT, who TEXT, n INT, PRIMARY KEY ("+key+
			"), INDEX (n, who)) WITH (AUTHOR = 'who', TTL = '1h')")
		b.Run(inRoom(leaver), "INSERT INTO "+name+" (id, n) VALUES (1, 1); UPDATE "+name+" SET n = 2")
	}
	b.Complete("ERASE USER '" + leaver + "'")
	for _, name := range []string{"app.s0", "app.s1"} {
		b.Want(inRoom("bob"), "erased-", "SELECT LEFT(who, 7) FROM "+name+" WHERE n = 2")
		b.Sound(name)
	}
	b.wantNoLeaver()
}

// The history no longer has the deletion of the old key, so a subscriber would keep that row.
func TestErase_authorInKeyEndsOlderCursors(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.openRoom()
	b.Run(root, "CREATE NAMESPACE chat; CREATE TABLE chat.messages (who TEXT PRIMARY KEY, n INT) "+
		"WITH (AUTHOR = 'who')")
	cursor := func() clock.Seq {
		return clock.Seq(b.Run(inRoom("bob"), "SELECT MAX(_seq) FROM chat.messages").Rows[0][0].Int())
	}
	b.Run(inRoom(leaver), "INSERT INTO chat.messages (n) VALUES (1)")
	before := cursor()
	if b.resyncs(inRoom("bob"), before) {
		t.Fatal("the cursor is refused before the erasure")
	}
	b.Complete("ERASE USER '" + leaver + "'")
	if old, fresh := b.resyncs(inRoom("bob"), before), b.resyncs(inRoom("bob"), cursor()); !old || fresh {
		t.Errorf("the cursor from before reloads: %t, the one from after: %t", old, fresh)
	}
}

func TestErase_columnBecameAuthorAfterBackup(t *testing.T) {
	t.Parallel()
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	b := open(t, t.TempDir(), engine.Options{Shards: 1})
	b.openRoom()
	b.Run(root, storage+"; CREATE TABLE app.t (who VARCHAR(200) COLLATE utf8mb4_0900_ai_ci ENFORCED, "+
		"id INT, PRIMARY KEY (who, id))")
	b.Run(inRoom(leaver), "INSERT INTO app.t VALUES ($1, 1)", leaver)
	b.Complete("FLUSH TABLE app.t")
	b.Run(inRoom(leaver), "INSERT INTO app.t VALUES ($1, 2)", leaver)
	b.Complete("BACKUP DATABASE TO STORAGE safe")
	b.Run(root, "ALTER TABLE app.t MODIFY who TEXT NOT NULL COLLATE utf8mb4_0900_bin ENFORCED")
	b.Run(root, "ALTER TABLE app.t SET (AUTHOR = 'who'); RENAME TABLE app.t TO app.u")
	b.Complete("ERASE USER '" + leaver + "'")

	other := open(t, t.TempDir(), engine.Options{Shards: 1})
	other.Run(root, storage)
	other.Complete("RESTORE DATABASE FROM STORAGE safe")
	other.Want(root, b.Rows(root, `SELECT * FROM app."room".u`), `SELECT * FROM app."room".t`)
	other.Sound("app.t")
}

func TestErase_columnGeneratedFromALaterAuthor(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{Shards: 1})
	b.openRoom()
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"');"+
		"CREATE TABLE app.t (id INT PRIMARY KEY, who TEXT, tag TEXT AS (CONCAT(who, id)), UNIQUE INDEX tag (tag))")
	for i, next := range []string{"FLUSH TABLE app.t", "BACKUP NAMESPACE app TO STORAGE safe",
		"BACKUP NAMESPACE app TO STORAGE safe INCREMENTAL"} {
		b.Run(inRoom(leaver), "INSERT INTO app.t (id, who) VALUES ($1, $2)", i, leaver)
		b.Complete(next)
	}
	b.Run(root, "DROP INDEX tag ON app.t; ALTER TABLE app.t DROP tag; ALTER TABLE app.t SET (AUTHOR = 'who')")
	b.Complete("ERASE USER '" + leaver + "'")
	b.Complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe")
	b.Want(root, b.Rows(root, "SELECT id, who, CONCAT(who, id) FROM app.room.t"), "SELECT * FROM copy.room.t")
	b.Sound("copy.t")
}

// The table late is not touched by the erasure, and the table early is altered after it.
func TestErase_columnBecameAuthorAfterErasure(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{Shards: 1})
	b.openRoom()
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	tables := map[string]string{"late": "", "early": "AUTHOR 'who'"}
	for name, option := range tables {
		b.Run(root, "CREATE TABLE app."+name+" (who TEXT PRIMARY KEY, n INT) "+option)
		b.Run(inRoom(leaver), "INSERT INTO app."+name+" VALUES ($1, 1)", leaver)
	}
	b.Complete("BACKUP NAMESPACE app TO STORAGE safe")
	b.Complete("ERASE USER '" + leaver + "'")
	for name := range tables {
		b.Run(root, "UPDATE app.room."+name+" SET n = 2; ALTER TABLE app."+name+" SET (AUTHOR = 'who')")
	}
	b.Complete("BACKUP NAMESPACE app TO STORAGE safe INCREMENTAL")
	b.Complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe")
	for name := range tables {
		b.Want(root, b.Rows(root, "SELECT * FROM app.room."+name), "SELECT * FROM copy.room."+name)
	}
}

func TestErase_authorOfMoreThanTheMemoryBudget_system(t *testing.T) {
	if testing.Short() {
		t.Skip("too large for a short run")
	}
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{Shards: 1, Jobs: job.Options{Attempts: 1},
		MemoryLimits: engine.MemoryLimits{Total: 64 << 20}})
	b.openRoom()
	b.Run(root, "CREATE TABLE app.t (id INT PRIMARY KEY, who TEXT, v LONGTEXT) WITH (AUTHOR = 'who')")
	for i := range 300 { // 150 MB
		b.Run(inRoom(leaver), "INSERT INTO app.t (id, v) VALUES ($1, REPEAT('x', 500000))", i)
		if i == 200 {
			b.Complete("FLUSH TABLE app.t")
		}
	}
	b.Complete("ERASE USER '" + leaver + "'")
	b.Want(inRoom("bob"), "300", "SELECT COUNT(*) FROM app.t WHERE who LIKE 'erased-%'")
}

func TestErase_byRelease03OfALaterAuthor(t *testing.T) {
	t.Parallel()
	place := t.TempDir()
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + place + "')"
	b := open(t, t.TempDir(), engine.Options{Shards: 1})
	b.openRoom()
	b.Run(root, storage+"; CREATE TABLE app.t (id INT PRIMARY KEY, who TEXT)")
	b.Run(inRoom(leaver), "INSERT INTO app.t VALUES (1, $1)", leaver)
	b.Complete("BACKUP DATABASE TO STORAGE safe PATH 'old'")
	b.Run(root, "ALTER TABLE app.t SET (AUTHOR = 'who')")

	// Record the erasure without columns, as release 0.3 did.
	register, now := b.DB.Owners().Erasures, time.Now()
	write, err := register.Begin(t.Context(), &erasure.Erasure{ID: "12345678", Owner: leaver, Time: now, Ended: &now})
	if err == nil {
		err = register.Tables.Write(t.Context(), write)
	}
	if err == nil {
		err = b.DB.Backups().TellErased(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	other := open(t, t.TempDir(), engine.Options{Shards: 1})
	other.Run(root, storage)
	other.Complete("RESTORE DATABASE FROM STORAGE safe PATH 'old'")
	other.Want(root, "erased-12345678", "SELECT who FROM app.room.t")
}

func TestErase_uniquePrefixOfAuthor(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.openRoom()
	const columns = " (id INT PRIMARY KEY, who TEXT, "
	b.Run(root, "CREATE TABLE app.plain"+columns+"UNIQUE (who(3)));"+
		"CREATE TABLE app.t"+columns+"UNIQUE (who(16)), INDEX short (who(3))) WITH (AUTHOR = 'who')")
	for _, sql := range []string{
		"CREATE TABLE app.u" + columns + "UNIQUE (who(15))) WITH (AUTHOR = 'who')",
		"ALTER TABLE app.plain SET (AUTHOR = 'who')",
		"ALTER TABLE app.u ADD UNIQUE (who(3))",
		"CREATE UNIQUE INDEX x ON app.u (who(7))",
	} {
		if got := b.Run(root, sql).Warnings; len(got) != 1 || !strings.Contains(got[0], "aliases collide") {
			t.Errorf("%s: warnings %q", sql, got)
		}
	}
	for i, u := range []ident.UserID{leaver, "bob"} {
		b.Run(inRoom(u), "INSERT INTO app.t (id) VALUES ($1)", i)
	}
	b.Complete("ERASE USER '" + leaver + "'")
	b.Complete("ERASE USER 'bob'")
}
