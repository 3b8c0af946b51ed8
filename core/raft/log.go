// Package raft is the replicated log of a cluster, with a Raft group for each
// shard. It is built on the Raft library dragonboat. Start reading at Log.
package raft

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
	"github.com/kalamdb/kalamdb-go/internal/records/wal"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
)

// Package replica declares these types, so that their users need not import dragonboat.
type (
	Options = replica.GroupOptions
	Members = replica.Members
	TLS     = replica.GroupTLS
)

func withDefaults(o Options) Options {
	o.EntryCommands = cmp.Or(o.EntryCommands, 1024)
	o.EntryBytes = cmp.Or(o.EntryBytes, 1<<20)
	o.Queue = cmp.Or(o.Queue, 1024)
	o.SnapshotEntries = cmp.Or(o.SnapshotEntries, 1<<16)
	o.SnapshotBytes = cmp.Or(o.SnapshotBytes, 64<<20)
	o.RTT = cmp.Or(o.RTT, 100*time.Millisecond)
	o.Timeout = cmp.Or(o.Timeout, 5*time.Second)
	o.Again = cmp.Or(o.Again, firstAttemptWait)
	if o.Publish == nil {
		o.Publish = func(ident.ShardID, clock.Seq, []live.Change) {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Applied == nil {
		o.Applied = func(ident.ShardID, []*command.Command, []apply.Outcome) {}
	}
	if o.OnLeader == nil {
		o.OnLeader = func(ident.ShardID, ident.NodeID, uint64) {}
	}
	if o.OnInstalled == nil {
		o.OnInstalled = func(ident.ShardID) {}
	}
	if o.OnLost == nil {
		o.OnLost = func(ident.ShardID) {}
	}
	if o.OnLostEntries == nil {
		o.OnLostEntries = func() {}
	}
	if o.Rejected == nil {
		o.Rejected = func() error { return nil }
	}
	if o.Lost == nil {
		o.Lost = func(ident.NodeID) bool { return false }
	}
	if o.Recovery == nil {
		o.Recovery = func(ident.ShardID) replica.Recovery { return replica.Recovery{} }
	}
	if o.OnFailed == nil {
		o.OnFailed = func(error) {}
	}
	return o
}

// Log is the replica.Log of a cluster node. Each shard is a Raft group, of which
// this node may have a replica. A command takes these steps:
//
//  1. The group's proposer packs the waiting commands into an entry, with a ticket:
//     the node, its run and a sequence number (proposer.go).
//  2. The entry is proposed, and proposed again after a timeout or a change of
//     leader, until this node has applied it or Options.Timeout has passed.
//  3. On each replica, one goroutine, the applier, writes the committed entries of
//     all groups to the store in batches (applier.go). A shard remembers recent
//     tickets and skips duplicates, so an entry is applied at most once.
//
// The applier does not sync: the Raft log is already durable, and each batch
// includes its Raft index, from which a restart replays the log.
//
// Log is safe for concurrent use. Close ends its goroutines and those of dragonboat.
type Log struct {
	opts        Options
	life        context.Context // for background work; never cancelled
	db          *store.DB
	machine     *apply.Machine
	clock       *clock.Clock
	run         uint64 // grows with each start of the node, to keep the ids of entries unique
	node        store.Partition
	host        *dragonboat.NodeHost
	disk        *logDisk
	groups      atomic.Pointer[[]*group] // by shard
	coordinator *replica.Coordinator

	audience *replica.Audience // notifies waiters and live queries of applied batches
	applier
	wake   chan struct{} // wakes leaderLoop to call Options.OnLeader and OnInstalled
	marks  marks
	totals totals

	refusing       chan struct{} // closed first by Close, to fail proposals that wait for the queue
	closing        chan struct{} // closed once no more proposals can be queued
	once           sync.Once
	wg             sync.WaitGroup // all goroutines except the applier's
	closeMu        sync.RWMutex   // read-locked to queue a proposal or start a goroutine
	closed         bool           // guarded by closeMu
	replicasMu     sync.RWMutex   // read-locked while a replica is started or stopped
	replicasClosed bool           // forbids starts and stops; guarded by replicasMu
	groupsMu       sync.Mutex     // held while a group is added
	groupsClosed   bool           // forbids new groups; guarded by groupsMu
	closeErr       error
	failed         atomic.Pointer[fault.Error]

	lostEntries atomic.Bool // the Raft log lacks entries that this node has acknowledged
	standIn     standIn
}

var _ replica.Log = (*Log)(nil)

// Open starts the node's log and all of its replicas. m must belong to db, and from
// now on only the Log may apply commands to it. Open does not wait for leaders,
// unless the node founds a cluster with existing data.
func Open(
	ctx context.Context, db *store.DB, m *apply.Machine, ck *clock.Clock, opts Options,
) (*Log, error) {
	opts = withDefaults(opts)
	if opts.Node == 0 || opts.Node > ident.MaxNode || opts.Advertise == "" || opts.Dir == "" {
		return nil, fault.New(fault.InvalidParameter,
			"a cluster node needs a node number from 1 to %d, an address and a directory",
			ident.MaxNode)
	}
	if db.EngineName() == "badger" {
		return nil, fault.New(fault.Unsupported,
			"a cluster node requires the pebble storage engine, because badger rejects large "+
				"batches that every replica must apply")
	}
	r := &Log{
		opts: opts, db: db, machine: m, clock: ck, audience: replica.NewAudience(db, opts.Publish),
		applier: newApplier(), wake: make(chan struct{}, 1), refusing: make(chan struct{}),
		closing: make(chan struct{}), life: context.WithoutCancel(ctx),
	}
	r.groups.Store(new([]*group))
	r.coordinator = replica.NewCoordinator(db, m, ck, r)
	var err error
	if r.node, err = db.CreatePartition(keyspace.Node); err != nil {
		return nil, err
	}
	if err := replica.JournalsToCluster(db, m); err != nil {
		return nil, err
	}
	if err := r.nextRun(); err != nil {
		return nil, err
	}
	ck.Observe(m.Last())
	dir, err := filepath.Abs(opts.Dir)
	if err != nil {
		return nil, fault.Wrap(fault.InvalidParameter, err, "resolve the Raft log directory")
	}
	r.disk = &logDisk{dir: dir, space: opts.Disk, blocked: make(chan struct{}),
		health: cmp.Or(opts.Disk.Health(), diskhealth.New(opts.Logger))}
	logDisks.Store(dir, r.disk)
	// A start that waits for disk space must end with ctx.
	stopWaiting := context.AfterFunc(ctx, opts.Disk.Close)
	defer stopWaiting()
	if err := r.disk.unlessHalted(func() error { return r.startHost(ctx) }); err != nil {
		logDisks.CompareAndDelete(dir, r.disk)
		return nil, err
	}
	return r, nil
}

// startHost starts dragonboat, the log's goroutines and the replicas.
func (r *Log) startHost(ctx context.Context) error {
	if err := r.openHost(); err != nil {
		return err
	}
	r.applier.wg.Go(r.applyLoop)
	r.wg.Go(r.leaderLoop)
	r.wg.Go(r.failWithDisk)
	r.startCompacting()
	if err := r.startGroups(ctx); err != nil {
		_ = r.Close() // the error from startGroups matters more
		return err
	}
	return nil
}

// failWithDisk fails the node as soon as its store or its log fails, even if it is idle.
func (r *Log) failWithDisk() {
	select {
	case <-r.disk.health.Failed():
		r.fail(r.disk.health.Err())
	case <-r.closing:
	}
}

// keyRun is the store key of Log.run (8 bytes), a number that grows with each start of the node.
const keyRun = "run"

// nextRun sets r.run to a number above that of every earlier start, and stores it durably.
func (r *Log) nextRun() error {
	v := r.db.View()
	val, found, err := v.Get(r.node, []byte(keyRun))
	v.Release()
	if err != nil {
		return err
	}
	if found && len(val) != 8 {
		return fault.New(fault.Corruption, "the node's stored start counter is damaged")
	}
	if found {
		r.run = binary.BigEndian.Uint64(val)
	}
	// Use the clock too, so that the number still grows if the node has lost its data.
	r.run = max(r.run+1, uint64(r.clock.Now()))
	var b store.Batch
	b.Put(r.node, []byte(keyRun), binary.BigEndian.AppendUint64(nil, r.run))
	return r.db.Commit(&b, true)
}

func (r *Log) openHost() error {
	useLogger(r.opts.Logger)
	renewFiles()
	dir := r.disk.dir
	host, err := os.Hostname()
	if err != nil {
		return fault.Wrap(fault.Internal, err, "get the host name")
	}
	if err := renameHost(dir, host); err != nil {
		return err
	}
	c := hostConfig(r.life, r.opts)
	c.NodeHostDir, c.RaftEventListener = dir, (*listener)(r)
	c.Expert.TransportFactory = inboundFilter{c.Expert.TransportFactory, r}
	if r.host, err = newCheckedHost(c); errors.Is(err, wal.ErrDamaged) {
		return err // the error already names the damaged file
	} else if err != nil {
		return fault.Wrap(fault.InvalidParameter, err, "open the Raft log in %s", dir)
	}
	return nil
}

// hostConfig returns dragonboat's configuration for a node. All groups share one
// write-ahead log, and so its syncs. The worker counts suit a small machine. The
// files are small because entries are short-lived: a small file is soon deleted as
// a whole, while a large one would be rewritten by compactions first.
func hostConfig(ctx context.Context, o Options) config.NodeHostConfig {
	logDB := config.GetTinyMemLogDBConfig()
	logDB.Shards = 1
	logDB.KVWriteBufferSize = writeBufferBytes
	logDB.KVTargetFileSizeBase = 4 << 20
	logDB.KVTargetFileSizeMultiplier = 1
	wire := wireFactory{life: ctx, tls: o.TLS, log: o.Logger}
	var factory config.TransportFactory = wire
	if o.Alone {
		factory = standInFactory{wire}
	}
	return config.NodeHostConfig{
		DeploymentID: o.Cluster, NodeHostDir: o.Dir, RTTMillisecond: uint64(o.RTT.Milliseconds()),
		RaftAddress: o.Advertise, ListenAddress: o.Listen,
		// These files are never read; they only stop dragonboat's warning that TLS is off.
		MutualTLS: o.TLS.Server != nil, CAFile: "-", CertFile: "-", KeyFile: "-",
		MaxSendQueueSize: maxQueue, MaxReceiveQueueSize: maxQueue,
		Expert: config.ExpertConfig{
			LogDB: logDB, TransportFactory: factory,
			Engine: config.EngineConfig{
				ExecShards: 2, CommitShards: 2, ApplyShards: 4, SnapshotShards: 2, CloseShards: 2,
			},
		},
	}
}

// writeBufferBytes is the size of a memtable in dragonboat's storage engine.
const writeBufferBytes = 16 << 20

// maxQueue bounds, in bytes, the queued messages to and from a node. Further
// messages are dropped, and Raft resends them later.
const maxQueue = 64 << 20

// Node implements replica.Log.
func (r *Log) Node() ident.NodeID { return r.opts.Node }

// Coordinator returns the coordinator of cross-shard transactions. The Log does not
// run its recovery: the caller must call its Run or Recover method.
func (r *Log) Coordinator() *replica.Coordinator { return r.coordinator }

// Await blocks until this node has applied shard s up to seq.
func (r *Log) Await(ctx context.Context, s ident.ShardID, seq clock.Seq) error {
	return r.audience.Await(ctx, r.machine, s, seq, r.closing)
}

// Changes returns a counter that grows whenever rows of shard s change on this node.
func (r *Log) Changes(s ident.ShardID) uint64 { return r.audience.Changes(s) }

// goUnlessClosed runs f in a goroutine that Close waits for, or returns false if Close has begun.
func (r *Log) goUnlessClosed(f func()) bool {
	r.closeMu.RLock()
	defer r.closeMu.RUnlock()
	if r.closed {
		return false
	}
	r.wg.Go(f)
	return true
}

// Close implements replica.Log. Queued commands are still proposed, and either
// apply or fail with NO_QUORUM. If the node has failed, Close returns the cause.
func (r *Log) Close() error {
	r.once.Do(func() { r.closeErr = r.disk.unlessHalted(r.close) })
	return r.closeErr
}

func (r *Log) close() error {
	close(r.refusing) // first, because a blocked enqueue holds closeMu, which is needed below
	r.closeMu.Lock()
	r.closed = true
	r.closeMu.Unlock()
	r.groupsMu.Lock()
	r.groupsClosed = true
	r.groupsMu.Unlock()
	close(r.closing)
	r.wg.Wait()
	r.replicasMu.Lock()
	r.replicasClosed = true
	r.replicasMu.Unlock()
	if r.failed.Load() == nil {
		r.handOver()
	}
	r.host.Close()
	logDisks.CompareAndDelete(r.disk.dir, r.disk)
	close(r.applyRequests)
	r.applier.wg.Wait()
	r.marks.close()
	if f := r.failed.Load(); f != nil {
		return f
	}
	return r.db.Sync()
}
