package raft_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/raft"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
)

// TestRaft_AStopWhileInstalling stops a replica in the middle of a snapshot. A worker of the
// library that has seen it run just before looks next whether the snapshot is installed, and
// applies what is behind it then: the library must not hear of an end while that may be.
func TestRaft_AStopWhileInstalling(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	var snapshot bytes.Buffer
	pairs := map[string]string{"key": "value"}
	check(t, raft.WriteSnapshot(&snapshot, 1, rowsOf(1), pairs))
	head, rest := io.Pipe()
	stop, ended := make(chan struct{}), make(chan time.Time, 1)
	go func() {
		err := c.any().log.Install(1, head, stop)
		if !errors.Is(err, statemachine.ErrSnapshotStopped) {
			t.Errorf("it ends with %v", err)
		}
		ended <- time.Now()
		check(t, head.Close()) // it may have left something
	}()
	text := snapshot.Bytes()
	_, err := rest.Write(text[:len(text)/2])
	check(t, err)
	stopped := time.Now()
	close(stop)
	_, _ = rest.Write(text[len(text)/2:]) // until it has heard of the stop
	if took := (<-ended).Sub(stopped); took < 500*time.Millisecond {
		t.Errorf("the library hears of it %v after the stop", took)
	}
}

// unsyncable is an engine whose Sync can be made to fail.
type unsyncable struct {
	store.Engine
	broken atomic.Bool
}

func (u *unsyncable) Sync() error {
	if u.broken.Load() {
		return io.ErrShortWrite
	}
	return u.Engine.Sync()
}

// A snapshot would claim entries that the store may lose, and the node could not start again.
func TestRaft_NoSnapshotAfterAFailedSync(t *testing.T) {
	t.Parallel()
	const childVariable = "KALAM_TEST_RAFT_CHILD"
	if os.Getenv(childVariable) == "" { // the node leaves goroutines behind, so it gets its own process
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
		child.Env = append(os.Environ(), childVariable+"=1", "TMPDIR="+t.TempDir())
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	c := newCluster(t, 1)
	engine := &unsyncable{Engine: newLossy(t)}
	var dir string
	c.engine = func(ident.NodeID) store.Engine { return engine }
	c.options = func(o *raft.Options) { dir = o.Dir }
	n := c.start(1, c.members)
	delete(c.nodes, n.id) // it is closed here
	check(t, n.propose(fenceOf(c, 1)).Err)
	engine.broken.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	var cut sync.WaitGroup
	cut.Go(func() { _, _ = n.log.Cut(ctx, 1, 0) })
	testkit.Eventually(t, "the node has failed", func() bool { return !n.log.Holds(1) })
	cancel()
	cut.Wait()
	if err := n.log.Close(); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("Close: %v", err)
	}
	check(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".gbsnap" {
			t.Errorf("the snapshot %s was saved", path)
		}
		return err
	}))
	if t.Failed() {
		os.Exit(1)
	}
	os.Exit(0) // ahead of the check for goroutines
}

// TestRaft_SyncOfANodeThatFailed has the library sync a node whose store takes no writes, while
// it closes. An error would end the process.
func TestRaft_SyncOfANodeThatFailed(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	n := c.any()
	delete(c.nodes, n.id) // it is closed here
	synced := make(chan error, 1)
	go func() { synced <- n.log.SyncFailed(1, io.ErrShortWrite) }()
	testkit.Eventually(t, "the node has failed", func() bool { return !n.log.Holds(1) })
	if err := n.log.Close(); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("Close: %v", err)
	}
	if err := <-synced; err != nil {
		t.Errorf("Sync: %v", err)
	}
	check(t, n.db.Close())
}
