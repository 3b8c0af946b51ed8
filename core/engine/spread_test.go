package engine_test

import (
	"context"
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
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store/object"
)

const people = 9

func person(i int) engine.Identity {
	return engine.Identity{Caller: ident.UserID(fmt.Sprintf("u%d", i)), Role: ident.RoleUser}
}

// withPeople starts three nodes with five rows of each person.
func withPeople(t *testing.T, replicas int, adjust func(ident.NodeID, *engine.Options)) *nodes {
	t.Helper()
	ns := newNodes(t, 3)
	ns.replicas, ns.adjust = replicas, adjust
	ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
	for id := range ns.open { // of system tables, shared ones, and so many of the three of users
		ns.until(id, root, "SELECT COUNT(*) FROM system.shards WHERE held",
			fmt.Sprintf("[%d ]", 2+replicas))
	}
	for id := range ns.open { // none gets files any more that it is not to have
		ns.until(id, root, "SELECT COUNT(*) FROM system.shards WHERE state = 'ready'", "[5 ]")
	}
	ns.addPeople()
	return ns
}

// addPeople creates app.t, with five rows for each person.
func (ns *nodes) addPeople() {
	ns.t.Helper()
	ns.must(1, root, "CREATE NAMESPACE app") // one by one, since leaders may still move
	ns.must(1, root, "CREATE TABLE app.t (id INT PRIMARY KEY, n INT, v TEXT) "+
		"WITH (FLUSH_POLICY = 'none')")
	for i := range people {
		ns.must(ident.NodeID(1+i%3), person(i),
			"INSERT INTO app.t VALUES (0, 0, 'a'), (1, 1, 'a'), (2, 2, 'b'), (3, 3, 'c'), (4, 4, 'd')")
	}
}

// job starts a job and returns its id.
func (ns *nodes) job(at ident.NodeID, sql string) string {
	ns.t.Helper()
	return strings.Fields(strings.Trim(ns.must(at, root, sql), "[]"))[0]
}

// ends waits for a job and compares its state and message.
func (ns *nodes) ends(at ident.NodeID, id, want string) {
	ns.t.Helper()
	ns.must(at, root, enginetest.WaitFor(id))
	const what = "SELECT status, message, error FROM system.jobs WHERE job_id = "
	if got := ns.must(at, root, what+"'"+id+"'"); !strings.HasPrefix(got, "["+want) {
		ns.t.Fatalf("the job ended as %s, want %s", got, want)
	}
}

// each person has the same rows, whatever node is asked.
func (ns *nodes) wantAll(sql, want string) {
	ns.t.Helper()
	for i := range people {
		for id := range ns.open {
			if got := ns.must(id, person(i), sql); got != want {
				ns.t.Errorf("node %d, person %d: %s gives %s, want %s", id, i, sql, got, want)
			}
		}
	}
}

// testClusterSpreadJobs has all work on tables be done where no node has all of their shards.
func testClusterSpreadJobs(t *testing.T) {
	now, move := enginetest.Clock(time.Now())
	ns := withPeople(t, 1, func(_ ident.NodeID, o *engine.Options) {
		o.Now, o.FlushCheck = now, 100*time.Millisecond
		o.HistoryRetention, o.DeletedRetention = time.Hour, 2*time.Hour
		o.Flush.MinRows = 1
	})
	ns.ends(2, ns.job(1, "FLUSH TABLE app.t"), "completed 45 rows of 9 users in 9 segments")
	ns.wantAll("SELECT COUNT(*), SUM(n), MAX(v) FROM app.t", "[5 10 d ]")
	for id := range ns.open {
		const partitions = "SELECT COUNT(*), SUM(`rows`) FROM system.partitions WHERE table_name = 't'"
		if got := ns.must(id, root, partitions); got != "[3 45 ]" {
			t.Errorf("node %d tells of partitions and rows %s", id, got)
		}
		const segments = "SELECT COUNT(DISTINCT user_id), SUM(live_rows) FROM system.manifest"
		if got := ns.must(id, root, segments); got != "[9 45 ]" {
			t.Errorf("node %d tells of users and cold rows %s", id, got)
		}
		if got := ns.must(id, root, "SHOW STATS FOR TABLE app.t"); strings.Contains(got, "NULL") ||
			len(strings.Split(got, "user.app.t")) != 4 {
			t.Errorf("node %d has figures %s", id, got)
		}
	}
	if got := ns.must(3, root, "SHOW MANIFEST FOR app.t"); len(strings.Split(got, "app t ")) != 10 {
		t.Errorf("the segments are %s", got)
	}

	ns.must(1, root, "CREATE INDEX by_n ON app.t (n)")
	ns.wantAll("SELECT id FROM app.t WHERE n = 3", "[3 ]")
	_, err := ns.ask(2, root, "CREATE UNIQUE INDEX by_v ON app.t (v)")
	if !fault.Is(err, fault.DuplicateKey) || !strings.Contains(err.Error(), "by_v") {
		t.Errorf("a unique index over equal values: %v", err)
	}

	for i := range people {
		ns.must(1, person(i), "DELETE FROM app.t WHERE id = 4; INSERT INTO app.t VALUES (9, 9, 'x')")
	}
	ns.ends(2, ns.job(1, "FLUSH TABLE app.t"), "completed 9 rows of 9 users in 9 segments")
	ns.ends(3, ns.job(3, "COMPACT TABLE app.t"),
		"completed 18 segments of 9 users compacted into 9, 45 rows written")
	for id := range ns.open {
		got := ns.must(id, root, "CHECK TABLE app.t")
		if strings.Count(got, "rows user.app.t") != 3 || strings.Count(got, "index by_n") != 3 ||
			strings.Count(got, "replicas user.app.t") != 3 ||
			strings.Count(got, " ok ") != 3+3+3+strings.Count(got, "segment ") {
			t.Errorf("node %d finds %s", id, got)
		}
	}

	// By policy: what was deleted goes, and new rows go cold.
	for i := range people {
		ns.must(1, person(i), "DELETE FROM app.t WHERE id = 9; INSERT INTO app.t VALUES (10, 10, 'x')")
	}
	move(3 * time.Hour)
	ns.until(1, root, "SELECT COUNT(*), SUM(`rows`) FROM system.manifest WHERE status = 'there'",
		"[9 36 ]")
	ns.must(2, root, "ALTER TABLE app.t SET (FLUSH_POLICY = 'rows:5')")
	ns.until(1, root, "SELECT SUM(`rows`) FROM system.manifest WHERE status = 'there'", "[45 ]")
	ns.wantAll("SELECT COUNT(*), SUM(n), MAX(v) FROM app.t", "[5 16 x ]")

	ns.must(1, root, "CREATE USER u1 WITH PASSWORD 'a long password' ROLE user; DROP USER u1")
	ns.must(2, root, "CREATE USER u1 WITH PASSWORD 'a long password' ROLE user")
	if got := ns.must(3, person(1), "SELECT COUNT(*) FROM app.t"); got != "[0 ]" {
		t.Errorf("a new user has %s rows of the former one", got)
	}

	ns.must(3, root, "DROP TABLE app.t")
	testkit.Eventually(t, "the files of a dropped table to go", func() bool {
		left := 0
		for _, dir := range ns.dirs {
			left += len(enginetest.ColdFiles(t, dir))
		}
		return left == 0
	})
}

// stuck are storages that a node does not get at while it is the one that is stuck.
type stuck struct {
	cold.Storages
	id ident.NodeID
	s  *sticking
}

type sticking struct {
	node    atomic.Uint32 // that is stuck
	waiting atomic.Int32  // its calls
}

// Bucket implements cold.Storages. Files that other nodes send do get through.
func (s stuck) Bucket(ctx context.Context, id ident.StorageID) (object.Bucket, error) {
	if s.s.node.Load() != uint32(s.id) || ctx.Value(sentFile{}) != nil {
		return s.Storages.Bucket(ctx, id)
	}
	s.s.waiting.Add(1)
	defer s.s.waiting.Add(-1)
	<-ctx.Done()
	return nil, ctx.Err()
}

// await waits until the node is stuck in a call, or in none.
func (s *sticking) await(t *testing.T, stuck bool) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint("stuck is ", stuck), func() bool {
		return s.waiting.Load() > 0 == stuck
	})
}

// testClusterSpreadEnds has a job end that another node works for, and go on elsewhere when
// that node does.
func testClusterSpreadEnds(t *testing.T) {
	s := new(sticking)
	ns := withPeople(t, 3, func(id ident.NodeID, o *engine.Options) {
		o.WrapStorages = func(all cold.Storages) cold.Storages { return stuck{all, id, s} }
	})
	leader := ns.leader(ident.SystemShard)
	worker := 1 + leader%3
	ns.must(leader, root, fmt.Sprintf("CLUSTER TRANSFER LEADER OF 1 TO %d", worker))
	ns.until(leader, root, "SELECT leader FROM system.shards WHERE shard = 1",
		fmt.Sprintf("[%d ]", worker))
	s.node.Store(uint32(worker))

	id := ns.job(leader, "FLUSH TABLE app.t")
	s.await(t, true)
	ns.must(leader, root, "KILL JOB '"+id+"'")
	s.await(t, false)
	ns.ends(leader, id, "cancelled")

	id = ns.job(leader, "FLUSH TABLE app.t")
	s.await(t, true)
	ns.stop(worker)
	s.await(t, false)
	ns.ends(leader, id, "completed")
	ns.wantAll("SELECT COUNT(*), SUM(n), MAX(v) FROM app.t", "[5 10 d ]")
	const cold = "SELECT SUM(live_rows) FROM system.manifest"
	if got := ns.must(leader, root, cold); got != "[45 ]" {
		t.Errorf("%s rows are cold", got)
	}
}
