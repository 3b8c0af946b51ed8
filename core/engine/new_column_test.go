package engine_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestEngine_AddColumn_gives_each_row_its_own_id(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "long enough"})
	b.Chat()
	b.Fill(alice, 1, 600) // enough for a job
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Fill(bob, 1, 3)
	b.Run(root, "ALTER TABLE chat.messages ADD u UUID NOT NULL DEFAULT UUID_V7(), ADD t TIMESTAMP DEFAULT NOW(), ADD CHECK (id > 0)")
	b.Run(root, "ALTER TABLE chat.messages ADD l TEXT DEFAULT (ULID()) UNIQUE")
	b.Run(root, "ALTER TABLE chat.messages ADD s BIGINT DEFAULT SNOWFLAKE_ID()")
	b.Run(root, "ALTER TABLE chat.messages ADD UNIQUE (s); ALTER TABLE chat.messages MODIFY s BIGINT NOT NULL")
	b.Want(root, "603 603 603 1", "SELECT COUNT(DISTINCT u), COUNT(DISTINCT l), COUNT(DISTINCT s), COUNT(DISTINCT t) FROM chat.*.messages")
	b.Want(root, "", "SELECT name FROM system.columns WHERE repeated_id IS NOT NULL")
	const all = "SELECT u, l, s FROM chat.*.messages ORDER BY _owner, id"
	before := b.Rows(root, all)
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Close()
	b.Open()
	b.Want(root, before, all)
	b.wantIntact("chat.messages")
	b.refuses(root, fault.Unsupported, "ALTER TABLE chat.messages ADD x TEXT DEFAULT ULID(), ALTER x DROP DEFAULT", "separate statement")
	if got := b.Run(root, "ALTER TABLE chat.messages ADD who TEXT DEFAULT CURRENT_USER()").Warnings; len(got) != 1 {
		t.Errorf("CURRENT_USER() gives the warnings %q", got)
	}
}

func TestEngine_AddColumn_with_ids_to_each_kind_of_table(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, `CREATE NAMESPACE a; CREATE SHARED TABLE a.parent (id INT PRIMARY KEY);
		CREATE SHARED TABLE a.child (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES a.parent (id) ENFORCED);
		CREATE STREAM TABLE a.events (id INT PRIMARY KEY) WITH (TTL = '1h');
		INSERT INTO a.parent VALUES (1), (2); INSERT INTO a.child VALUES (1, 1), (2, 1)`)
	for _, table := range []string{"a.parent", "a.child"} {
		b.Run(root, "ALTER TABLE "+table+" ADD n BIGINT AUTO_INCREMENT")
		b.Want(root, "2", "SELECT COUNT(DISTINCT n) FROM "+table)
	}
	b.Fails(root, fault.ForeignKeyViolation, "DELETE FROM a.parent")
	b.Run(root, "ALTER TABLE a.events ADD first TEXT NOT NULL DEFAULT ULID()")
	b.Run(alice, "INSERT INTO a.events (id) VALUES (1), (2)")
	b.refuses(root, fault.Unsupported, "ALTER TABLE a.events ADD u TEXT DEFAULT ULID()", "ALTER u SET DEFAULT ULID()")
	b.Run(root, "ALTER TABLE a.events ADD u TEXT; ALTER TABLE a.events ALTER u SET DEFAULT ULID()")
	b.Want(alice, "2 0", "SELECT COUNT(DISTINCT first), COUNT(u) FROM a.events")
}

func TestEngine_AddColumn_with_ids_keeps_the_history_of_an_empty_table(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE a; CREATE TABLE a.t (id INT PRIMARY KEY) WITH (HISTORY = '7d')")
	b.Run(alice, "INSERT INTO a.t VALUES (1); DELETE FROM a.t")
	if got := b.Run(root, "ALTER TABLE a.t ADD u UUID NOT NULL DEFAULT UUID_V7()").Warnings; len(got) > 0 {
		t.Errorf("an empty table gives the warnings %q", got)
	}
	if got := b.Run(alice, "SHOW CHANGES IN a.t").Rows; len(got) != 2 {
		t.Errorf("the history has %d changes", len(got))
	}
	b.Run(alice, "INSERT INTO a.t (id) VALUES (1)")
	if got := b.Run(root, "ALTER TABLE a.t ADD l TEXT DEFAULT ULID()").Warnings; !strings.Contains(fmt.Sprint(got), "history") {
		t.Errorf("a table with a row gives the warnings %q", got)
	}
}

func TestEngine_AddColumn_with_ids_while_the_first_rows_arrive(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "long enough", Shards: 2})
	b.Run(root, "CREATE NAMESPACE a")
	for i := range 20 {
		name := fmt.Sprint("a.t", i)
		b.Run(root, "CREATE TABLE "+name+" (id INT PRIMARY KEY)")
		var wg sync.WaitGroup
		altered := make(chan struct{})
		wg.Go(func() {
			defer close(altered)
			sql := "ALTER TABLE " + name + " ADD u TEXT DEFAULT ULID()" + strings.Repeat(" NOT NULL", i%2)
			if _, err := b.DB.Query(t.Context(), root, sql); err != nil {
				t.Error(err)
			}
		})
		for waiting := true; waiting; { // until the rewrite has begun, or even ended
			select {
			case <-altered:
				waiting = false
			default:
				def, err := b.DB.Owners().Catalog.Snapshot().Table("a", name[2:])
				waiting = err == nil && def.Rewrite == nil
			}
		}
		b.Run(alice, "INSERT INTO "+name+" (id) VALUES (1), (2)")
		wg.Wait()
		b.Want(alice, "2", "SELECT COUNT(DISTINCT u) FROM "+name)
	}
}

func TestEngine_duplicates_are_named(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "long enough"})
	b.Chat()
	b.Fill(alice, 1, 700) // so that the two rows are in different pieces
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Fill(bob, 1, 2)
	b.Run(alice, "UPDATE chat.messages SET content = 'row 2' WHERE id = 700")
	const rows = `the row with conversation = 1, id = 700 of user "alice" does not fit the new definition ` +
		"(the row with conversation = 1, id = 2 also has "
	for actions, want := range map[string]string{
		"ADD UNIQUE one (content)":                       "content = row 2 in unique index one",
		"ADD UNIQUE one (content), ADD CHECK (id > 0)":   "content = row 2 in unique index one",
		"ADD UNIQUE one (content), ADD x INT":            "content = row 2 in unique index one",
		"ADD UNIQUE one (content), MODIFY id VARCHAR(9)": "content = row 2 in unique index one",
		"DROP PRIMARY KEY, ADD PRIMARY KEY (content)":    "the new primary key content = row 2",
	} {
		b.refuses(root, fault.DuplicateKey, "ALTER TABLE chat.messages "+actions, rows+want)
	}
	b.Run(alice, "DELETE FROM chat.messages WHERE id = 700")
	b.Run(root, "INSERT INTO chat.messages VALUES (1, 1, 'secret'), (1, 2, 'secret')")
	b.refuses(service, fault.DuplicateKey, "CREATE UNIQUE INDEX one ON chat.messages (content)", "run the statement as root")
	b.Run(root, "DELETE FROM chat.messages; CREATE UNIQUE INDEX one ON chat.messages (content)")

	err := b.Fails(bob, fault.DuplicateKey, "UPDATE chat.messages SET content = 'row 1' WHERE id = 2")
	if strings.Contains(err.Error(), "id =") {
		t.Errorf("a user's error names the other row: %v", err)
	}
	for _, sql := range []string{
		"UPDATE chat.*.messages SET content = 'row 1' WHERE id = 2",
		"UPDATE chat.*.messages SET content = 'row 1' WHERE id <= 2",
	} {
		job := b.Run(root, "WAIT FOR JOB '"+b.Job(root, sql)+"'").Rows[0]
		if got := job[12].Text(); job[9].Int() != 0 || !strings.Contains(got, "User bob: the rows with conversation = 1, id = 1 and with "+
			"conversation = 1, id = 2 of table chat.messages would both have content = row 1") {
			t.Errorf("%s: %d rows, %s", sql, job[9].Int(), got)
		}
	}
}
