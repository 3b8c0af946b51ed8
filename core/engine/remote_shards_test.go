package engine_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/limit"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// With one replica of each shard, no node holds the rows of two shards.

// After runHere, a sessionClient's first statement is not forwarded, so it uses remote shards. The
// request claims to have been sent here for the shared tables, which every node has.
const (
	runHere                   = "/* here */ "
	sharedShard ident.ShardID = 4
)

// onDifferentShards returns one person for each shard of users.
func (ns *nodes) onDifferentShards() []engine.Identity {
	list := make([]engine.Identity, ns.shards)
	for i := range people {
		list[keyspace.ShardOf(person(i).Caller, ns.shards)-1] = person(i)
	}
	return list
}

// socket returns a session like that of a WebSocket.
func (ns *nodes) socket(at ident.NodeID, id engine.Identity) *sessionClient {
	c := &sessionClient{ns.t, ns.engine(at), id, ns.engine(at).NewSession()}
	ns.t.Cleanup(c.Close)
	return c
}

func (c *sessionClient) refused(code fault.Code, sql string) {
	c.t.Helper()
	if got, err := c.send(sql); !fault.Is(err, code) {
		c.t.Errorf("%s: %q, %v; want %s", sql, got, err, code)
	}
}

// A procedure that counts the rows of all owners must not give out more seats than there are.
func testClusterLastSeat(t *testing.T, ns *nodes) {
	ns.addPeople()
	ns.must(1, root, "CREATE TABLE app.seats (id BIGINT AUTO_INCREMENT PRIMARY KEY, event INT)")
	ns.must(1, root, `CREATE PROCEDURE app.book(n INT) DO (
		RAISE 'sold out' WHEN (SELECT COUNT(*) FROM app.*.seats WHERE event = n) >= 2;
		INSERT INTO seats (event) VALUES (n))`)
	ns.must(1, root, "GRANT EXECUTE ON PROCEDURE app.book TO user")
	for event := range 5 {
		var wg sync.WaitGroup
		for i := range people {
			wg.Go(func() {
				_, err := ns.ask(ident.NodeID(1+i%3), person(i), fmt.Sprintf("CALL app.book(%d)", event))
				if err != nil && !fault.Is(err, fault.Raised) && !fault.Is(err, fault.TransactionConflict) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if got := ns.must(1, root, fmt.Sprint("SELECT COUNT(*) FROM app.*.seats WHERE event = ", event)); got != "[2 ]" {
			t.Errorf("event %d has %s seats", event, got)
		}
	}
	users := ns.onDifferentShards()
	slow := ns.socket(1, users[0])
	slow.ok("", "BEGIN; CALL app.book(8); COMMIT")
	slow.ok("", "BEGIN; CALL app.book(9)")
	ns.must(2, users[1], "CALL app.book(9)")
	ns.must(3, users[2], "CALL app.book(9)")
	slow.refused(fault.TransactionConflict, "COMMIT")
	slow.ok("1", "SELECT COUNT(*) FROM app.seats WHERE event > 7")
}

// The commit validates what a procedure without writes has read on other nodes, also if it failed.
func testClusterCheckOnlyCalls(t *testing.T, ns *nodes) {
	ns.addPeople()
	users := ns.onDifferentShards()
	ns.must(1, root, "CREATE TABLE app.seats (id INT PRIMARY KEY)")
	for name, steps := range map[string]string{
		"free_of_all": "RAISE 'taken' WHEN EXISTS (SELECT 1 FROM app.*.seats WHERE id = n)",
		"free_of_one": "RAISE 'taken' WHEN EXISTS (SELECT 1 FROM @user(who).seats WHERE id = n)",
		"taken":       "RAISE 'free' WHEN NOT EXISTS (SELECT 1 FROM @user(who).seats WHERE id = n)",
	} {
		ns.must(1, root, "CREATE PROCEDURE app."+name+"(n INT, who TEXT) DO ("+steps+")")
		ns.must(1, root, "GRANT EXECUTE ON PROCEDURE app."+name+" TO user")
	}
	// A read of all owners can be validated only after an earlier one has started the journals.
	ns.socket(1, users[0]).ok("", "BEGIN; CALL app.free_of_all(0, ''); ROLLBACK")
	seat := 0
	for at := ident.NodeID(1); at <= 3; at++ { // two of them lack the caller's shard
		for _, c := range []*sessionClient{ns.socket(at, users[0]), connectMySQL(t, ns.engine(at), users[0])} {
			for _, name := range []string{"free_of_all", "free_of_one", "taken"} {
				book := func() {
					seat++
					c.ok("", "BEGIN")
					if call := fmt.Sprintf("CALL app.%s(%d, '%s')", name, seat, users[1].Caller); name == "taken" {
						c.refused(fault.Raised, call)
					} else {
						c.ok("", call)
					}
					c.ok("", fmt.Sprintf("INSERT INTO app.seats VALUES (%d)", seat))
				}
				book()
				c.ok("", "COMMIT")
				book()
				ns.must(2, users[1], fmt.Sprintf("INSERT INTO app.seats VALUES (%d)", seat))
				c.refused(fault.TransactionConflict, "COMMIT")
			}
		}
	}
	ns.socket(1, root).ok("36 36", "SELECT COUNT(*), COUNT(DISTINCT id) FROM app.*.seats")
}

// Transfers keep the total, in every statement and transaction that reads it.
func testClusterTransfersBetweenNodes(t *testing.T, ns *nodes) {
	ns.addPeople()
	users := ns.onDifferentShards()
	balance := func(i int) string { return fmt.Sprintf(`app."%s".t`, users[i].Caller) }
	sum := fmt.Sprintf("SELECT (SELECT SUM(n) FROM %s) + (SELECT SUM(n) FROM %s) + (SELECT SUM(n) FROM %s)",
		balance(0), balance(1), balance(2))
	ns.must(1, root, "CREATE INDEX by_n ON app.t (n)")
	var writers, readers sync.WaitGroup
	var committed, finished atomic.Int32
	for w := range 3 {
		r := rand.New(rand.NewPCG(testkit.Seed(t), uint64(w)))
		writers.Go(func() {
			for committed.Load() < 40 && !t.Failed() {
				from, id := r.IntN(3), r.IntN(5)
				_, err := ns.ask(ident.NodeID(1+w), root, fmt.Sprintf("BEGIN; UPDATE %s SET n = n - 1 WHERE id = %d; "+
					"UPDATE %s SET n = n + 1 WHERE id = %[2]d; COMMIT", balance(from), id, balance((from+1)%3)))
				if err == nil {
					committed.Add(1)
				} else if !fault.Is(err, fault.TransactionConflict) {
					t.Error(err)
				}
			}
		})
		c := ns.socket(ident.NodeID(1+w), root)
		readers.Go(func() {
			for finished.Load() == 0 && !t.Failed() {
				c.ok("30", sum)
				c.ok("90", "BEGIN; SELECT SUM(n) FROM app.*.t; COMMIT")
			}
		})
	}
	writers.Wait()
	finished.Store(1)
	readers.Wait()
	ns.wantSound("app.t")
}

func (ns *nodes) wantSound(table string) {
	ns.t.Helper()
	res, err := ns.engine(1).Query(ns.t.Context(), root, "CHECK TABLE "+table)
	noError(ns.t, err)
	for _, r := range res.Rows {
		if r[4].Str() != "ok" {
			ns.t.Errorf("CHECK TABLE %s: %v", table, rowsOf(res))
		}
	}
}

// Each kind of index, constraint and storage works on the rows of another node.
func testClusterRowsOfOtherNodes(t *testing.T, ns *nodes) {
	ns.addPeople()
	ns.must(1, root, `CREATE TABLE app.notes (id INT AUTO_INCREMENT PRIMARY KEY, title VARCHAR(20), body TEXT,
		e EMBEDDING(2), parent INT, UNIQUE (title), FULLTEXT (body), VECTOR INDEX (e),
		FOREIGN KEY (parent) REFERENCES app.t (id) ON DELETE CASCADE ENFORCED)`)
	for _, user := range ns.onDifferentShards() {
		ns.must(1, user, "INSERT INTO app.notes (title, body, e, parent) VALUES ('a', 'cold cat', '[1,0]', 1), "+
			"('b', 'cold dog', '[0,1]', 2)")
	}
	ns.must(1, root, "WAIT FOR JOB '"+ns.job(1, "FLUSH TABLE app.notes")+"'")
	for _, user := range ns.onDifferentShards() {
		here := strings.NewReplacer("@", `app."`+string(user.Caller)+`".`)
		c := ns.socket(1, root)
		ok := func(want, sql string) { t.Helper(); c.ok(want, here.Replace(runHere+sql)) }
		ok("cold dog", "SELECT body FROM @notes WHERE title = 'b'")
		ok("a", "SELECT title FROM @notes WHERE MATCH (body) AGAINST ('cat')")
		ok("b", "SELECT title FROM @notes ORDER BY COSINE_DISTANCE(e, '[0.1,1]') LIMIT 1")
		ok("3", "INSERT INTO @notes (title, body, parent) VALUES ('c', 'hot cat', 3) RETURNING id")
		ok("", "BEGIN; UPDATE @notes SET title = 'd', body = 'bird' WHERE id = 1; DELETE FROM @t WHERE id = 2; COMMIT")
		ok("3 c,1 d", "SELECT id, title FROM @notes ORDER BY title")
		ok("c", "SELECT title FROM @notes WHERE MATCH (body) AGAINST ('cat')")
		c.refused(fault.DuplicateKey, here.Replace(runHere+"INSERT INTO @notes (title) VALUES ('d')"))
		c.refused(fault.ForeignKeyViolation, here.Replace(runHere+"INSERT INTO @notes (parent) VALUES (2)"))

		req := engine.Request{RequestID: string(user.Caller), Shard: sharedShard, SQL: here.Replace(
			"UPDATE @t SET n = n + 10 WHERE id = 0; BEGIN; UPDATE @t SET n = n + 100 WHERE id = 0; COMMIT")}
		for at := range ident.NodeID(3) {
			noError(t, ns.engine(1+at).Execute(t.Context(), root, req, func(*engine.Result) error { return nil }))
		}
		ok("110", "SELECT n FROM @t WHERE id = 0")
	}
	m := connectMySQL(t, ns.engine(1), enginetest.Service)
	m.ok("", "BEGIN")
	for _, user := range ns.onDifferentShards() {
		m.ok("", "UPDATE app.`"+string(user.Caller)+"`.notes SET title = CONCAT(title, '!'), body = 'fish'")
	}
	m.ok("6", "COMMIT; SELECT COUNT(*) FROM app.*.notes WHERE title LIKE '%!'")
	ns.wantSound("app.notes")
}

func testClusterRoomsOnOtherNodes(t *testing.T, ns *nodes) {
	ns.addPeople()
	ns.must(1, root, "CREATE STREAM TABLE app.online (id INT PRIMARY KEY) WITH (TTL = '1h')")
	ns.must(1, root, `CREATE PROCEDURE app.say() DO (
		UPDATE app.user.t SET n = n - 1 WHERE id = 4; UPDATE t SET v = 'paid')`)
	ns.must(1, root, "GRANT EXECUTE ON PROCEDURE app.say TO writer")
	member, stranger := person(0), person(1)
	c := ns.socket(1, member)
	for i := range people { // the rooms are on all nodes
		room := fmt.Sprint("room", i)
		in := func(sql string) string { return "EXECUTE IN GROUP '" + room + "' (" + sql + ")" }
		ns.must(1, root, "CREATE GROUP '"+room+"'")
		ns.must(1, root, "ALTER GROUP '"+room+"' ADD MEMBER 'u0'")
		c.ok("", in("INSERT INTO app.t VALUES (1, 0, 'hello')"))
		c.ok("hello a", in("SELECT m.v, mine.v FROM app.t m JOIN app.user.t mine USING (id)"))
		c.ok("5,paid", "SELECT COUNT(*) FROM app.t; "+in("CALL app.say()")+"; "+in("SELECT v FROM app.t"))
		c.ok("", "BEGIN; UPDATE app.t SET n = n + 1 WHERE id = 0")
		c.ok("", in("UPDATE app.t SET n = 7"))
		c.ok("7", "COMMIT; "+in("SELECT n FROM app.t"))
		ns.socket(1, stranger).refused(fault.GroupNotFound, runHere+in("SELECT v FROM app.t"))

		outside := ns.socket(1, stranger)
		outside.ok("", "BEGIN")
		outside.refused(fault.PermissionDenied, "SELECT v FROM app."+room+".t")
		outside.ok("", "ROLLBACK")

		bind := engine.Request{SQL: in("INSERT INTO app.online VALUES (1)"), Bind: true, Session: c.Session}
		noError(t, c.db.Execute(t.Context(), member, bind, func(*engine.Result) error { return nil }))
	}
	c.ok("9,-5,9", "SELECT n FROM app.t WHERE id IN (0, 4) ORDER BY id; SELECT COUNT(*) FROM app.groups.online")
	noError(t, c.Unbind(t.Context()))
	c.ok("0", "SELECT COUNT(*) FROM app.groups.online")
}

// A transaction loses only the rows of a node that stops.
func testClusterTransactionOutlivesANode(t *testing.T) {
	ns := withPeople(t, 1, nil)
	users := ns.onDifferentShards()
	var here, lost string
	stopped := ident.NodeID(2)
	if ns.leader(ident.SystemShard) == stopped {
		stopped = 3
	}
	for i, user := range users {
		switch table := `app."` + string(user.Caller) + `".t`; {
		case ns.engine(1).Holds(ident.ShardID(i + 1)):
			here = table
		case ns.engine(stopped).Holds(ident.ShardID(i + 1)):
			lost = table
		}
	}
	c := ns.socket(1, root)
	c.ok("", "BEGIN; UPDATE "+here+" SET n = 0")
	ns.stop(stopped)
	c.refused(fault.TransactionConflict, "SELECT * FROM "+lost)
	c.ok("0", "COMMIT; SELECT SUM(n) FROM "+here)
	c.ok("", "BEGIN; UPDATE "+here+" SET n = 1")
	c.refused(fault.NoQuorum, "SELECT * FROM "+lost)
	c.ok("5", "COMMIT; SELECT SUM(n) FROM "+here)
}

// Every replica takes writes, but the free space of a quota exists only once.
func testClusterQuotaOnAllNodes(t *testing.T) {
	ns := withPeople(t, 3, func(_ ident.NodeID, o *engine.Options) { o.UserLimits = limit.Limits{Rows: 100} })
	fill := func(first int) string {
		return fmt.Sprintf("INSERT INTO app.t (id) WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL "+
			"SELECT i + 1 FROM n WHERE i < 60) SELECT i + %d FROM n", first)
	}
	for at := range ident.NodeID(3) { // each has counted the rows
		ns.must(1+at, person(0), fmt.Sprintf("INSERT INTO app.t (id) VALUES (%d)", 10+at))
	}
	ns.must(1, person(0), fill(100))
	ns.must(1, person(0), "UPDATE app.t SET n = 1 WHERE id = 0") // in a later batch than the rows
	for _, at := range []ident.NodeID{2, 3} {
		ns.until(at, person(0), "SELECT n FROM app.t WHERE id = 0", "[1 ]")
		ns.socket(at, person(0)).refused(fault.QuotaExceeded, fill(200*int(at)))
	}
}

func testClusterQuotaOfARemoteUser(t *testing.T) {
	ns := withPeople(t, 1, func(_ ident.NodeID, o *engine.Options) { o.UserLimits = limit.Limits{Rows: 25} })
	for i := range 30 {
		sql := fmt.Sprintf(runHere+"INSERT INTO app.u0.t (id) VALUES (%d)", 10+i)
		if _, err := ns.socket(ident.NodeID(1+i%3), root).send(sql); err != nil && !fault.Is(err, fault.QuotaExceeded) {
			t.Fatal(err)
		}
	}
	if got := ns.must(1, person(0), "SELECT COUNT(*) FROM app.t"); got != "[25 ]" {
		t.Errorf("%s rows", got)
	}
}

func testClusterQuotaOfARemoteGroup(t *testing.T) {
	ns := withPeople(t, 1, func(_ ident.NodeID, o *engine.Options) {
		o.UserLimits, o.UserGroups = limit.Limits{Rows: 7, ChargeGroups: true}, true
	})
	c, home := ns.socket(1, person(0)), keyspace.ShardOf(person(0).Caller, ns.shards)
	for {
		room, err := c.send("CREATE GROUP")
		noError(t, err)
		if room = strings.Fields(room)[0]; keyspace.ShardOf(ident.UserID(room), ns.shards) != home {
			insert := runHere + "EXECUTE IN GROUP '" + room + "' (INSERT INTO app.t (id) VALUES "
			c.refused(fault.QuotaExceeded, insert+"(1), (2), (3))") // the creator has five rows
			c.ok("", insert+"(1), (2))")
			c.refused(fault.QuotaExceeded, insert+"(3))")
			ns.must(2, root, "ALTER GROUP '"+room+"' SET (payer = 'group')")
			c.ok("", insert+"(3), (4), (5), (6), (7))")
			c.refused(fault.QuotaExceeded, insert+"(8))")
			return
		}
	}
}
