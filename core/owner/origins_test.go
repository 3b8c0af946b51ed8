package owner_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// secretLabel is unlike other data, so it is not compressed.
const secretLabel = "Hj4Wq8Zt2m"

var roomAdmin = inRoom("carol")

// withHistory opens an engine with a room and a clock that the test moves. mark returns a time
// after all earlier writes and before all later ones.
func withHistory(t *testing.T, o engine.Options) (b *bench, move func(time.Duration), mark func() string) {
	t.Helper()
	o.Now, move = enginetest.Clock(time.Now())
	b = open(t, t.TempDir(), o)
	b.openRoom()
	b.Run(root, "ALTER GROUP 'room' ADD MEMBER 'carol' ROLE admin")
	return b, move, func() string {
		move(time.Second)
		defer move(time.Second)
		return o.Now().UTC().Format(time.RFC3339Nano)
	}
}

func (b *bench) labelled(id engine.Identity, label, sql string) {
	b.T.Helper()
	b.must(b.DB.Execute(b.T.Context(), id, engine.Request{SQL: sql, Label: label},
		func(*engine.Result) error { return nil }))
}

// wantOrigins compares the labels and authors of SHOW CHANGES, without the suffixes of aliases.
func (b *bench) wantOrigins(id engine.Identity, want, clauses string) {
	b.T.Helper()
	var list []string
	for _, r := range b.Run(id, "SHOW CHANGES "+clauses).Rows {
		author, _, _ := strings.Cut(r[5].Text(), "-")
		list = append(list, cmp.Or(r[4].Text(), "NULL")+" "+author)
	}
	if got := strings.Join(list, ", "); got != want {
		b.T.Errorf("SHOW CHANGES %s as %s: %q, want %q", clauses, id.Caller, got, want)
	}
}

// countKeys returns the number of keys in some tables that have a prefix and contain a text.
func (b *bench) countKeys(tables []*ddl.Table, prefix []byte, text string) (n int) {
	b.T.Helper()
	db := b.DB.Owners().DB
	v := db.View()
	defer v.Release()
	for _, t := range tables {
		shards := db.Layout().All()
		if t.Kind == ddl.SharedTable {
			shards = t.ShardsIn(db.Layout())
		}
		for _, s := range shards {
			part, ok := db.Partition(t.Partition(s))
			if !ok {
				continue
			}
			it := v.Scan(part, store.Range{Lo: prefix, Hi: row.PrefixEnd(prefix)})
			for it.Next() {
				if strings.Contains(string(it.Key()), text) {
					n++
				}
			}
			b.must(it.Close())
		}
	}
	return n
}

func (b *bench) wantLabelKeys(want int) {
	b.T.Helper()
	if got := b.countKeys(b.DB.Owners().Catalog.Snapshot().All(), row.LabelPrefix("")[:1], ""); got != want {
		b.T.Errorf("the indexes of labels have %d keys, want %d", got, want)
	}
}

// noteKeys counts the notes whose keys contain a text, with their tombstones and old versions.
func (b *bench) noteKeys(text string) int {
	return b.countKeys([]*ddl.Table{catalog.KeptLabels.Table()}, nil, text)
}

func TestErase_history(t *testing.T) {
	t.Parallel()
	b, move, mark := withHistory(t, engine.Options{Shards: 2})
	const columns = " (id INT PRIMARY KEY, v TEXT) WITH (HISTORY = '30d')"
	b.Run(root, "CREATE SHARED TABLE app.shared"+columns+"; CREATE TABLE app.plain (id INT PRIMARY KEY)")
	b.Run(root, "ALTER TABLE app.shared SET (ACCESS = 'restricted')")
	names := []string{"t", "turned_off", "trimmed", "copied", "truncated"}
	for _, name := range names {
		b.Run(root, "CREATE TABLE app."+name+columns)
	}
	writer := engine.Identity{Caller: leaver, Role: ident.RoleService}
	b.labelled(inRoom(leaver), secretLabel, "INSERT INTO app.trimmed VALUES (1, 'a')")
	b.Run(root, "ALTER TABLE app.trimmed SET (HISTORY = 'none')")
	move(48 * time.Hour)
	for _, name := range names {
		b.labelled(inRoom(leaver), secretLabel, "INSERT INTO app."+name+" VALUES (2, 'a')")
	}
	b.labelled(inRoom(leaver), "only plain", "INSERT INTO app.plain VALUES (1)")
	b.labelled(writer, secretLabel, "INSERT INTO app.shared VALUES (1, 'a'); INSERT INTO app.bob.t VALUES (1, 'a')")
	b.labelled(engine.Identity{Caller: leaver, Role: ident.RoleUser}, secretLabel, "INSERT INTO app.t VALUES (1, 'own')")
	then := mark()
	b.Run(inRoom(leaver), "UPDATE app.t SET v = CONCAT(v, 'b')")
	b.labelled(inRoom("bob"), "bob's", "INSERT INTO app.t VALUES (3, 'c')")
	b.labelled(service, "both", `INSERT INTO app."`+leaver+`".t VALUES (4, 'd'); INSERT INTO app.bob.t VALUES (4, 'd')`)
	b.Close() // puts all of this into files
	b.Open()
	b.must(b.DB.TrimHistory(t.Context()))
	b.Run(root, "ALTER TABLE app.turned_off SET (HISTORY = 'none'); TRUNCATE TABLE app.truncated")
	b.Run(root, "ALTER TABLE app.copied MODIFY id VARCHAR(20)")
	if b.noteKeys(labels.AuthorPrefix(leaver)) == 0 || len(enginetest.FilesContaining(t, b.Dir, secretLabel)) == 0 {
		t.Fatal("the searches find nothing before the erasure")
	}

	b.Complete("ERASE USER '" + leaver + "'")
	b.wantNoLeaver()
	if left := enginetest.FilesContaining(t, b.Dir, secretLabel); len(left) > 0 {
		t.Errorf("the label is still in %v", left)
	}
	if n := b.noteKeys(labels.AuthorPrefix(leaver)); n > 0 {
		t.Errorf("%d keys of notes about the user's labels are left", n)
	}
	b.wantLabelKeys(2)
	b.Run(root, "ALTER TABLE app.turned_off SET (HISTORY = '30d')")
	b.wantOrigins(roomAdmin, "NULL erased", "IN app.turned_off")
	b.wantOrigins(roomAdmin, "NULL erased, NULL erased, bob's bob", "IN app.t")
	b.wantOrigins(root, "NULL erased", "IN app.shared")
	b.wantOrigins(bob, "NULL erased, both "+string(service.Caller), "")
	b.Want(roomAdmin, "2 a", "SELECT * FROM app.t AS OF TIMESTAMP $1", then)
	b.Run(inRoom("bob"), "UNDO CHANGES LABEL 'bob''s'")
	b.Run(service, "UNDO CHANGES LABEL 'both'")
	b.Want(roomAdmin, "2 ab", "SELECT * FROM app.t")
	b.Want(bob, "1 a", "SELECT * FROM app.t")
	b.Sound("app.t")
	b.Sound("app.shared")
}

// removals are the two statements that take a user's id out of the rows of others.
var removals = map[string]func(*bench){
	"erased": func(b *bench) { b.Complete("ERASE USER '" + leaver + "'") },
	"dropped": func(b *bench) {
		b.Run(root, "DROP USER '"+leaver+"'; CREATE USER '"+leaver+"' WITH API KEY ROLE user")
	},
}

func TestHistory_afterTheAuthorWasReplaced(t *testing.T) {
	t.Parallel()
	for alias, remove := range removals {
		t.Run(alias, func(t *testing.T) {
			t.Parallel()
			b, _, mark := withHistory(t, engine.Options{Shards: 1})
			b.Run(root, "CREATE USER '"+leaver+"' WITH API KEY ROLE user")
			for name, key := range map[string]string{"plain": "id", "keyed": "who, id"} {
				b.Run(root, "CREATE TABLE app."+name+" (id INT, who TEXT, v TEXT, PRIMARY KEY ("+key+
					")) WITH (AUTHOR = 'who', HISTORY = '30d')")
			}
			b.Run(root, "CREATE TABLE app.recent (who TEXT PRIMARY KEY) WITH (AUTHOR = 'who')")
			b.Run(inRoom(leaver), "INSERT INTO app.recent VALUES (DEFAULT)")
			inBoth := func(id engine.Identity, label, format string) {
				for _, name := range []string{"plain", "keyed"} {
					b.labelled(id, label+" "+name, fmt.Sprintf(format, "app."+name))
				}
			}
			inBoth(inRoom(leaver), "add", "INSERT INTO %s (id, v) VALUES (1, 'a'), (2, 'a'), (3, 'a')")
			inBoth(inRoom(leaver), "add", "UPDATE %s SET v = CONCAT(v, 'b') WHERE id < 3")
			before := mark()
			inBoth(inRoom(leaver), "add", "UPDATE %s SET v = CONCAT(v, 'c') WHERE id < 3")
			b.Complete("FLUSH TABLE app.plain")
			inBoth(roomAdmin, "delete", "DELETE FROM %s WHERE id = 2")
			inBoth(roomAdmin, "edit", "UPDATE %s SET v = 'edited' WHERE id = 3")
			mark()
			remove(b)
			after := mark()

			const query = "SELECT id, SUBSTRING_INDEX(who, '-', 1), v FROM app."
			rows := func(format string) string { return strings.ReplaceAll(format, "%", alias) }
			b.Want(roomAdmin, rows("1 % ab\n2 % ab\n3 % a"), query+"plain AS OF TIMESTAMP $1", before)
			b.Fails(roomAdmin, fault.ValueOutOfRange, query+"keyed AS OF TIMESTAMP $1", before)
			b.Want(root, rows("1 % ab\n2 % ab\n3 % a"), query+"*.plain AS OF TIMESTAMP $1", before)
			b.Fails(root, fault.ValueOutOfRange, "SELECT * FROM app.*.recent AS OF TIMESTAMP $1", before)
			if all := b.Rows(roomAdmin, "SHOW CHANGES"); strings.Contains(all, leaver) {
				t.Errorf("the changes have the id:\n%s", all)
			}
			b.labelled(roomAdmin, "undo", "UNDO CHANGES LABEL 'edit plain'")
			b.Want(roomAdmin, rows("3 % a"), query+"plain WHERE id = 3")
			b.Run(roomAdmin, "UNDO CHANGES LABEL 'undo'")
			b.Fails(roomAdmin, fault.ValueOutOfRange, "UNDO CHANGES LABEL 'edit keyed'")
			b.Fails(roomAdmin, fault.ValueOutOfRange, "UNDO CHANGES LABEL 'delete keyed'")
			b.Run(roomAdmin, "UNDO CHANGES LABEL 'delete plain'")
			b.Want(roomAdmin, rows("1 % abc\n2 % abc\n3 % edited"), query+"plain")

			inBoth(roomAdmin, "later", "DELETE FROM %s WHERE id = 1")
			for _, name := range []string{"plain", "keyed"} {
				b.Want(roomAdmin, rows("1 % abc\n3 % edited"), query+name+" AS OF TIMESTAMP $1", after)
				b.Run(roomAdmin, "UNDO CHANGES LABEL 'later "+name+"'")
				b.Want(roomAdmin, rows("1 % abc"), query+name+" WHERE id = 1")
				b.Sound("app." + name)
			}
		})
	}
}

func TestReuse_inheritsNoLabels(t *testing.T) {
	t.Parallel()
	b, _, mark := withHistory(t, engine.Options{Shards: 2})
	b.Run(root, "CREATE USER '"+leaver+"' WITH API KEY ROLE user; CREATE TABLE app.plain (id INT PRIMARY KEY);"+
		"CREATE TABLE app.t (id INT PRIMARY KEY) WITH (HISTORY = '30d')")
	own := engine.Identity{Caller: leaver, Role: ident.RoleUser}
	b.labelled(own, "turn", "INSERT INTO app.t VALUES (1); INSERT INTO app.room.t VALUES (1); "+
		"INSERT INTO app.room.plain VALUES (1)")
	before := mark()
	removals["dropped"](b)
	b.Run(root, "ALTER GROUP 'room' ADD MEMBER '"+leaver+"' ROLE writer")
	b.wantLabelKeys(0)
	b.wantOrigins(own, "", "")
	b.wantOrigins(inRoom(leaver), "NULL dropped", "")
	b.Fails(own, fault.ValueOutOfRange, "SELECT * FROM app.t AS OF TIMESTAMP $1", before)
	b.Want(root, "room 1", "SELECT * FROM app.*.t AS OF TIMESTAMP $1", before)
	b.Fails(inRoom(leaver), fault.NotFound, "UNDO CHANGES LABEL 'turn'")

	// The same label is a new one. Old notes would refuse its undo, or hide the group from it.
	b.labelled(own, "turn", "INSERT INTO app.t VALUES (2); INSERT INTO app.room.t VALUES (2)")
	b.Run(own, "UNDO CHANGES LABEL 'turn'")
	b.Want(own, "", "SELECT * FROM app.t")
	b.Want(own, "1", "SELECT * FROM app.room.t")
}

func TestCleanup_removesHistoryAndLabels(t *testing.T) {
	t.Parallel()
	b, move, _ := withHistory(t, engine.Options{Shards: 2, UserRetention: time.Minute})
	b.Run(root, createAlice+"; CREATE TABLE app.t (id INT PRIMARY KEY) WITH (HISTORY = '30d')")
	for _, id := range []engine.Identity{alice, inRoom("bob")} {
		b.labelled(id, "turn", "INSERT INTO app.t VALUES (1), (2); DELETE FROM app.t WHERE id = 1")
	}
	b.wantLabelKeys(6)
	b.Run(root, "DROP USER 'alice'; DROP GROUP 'room'")
	move(2 * time.Minute)
	b.Run(root, "RUN FLOW system.remove_dropped_users")
	tables := append(b.DB.Owners().Catalog.Snapshot().All(), catalog.KeptLabels.Table())
	testkit.Eventually(t, "the cleanup", func() bool {
		const ownerEnd = "\x00\x01"
		return b.countKeys(tables, nil, "alice"+ownerEnd)+b.countKeys(tables, nil, "room"+ownerEnd) == 0
	})
	b.wantLabelKeys(0)
}
