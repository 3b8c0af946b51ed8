package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// The faults of syncs. In a scenario with one of them, every crash also loses the unsynced ends of
// the logs; see failpoint.DiskVariable.
const (
	FailedSync Fault = "failed-sync" // a node's syncs fail, and it must exit
	HungSync   Fault = "hung-sync"   // a node's syncs hang, and its health must say so
	LostSync   Fault = "lost-sync"   // a node, or all of them, lose power during a sync
)

var syncFaults = []Fault{FailedSync, HungSync, LostSync}

// noticeLimit is the time in which a server must report a fault of its disk, and its end.
const noticeLimit = time.Minute

const syncSchema = "CREATE NAMESPACE IF NOT EXISTS sync_faults; " +
	"CREATE SHARED TABLE IF NOT EXISTS sync_faults.writes (id BIGINT PRIMARY KEY)"

func (n *Node) syncControl() string { return n.disk + ".syncs" }

// breakSyncs applies a fault to the syncs in a folder of the data directory, or in all for "".
func (n *Node) breakSyncs(fault failpoint.SyncFault, folder string) error {
	draft := n.syncControl() + ".new"
	text := string(fault) + " " + filepath.Join(n.DataDir, folder)
	return errors.Join(os.WriteFile(draft, []byte(text), 0o600), os.Rename(draft, n.syncControl()))
}

func (n *Node) repairSyncs() error { return os.RemoveAll(n.syncControl()) }

// causeSyncFault breaks syncs beside a writer, whose acknowledged rows must then be on every node.
func (s strike) causeSyncFault(ctx context.Context) error {
	if err := s.install(ctx, s.node, s.config.Binary); err != nil { // 0.5 has no such failpoint
		return err
	}
	if err := s.operate(ctx, syncSchema); err != nil {
		return err
	}
	folder := ""
	if s.node.cluster != nil {
		folder = []string{"", "cluster", "pebble"}[s.rand.IntN(3)] // all, the Raft log, the store
	}
	s.Logf("-- syncs in %s", filepath.Join(s.node.DataDir, folder))
	writing, stop := context.WithCancel(ctx)
	var writer sync.WaitGroup
	var acknowledged []string
	writer.Go(func() { acknowledged = s.writeRows(writing) })
	_ = retry.Sleep(ctx, 100*time.Millisecond+s.upTo(400*time.Millisecond))
	var err error
	switch s.fault {
	case FailedSync:
		err = s.failSyncs(ctx, folder)
	case HungSync:
		err = s.hangSyncs(ctx, folder)
	default:
		err = s.loseSyncs(ctx, folder)
	}
	stop()
	writer.Wait()
	for _, n := range s.Members() {
		err = errors.Join(err, n.repairSyncs())
	}
	if err == nil {
		err = s.heal(ctx)
	}
	if err != nil {
		return err
	}
	return s.checkRows(ctx, acknowledged)
}

// writeRows inserts rows until ctx ends, and returns the ids of those that were acknowledged.
func (s strike) writeRows(ctx context.Context) (ids []string) {
	c := s.Client(fmt.Sprint("sync faults ", s.phase), "")
	for id := s.phase << 32; retry.Sleep(ctx, 10*time.Millisecond) == nil; id++ {
		sql := fmt.Sprintf("INSERT INTO sync_faults.writes VALUES (%d)", id)
		if _, err := c.Once(ctx, c.AnyNode(), blackbox.Request{SQL: sql}); err == nil {
			ids = append(ids, strconv.Itoa(id))
		} else if !errors.Is(err, ErrUnknown) {
			s.Failf("a final error from a broken disk", "%s: %v", sql, err)
			break
		}
	}
	return ids
}

func (s strike) checkRows(ctx context.Context, acknowledged []string) error {
	s.Count("writes checked after faults of syncs", len(acknowledged))
	for _, n := range s.Members() {
		rows, err := s.Client("sync faults", "").RowsAt(ctx, n, "SELECT id FROM sync_faults.writes")
		if err != nil {
			return err
		}
		stored := map[string]bool{}
		for _, row := range rows {
			stored[row[0]] = true
		}
		for _, id := range acknowledged {
			if !stored[id] {
				return fmt.Errorf("node %d has lost the acknowledged row %s", n.ID, id)
			}
		}
	}
	return nil
}

// await waits up to noticeLimit for a condition.
func (s strike) await(ctx context.Context, what string, happened func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, noticeLimit)
	defer cancel()
	for !happened(ctx) {
		if retry.Sleep(ctx, 2*retryPause) != nil {
			return fmt.Errorf("node %d did not %s within %v:\n%s", s.node.ID, what, noticeLimit,
				s.node.Tail(30))
		}
	}
	return nil
}

// failSyncs expects the node to log the cause and to stop. A panic would exit with status 2.
func (s strike) failSyncs(ctx context.Context, folder string) error {
	n := s.node
	defer n.Kill()
	if err := n.breakSyncs(failpoint.SyncFails, folder); err != nil {
		return err
	}
	if err := s.await(ctx, "exit", func(context.Context) bool { return n.exited() }); err != nil {
		return err
	}
	exit, ok := errors.AsType[*exec.ExitError](n.Wait(ctx))
	if !ok || exit.ExitCode() != 1 || !strings.Contains(n.Tail(1), "input/output error") {
		return fmt.Errorf("node %d ended with %v, want status 1 and the cause:\n%s", n.ID, exit,
			n.Tail(60))
	}
	s.last(ctx)
	return nil
}

// hangSyncs expects the node to raise an alarm, and to end it when its syncs return. Meanwhile, the
// other nodes must take over its shards.
func (s strike) hangSyncs(ctx context.Context, folder string) error {
	if err := s.node.breakSyncs(failpoint.SyncHangs, folder); err != nil {
		return err
	}
	const alarm = `kalamdb_alarm{code="DISK_STALLED"`
	err := s.await(ctx, "report its hanging disk", func(ctx context.Context) bool {
		health := s.page(ctx, "/readyz")
		return strings.Contains(health, `"degraded"`) && strings.Contains(health, "DISK_STALLED") &&
			strings.Contains(s.page(ctx, "/metrics"), alarm)
	})
	if err == nil && len(s.Members()) >= Replicas {
		err = s.operate(ctx, "CREATE SHARED TABLE sync_faults.t%d (id INT PRIMARY KEY)", s.phase)
	}
	if err = errors.Join(err, s.node.repairSyncs()); err != nil {
		return err
	}
	return s.await(ctx, "end its alarm", func(ctx context.Context) bool {
		health := s.page(ctx, "/healthz")
		return strings.Contains(health, `"status"`) && !strings.Contains(health, "DISK_STALLED")
	})
}

// page returns the body that root gets from the node, or "" without an answer.
func (s strike) page(ctx context.Context, path string) string {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.node.URL+path, nil)
	if err != nil {
		return ""
	}
	req.Header = s.Root(s.node).Header()
	res, err := s.HTTP.Do(req)
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body) // a part of it fails the caller's check
	return string(body)
}

// loseSyncs cuts the node's power during a sync. Half of the time, all others then lose theirs.
func (s strike) loseSyncs(ctx context.Context, folder string) error {
	n := s.node
	defer n.Kill()
	if err := n.breakSyncs(failpoint.SyncLost, folder); err != nil {
		return err
	}
	if err := s.await(ctx, "reach a sync", n.wasKilled); err != nil {
		return err
	}
	if s.rand.IntN(2) == 0 {
		s.killAll()
	}
	s.last(ctx)
	return nil
}
