package engine_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/transport/nodenet"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// userOn returns a user whose id starts with prefix, and whose rows are on a shard.
func (ns *nodes) userOn(shard ident.ShardID, prefix string) engine.Identity {
	for i := 0; ; i++ {
		if id := ident.UserID(fmt.Sprint(prefix, i)); keyspace.ShardOf(id, ns.shards) == shard {
			return engine.Identity{Caller: id, Role: ident.RoleUser}
		}
	}
}

// prepareDelete leaves an intent on shard 1 that deletes an owner's first row of app.t.
func (ns *nodes) prepareDelete(owner ident.UserID) (command.Tx, command.Part) {
	ns.t.Helper()
	tx := command.Tx{Began: clock.SeqAt(time.Now()), Salt: rand.Uint64()}
	out, err := ns.engine(ns.leader(1)).PrepareDelete(ns.t.Context(), tx, owner)
	if err != nil || out.Err != nil {
		ns.t.Fatal(err, out.Err)
	}
	return tx, command.Part{Shard: 1, Seq: out.Seq}
}

func testClusterUndecidedTransaction(t *testing.T) {
	ns := startNodesWith(t, 3, 1)
	ns.untilPlaced(5)
	payer, other, far := ns.userOn(1, "payer"), ns.userOn(1, "other"), ns.userOn(2, "far")
	room := ns.userOn(1, "room").Caller
	names := strings.NewReplacer("PAYER", string(payer.Caller), "OTHER", string(other.Caller),
		"FAR", string(far.Caller), "ROOM", string(room))
	ns.must(1, root, names.Replace(`CREATE NAMESPACE app;
		CREATE TABLE app.t (id INT PRIMARY KEY, n INT) WITH (OWNERS = 'users', READERS = 'users');
		CREATE TABLE app.g (id INT PRIMARY KEY);
		CREATE PROCEDURE app.bump() DO (UPDATE t SET n = n + 1); GRANT EXECUTE ON PROCEDURE app.bump TO user;
		CREATE USER 'PAYER'; CREATE USER 'OTHER'; CREATE GROUP 'ROOM'; ALTER GROUP 'ROOM' ADD MEMBER 'OTHER'`))
	for _, id := range []engine.Identity{payer, other, far} {
		ns.must(1, id, "INSERT INTO app.t VALUES (1, 0)")
	}
	holder := ns.engine(ns.leader(1))
	// beside repeats work until it ends before an intent does, which recovery aborts in seconds.
	beside := func(what string, work func() bool) {
		testkit.Eventually(t, what+" does not wait", func() bool {
			tx, _ := ns.prepareDelete(payer.Caller)
			ok := work()
			out, err := holder.Propose(t.Context(), &command.Command{Shard: 1, Resolve: &command.Resolve{Tx: tx}})
			return ok && err == nil && !out.Repeat
		})
	}
	for sql, id := range map[string]engine.Identity{
		"SELECT * FROM app.t": other, "UPDATE app.t SET n = n + 1": other, "CALL app.bump()": other,
		"SELECT * FROM app.groups.g": other, "BEGIN; SELECT * FROM app.t; COMMIT": other,
		"EXECUTE IN GROUP 'ROOM' (SELECT * FROM app.@members.t)": other,
		`SELECT * FROM app."FAR".t a, app."OTHER".t b`:           root,
	} {
		beside(sql, func() bool {
			ns.each(func(at ident.NodeID) {
				if _, err := ns.ask(at, id, names.Replace(sql)); err != nil {
					t.Errorf("%s at node %d: %v", sql, at, err)
				}
			})
			return true
		})
	}
	beside("a live query", func() bool {
		sub, err := holder.Subscribe(t.Context(), other, engine.Subscription{ID: "s", SQL: "SELECT * FROM app.t"})
		if err == nil {
			sub.Close("")
		}
		return err == nil
	})
	ns.must(1, root, names.Replace("ALTER GROUP 'ROOM' ADD MEMBER 'PAYER'"))
	members := names.Replace("EXECUTE IN GROUP 'ROOM' (SELECT COUNT(*) - 1 FROM app.@members.t)")
	beside("a transaction that opens the blocked owner", func() bool {
		_, err := ns.ask(1, other, names.Replace(`BEGIN; SELECT * FROM app."PAYER".t; COMMIT`))
		return fault.Is(err, fault.TransactionConflict)
	})

	// Every way to the payer's rows sees a commit that is not yet resolved.
	tx, part := ns.prepareDelete(payer.Caller)
	out, err := holder.Propose(t.Context(), &command.Command{
		Decide: &command.Decide{Tx: tx, Commit: true, Parts: []command.Part{part}}})
	if err != nil || !out.Decision.Commit {
		t.Fatal(out, err)
	}
	var wg sync.WaitGroup
	for sql, id := range map[string]engine.Identity{
		"SELECT COUNT(*) FROM app.t": payer, "BEGIN; SELECT COUNT(*) FROM app.t": payer, members: other,
		`SELECT COUNT(*) FROM app."FAR".t a, app."OTHER".t b, app."PAYER".t c`: root,
		`BEGIN; SELECT COUNT(*) FROM app."PAYER".t`:                            root, "SELECT COUNT(*) - 2 FROM app.*.t": root,
	} {
		for _, n := range ns.list {
			c := ns.socket(n.ID, id)
			wg.Go(func() {
				if got, err := c.send(names.Replace(sql)); err != nil || got != "0" {
					t.Errorf("%s at node %d: %s, %v", sql, n.ID, got, err)
				}
			})
		}
	}
	wg.Wait()
}

// hookedNetwork calls a function before each write to a connection that it has dialled.
type hookedNetwork struct {
	nodenet.Network
	before func(address string) error
}

func (n hookedNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, address)
	return hookedConn{c, func() error { return n.before(address) }}, err
}

type hookedConn struct {
	net.Conn
	before func() error
}

func (c hookedConn) Write(p []byte) (int, error) {
	if err := c.before(); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// startWithLink starts three nodes with these leaders of the shards 0 to 2, and no read leases.
// Messages between the nodes 1 and 3 pass only if link returns nil.
func startWithLink(t *testing.T, leaders [3]int, link func() error) *nodes {
	ns := newNodes(t, 3)
	ns.shards = 1
	ns.adjust = func(self ident.NodeID, o *engine.Options) {
		pass := func(to ident.NodeID) error {
			if self*to != 3 {
				return nil
			}
			return link()
		}
		c := o.Cluster
		c.NoReadLeases = true
		c.Calls = wires(func(to ident.NodeID) *engine.Engine {
			if pass(to) != nil {
				return nil
			}
			return ns.engine(to)
		})
		c.Greet = func(ctx context.Context, to cluster.Node, g cluster.Greeting) (cluster.Greeting, error) {
			if err := pass(to.ID); err != nil {
				return cluster.Greeting{}, err
			}
			return ns.greet(ctx, to, g)
		}
		nodenet.Bind(nodenet.With(t.Context(), hookedNetwork{nodenet.From(t.Context()), func(to string) error {
			return pass(ns.list[slices.IndexFunc(ns.list, func(n cluster.Node) bool { return n.Raft == to })].ID)
		}}), c.Credentials)
	}
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.untilPlaced(3)
	for shard, node := range leaders {
		ns.must(1, root, fmt.Sprintf("CLUSTER TRANSFER LEADER OF %d TO %d", shard, node))
		ns.until(2, root, fmt.Sprint("SELECT leader FROM system.shards WHERE shard = ", shard), fmt.Sprintf("[%d ]", node))
	}
	return ns
}

func testClusterBrokenLink(t *testing.T) {
	var broken atomic.Bool
	defer broken.Store(false)
	ns := startWithLink(t, [3]int{1, 3, 2}, func() error {
		if broken.Load() {
			return errors.New("the link is broken")
		}
		return nil
	})
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY, n INT)")
	ns.must(3, alice, "INSERT INTO app.t VALUES (1, 0)")
	broken.Store(true)
	ns.prepareDelete(alice.Caller)
	ns.until(2, alice, "SELECT n FROM app.t", "[0 ]")
	testkit.Eventually(t, "both ends notice", func() bool { return !ns.engine(1).Answers(3) && !ns.engine(3).Answers(1) })
	for _, n := range ns.list {
		ns.must(n.ID, alice, "BEGIN; UPDATE app.t SET n = n + 1; COMMIT")
	}
	ns.until(1, alice, "SELECT n FROM app.t", "[3 ]")
}

// guessWatcher records whether the last plan has skipped its barrier.
type guessWatcher struct {
	plan.Engine
	guessed *atomic.Bool
}

func (w guessWatcher) Run(ctx context.Context, st *dialect.Statement, env *result.Env) (*result.Result, error) {
	defer func() { w.guessed.Store(env.Replica.(*reading.State).Guessed()) }()
	return w.Engine.Run(ctx, st, env)
}

// Writes alternate between a leader and a follower that lags, and must do what they do on one server.
func testClusterWritesOnStaleRows(t *testing.T) {
	var lag atomic.Int64
	ns := startWithLink(t, [3]int{1, 1, 1}, func() error {
		return retry.Sleep(context.Background(), time.Duration(lag.Load()))
	})
	var guessed atomic.Bool
	ns.engine(3).WrapQueryEngine(func(e plan.Engine) plan.Engine { return guessWatcher{e, &guessed} })
	const schema = `CREATE NAMESPACE app;
		CREATE TABLE app.t (id INT PRIMARY KEY, n INT CHECK (n < 4), u INT UNIQUE);
		CREATE TABLE app.c (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES app.t (id) ON DELETE CASCADE)`
	model := inMemory(t)
	model.Run(root, schema)
	ns.must(1, root, schema)
	for _, sql := range []string{
		"UPDATE app.t SET n = 1 WHERE id = 1", "REPLACE INTO app.t VALUES (1, 1, 1)",
		"INSERT INTO app.t VALUES (1, 1, 1) ON DUPLICATE KEY UPDATE n = 2", "DELETE FROM app.t WHERE id = 1",
	} {
		ns.must(3, bob, "DELETE FROM app.t")
		ns.must(3, bob, sql) // a miss must not disable later guesses
		testkit.Eventually(t, sql+" needs no barrier", func() bool {
			ns.must(3, bob, "REPLACE INTO app.t VALUES (1, 0, 1)")
			ns.must(3, bob, sql)
			return guessed.Load()
		})
	}
	statements := []string{
		"INSERT INTO app.t VALUES (#, #, #)", "REPLACE INTO app.t VALUES (#, #, #)", "REPLACE INTO app.c VALUES (#, #)",
		"INSERT IGNORE INTO app.t VALUES (#, #, #), (#, #, NULL)",
		"INSERT INTO app.t VALUES (#, #, #) ON DUPLICATE KEY UPDATE n = #",
		"INSERT INTO app.t VALUES (#, #, NULL), (#, #, #) ON DUPLICATE KEY UPDATE n = #",
		"UPDATE app.t SET n = n + # WHERE id = # RETURNING n", "UPDATE app.t SET u = # WHERE id = # AND n > 0",
		"UPDATE app.t SET id = # WHERE id = #", "UPDATE app.t SET n = # WHERE id IN (#, #, #) AND n <> #",
		"UPDATE app.t SET n = # WHERE n <> #", "DELETE FROM app.t WHERE id = # RETURNING n",
	}
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	compare := func(at ident.NodeID, sql string) {
		for strings.Contains(sql, "#") {
			sql = strings.Replace(sql, "#", fmt.Sprint(r.IntN(3)), 1)
		}
		outcome := func(e *engine.Engine) string {
			got, err := e.Query(t.Context(), alice, sql)
			return fmt.Sprint(rowsOf(got), got.Affected, fault.CodeOf(err))
		}
		if got, want := outcome(ns.engine(at)), outcome(model.DB); got != want {
			t.Fatalf("%s at node %d: %s, want %s", sql, at, got, want)
		}
	}
	lag.Store(int64(8 * time.Millisecond))
	for range 200 {
		for _, at := range []ident.NodeID{1, 1, 3} {
			compare(at, statements[r.IntN(len(statements))])
		}
		compare(1, "SELECT id, n, u FROM app.t UNION ALL SELECT id + 10, t, 0 FROM app.c ORDER BY 1")
	}
}

func testClusterSignUpWithoutAShard(t *testing.T) {
	ns := newNodes(t, 3)
	ns.replicas = 2
	ns.adjust = func(_ ident.NodeID, o *engine.Options) {
		o.Signup = engine.SignupOptions{Enabled: true, Guests: true, PerHour: 1000}
	}
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.untilPlaced(5)
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	down := 6 - ns.engine(1).Holders(1)[0].ID - ns.engine(1).Holders(1)[1].ID // it lacks shard 1
	var owner engine.Identity
	for i := 0; owner.Caller == "" || !ns.engine(down).Holds(keyspace.ShardOf(owner.Caller, ns.shards)); i++ {
		owner = ns.userOn(1, fmt.Sprint("owner", i, "x"))
		owner.Caller = ident.UserID(strings.ToUpper(string(owner.Caller)))
	}
	ns.must(1, owner, "INSERT INTO app.t VALUES (1)")
	ns.stop(down)
	for at, e := range ns.open {
		ns.until(at, root, fmt.Sprintf("CREATE USER IF NOT EXISTS '%s'", ns.userOn(1, "made").Caller), "[]")
		name, email := string(ns.userOn(1, fmt.Sprint("new", at, "x")).Caller), fmt.Sprint(at, "@example.com")
		_, _, err := e.Signup().SignUp(t.Context(), "", name, "long enough", email)
		_, loginErr := e.Auth().Login(t.Context(), name, "long enough")
		_, guestErr := e.Signup().CreateGuest(t.Context(), "")
		if err := errors.Join(err, loginErr, guestErr); err != nil {
			t.Fatalf("node %d: %v", at, err)
		}
		for name, email := range map[string]string{
			name: "", strings.ToLower(string(owner.Caller)): "", string(ns.userOn(1, "second").Caller): email,
		} {
			if _, _, err := e.Signup().SignUp(t.Context(), "", name, "long enough", email); !fault.Is(err, fault.AlreadyExists) {
				t.Errorf("sign-up as %s, %q at node %d: %v", name, email, at, err)
			}
		}
	}
}
