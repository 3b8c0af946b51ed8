package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const readThenWriteTables = `
	CREATE TABLE app.indexed (id BIGINT AUTO_INCREMENT PRIMARY KEY, room INT, seq INT, KEY (room, seq));
	CREATE TABLE app.scanned (id BIGINT AUTO_INCREMENT PRIMARY KEY, room INT, seq INT);
	CREATE TABLE app.keyed (room INT, seq INT, PRIMARY KEY (room, seq));
	CREATE TABLE app.tags (id BIGINT AUTO_INCREMENT PRIMARY KEY, tag INT, KEY (tag));
	CREATE TABLE app.seats (id INT PRIMARY KEY, taken INT);
	CREATE TABLE app.admins (id INT PRIMARY KEY);
	CREATE PROCEDURE app.post(r INT) SQL SECURITY INVOKER DO (
		INSERT INTO indexed (room, seq) SELECT r, COALESCE(MAX(seq), 0) + 1 FROM indexed WHERE room = r);
	GRANT EXECUTE ON PROCEDURE app.post TO user`

func nextNumber(table string, room int) string {
	return fmt.Sprintf("INSERT INTO app.%s (room, seq) SELECT %d, COALESCE(MAX(seq), 0) + 1 FROM app.%[1]s "+
		"WHERE room = %[2]d", table, room)
}

func connectSocket(t *testing.T, db *engine.Engine) *sessionClient {
	c := &sessionClient{t, db, enginetest.Alice, db.NewSession()}
	t.Cleanup(c.Close)
	return c
}

// raceReadThenWrite runs random statements on all clients at once. Each must succeed, and the result
// must be that of some serial order.
func raceReadThenWrite(t *testing.T, clients []*sessionClient, rounds int) {
	first := clients[0]
	first.ok("", "DELETE FROM app.indexed; DELETE FROM app.scanned; DELETE FROM app.keyed; "+
		"DELETE FROM app.tags; DELETE FROM app.seats; DELETE FROM app.admins")
	for i := range clients {
		first.ok("", fmt.Sprintf("INSERT INTO app.seats VALUES (%d, 0); INSERT INTO app.admins VALUES (%[1]d)", i))
	}
	tables, seed := []string{"indexed", "scanned", "keyed"}, testkit.Seed(t)
	var posted [3][2]atomic.Int32 // by table and room
	var wg sync.WaitGroup
	for i, c := range clients {
		random := rand.New(rand.NewPCG(seed, uint64(i)))
		wg.Go(func() {
			c.ok("", fmt.Sprintf("UPDATE app.seats SET taken = 1 WHERE id = %d AND "+
				"(SELECT n FROM (SELECT SUM(taken) AS n FROM app.seats) s) < 3", i))
			c.ok("", fmt.Sprintf("DELETE FROM app.admins WHERE id = %d AND "+
				"(SELECT n FROM (SELECT COUNT(*) AS n FROM app.admins) a) > 1", i))
			for round := range rounds {
				c.ok("", fmt.Sprintf("INSERT INTO app.tags (tag) SELECT %d FROM DUAL WHERE NOT EXISTS "+
					"(SELECT 1 FROM app.tags WHERE tag = %[1]d)", round))
				table, room := random.IntN(len(tables)), random.IntN(2)
				sql := nextNumber(tables[table], room)
				if table == 0 && random.IntN(2) == 0 {
					sql = fmt.Sprintf("CALL app.post(%d)", room)
				}
				c.ok("", sql)
				posted[table][room].Add(1)
			}
		})
	}
	wg.Wait()
	for i, table := range tables {
		for room := range 2 {
			first.ok(fmt.Sprintf("%d %[1]d %[1]d", posted[i][room].Load()), fmt.Sprintf(
				"SELECT COUNT(*), COUNT(DISTINCT seq), COALESCE(MAX(seq), 0) FROM app.%s WHERE room = %d", table, room))
		}
	}
	first.ok(fmt.Sprintf("%d,3,1", rounds),
		"SELECT COUNT(*) FROM app.tags; SELECT SUM(taken) FROM app.seats; SELECT COUNT(*) FROM app.admins")
}

func readThenWriteSessions(t *testing.T, exact bool) (f *enginetest.Fixture, a, b *sessionClient) {
	f, a, b = twoSessions(t, engine.Options{MySQLExact: exact})
	connectMySQL(t, f.DB, enginetest.Root).ok("", readThenWriteTables)
	return f, a, b
}

func TestReadThenWrite_concurrentStatements(t *testing.T) {
	for _, exact := range []bool{false, true} {
		t.Run(fmt.Sprint("mysql.exact is ", exact), func(t *testing.T) {
			f, _, _ := readThenWriteSessions(t, exact)
			var clients []*sessionClient
			for range 8 {
				clients = append(clients, connectSocket(t, f.DB), connectMySQL(t, f.DB, enginetest.Alice))
			}
			raceReadThenWrite(t, clients, 12)
		})
	}
}

// keepWriting repeats statements on their own connections, and returns once each has run.
func keepWriting(t *testing.T, db *engine.Engine, statements ...string) (stop func()) {
	var stopped atomic.Bool
	var started, wg sync.WaitGroup
	for _, sql := range statements {
		c := connectSocket(t, db)
		started.Add(1)
		wg.Go(func() {
			c.ok("", sql)
			for started.Done(); !stopped.Load(); {
				c.ok("", sql)
			}
		})
	}
	started.Wait()
	return func() {
		stopped.Store(true)
		wg.Wait()
	}
}

const slowZero = "(SELECT COUNT(*) FROM app.indexed x, app.indexed y WHERE x.id + y.id < 0)"

// slowDown adds rows until slowZero takes some time. It must count as slow on a fast machine, and
// stay far below the timeout on a slow one.
func slowDown(c *sessionClient, least time.Duration) {
	for took := time.Duration(0); took < least && !c.t.Failed(); {
		c.ok("", "INSERT INTO app.indexed (seq) VALUES (0)"+strings.Repeat(", (0)", 199))
		began := time.Now()
		c.ok("0", "SELECT "+slowZero)
		took = time.Since(began)
	}
}

func TestReadThenWrite_slowStatementsFinishAmongWriters(t *testing.T) {
	f, a, b := readThenWriteSessions(t, false)
	slowDown(a, 300*time.Millisecond)
	const plain = "INSERT INTO app.scanned (room, seq) VALUES (9, 0)"
	stop := keepWriting(t, f.DB, plain, "BEGIN; "+plain+"; COMMIT", nextNumber("scanned", 0))
	slow := strings.Replace(nextNumber("scanned", 0), "+ 1", "+ 1 + "+slowZero, 1)
	var wg sync.WaitGroup
	wg.Go(func() { b.ok("", slow) })
	a.ok("", slow)
	wg.Wait()
	a.ok("", "INSERT INTO tags (tag) SELECT COUNT(*) + "+slowZero+" FROM scanned")
	a.ok("", "UPDATE t SET n = (SELECT COUNT(*) FROM scanned) + "+slowZero)
	a.ok("", "INSERT INTO tags (tag) SELECT COUNT(*) FROM scanned")
	stop()
	a.ok("0", "SELECT COUNT(*) - COUNT(DISTINCT seq) FROM scanned WHERE room = 0")
}

func TestReadThenWrite_transactionsKeepTheirIsolation(t *testing.T) {
	overlap := func(a, b *sessionClient) {
		a.ok("", "BEGIN; "+nextNumber("indexed", 1))
		b.ok("", "BEGIN; "+nextNumber("indexed", 1))
		a.ok("", "COMMIT")
		b.ok("1,1", "COMMIT; SELECT seq FROM app.indexed")
	}
	t.Run("over MySQL without mysql.exact", func(t *testing.T) {
		_, a, b := readThenWriteSessions(t, false)
		overlap(a, b)
	})
	t.Run("over the WebSocket with mysql.exact", func(t *testing.T) {
		f, _, _ := readThenWriteSessions(t, true)
		overlap(connectSocket(t, f.DB), connectSocket(t, f.DB))
	})
}

func TestMySQLExact_rangesMakeWritersWait(t *testing.T) {
	f, a, b := readThenWriteSessions(t, true)
	socket := connectSocket(t, f.DB)
	a.ok("", "BEGIN; "+nextNumber("indexed", 1))
	b.ok("", "BEGIN; "+nextNumber("indexed", 2)+"; COMMIT")
	finish := blocked(t, f.DB, func() { b.ok("", "BEGIN; "+nextNumber("indexed", 1)+"; COMMIT") })
	a.ok("", "COMMIT")
	finish()
	a.ok("1,2", "SELECT seq FROM indexed WHERE room = 1 ORDER BY seq")

	for _, step := range []struct {
		read  string
		other *sessionClient
		write string
	}{
		{"SELECT id FROM t WHERE n = 15 FOR UPDATE", b, "INSERT INTO t (n) VALUES (15)"},
		{"SELECT id FROM t WHERE id = 70 FOR SHARE", b, "BEGIN; INSERT INTO t (id) VALUES (70); COMMIT"},
		{"DELETE FROM t WHERE n > 100", socket, "INSERT INTO app.t (n) VALUES (101)"},
		{"INSERT INTO tags (tag) SELECT n FROM t WHERE n = 10", socket, "DELETE FROM app.t WHERE id = 1"},
	} {
		a.ok("", "BEGIN; INSERT INTO tags (tag) VALUES (0); "+step.read)
		finish := blocked(t, f.DB, func() { step.other.ok("", step.write) })
		a.ok("", "COMMIT")
		finish()
	}
}

func TestMySQLExact_rangesAreCheckedAtCommit(t *testing.T) {
	_, a, b := readThenWriteSessions(t, true)
	b.ok("", "SET innodb_lock_wait_timeout = 1")
	a.ok("", "BEGIN; "+nextNumber("indexed", 1))
	b.fails(fault.MySQLLockWaitTimeout, nextNumber("indexed", 1))
	b.ok("", "INSERT INTO indexed (room, seq) VALUES (1, 1)") // after its wait
	a.fails(fault.MySQLDeadlock, "COMMIT")

	a.ok("", "BEGIN; CALL post(1)")
	b.ok("", "CALL post(1)")
	a.fails(fault.MySQLDeadlock, "COMMIT")

	// Only the part of a range that was read counts.
	a.ok("1", "BEGIN; "+nextNumber("indexed", 1)+"; SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE")
	b.ok("", "INSERT INTO indexed (room, seq) VALUES (1, 0); INSERT INTO t (n) VALUES (30)")
	a.ok("", "COMMIT")

	a.ok("", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN; DELETE FROM t WHERE n >= 30")
	b.ok("", "INSERT INTO t (n) VALUES (40)")
	a.ok("", "COMMIT")
}

func TestMySQLExact_concurrentTransactions(t *testing.T) {
	f, a, _ := readThenWriteSessions(t, true)
	a.ok("", "INSERT INTO tags (tag) VALUES (0)"+strings.Repeat(", (0)", 79))
	stop := keepWriting(t, f.DB, "INSERT INTO app.tags (tag) VALUES (0)")
	var wg sync.WaitGroup
	for i := range 8 {
		c := connectMySQL(t, f.DB, enginetest.Alice)
		wg.Go(func() {
			for range 10 {
				id, err := c.send("BEGIN; SELECT id FROM tags WHERE tag = 0 LIMIT 1 FOR UPDATE SKIP LOCKED")
				if err != nil {
					t.Error(err)
				}
				c.ok("", "UPDATE tags SET tag = tag + 1 WHERE id = "+id+"; "+nextNumber("indexed", i%2)+"; COMMIT")
			}
		})
	}
	wg.Wait()
	stop()
	a.ok("80,40,40", "SELECT COUNT(*) FROM tags WHERE tag = 1; SELECT COUNT(DISTINCT seq) FROM indexed GROUP BY room")
}

func TestMySQLExact_otherProtocolsWaitForLockedRows(t *testing.T) {
	f, a, _ := readThenWriteSessions(t, true)
	socket := connectSocket(t, f.DB)
	const lock, add = "BEGIN; SELECT n FROM t WHERE id = 1 FOR UPDATE", "UPDATE app.t SET n = n + 1 WHERE id = 1"
	a.ok("10", lock)
	finish := blocked(t, f.DB, func() { socket.ok("", add) })
	a.ok("", "UPDATE t SET n = n * 2 WHERE id = 1; COMMIT")
	finish()

	a.ok("21", lock)
	finish = blocked(t, f.DB, func() { socket.ok("", "BEGIN; "+add+"; COMMIT") })
	a.ok("", "UPDATE t SET n = 0 WHERE id = 2; COMMIT")
	finish()

	a.ok("22", lock)
	socket.ok("", add) // the wait is bounded
	a.fails(fault.MySQLDeadlock, "UPDATE t SET n = 1 WHERE id = 2; COMMIT")

	stop := keepWriting(t, f.DB, add, add)
	for range 30 {
		a.ok("", "BEGIN; "+add+"; COMMIT")
	}
	stop()
}

func TestMySQLSession_forUpdateOf(t *testing.T) {
	f, a, b := readThenWriteSessions(t, false)
	a.ok("", "INSERT INTO seats VALUES (1, 1), (2, 1)")
	const join = "SELECT s.id FROM seats s JOIN t ON t.id = s.taken "
	a.ok("1", "BEGIN; "+join+"WHERE s.id = 1 FOR UPDATE OF s SKIP LOCKED")
	b.ok("2", join+"FOR UPDATE OF `s` SKIP LOCKED")
	b.ok("1,2", join+"ORDER BY 1 FOR SHARE OF app.t NOWAIT")
	b.fails(fault.MySQLLockNoWait, join+"FOR SHARE OF t, s NOWAIT")
	b.fails(fault.MySQLUnresolvedTableLock, join+"FOR UPDATE OF seats")
	b.fails(fault.MySQLUnresolvedTableLock, join+"FOR UPDATE OF other.t")
	b.fails(fault.MySQLDuplicateTableLock, join+"FOR UPDATE OF t, app.t")
	a.ok("", "COMMIT")

	socket := connectSocket(t, f.DB)
	const begin = "BEGIN; INSERT INTO app.tags (tag) VALUES (1); " +
		"SELECT s.id FROM app.seats s JOIN app.t ON t.id = s.taken WHERE s.id = 1 FOR UPDATE OF s"
	socket.ok("1", begin)
	a.ok("", "UPDATE t SET n = 0")
	socket.ok("1", "COMMIT; "+begin)
	a.ok("", "DELETE FROM seats")
	socket.fails(fault.MySQLDeadlock, "COMMIT")
}

// testClusterReadThenWrite races statements through all nodes.
func testClusterReadThenWrite(t *testing.T) {
	ns := newNodes(t, 3)
	ns.adjust = func(_ ident.NodeID, o *engine.Options) { o.MySQLExact = true }
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.until(1, root, "SELECT COUNT(*) FROM system.nodes WHERE state = 'member'", "[3 ]")
	ns.must(1, root, "CREATE NAMESPACE app; "+sessionTable+"; "+readThenWriteTables)
	connect := func() (clients []*sessionClient) {
		for i := range 16 {
			clients = append(clients, connectSocket(t, ns.engine(ident.NodeID(1+i%3))))
		}
		return clients
	}
	raceReadThenWrite(t, connect(), 6)

	// Leaders move to their nodes, and the wait is seen only at the leader.
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready' AND leader = wanted_leader", "[5 ]")
	leader := ns.leader(keyspace.ShardOf("alice", ns.shards))
	backEnd, browser := connectMySQL(t, ns.engine(leader), enginetest.Alice), connectSocket(t, ns.engine(leader%3+1))
	backEnd.ok("", "INSERT INTO t (n) VALUES (10); BEGIN; UPDATE t SET n = n * 2 WHERE id = 1")
	finish := blocked(t, ns.engine(leader), func() { browser.ok("", "UPDATE app.t SET n = n + 1 WHERE id = 1") })
	backEnd.ok("", "COMMIT")
	finish()
	backEnd.ok("21", "SELECT n FROM t")
}

// testClusterReadThenWriteOnTwoLeaders moves the leader while a slow statement is planned, and runs
// a rival on the new leader.
func testClusterReadThenWriteOnTwoLeaders(t *testing.T) {
	ns := startNodes(t, 3)
	ns.until(1, root, "SELECT COUNT(*) FROM system.nodes WHERE state = 'member'", "[3 ]")
	ns.must(1, root, "CREATE NAMESPACE app; "+readThenWriteTables+`;
		CREATE SHARED TABLE app.open (id INT PRIMARY KEY) WITH (ACCESS = 'public');
		INSERT INTO app.open VALUES (1);
		CREATE TABLE app.guarded (id BIGINT AUTO_INCREMENT PRIMARY KEY, room INT, seq INT);
		CREATE POLICY p ON app.guarded CHECK (EXISTS (SELECT 1 FROM app.open))`)
	shard := keyspace.ShardOf("alice", ns.shards)
	slowDown(connectSocket(t, ns.engine(1)), 600*time.Millisecond)
	slowNumber := func(table string) string {
		return strings.Replace(nextNumber(table, 0), "+ 1", "+ 1 + "+slowZero, 1)
	}
	// race reports whether the rival has committed while the slow statement ran.
	race := func(table string) bool {
		old := ns.leader(shard)
		next := old%3 + 1
		slow, rival := connectSocket(t, ns.engine(old)), connectSocket(t, ns.engine(next))
		rival.ok("", nextNumber(table, 0))
		var wg sync.WaitGroup
		var ended atomic.Bool
		wg.Go(func() {
			slow.ok("", slowNumber(table))
			ended.Store(true)
		})
		testkit.Eventually(t, "the slow statement runs", func() bool {
			return ended.Load() || ns.must(old, root,
				"SELECT COUNT(*) FROM system.processes WHERE kind = 'INSERT' AND milliseconds > 100") == "[1 ]"
		})
		ns.must(old, root, fmt.Sprintf("CLUSTER TRANSFER LEADER OF %d TO %d", shard, next))
		testkit.Eventually(t, "the leader has moved", func() bool {
			leader, _ := ns.engine(next).Leader(shard)
			return leader == next
		})
		rival.ok("", nextNumber(table, 0))
		overlapped := !ended.Load()
		wg.Wait()
		rival.ok("0", "SELECT COUNT(*) - MAX(seq) FROM app."+table)
		return overlapped
	}
	for _, table := range []string{"scanned", "guarded"} { // the policy makes it take two phases
		for least := time.Second; !race(table) && !t.Failed(); least += least / 2 {
			t.Logf("the statements on %s did not overlap", table)
			slowDown(connectSocket(t, ns.engine(1)), least)
		}
	}

	// Plain writes on other nodes don't starve it, and neither do rivals on its own.
	leader := ns.leader(shard)
	defer keepWriting(t, ns.engine(leader%3+1), "INSERT INTO app.guarded (room, seq) VALUES (9, 0)")()
	defer keepWriting(t, ns.engine(leader), nextNumber("guarded", 0))()
	c := connectSocket(t, ns.engine(leader))
	c.ok("", slowNumber("guarded"))
	c.ok("0", "SELECT COUNT(*) - COUNT(DISTINCT seq) FROM app.guarded WHERE room = 0")
}
