package engine_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const (
	createNotes = "CREATE NAMESPACE a; CREATE SHARED TABLE a.t (id INT PRIMARY KEY, v TEXT)"
	readyShards = "SELECT COUNT(*) FROM system.shards WHERE state = 'ready' AND held"
)

func requireOK(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func requireErrorWith(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func nodeAddress(n cluster.Node) string {
	return fmt.Sprintf("'%d=%s/%s'", n.ID, n.Raft, strings.TrimPrefix(n.API, "127.0.0.1:"))
}

// startWithCopy starts three nodes, and returns a copy of node 3's directory that lacks row 1.
func startWithCopy(t *testing.T) (ns *nodes, older string) {
	ns, older = startNodes(t, 3), t.TempDir()
	ns.until(1, root, readyShards, "[5 ]")
	ns.must(1, root, "CLUSTER TRANSFER LEADER OF 0 TO 1")
	ns.until(1, root, "SELECT leader FROM system.shards WHERE shard = 0", "[1 ]")
	ns.must(1, root, createNotes)
	ns.stop(3)
	requireOK(t, os.CopyFS(older, os.DirFS(ns.dirs[3])))
	requireOK(t, ns.tryStart(3, ns.list, false))
	ns.must(3, root, "INSERT INTO a.t VALUES (1, 'new')")
	return ns, older
}

// testClusterOlderCopyIsReplaced hides the stamps, as older releases do, so that only the leader's
// heartbeat reveals the copy.
func testClusterOlderCopyIsReplaced(t *testing.T) {
	ns, older := startWithCopy(t)
	fourth := ns.list[2]
	fourth.ID = 4
	replace := "CLUSTER REPLACE 3 WITH " + nodeAddress(fourth)
	_, err := ns.ask(1, root, replace)
	requireErrorWith(t, err, "is running")
	ns.must(1, root, "CREATE NAMESPACE later")
	ns.must(3, root, "SHOW NAMESPACES")
	ns.stop(3)
	const standing = "cluster/STANDING"
	current, err := os.ReadFile(filepath.Join(ns.dirs[3], standing))
	requireOK(t, err)
	requireOK(t, os.WriteFile(filepath.Join(older, standing), current, 0o600))
	ns.dirs[3] = older
	for range 2 {
		requireErrorWith(t, ns.tryStart(3, ns.list, false), "older copy")
	}

	ns.must(1, root, replace)
	ns.dirs[4] = t.TempDir()
	requireOK(t, ns.tryStart(4, []cluster.Node{ns.list[0], ns.list[1], fourth}, true))
	ns.until(1, root, "SELECT state FROM system.nodes WHERE node = 3", "[gone ]")
	ns.stop(2) // the new node must vote in every shard by now
	ns.until(4, root, "SELECT v FROM a.t", "[new ]")
}

// testClusterOlderCopyDoesNotVote has a write that only nodes 1 and 3 have. Node 2 and the copy of
// node 3 would be a majority without it.
func testClusterOlderCopyDoesNotVote(t *testing.T) {
	ns, older := startWithCopy(t)
	stamps := func(dir string) (s struct {
		Stamp int64
		Seen  map[ident.NodeID]int64
	},
	) {
		raw, err := os.ReadFile(filepath.Join(dir, "cluster/STANDING"))
		requireOK(t, err)
		requireOK(t, json.Unmarshal(raw, &s))
		return s
	}
	testkit.Eventually(t, "node 2 has a later stamp of node 3", func() bool {
		return stamps(ns.dirs[2]).Seen[3] > stamps(older).Stamp
	})
	ns.stop(2)
	ns.must(3, root, "INSERT INTO a.t VALUES (2, 'only on two nodes')")
	ns.stop(1)
	ns.stop(3)
	ns.dirs[3] = older
	second := make(chan error, 1)
	go func() { second <- ns.tryStart(2, ns.list, false) }()
	requireErrorWith(t, ns.tryStart(3, ns.list, false), "older copy")
	requireOK(t, ns.tryStart(1, ns.list, false))
	requireOK(t, <-second)
	ns.until(2, root, "SELECT COUNT(*) FROM a.t", "[2 ]")
}

// testClusterOlderCopiesResync restores all machines from snapshots.
func testClusterOlderCopiesResync(t *testing.T) {
	ns, alice := startNodes(t, 3), person(1)
	ns.until(1, root, readyShards, "[5 ]")
	ns.must(1, root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	ns.must(1, alice, "INSERT INTO app.t VALUES (1)")
	older := make(map[ident.NodeID]string)
	start := func(id ident.NodeID) { ns.start(id, ns.list, false) }
	ns.each(ns.stop)
	for _, n := range ns.list {
		older[n.ID] = t.TempDir()
		requireOK(t, os.CopyFS(older[n.ID], os.DirFS(ns.dirs[n.ID])))
		requireOK(t, os.RemoveAll(filepath.Join(older[n.ID], "cluster/STANDING")))
	}
	ns.each(start)
	ns.must(2, alice, "INSERT INTO app.t VALUES (2)")
	lost := ns.lastSeq(2, alice)
	ns.each(ns.stop)
	ns.dirs = older
	ns.each(start)
	ns.must(3, alice, "INSERT INTO app.t VALUES (3)")
	ns.until(1, alice, "SELECT id FROM app.t ORDER BY id", "[1  3 ]")
	ns.wantResync(1, alice, lost)
}

func testClusterGrownFromOneServer(t *testing.T) {
	ns, folder := newNodes(t, 2), t.TempDir()
	e, err := enginetest.Open(ns.dirs[1], engine.Options{Shards: ns.shards, RootPassword: "root password"})
	requireOK(t, err)
	_, err = e.Query(t.Context(), root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+folder+"')")
	requireOK(t, errors.Join(err, e.Close()))
	claim := filepath.Join(folder, "kalamdb-storage.json")
	original, err := os.ReadFile(claim)
	requireOK(t, err)
	adopted := func() bool {
		now, err := os.ReadFile(claim)
		return err == nil && bytes.Contains(now, []byte(ns.engine(1).ClusterID()))
	}
	requireOK(t, ns.tryStart(1, ns.list[:1], false))
	// A longer wait would also accept the periodic fallback.
	testkit.Within(t, time.Minute, "the first node adopts the storage", adopted)

	requireOK(t, os.WriteFile(claim, original, 0o600)) // as release 0.3 left it
	ns.until(1, root, readyShards, "[5 ]")
	ns.must(1, root, "CLUSTER JOIN "+nodeAddress(ns.list[1]))
	requireOK(t, ns.tryStart(2, ns.list, true))
	testkit.Within(t, time.Minute, "the new node adopts the storage", adopted)

	ns.stop(1)
	disk := ns.dirs[1]
	ns.dirs[1] = t.TempDir()
	for range 2 {
		requireErrorWith(t, ns.tryStart(1, ns.list[:1], false), "already has a node 1")
	}
	ns.dirs[1] = disk
	requireOK(t, ns.tryStart(1, ns.list[:1], false))
}

// damageLog flips a bit of text in the write-ahead log below dir that has it.
func damageLog(t *testing.T, dir, text string) {
	t.Helper()
	requireOK(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".log" {
			return err
		}
		data, err := os.ReadFile(name)
		if at := bytes.Index(data, []byte(text)); at >= 0 {
			data[at] ^= 1
			return os.WriteFile(name, data, 0o600)
		}
		return err
	}))
}

func testClusterDamagedRaftLog(t *testing.T) {
	for folder, want := range map[string]string{"cluster": "[3 ]", "pebble": "[1 ]"} {
		ns := startNodes(t, 1)
		ns.until(1, root, readyShards, "[5 ]")
		ns.must(1, root, createNotes)
		for id := range 3 {
			ns.must(1, root, fmt.Sprintf("INSERT INTO a.t VALUES (%d, 'row %[1]d')", id))
		}
		ns.stop(1)
		damageLog(t, filepath.Join(ns.dirs[1], folder), "row 1")
		for range 2 {
			requireErrorWith(t, ns.tryStart(1, ns.list, false), "write-ahead log is damaged")
		}
		_, err := engine.DiscardDamagedLog(t.Context(), ns.dirs[1], engine.Options{})
		requireErrorWith(t, err, "belongs to node 1")
		sealer, err := cluster.NewSealer(clusterSecret)
		requireOK(t, err)
		done, err := engine.DiscardDamagedLog(t.Context(), ns.dirs[1],
			engine.Options{Cluster: &engine.Cluster{Node: 1, Nodes: ns.list, Sealer: sealer}})
		if err != nil || !done.Discarded || len(done.Without) > 0 {
			t.Fatalf("%s: %+v, %v", folder, done, err)
		}
		e, err := enginetest.Open(ns.dirs[1], engine.Options{})
		requireOK(t, err)
		got, err := e.Query(t.Context(), root,
			"INSERT INTO a.t VALUES (9, 'later'); SELECT COUNT(*) FROM a.t WHERE id < 9")
		requireOK(t, errors.Join(err, e.Close()))
		if fmt.Sprint(rowsOf(got)) != want {
			t.Errorf("%s: %v rows remain, want %s", folder, rowsOf(got), want)
		}
	}
}

func TestDropStorage_WarnsOfContinuousBackup(t *testing.T) {
	t.Parallel()
	e, err := enginetest.Open("", engine.Options{Storage: engine.Memory, Shards: 1})
	requireOK(t, err)
	t.Cleanup(func() { requireOK(t, e.Close()) })
	run := func(sql string) (warnings []string) {
		requireOK(t, e.Execute(t.Context(), root, engine.Request{SQL: sql}, func(r *engine.Result) error {
			warnings = append(warnings, r.Warnings...)
			return nil
		}))
		return warnings
	}
	for _, name := range []string{"safe", "unused"} {
		run("CREATE STORAGE " + name + " TYPE filesystem WITH (uri = '" + t.TempDir() + "')")
	}
	run("BACKUP DATABASE TO STORAGE safe CONTINUOUS")
	testkit.Eventually(t, "the backup is shipping", func() bool {
		got, err := e.Query(t.Context(), root, "SELECT status FROM system.jobs WHERE kind = 'backup'")
		return err == nil && fmt.Sprint(rowsOf(got)) == "[completed ]"
	})
	if got := run("DROP STORAGE unused"); len(got) != 0 {
		t.Errorf("an unused storage: %q", got)
	}
	if got := run("DROP STORAGE safe"); len(got) != 1 || !strings.Contains(got[0], "continuous backup") {
		t.Errorf("the backup's storage: %q", got)
	}
}
