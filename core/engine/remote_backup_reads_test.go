package engine_test

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// watchedReads calls a hook before each read of another node's partition.
type watchedReads struct {
	remote.Wire
	hook *atomic.Pointer[func(keyspace.Name)]
}

func (w watchedReads) Call(ctx context.Context, to cluster.Node, c *remote.Call, take func(*remote.Step) error) error {
	if hook := w.hook.Load(); hook != nil && c.Func == "read shard" {
		var args struct{ Partition keyspace.Name }
		if err := json.Unmarshal(c.Args, &args); err != nil {
			return err
		}
		(*hook)(args.Partition)
	}
	return w.Wire.Call(ctx, to, c, take)
}

// withWatchedBackup returns a cluster with a full backup in a folder, and a function that sets the
// hook of its reads.
func withWatchedBackup(t *testing.T, folder string) (*nodes, func(func(keyspace.Name))) {
	var hook atomic.Pointer[func(keyspace.Name)]
	ns := withPeople(t, 1, func(_ ident.NodeID, o *engine.Options) {
		o.Cluster.Calls = watchedReads{o.Cluster.Calls, &hook}
	})
	ns.must(1, root, createSafe(folder))
	ns.complete("BACKUP DATABASE TO STORAGE safe")
	return ns, func(f func(keyspace.Name)) { hook.Store(&f) }
}

// Each drop would otherwise cost as much as all tables that are newer than the last backup.
func testClusterBackupSavesOnlyWhatIsDropped(t *testing.T) {
	folder := t.TempDir()
	ns, watch := withWatchedBackup(t, folder)
	ns.must(1, root, "CREATE TABLE app.fresh (id INT PRIMARY KEY)")
	ns.must(1, root, "CREATE GROUP 'room'")
	ns.must(1, root, "INSERT INTO app.room.fresh VALUES (1)")
	for i := range people {
		ns.must(1, person(i), "INSERT INTO app.fresh VALUES (1); UPDATE app.t SET n = 9")
	}
	roomShard := keyspace.ShardOf(ident.GroupID("room").Owner(), ns.shards)
	for i, drop := range []string{"DROP TABLE app.t", "DROP GROUP 'room'"} {
		watch(func(name keyspace.Name) {
			shard, _ := name.UserShard()
			if strings.Contains(string(name), ".fresh.") && (i == 0 || shard != roomShard) {
				t.Errorf("%s read %s", drop, name)
			}
		})
		ns.must(1, root, drop)
		testkit.Eventually(t, "the changes are saved", func() bool {
			saved, err := filepath.Glob(filepath.Join(folder, "*", "dropped", "*.changes"))
			noError(t, err)
			return len(saved) > i
		})
	}
	watch(func(keyspace.Name) {})
	ns.complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL", "incremental backup")
	ns.complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe")
	ns.expect(root, "SELECT COUNT(*) FROM copy.*.fresh", fmt.Sprintf("[%d ]", people))
}

func testClusterBackupReadsChangesSideBySide(t *testing.T) {
	ns, watch := withWatchedBackup(t, t.TempDir())
	for i := range people {
		ns.must(1, person(i), "UPDATE app.t SET n = 9")
	}
	var reads atomic.Int32
	second := make(chan struct{})
	overlap := sync.OnceFunc(func() { close(second) })
	watch(func(name keyspace.Name) {
		if !strings.HasPrefix(string(name), "user.app.t.") {
			return
		}
		if reads.Add(1) > 1 {
			overlap()
		}
		select {
		case <-second:
		case <-time.After(20 * time.Second):
			t.Error("one slow read has held up all others")
		}
	})
	ns.complete("BACKUP DATABASE TO STORAGE safe INCREMENTAL", "incremental backup")
	if reads.Load() == 0 {
		t.Error("the increment read no other node")
	}
	ns.complete("RESTORE DATABASE FROM STORAGE safe VERIFY ONLY", "each part matches its digest")
	ns.complete("RESTORE NAMESPACE app AS copy FROM STORAGE safe")
	ns.expect(root, fmt.Sprintf(sumOfAll, "copy"), fmt.Sprintf("[%d %d ]", 5*people, 45*people))
}
