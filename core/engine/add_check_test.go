package engine_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cold"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

func (b *bench) refuses(id engine.Identity, code fault.Code, sql, says string) {
	b.T.Helper()
	if err := b.Fails(id, code, sql); !strings.Contains(err.Error(), says) {
		b.T.Errorf("%s: %v, want %q", sql, err, says)
	}
}

func TestEngine_AddCheck(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, `CREATE TABLE app.t (id INT PRIMARY KEY, n INT, "Body" TEXT, u INT, CONSTRAINT one UNIQUE (u))`)
	b.Run(alice, "INSERT INTO app.t (id, n, body) VALUES (1, 1, 'a'), (2, NULL, 'b'), (3, -1, 'c')")
	b.Run(root, "CREATE GROUP 'room'")
	b.Run(root, "EXECUTE IN GROUP 'room' (INSERT INTO app.t (id, n) VALUES (7, 50))")

	const positive = "ALTER TABLE app.t ADD CHECK (n > 0)"
	b.refuses(root, fault.CheckViolation, positive, `CHECK chk_1 (n > 0) to app.t: the row with id = 3 of user "alice"`)
	b.Run(alice, "DELETE FROM app.t WHERE id = 3")
	b.refuses(root, fault.CheckViolation, positive+", ADD CHECK (n < 9)", `id = 7 of group "room"`)
	b.Run(alice, "INSERT INTO app.t (id, n) VALUES (4, -1)") // neither was added
	b.Run(alice, "DELETE FROM app.t WHERE id = 4")
	b.Run(root, positive)
	b.Fails(alice, fault.CheckViolation, "INSERT INTO app.t (id, n) VALUES (4, -1)")

	const appendText = "UPDATE app.t SET body = CONCAT(body, 'xx') WHERE id = 1"
	b.Run(root, "ALTER TABLE app.t DROP CONSTRAINT chk_1, DROP CHECK IF EXISTS none")
	b.Run(alice, appendText)
	b.refuses(root, fault.CheckViolation, "ALTER TABLE app.t ADD CHECK (LENGTH(body) < 3)", "id = 1")
	b.Run(root, `ALTER TABLE app.t ADD CONSTRAINT Short CHECK (LENGTH("Body") < 4)`)
	b.Fails(alice, fault.CheckViolation, appendText)
	b.refuses(root, fault.Unsupported, "ALTER TABLE app.t DROP COLUMN body", "DROP CHECK short first")

	b.Run(root, "ALTER TABLE app.t ADD COLUMN level INT DEFAULT 5")
	for sql, want := range map[string]struct {
		code fault.Code
		says string
	}{
		"ADD CHECK (level < 5)":                {fault.CheckViolation, "violates it"},
		"ADD CHECK (JSON_LENGTH(body) = 1)":    {fault.CheckViolation, "can't be evaluated for the row with id = "},
		"ADD CHECK (levle < 5)":                {fault.ColumnNotFound, "did you mean level"},
		"ADD CHECK (n > nope)":                 {fault.ColumnNotFound, "nope"},
		"ADD CHECK (TRUE)":                     {fault.InvalidSQL, "at least one column"},
		"ADD CHECK (n < RAND())":               {fault.Unsupported, "RAND"},
		"ADD CHECK (n IN (SELECT 1))":          {fault.Unsupported, "subquery"},
		"ADD CONSTRAINT short CHECK (n > 0)":   {fault.AlreadyExists, "to replace it"},
		"DROP CHECK long":                      {fault.NotFound, "it has short"},
		"DROP CONSTRAINT IF EXISTS one":        {fault.InvalidSQL, "DROP INDEX one ON app.t"},
		"DROP CHECK short, ADD CHECK (n > 10)": {fault.CheckViolation, "id = 1"},
	} {
		b.refuses(root, want.code, "ALTER TABLE app.t "+sql, want.says)
	}
	if got := b.Rows(root, "SHOW CREATE TABLE app.t"); strings.Count(got, "CHECK") != 1 || !strings.Contains(got, "short") {
		t.Errorf("failed statements left %s", got)
	}
	b.Run(root, "ALTER TABLE app.t DROP CHECK short, DROP COLUMN body")
	b.Run(root, "ALTER TABLE IF EXISTS app.none ADD CHECK (n > 0)")
}

func TestEngine_AddCheck_hides_rows_that_the_caller_may_not_read(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE TABLE app.t (id TEXT PRIMARY KEY, n INT)")
	b.Run(root, "INSERT INTO app.t VALUES ('secret', 1)")
	b.Run(alice, "INSERT INTO app.t VALUES ('plain', 2)")
	err := b.Fails(enginetest.Service, fault.CheckViolation, "ALTER TABLE app.t ADD CHECK (n <> 1)")
	if strings.Contains(err.Error(), "secret") {
		t.Error(err)
	}
	b.refuses(enginetest.Service, fault.CheckViolation, "ALTER TABLE app.t ADD CHECK (n <> 2)", "id = plain")
}

func TestEngine_AddCheck_on_shared_tables_and_streams(t *testing.T) {
	t.Parallel()
	now, move := enginetest.Clock(time.Now())
	b := open(t, "", engine.Options{Storage: engine.Memory, Now: now})
	b.Run(root, "CREATE NAMESPACE app")
	b.Run(root, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY)")
	b.Run(root, "INSERT INTO app.s VALUES (0)")
	b.refuses(root, fault.CheckViolation, "ALTER TABLE app.s ADD CHECK (id > 0)", "the row with id = 0 violates it")
	b.Run(root, "CREATE STREAM TABLE app.t (id INT PRIMARY KEY) WITH (TTL = '10s')")
	b.Run(alice, "INSERT INTO app.t VALUES (0)")
	b.Fails(root, fault.CheckViolation, "ALTER TABLE app.t ADD CHECK (id > 0)")
	move(time.Minute)
	b.Run(root, "ALTER TABLE app.t ADD CHECK (id > 0)")
}

func TestEngine_AddCheck_reads_cold_rows(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	b := open(t, t.TempDir(), engine.Options{RootPassword: "long enough",
		WrapStorages: func(s cold.Storages) cold.Storages { return enginetest.FailWhile(&down, s) }})
	b.Chat()
	const rows = 4200 // more than one view reads
	b.Fill(alice, 1, rows)
	b.Run(alice, fmt.Sprintf("UPDATE chat.messages SET content = '' WHERE id = %d", rows))
	b.RunJob("FLUSH TABLE chat.messages", "completed")
	b.Run(root, "ALTER TABLE chat.messages ADD COLUMN level INT DEFAULT 5")
	b.Close()
	b.Open()

	const notEmpty = "ALTER TABLE chat.messages ADD CHECK (content <> '' AND level = 5)"
	down.Store(true)
	b.Fails(root, fault.StorageUnavailable, notEmpty)
	down.Store(false)
	b.refuses(root, fault.CheckViolation, notEmpty, fmt.Sprintf("id = %d of", rows))
	b.refuses(root, fault.CheckViolation, "ALTER TABLE chat.messages ADD CHECK (level <> 5)", "violates it")
	b.Run(alice, "UPDATE chat.messages SET content = 'x' WHERE content = ''")
	b.Run(root, notEmpty)
	b.Close()
	b.Open()
	b.Fails(alice, fault.CheckViolation, "UPDATE chat.messages SET content = '' WHERE id = 1")
}

// testClusterAddCheck verifies rows where no node has all shards.
func testClusterAddCheck(t *testing.T, ns *nodes) {
	ns.addPeople()
	for i := range people {
		ns.must(1, person(i), fmt.Sprintf("INSERT INTO app.t VALUES (9, %d, 'x')", 100+i))
		if i == people/2 {
			ns.ends(2, ns.job(1, "FLUSH TABLE app.t"), "completed")
		}
	}
	for i := range people {
		_, err := ns.ask(ident.NodeID(1+i%3), root, fmt.Sprintf("ALTER TABLE app.t ADD CHECK (n <> %d)", 100+i))
		if !fault.Is(err, fault.CheckViolation) || !strings.Contains(err.Error(), fmt.Sprintf(`id = 9 of user "u%d"`, i)) {
			t.Errorf("person %d: %v", i, err)
		}
	}
	ns.must(2, root, "ALTER TABLE app.t ADD CONSTRAINT c CHECK (n >= 0)")
	const negative = "UPDATE app.t SET n = -1 WHERE id = 9"
	for i := range people {
		if _, err := ns.ask(ident.NodeID(1+i%3), person(i), negative); !fault.Is(err, fault.CheckViolation) {
			t.Errorf("person %d: %v", i, err)
		}
	}
	ns.must(3, root, "ALTER TABLE app.t DROP CHECK c")
	for i := range people {
		ns.must(ident.NodeID(1+i%3), person(i), negative)
	}
}
