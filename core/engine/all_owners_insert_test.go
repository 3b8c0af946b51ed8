package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// However the job divides a query, it inserts the rows that the query returns by itself.
func TestEngine_InsertAllOwnersSelect(t *testing.T) {
	t.Parallel()
	b := withProfiles(t, t.TempDir(), engine.Options{Shards: 3})
	b.withCounters(5, 3)
	b.Run(inRoom(alice), counterRows(2100)) // takes three steps
	b.RunJob("FLUSH TABLE app.c", "completed")
	b.Run(inRoom(alice), "DELETE FROM app.c WHERE id % 100 = 7; UPDATE app.c SET n = 1 WHERE id % 9 = 0")
	b.Run(root, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY, who TEXT, KEY (who)) WITH (ACCESS = 'public')")
	b.Run(root, `INSERT INTO app.s SELECT id, IF(id % 7 = 0, 'room', CONCAT('u', id % 7)) FROM app."room".c`)
	b.Run(root, "CREATE VIEW app.everything AS SELECT * FROM app.*.c")
	b.Run(root, "CREATE TABLE app.d (k INT AUTO_INCREMENT PRIMARY KEY, a BIGINT, b BIGINT)")
	for query, byOwner := range map[string]bool{
		"SELECT _owner, id, n FROM app.*.c":                                                      true,
		"SELECT _owner, id, n FROM app.everything ORDER BY id DESC":                              true,
		"SELECT _owner, id, n FROM app.*.c WHERE n = 0 AND _owner IN ('room', 'u1')":             true,
		"SELECT _owner, id, n FROM app.*.c WHERE id IN (1, 999, 1000, 2000)":                     true,
		"SELECT _owner, n, COUNT(*) FROM app.*.c GROUP BY _owner, n":                             true,
		"SELECT DISTINCT _owner, n, 0 FROM app.*.c":                                              true,
		"SELECT _owner, id, RANK() OVER (PARTITION BY _owner ORDER BY id) FROM app.*.c":          true,
		"SELECT c._owner, c.id, m.id FROM app.*.m m JOIN app.*.c c USING (_owner, id)":           true,
		"SELECT c._owner, c.id, s.id FROM app.*.c c LEFT JOIN app.s s ON s.id = c.id + 1":        true,
		"SELECT _owner, id, COUNT(*) OVER () FROM app.*.c":                                       false,
		"SELECT _owner, id, n FROM app.*.c ORDER BY id, _owner LIMIT 8":                          false,
		"SELECT _owner, id, 0 FROM app.*.p UNION SELECT _owner, id, 1 FROM app.*.m":              false,
		"SELECT p._owner, p.id, m.id FROM app.*.m m JOIN app.*.p p ON p._owner = m.sender":       true,
		"SELECT p._owner, p.id, m.id FROM app.*.p p, app.*.m m WHERE p._owner <> m._owner":       true,
		"SELECT sender, id, 0 FROM app.*.m":                                                      false,
		"SELECT who, id, 0 FROM app.s WHERE who >= 'room'":                                       false,
		"SELECT who, COUNT(*), 0 FROM app.s GROUP BY who":                                        false,
		"SELECT m.sender, m.id, s.id FROM app.*.m m LEFT JOIN app.s s ON s.id = m.id * 1500 + 1": false,
	} {
		got := b.finished(b.Job(service, "INSERT INTO app.*.d (_owner, a, b) "+query))
		if !strings.HasPrefix(got, "completed") || strings.Contains(got, "owners") != byOwner {
			t.Errorf("%s ended as %q", query, got)
		}
		want := b.Rows(root, "SELECT * FROM ("+query+") q (o, a, b) ORDER BY 1, 2, 3")
		if got := b.Rows(root, "SELECT _owner, a, b FROM app.*.d ORDER BY 1, 2, 3"); got != want {
			t.Errorf("%s inserted %.200q, want %.200q", query, got, want)
		}
		b.Run(root, "TRUNCATE app.d")
	}
}

func TestEngine_InsertAllOwnersValues(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	b.Run(root, "CREATE TABLE app.n (id INT PRIMARY KEY, sender TEXT, body TEXT DEFAULT 'd') WITH (AUTHOR = 'sender')")
	v := b.view(alice, "SELECT * FROM app.n", false)
	v.check()
	b.Run(service, "INSERT INTO app.*.n (id, _owner, body) VALUES (1, $1, 'a'), (1, 'bob', DEFAULT), (2, 'alice', $2)", "alice", "b")
	b.Run(root, "INSERT INTO app.*.n VALUES (LOWER('ROOM'), 7, NULL, 'x'), (42, 1, DEFAULT, 'y')")
	b.wantJob(root, "completed 2 rows of 1 owners inserted", "INSERT INTO app.*.n SELECT * FROM app.*.m")
	b.Run(root, "INSERT INTO app.*.n (_owner, id) VALUES ('alice', 2) AS r (o, i) ON DUPLICATE KEY UPDATE body = i")
	b.Run(root, "REPLACE INTO app.*.n (_owner, id, body) VALUES ('alice', 1, 'r')")
	b.Want(root, "42 1 42 y\nalice 1 alice r\nalice 2 alice 2\nbob 1 bob d\nroom 1 alice hi\nroom 2 bob ho\nroom 7 - x",
		"SELECT _owner, id, COALESCE(sender, '-'), body FROM app.*.n ORDER BY 1, 2")
	v.check()
	b.Run(inRoom(bob), "DELETE FROM app.n WHERE id = 2")
	b.wantJob(root, "failed", "INSERT INTO app.*.n SELECT * FROM app.*.m")
	b.wantJob(root, "completed 1 rows", "INSERT IGNORE INTO app.*.n SELECT * FROM app.*.m")

	const insert = "INSERT INTO app.*.n (_owner, id) "
	b.Fails(alice, fault.PermissionDenied, insert+"VALUES ('alice', 9)")
	b.Fails(as(service, "alice"), fault.PermissionDenied, insert+"VALUES ('bob', 9)")
	b.Fails(service, fault.PermissionDenied, insert+"VALUES ('root', 9)")
	b.Client(root).Refused(fault.Unsupported, "BEGIN; "+insert+"VALUES ('bob', 9)")
	for rest, code := range map[string]fault.Code{
		"VALUES ('alice', 1)":                        fault.DuplicateKey,
		"VALUES ('room', 9)":                         fault.NotNullViolation, // it has no author
		"VALUES ('bob', 9), (NULL, 9)":               fault.NotNullViolation,
		"VALUES ()":                                  fault.NotNullViolation,
		"VALUES ('bob', 9), ('', 9)":                 fault.InvalidParameter,
		"VALUES ('bob')":                             fault.InvalidSQL,
		"VALUES ('bob', 9) RETURNING id":             fault.Unsupported,
		"VALUES (IF(RAND() < 0.5, 'bob', 'eve'), 9)": fault.Unsupported,
		"SELECT 'bob', 9 FROM app.p":                 fault.Unsupported,
		"SELECT _owner, 9 FROM app.*.n":              fault.Unsupported,
		"SELECT _owner, 9 FROM app.*.p LIMIT 1":      fault.Unsupported,
	} {
		b.Fails(root, code, insert+rest)
	}
	b.Want(root, "0", "SELECT COUNT(*) FROM app.*.n WHERE id = 9")
}

// The rows of one owner exceed the memory of a statement, and the server restarts meanwhile.
func TestEngine_InsertAllOwnersResumes_system(t *testing.T) {
	t.Parallel()
	o := engine.Options{Shards: 2}
	o.Jobs.Attempts, o.SQL.MaxMemoryBytes = 100, 2<<20
	b := withProfiles(t, t.TempDir(), o)
	b.withCounters(3, 2100)
	b.Run(root, "CREATE SHARED TABLE app.s (id INT PRIMARY KEY, who TEXT)")
	for i := range 3 {
		b.Run(root, fmt.Sprintf(`INSERT INTO app.s SELECT id * 3 + %d, 'u%[1]d' FROM app."u0".c`, i))
	}
	b.Run(root, "CREATE TABLE app.d (k INT AUTO_INCREMENT PRIMARY KEY, id INT, v TEXT)")
	for _, source := range []string{"_owner FROM app.*.c", "who FROM app.s"} {
		job := b.Job(root, "INSERT INTO app.*.d (id, v, _owner) SELECT id, REPEAT('x', 3000), "+source)
		testkit.Eventually(t, "the job to make progress", func() bool {
			return b.Rows(root, "SELECT 1 FROM app.*.d LIMIT 1") != ""
		})
		b.Close()
		b.Open()
		if got := b.finished(job); !strings.HasPrefix(got, "completed 6300 rows") {
			t.Errorf("the copy of %s ended as %q", source, got)
		}
		b.Want(root, "2100 2100", "SELECT DISTINCT COUNT(*), COUNT(DISTINCT id) FROM app.*.d GROUP BY _owner")
		b.Run(root, "TRUNCATE app.d")
	}
}
