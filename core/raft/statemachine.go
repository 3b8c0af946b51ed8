package raft

import (
	"bytes"
	"io"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store"
)

// machineState tracks how far a group's log is applied, and when to truncate it.
type machineState struct {
	applied atomic.Uint64 // last Raft index that is applied and visible
	size    atomic.Int64  // bytes applied since the last truncation
	cutting atomic.Bool   // a truncation is in progress
	count   atomic.Uint64 // entries applied since the last truncation

	// snapshotDue is set from the request for a snapshot until one has been completed. That may be
	// longer than cutting, because dragonboat goes on after a request has timed out.
	snapshotDue atomic.Bool

	sending   atomic.Int32              // snapshots being sent to other replicas
	keepUntil atomic.Pointer[time.Time] // no automatic truncation before this; see keepLog
}

func (g *group) countApplied(bytes int) {
	g.size.Add(int64(bytes))
	g.count.Add(1)
}

// stateMachine adapts a group to dragonboat's state machine interface. dragonboat crashes the
// process on most errors from these methods, so they call Log.fail instead where they can.
type stateMachine struct{ g *group }

var _ statemachine.IOnDiskStateMachine = stateMachine{}

// Open returns the last Raft index that the store has applied. After an interrupted
// snapshot installation it returns 0, so that dragonboat installs the snapshot again.
func (m stateMachine) Open(<-chan struct{}) (uint64, error) {
	g := m.g
	v := g.r.db.View()
	defer v.Release()
	if installing, err := g.isInstalling(v); installing || err != nil {
		return 0, err
	}
	index, _, err := appliedIndex(v, g.part)
	if err != nil {
		return 0, err
	}
	g.applied.Store(index)
	return g.openRejoined(v, index)
}

// Update applies committed entries, and waits until they are visible to readers.
func (m stateMachine) Update(all []statemachine.Entry) ([]statemachine.Entry, error) {
	list, err := m.g.unapplied(all)
	if err != nil {
		m.g.r.fail(err)
		return m.stall(all)
	}
	p := &applyRequest{g: m.g, entries: make([]committedEntry, len(list))}
	for i := range list {
		// The parsed commands alias their input, and the batch and live queries
		// retain them. Clone the bytes, because dragonboat owns them.
		e, err := parseEntry(bytes.Clone(list[i].Cmd))
		if err != nil {
			m.g.r.fail(err)
			return m.stall(all)
		}
		p.entries[i] = committedEntry{entry: e, index: list[i].Index, bytes: len(list[i].Cmd)}
	}
	if err := m.g.r.runOnApplier(p); err != nil {
		return m.stall(all)
	}
	m.g.cutLog()
	return all, nil
}

// stall blocks Update after the node has failed, so that dragonboat does not count the entries as
// applied. It may return when the Log closes, because Sync lets no snapshot follow.
func (m stateMachine) stall(list []statemachine.Entry) ([]statemachine.Entry, error) {
	<-m.g.r.closing
	return list, nil
}

// Lookup is not used, because readers read the store directly.
func (stateMachine) Lookup(any) (any, error) {
	return nil, fault.New(fault.Unsupported,
		"lookups through Raft are not supported; read from the store")
}

// Sync makes the applied entries durable. It returns no error, since that would crash the process.
//
// On a failed node it never returns if a snapshot is due: dragonboat would record the snapshot and
// remove entries that the store lacks, and the node could not start again. Otherwise it blocks
// until the Log closes. That is harmless: dragonboat then relies on Sync only for an installed
// snapshot, which is already durable.
func (m stateMachine) Sync() error {
	r := m.g.r
	if r.failed.Load() == nil {
		err := r.db.Sync()
		if err == nil {
			return nil
		}
		r.fail(err)
	}
	if m.g.snapshotDue.Load() {
		r.disk.block(r.failed.Load())
	}
	<-r.closing
	return nil
}

// PrepareSnapshot returns a view of the store. dragonboat applies nothing to the
// group during the call, so the view matches the snapshot's index.
func (m stateMachine) PrepareSnapshot() (any, error) {
	if m.g.r.failed.Load() != nil {
		return nil, statemachine.ErrSnapshotAborted
	}
	return m.g.r.db.View(), nil
}

// SaveSnapshot streams the shard's data in the view from PrepareSnapshot to another node.
func (m stateMachine) SaveSnapshot(ctx any, w io.Writer, stop <-chan struct{}) error {
	v := ctx.(*store.View)
	defer v.Release()
	defer m.g.keepLog()()
	return m.g.writeSnapshot(v, w, stop)
}

// RecoverFromSnapshot replaces the shard's data with a snapshot.
//
// It fails only if the replica was stopped, and then delays its return to avoid a race in
// dragonboat. A worker first checks that the replica is running, and then that no snapshot is being
// installed. If we returned between the two checks, it would apply the entries after the snapshot,
// and panic on the missing ones. A worker that is delayed for longer still panics. We can't wait
// for the workers instead: only dragonboat's Close does that, and it also waits for this call.
func (m stateMachine) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	err := m.g.install(r, stop)
	if err != nil {
		time.Sleep(workerGracePeriod)
	}
	return err
}

// workerGracePeriod is the delay in RecoverFromSnapshot. It is far longer than the
// time between a dragonboat worker's two checks, even on a busy machine.
const workerGracePeriod = time.Second

// Close does nothing, because the state machine does not own the store.
func (stateMachine) Close() error { return nil }
