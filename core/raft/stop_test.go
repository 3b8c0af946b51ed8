package raft_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/kalamdb/kalamdb-go/core/raft"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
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
