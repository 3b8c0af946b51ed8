package owner_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
)

func TestKeySize_refusesNewKeys(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, `CREATE NAMESPACE chat STRICT; USE chat;
		CREATE TABLE t (k TEXT PRIMARY KEY, v TEXT);
		CREATE TABLE folded (k TEXT COLLATE utf8mb4_0900_ai_ci PRIMARY KEY);
		CREATE TABLE child (parent TEXT, k TEXT, PRIMARY KEY (parent, k),
			FOREIGN KEY (parent) REFERENCES t (k) ON UPDATE CASCADE ENFORCED);
		CREATE STREAM TABLE s (k TEXT PRIMARY KEY) WITH (TTL = '1m');
		CREATE PROCEDURE p(n INT) DO (INSERT INTO t (k) VALUES (REPEAT('x', n)));
		GRANT EXECUTE ON PROCEDURE p TO user`)
	b.Run(alice, "INSERT INTO chat.t VALUES ('a', REPEAT('v', 9000)), (REPEAT('x', 8189), ''); "+
		"INSERT INTO chat.child VALUES ('a', REPEAT('x', 8000))")
	for _, sql := range []string{
		"INSERT INTO chat.t (k) VALUES (REPEAT('x', 8190))",
		"INSERT IGNORE INTO chat.t (k) VALUES (REPEAT('x', 8190))",
		"INSERT INTO chat.t (k) SELECT v FROM chat.t",
		"REPLACE INTO chat.t (k) VALUES (REPEAT('x', 8190))",
		"INSERT INTO chat.t (k) VALUES (REPEAT('x', 8190)) ON DUPLICATE KEY UPDATE v = ''",
		"INSERT INTO chat.t (k) VALUES ('a') ON DUPLICATE KEY UPDATE k = v",
		"UPDATE chat.child SET k = REPEAT('x', 8189)",
		"UPDATE chat.t SET k = REPEAT('a', 1000) WHERE k = 'a'", // in the cascade
		"INSERT INTO chat.folded VALUES (REPEAT('한', 2000))",
		"INSERT INTO chat.s VALUES (REPEAT('x', 8190))",
		"BEGIN; INSERT INTO chat.t (k) VALUES (REPEAT('x', 8190)); COMMIT",
		"CALL chat.p(8190)",
	} {
		err := b.Fails(alice, fault.ValueOutOfRange, sql)
		if err != nil && !strings.Contains(err.Error(), "limits.key_size") {
			t.Errorf("%s: %v", sql, err)
		}
	}
	b.Want(alice, "a 8000", "SELECT LEFT(parent, 9), LENGTH(k) FROM chat.child")
	b.Run(root, "CREATE SHARED TABLE chat.wide (id INT PRIMARY KEY, v TEXT NOT NULL); "+
		"INSERT INTO chat.wide VALUES (1, REPEAT('v', 9000))")
	b.Fails(root, fault.ValueOutOfRange, "ALTER TABLE chat.wide DROP PRIMARY KEY, ADD PRIMARY KEY (v)")
	b.Want(alice, "2", "SELECT COUNT(*) FROM chat.t")

	// Apply remembers only the start of an owner's highest key.
	const insert = "INSERT INTO chat.t (k) VALUES (CONCAT(REPEAT('z', 100), $1))"
	for i := range 3 {
		b.Run(alice, insert, i)
		b.Fails(alice, fault.DuplicateKey, insert, i)
	}
}

// withLongKeys returns a database with the default limit, in which alice has keys of 1 MB that end
// in the digits 1 to 4.
func withLongKeys(t *testing.T) *bench {
	b := open(t, t.TempDir(), engine.Options{Shards: 2, Limits: exec.Limits{KeyBytes: 2 << 20}})
	b.Run(root, "CREATE NAMESPACE chat; CREATE TABLE chat.t (k TEXT PRIMARY KEY, n INT); "+
		"CREATE TABLE chat.h (k TEXT PRIMARY KEY) WITH (HISTORY = '1d')")
	for i := range 4 {
		b.Run(alice, "INSERT INTO chat.t VALUES ("+longKey+", 0)", i+1)
	}
	b.Run(alice, "INSERT INTO chat.h VALUES ("+longKey+")", 1)
	b.Close()
	b.Opts.Limits.KeyBytes = 0
	b.Open()
	return b
}

const (
	longKey  = "CONCAT(REPEAT('k', 1000000), $1)"
	longRows = "SELECT GROUP_CONCAT(RIGHT(k, 1), '=', n ORDER BY k) FROM chat.t"
)

func TestKeySize_storedKeysKeepWorking(t *testing.T) {
	t.Parallel()
	b := withLongKeys(t)
	b.Fails(alice, fault.ValueOutOfRange, "INSERT INTO chat.t VALUES ("+longKey+", 0)", 5)
	b.Fails(alice, fault.DuplicateKey, "INSERT INTO chat.t VALUES ("+longKey+", 0)", 1)
	b.Run(alice, "INSERT IGNORE INTO chat.t VALUES ("+longKey+", 9)", 1)
	b.MoveRows("t", "alice", false)
	b.Run(alice, "UPDATE chat.t SET n = 1, k = k WHERE k = "+longKey, 1)
	b.Run(alice, "REPLACE INTO chat.t VALUES ("+longKey+", 2)", 2)
	b.Run(alice, "INSERT INTO chat.t VALUES ("+longKey+", 0) ON DUPLICATE KEY UPDATE n = 3", 3)
	fourth := strings.Replace(longKey, "$1", "4", 1)
	b.Run(alice, "BEGIN; DELETE FROM chat.t WHERE k = "+fourth+"; INSERT INTO chat.t VALUES ("+fourth+", 4); COMMIT")
	const want = "1=1,2=2,3=3,4=4"
	b.Want(alice, want, longRows)

	labelled := engine.Request{SQL: "DELETE FROM chat.h", Label: "gone"}
	if err := b.DB.Execute(t.Context(), alice, labelled, func(*engine.Result) error { return nil }); err != nil {
		t.Fatal(err)
	}
	b.Run(alice, "UNDO CHANGES LABEL 'gone'")
	b.Want(alice, "1", "SELECT COUNT(*) FROM chat.h")

	b.Run(root, "ALTER TABLE chat.t MODIFY n VARCHAR(9)")
	b.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	b.Complete("BACKUP DATABASE TO STORAGE safe")
	b.Run(alice, "DELETE FROM chat.t")
	b.Complete("RESTORE USER 'alice' FROM STORAGE safe")
	b.Want(alice, want, longRows)
	b.Run(root, "DROP TABLE chat.t")
	b.Complete("RESTORE TABLE chat.t FROM STORAGE safe")
	b.Complete("CLUSTER SPLIT")
	b.Want(alice, want, longRows)
	b.Sound("chat.t")
}

func TestKeySize_imports(t *testing.T) {
	t.Parallel()
	b := withLongKeys(t)
	const want = "1=0,2=0,3=0,4=0"
	archive := b.exportOf(alice, "")
	b.Run(alice, "DELETE FROM chat.t")
	b.wantImport(alice, archive, "completed")
	b.Want(alice, want, longRows)
	b.Run(root, "CREATE USER 'bob'")
	b.Complete("COPY USER 'alice' TO 'bob'")
	b.Want(bob, want, longRows)

	// Another server can't tell the archive from one that the user has made.
	other := inMemory(t)
	other.Run(root, "CREATE USER 'alice'; CREATE NAMESPACE chat; CREATE TABLE chat.t (k TEXT PRIMARY KEY, n INT); "+
		"CREATE TABLE chat.h (k TEXT PRIMARY KEY)")
	if said := other.wantImport(alice, archive, "failed"); !strings.Contains(said, "limits.key_size") {
		t.Errorf("the import failed with %s", said)
	}
	other.Want(alice, "0", "SELECT COUNT(*) FROM chat.t")
	dba := root
	dba.As = "alice"
	other.wantImport(dba, archive, "completed")
	other.Want(alice, want, longRows)
}

func TestKeySize_aliasMayLengthenAKey(t *testing.T) {
	t.Parallel()
	b := inMemory(t)
	b.Run(root, `CREATE NAMESPACE chat; CREATE USER 'alice'; CREATE GROUP 'g'; ALTER GROUP 'g' ADD MEMBER 'alice';
		CREATE TABLE chat.t (who TEXT, k TEXT, PRIMARY KEY (who, k)) WITH (AUTHOR = 'who')`)
	b.Run(alice, "INSERT INTO chat.g.t (k) VALUES (REPEAT('k', 8181))")
	b.Complete("ERASE USER 'alice'")
	b.Want(root, "erased-", "SELECT LEFT(who, 7) FROM chat.g.t")
}

func TestKeySize_locksAndBindingsCountBytes(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, MemoryLimits: engine.MemoryLimits{User: 1 << 20}})
	b.Run(root, "CREATE NAMESPACE chat; CREATE STREAM TABLE chat.s (k TEXT PRIMARY KEY) WITH (TTL = '1h'); "+
		"CREATE TABLE chat.t (k TEXT PRIMARY KEY)")
	c := b.Client(alice)
	bind := func(key string) error {
		req := engine.Request{SQL: "REPLACE INTO chat.s VALUES (" + key + ")", Bind: true, Session: c.Session}
		return b.DB.Execute(t.Context(), alice, req, func(*engine.Result) error { return nil })
	}
	for _, key := range []string{"REPEAT('a', 8000)", "REPEAT('a', 8000)", "'short'"} {
		if err := bind(key); err != nil {
			t.Fatal(err)
		}
	}
	var err error
	for i := 0; i < 100 && err == nil; i++ {
		err = bind(fmt.Sprintf("REPEAT('%04d', 2000)", i))
	}
	if !fault.Is(err, fault.RateLimitExceeded) {
		t.Errorf("binding 100 long keys within 1 MiB gives %v", err)
	}
	c.Session.Close()
	c = b.Client(alice)

	b.Run(alice, "INSERT INTO chat.t VALUES (REPEAT('a', 7997)), ('short')")
	c.OK("2", "BEGIN; SAVEPOINT s; SELECT COUNT(*) FROM chat.t FOR UPDATE")
	b.Want(root, "8000", "SELECT bytes FROM system.transactions")
	c.OK("", "ROLLBACK TO s")
	b.Want(root, "0", "SELECT bytes FROM system.transactions")
}
