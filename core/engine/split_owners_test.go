package engine_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

// userOn returns a user whose name begins with a prefix, and who is on a shard.
func userOn(l keyspace.Layout, s ident.ShardID, prefix string) engine.Identity {
	for i := 0; ; i++ {
		if id := ident.UserID(fmt.Sprint(prefix, i)); l.Of(id) == s {
			return engine.Identity{Caller: id, Role: ident.RoleUser}
		}
	}
}

// leaveTraces stores a user's name in rows of every kind, a file, a request record and a group.
func (ns *nodes) leaveTraces(u engine.Identity) {
	ns.t.Helper()
	ns.must(1, root, "CREATE TABLE IF NOT EXISTS app.notes (id INT PRIMARY KEY, v TEXT, who TEXT, "+
		"INDEX (v)) WITH (AUTHOR = 'who')")
	insert := func(table string, id int, text ident.UserID) {
		ns.must(1, u, fmt.Sprintf("INSERT INTO app.%s (id, v) VALUES (%d, '%s')", table, id, text))
	}
	insert("notes", 1, u.Caller)
	for i := range 4 {
		ns.must(1, root, fmt.Sprintf("CREATE GROUP IF NOT EXISTS 'room%d'", i))
		ns.must(1, root, fmt.Sprintf("ALTER GROUP 'room%d' ADD MEMBER '%s' ROLE writer", i, u.Caller))
		insert(fmt.Sprintf("room%d.notes", i), int(u.Caller[0]), "hello")
	}
	ns.ends(1, ns.job(1, "FLUSH TABLE app.notes"), "completed")
	insert("notes", 2, u.Caller)
	ns.must(1, u, "UPDATE app.notes SET v = 'changed' WHERE id = 2")
	uploadText(ns.t, ns.engine(1), u, "f", string(u.Caller))
	requireOK(ns.t, ns.engine(1).Execute(ns.t.Context(), u,
		engine.Request{SQL: "INSERT INTO app.notes (id) VALUES (3)", RequestID: "r"},
		func(*engine.Result) error { return nil }))
}

// eraseWithoutTrace erases a user, and searches the nodes' files for a text.
func (ns *nodes) eraseWithoutTrace(u engine.Identity, text string) {
	ns.t.Helper()
	ns.complete(fmt.Sprintf("ERASE USER '%s'", u.Caller))
	for _, dir := range ns.dirs {
		if found := enginetest.FilesContaining(ns.t, dir, text); len(found) > 0 {
			ns.t.Errorf("%s is still in %v", text, found)
		}
	}
}

func TestSplit_erasure(t *testing.T) {
	t.Parallel()
	ns := singleServer(t, engine.Options{Shards: 1})
	ns.must(1, root, "CREATE NAMESPACE app")
	layout := keyspace.Layout{Initial: 1, Count: 4}
	during, movedTwice := userOn(layout, 3, "QZXJVK"), userOn(layout, 5, "WYPGHF")
	ns.leaveTraces(during)
	ns.leaveTraces(movedTwice)
	ns.must(1, root, "CREATE TABLE app.z (id INT PRIMARY KEY) WITH (FLUSH_POLICY = 'none')")
	filler := userOn(layout, 3, "filler") // makes the copy take a while
	ns.must(1, filler, "INSERT INTO app.z VALUES (1)")
	for n := 1; n < 1<<14; n *= 2 {
		ns.must(1, filler, fmt.Sprintf("INSERT INTO app.z SELECT id + %d FROM app.z", n))
	}

	db := ns.engine(1).Backups().DB
	changed := db.SplitsChanged()
	job := ns.job(1, "CLUSTER SPLIT")
	<-changed
	ns.eraseWithoutTrace(during, "QZXJVK")
	ns.ends(1, job, "completed")
	ns.split()
	ns.eraseWithoutTrace(movedTwice, "WYPGHF")
	ns.expect(root, "SELECT COUNT(*), SUM(who LIKE 'erased-%') FROM app.*.notes", "[8 8 ]")
	ns.expect(filler, "SELECT COUNT(*) FROM app.z", "[16384 ]")
}

// gatedCalls holds the calls of the function "held", which a flush makes first, while closed is set.
type gatedCalls struct {
	remote.Wire
	closed *atomic.Bool
}

// Call implements remote.Wire.
func (w gatedCalls) Call(ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error) error {
	for c.Func == "held" && w.closed.Load() {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return w.Wire.Call(ctx, to, c, take)
}

func withGate(t *testing.T) (*nodes, *atomic.Bool) {
	closed := new(atomic.Bool)
	return withPeople(t, 1, func(_ ident.NodeID, o *engine.Options) {
		o.Cluster.Calls = gatedCalls{o.Cluster.Calls, closed}
	}), closed
}

// stallSplit starts a split that copies shard 1, and then waits for a flush until the gate opens.
func (ns *nodes) stallSplit(gate *atomic.Bool) (job string) {
	ns.t.Helper()
	gate.Store(true)
	ns.until(1, root, "SELECT status FROM system.jobs WHERE job_id = '"+ns.job(1, "FLUSH TABLE app.t")+"'",
		"[running ]")
	job = ns.job(1, "CLUSTER SPLIT")
	ns.until(1, root, "SELECT message LIKE 'waiting for job%' FROM system.jobs WHERE job_id = '"+job+"'", "[true ]")
	return job
}

func testClusterSplitAndErasure(t *testing.T) {
	ns, gate := withGate(t)
	u := userOn(keyspace.Layout{Initial: 3, Count: 6}, 5, "QZXJVK")
	ns.leaveTraces(u)
	job := ns.stallSplit(gate)
	ns.must(1, root, fmt.Sprintf("ERASE USER '%s'", u.Caller))
	ns.expect(root, "SELECT status FROM system.jobs WHERE kind = 'erase'", "[queued ]")
	gate.Store(false)
	ns.until(1, root, "SELECT status FROM system.erasures", "[completed ]")
	ns.ends(1, job, "completed")
	for _, dir := range ns.dirs {
		if found := enginetest.FilesContaining(t, dir, "QZXJVK"); len(found) > 0 {
			t.Errorf("the user is still in %v", found)
		}
	}
}

// The shard that a split is still filling must not keep nodes from leaving.
func testClusterSplitLetsNodesLeave(t *testing.T) {
	ns, gate := withGate(t)
	for i := range people {
		uploadText(t, ns.engine(1), person(i), "f", fmt.Sprint("text ", i))
	}
	leaves := ident.NodeID(3)
	if ns.engine(leaves).Holds(1) {
		leaves = 2
	}
	job := ns.stallSplit(gate)
	ns.must(1, root, fmt.Sprint("CLUSTER LEAVE ", leaves))
	ns.until(1, root, fmt.Sprint("SELECT state FROM system.nodes WHERE node = ", leaves), "[gone ]")
	ns.stop(leaves)
	gate.Store(false)
	ns.ends(1, job, "completed")
	for i := range people {
		wantDownload(t, ns.engine(1), person(i), "f", fmt.Sprint("text ", i))
	}
}

// A content that is received before a split, and committed after its owner's new shard has moved,
// must reach that shard's nodes.
func testClusterSplitMovesAnUpload(t *testing.T) {
	ns := newNodes(t, 3)
	ns.shards, ns.replicas = 1, 1
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready'", "[3 ]")
	layout, first := keyspace.Layout{Initial: 1, Count: 4}, ns.engine(ns.leader(1))
	type upload struct {
		kept   files.Kept
		resend func(context.Context, files.Kept) error
	}
	uploads := make(map[ident.ShardID]upload)
	for _, s := range layout.Users() {
		u := userOn(layout, s, "u")
		resend := first.Files().WatchReplicas(u.Caller)
		kept, err := first.Files().Take(t.Context(), u, strings.NewReader("text"))
		requireOK(t, err)
		uploads[s] = upload{kept, resend}
	}
	ns.split()
	ns.split()
	for id := range ns.open {
		ns.until(id, root, "SELECT COUNT(*), SUM(held) > 2 FROM system.shards WHERE state = 'ready'", "[6 true ]")
	}
	for s, u := range uploads {
		requireOK(t, u.resend(t.Context(), u.kept))
		if node := ns.leader(s); len(storedObjects(t, ns.dirs[node], u.kept.ID())) == 0 {
			t.Errorf("node %d lacks the file of shard %d", node, s)
		}
	}
}

// A split server becomes a cluster, loses shards, and becomes a single server again.
func testClusterSplitAndRecovery(t *testing.T) {
	ns := newNodes(t, 3)
	ns.shards, ns.replicas = 2, 1
	e, err := enginetest.Open(ns.dirs[1], engine.Options{Shards: ns.shards, RootPassword: "root password"})
	requireOK(t, err)
	ns.open[1] = e
	layout := keyspace.Layout{Initial: 2, Count: 4}
	each := func(f func(ident.ShardID, engine.Identity)) {
		for _, s := range layout.Users() {
			f(s, userOn(layout, s, "u"))
		}
	}
	write := func(at ident.NodeID, n int) {
		each(func(_ ident.ShardID, u engine.Identity) {
			ns.must(at, u, fmt.Sprintf("INSERT INTO app.t (n) VALUES (%d)", n))
		})
	}
	ns.must(1, root, createSafe(t.TempDir())+"; CREATE NAMESPACE app; "+
		"CREATE TABLE app.t (id INT AUTO_INCREMENT PRIMARY KEY, n INT, UNIQUE (n))")
	write(1, 1)
	ns.complete("BACKUP DATABASE TO STORAGE safe")
	ns.split()
	write(1, 2)
	ns.stop(1)

	requireOK(t, ns.tryStart(1, ns.list[:1], false))
	ns.until(1, root, readyShards, "[6 ]")
	for _, n := range ns.list[1:] {
		ns.must(1, root, "CLUSTER JOIN "+nodeAddress(n))
		requireOK(t, ns.tryStart(n.ID, ns.list[:n.ID], true))
		ns.until(1, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready'", "[6 ]")
	}
	ns.until(3, root, "SELECT COUNT(*), SUM(held) > 2 FROM system.shards WHERE state = 'ready'", "[6 true ]")
	write(1, 3)
	ns.complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL", "incremental backup")

	lost := ns.leader(4) // a shard that the split has added
	at := 1 + lost%3     // survives
	var lostShards, elsewhere []ident.ShardID
	cursors := make(map[ident.ShardID]clock.Seq)
	each(func(s ident.ShardID, u engine.Identity) {
		if cursors[s] = ns.lastSeq(1, u); ns.engine(lost).Holds(s) {
			lostShards = append(lostShards, s)
		}
	})
	ns.stop(lost)
	for _, s := range lostShards {
		confirm := fmt.Sprintf("CLUSTER RECOVER SHARD %d WITHOUT %d", s, lost)
		ns.untilRefused(at, confirm, "run: "+confirm+" EMPTY")
		ns.must(at, root, confirm+" EMPTY")
	}
	ns.until(at, root, "SELECT COUNT(*) FROM system.shards WHERE holds = 'users' AND state = 'ready'", "[4 ]")
	run := func(sql, want string) {
		ids := strings.Fields(strings.Trim(ns.must(at, root, sql), "[]"))
		ns.ends(at, ids[len(ids)-1], want)
	}
	for _, s := range lostShards {
		ns.wantResync(at, userOn(layout, s, "u"), cursors[s])
		run(fmt.Sprintf("RESTORE SHARD %d FROM STORAGE safe", s), "completed")
	}
	write(at, 4)
	ns.until(at, root, "SELECT COUNT(*), SUM(id), SUM(n) FROM app.*.t", "[16 40 40 ]")
	run("BACKUP DATABASE TO STORAGE safe INCREMENTAL", "completed full")

	for _, s := range layout.Users() {
		if !ns.engine(at).Holds(s) {
			elsewhere = append(elsewhere, s)
		}
	}
	ns.stop(at)
	ns.stop(1 + at%3)
	sealer, err := cluster.NewSealer(clusterSecret)
	requireOK(t, err)
	done, err := engine.RecoverAlone(t.Context(), ns.dirs[at], engine.Options{
		Shards: ns.shards, Cluster: &engine.Cluster{Node: at, Nodes: ns.list, Sealer: sealer},
	})
	if err != nil || fmt.Sprint(done.Without) != fmt.Sprint(elsewhere) {
		t.Fatalf("%+v, %v; the node lacked %v", done, err, elsewhere)
	}
	ns.open[1], err = enginetest.Open(ns.dirs[at], engine.Options{Shards: ns.shards})
	requireOK(t, err)
	write(1, 5)
	ns.split()
	ns.expect(root, "SELECT COUNT(*) FROM app.*.t", fmt.Sprintf("[%d ]", 20-4*len(elsewhere)))
}

func TestSplit_earlierViewKeepsItsMembers(t *testing.T) {
	t.Parallel()
	const groups = 8
	f := enginetest.New(t, t.TempDir(), engine.Options{Shards: 1})
	for i := range groups {
		f.Run(root, fmt.Sprintf("CREATE GROUP 'g%d'; ALTER GROUP 'g%[1]d' ADD MEMBER 'alice'", i))
	}
	members := group.Reader{DB: f.DB.Owners().DB}
	v := members.DB.View()
	defer v.Release()
	f.Complete("CLUSTER SPLIT")
	for i := range groups {
		if role, err := members.Role(v, ident.GroupID(fmt.Sprint("g", i)), "alice"); role == "" {
			t.Errorf("alice has no role in group %d: %v", i, err)
		}
	}
}
