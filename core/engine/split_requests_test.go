package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// With one replica of each shard, most of these requests need several nodes.

func testClusterLastInsertID(t *testing.T, ns *nodes) {
	ns.addPeople()
	ns.must(1, root, "CREATE TABLE app.c (id INT AUTO_INCREMENT PRIMARY KEY, n INT)")
	const insert, last = "INSERT INTO app.c (n) VALUES (0)", "SELECT LAST_INSERT_ID()"
	users := ns.onDifferentShards()
	for _, user := range users {
		c := ns.socket(1, user)
		c.ok("0", last)
		c.ok("1", insert+"; "+last)
		c.ok("", "BEGIN")
		c.ok("1", last)
		c.ok("", insert)
		c.ok("2", last)
		c.ok("", "COMMIT; "+insert)
		c.ok("3", last)
		c.ok("3", "INSERT INTO app.c (n) VALUES (LAST_INSERT_ID()) RETURNING n")
		c.ok("4", "BEGIN; "+last+"; ROLLBACK")
	}
	chain := "EXECUTE AS USER '" + string(users[2].Caller) + "' (" + insert + ")"
	for _, user := range users[:2] {
		chain += "; EXECUTE AS USER '" + string(user.Caller) + "' " +
			"(INSERT INTO app.c (id, n) VALUES (9, LAST_INSERT_ID()) RETURNING n)"
	}
	(&sessionClient{t, ns.engine(2), root, nil}).ok("5,5", chain)
}

// Each statement runs once, in order, with the namespace that an earlier one chose.
func testClusterSplitRequests(t *testing.T, ns *nodes) {
	ns.addPeople()
	users := ns.onDifferentShards()
	for node := range ident.NodeID(3) {
		table := fmt.Sprint("s", node)
		statements := []string{"USE app", "CREATE TABLE " + table + " (id INT AUTO_INCREMENT PRIMARY KEY, n INT)"}
		for i, user := range users {
			statements = append(statements,
				fmt.Sprintf("EXECUTE AS USER '%s' (INSERT INTO %s (n) VALUES (%d))", user.Caller, table, i),
				fmt.Sprintf("ALTER TABLE %s ADD COLUMN c%d INT", table, i))
		}
		statements = append(statements, "SELECT missing FROM "+table, "DROP TABLE "+table)
		req := engine.Request{SQL: strings.Join(statements, "; "), RequestID: table}
		for _, at := range []ident.NodeID{node + 1, (node+1)%3 + 1} { // the second is a retry
			results := 0
			err := ns.engine(at).Execute(t.Context(), root, req, func(*engine.Result) error {
				results++
				return nil
			})
			if !fault.Is(err, fault.ColumnNotFound) || fault.From(err).Statement != 9 || results != 8 {
				t.Fatalf("through node %d: %d results, and %v", at, results, err)
			}
			req.Retry = true
		}
		if got := ns.must(1, root, "SELECT COUNT(*), SUM(n), COUNT(c2) FROM app.*."+table); got != "[3 3 0 ]" {
			t.Errorf("through node %d: the table has %s", node+1, got)
		}
	}
}

// A socket's transaction behaves as on one server, whatever else its requests contain.
func testClusterSplitRequestsOnSockets(t *testing.T, ns *nodes) {
	ns.addPeople()
	for i, user := range ns.onDifferentShards() {
		for node := range ident.NodeID(3) {
			acting := root
			acting.As = user.Caller
			c, table := ns.socket(node+1, acting), fmt.Sprintf("app.s%d_%d", i, node)
			insert, count := "INSERT INTO "+table+" VALUES ", "SELECT COUNT(*) FROM "+table
			c.ok("", "CREATE TABLE "+table+" (id INT PRIMARY KEY); BEGIN; "+insert+"(1)")
			c.refused(fault.Unsupported, "DROP TABLE "+table)
			if _, err := c.send("FLUSH TABLE app.t; " + insert + "(2)"); err != nil {
				t.Errorf("a job in a transaction: %v", err)
			}
			c.ok("2,0", count+"; ROLLBACK; ALTER TABLE "+table+" ADD INDEX (id); "+count)
			c.refused(fault.DuplicateKey, "BEGIN; "+insert+"(3); "+insert+"(3); COMMIT")
			c.ok("1,0", count+"; ROLLBACK; "+count)
		}
	}
}

func testClusterLeaderMovesBetweenStatements(t *testing.T) {
	ns := startNodes(t, 3)
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready' AND leader = wanted_leader", "[5 ]")
	for i, withSession := range []bool{false, true} {
		first := ns.leader(ident.SystemShard)
		req := engine.Request{SQL: fmt.Sprintf("CREATE NAMESPACE a%d; CREATE TABLE a%[1]d.t (id INT)", i)}
		if withSession {
			req.Session = ns.socket(first, root).Session
		}
		results := 0
		err := ns.engine(first).Execute(t.Context(), root, req, func(*engine.Result) error {
			if results++; results == 1 {
				ns.must(first, root, fmt.Sprint("CLUSTER TRANSFER LEADER OF 0 TO ", first%3+1))
				testkit.Eventually(t, "the leader moves", func() bool {
					leader, _ := ns.engine(first).Leader(ident.SystemShard)
					return leader == first%3+1
				})
			}
			return nil
		})
		if err != nil || results != 2 {
			t.Fatalf("%d results, and %v", results, err)
		}
		ns.must(first, root, fmt.Sprintf("SELECT * FROM a%d.t", i))
	}
}

// Files, live queries and locks that name a member's rooms on different nodes.
func testClusterRoomsOfSeveralNodes(t *testing.T, ns *nodes) {
	ns.addPeople()
	member, rooms := person(0), make([]string, 3)
	for i := 0; slices.Contains(rooms, ""); i++ {
		room := fmt.Sprint("room", i)
		rooms[keyspace.ShardOf(ident.GroupID(room).Owner(), ns.shards)-1] = room
	}
	ns.must(1, root, "CREATE TABLE app.notes (id INT PRIMARY KEY, n INT, f FILE)")
	for _, room := range rooms {
		ns.must(1, root, fmt.Sprintf("CREATE GROUP '%s'; ALTER GROUP '%[1]s' ADD MEMBER 'u0'", room))
	}
	for node, e := range ns.open {
		req := engine.Request{Attached: map[string]string{}}
		for _, room := range rooms {
			file, err := e.Owners().AttachFile(t.Context(), member, room, "", strings.NewReader(room))
			noError(t, err)
			req.Attached[room] = file.ID
			req.SQL += fmt.Sprintf("INSERT INTO app.%s.notes SELECT %d, n, FILE('%[1]s') FROM app.t WHERE id = 4;", room, node)
		}
		noError(t, e.Execute(t.Context(), member, req, func(*engine.Result) error { return nil }))

		join := fmt.Sprintf("SELECT a.id FROM app.%s.t a JOIN app.%s.t b USING (id)", rooms[0], rooms[1])
		if _, err := e.Subscribe(t.Context(), member, engine.Subscription{SQL: join}); !fault.Is(err, fault.LiveUnsupportedQuery) {
			t.Errorf("a live join of two rooms on node %d: %v", node, err)
		}
	}
	ns.socket(1, member).ok("9 36", "SELECT COUNT(f), SUM(n) FROM app.groups.notes")

	for _, room := range rooms {
		holder, other := connectMySQL(t, ns.engine(1), member), connectMySQL(t, ns.engine(2), member)
		lock := "SELECT n FROM app." + room + ".notes WHERE id = 1 FOR UPDATE"
		holder.ok("4", "BEGIN; "+lock)
		other.fails(fault.MySQLLockNoWait, lock+" NOWAIT")

		// The lock ends with its holder's membership, also if the room is on another node.
		ns.must(1, root, "ALTER GROUP '"+room+"' DROP MEMBER 'u0'")
		backEnd := connectMySQL(t, ns.engine(3), root)
		backEnd.ok("0", "BEGIN; SET kalam_user = 'u0'; SELECT n FROM t WHERE id = 0 FOR UPDATE; SET kalam_user = NULL")
		backEnd.ok("4", lock+" NOWAIT; ROLLBACK")
		holder.ok("", "ROLLBACK")
	}
}

// A retry finds the INSERT done, and later statements still get its id.
func TestLastInsertID_afterARetry(t *testing.T) {
	t.Parallel()
	b := open(t, "", engine.Options{Storage: engine.Memory, RootPassword: "root password"})
	b.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.c (id INT AUTO_INCREMENT PRIMARY KEY, n INT)")
	const insert = "INSERT INTO app.c (n) VALUES (0); INSERT INTO app.c VALUES (%d, 0); SELECT LAST_INSERT_ID()"
	for want, sql := range []string{1: fmt.Sprintf(insert, -1), 2: "BEGIN; " + fmt.Sprintf(insert, -2) + "; COMMIT"} {
		for attempt := 0; attempt < 2 && sql != ""; attempt++ {
			var got []string
			req := engine.Request{SQL: sql, RequestID: fmt.Sprint(want), Retry: attempt > 0}
			noError(t, b.DB.Execute(t.Context(), alice, req, func(res *engine.Result) error {
				whole, err := res.Whole(t.Context())
				got = append(got, rowsOf(engine.Table(whole))...)
				return err
			}))
			if fmt.Sprint(got) != fmt.Sprintf("[%d ]", want) {
				t.Errorf("attempt %d of %s: %q", attempt, sql, got)
			}
		}
	}
}

// A planned change of the leader waits for the running change of the schema.
func testClusterSchemaChangesDuringMoves(t *testing.T) {
	ns := startNodes(t, 3)
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready' AND leader = wanted_leader", "[5 ]")
	ns.must(1, root, "CREATE NAMESPACE app")

	// A change that outlasts one request for the move is not interrupted.
	busy := ns.leader(ident.SystemShard)
	noError(t, ns.engine(busy).DuringSchemaChange(t.Context(), func() error {
		return ns.engine(busy%3 + 1).AskForSystemShard(t.Context())
	}))

	for round := range 3 {
		to := ns.leader(ident.SystemShard)%3 + 1
		ns.must(1, root, fmt.Sprint("CLUSTER TRANSFER LEADER OF 0 TO ", to))
		n := 0
		testkit.Eventually(t, "the leader moves", func() bool {
			for range 5 {
				n++
				ns.must(to, root, fmt.Sprintf("CREATE TABLE app.t%d_%d (id INT); DROP TABLE app.t%[1]d_%[2]d", round, n))
			}
			leader, _ := ns.engine(to).Leader(ident.SystemShard)
			return leader == to
		})
	}
}
