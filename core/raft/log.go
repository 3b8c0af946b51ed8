// Package raft is the replicated log of a cluster, with a Raft group for each shard.
package raft

import (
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
	"github.com/kalamdb/kalamdb-go/internal/records/wal"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
)

// Options configure a Log. They are where those find them who are handed a log and know no
// library.
type (
	Options = replica.GroupOptions
	Members = replica.Members
	TLS     = replica.GroupTLS
)

func withDefaults(o Options) Options {
	orInt(&o.EntryCommands, 1024)
	orInt(&o.EntryBytes, 1<<20)
	orInt(&o.Queue, 1024)
	orInt(&o.SnapshotEntries, 1<<16)
	orInt(&o.SnapshotBytes, 64<<20)
	orInt(&o.RTT, 100*time.Millisecond)
	orInt(&o.Timeout, 5*time.Second)
	orInt(&o.Again, firstAttempt)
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

func orInt[T ~int | ~int64 | ~uint64](v *T, def T) {
	if *v == 0 {
		*v = def
	}
}

// Log is the log of a node of a cluster. Each shard is a Raft group, of which this
// node has a replica or not. A proposer of each group packs the commands that wait
// into entries; the state machines of all groups hand what is committed to one
// goroutine, the applier, which puts it into the store batch after batch, without
// syncs: the Raft log is synced before. The index of the log up to which a batch has
// applied is in the batch.
//
// An entry that got no answer is proposed again until its time is over; a window of
// its proposer's numbers in each shard sees to it that it is applied once.
//
// It is safe for concurrent use. Its goroutines, and those of the library, end in
// Close.
type Log struct {
	opts    Options
	life    context.Context // of its background work, which timeouts and Close end
	db      *store.DB
	machine *apply.Machine
	clock   *clock.Clock
	run     uint64 // see ticket
	node    store.Partition
	host    *dragonboat.NodeHost
	groups  atomic.Pointer[[]*group] // by shard
	several *replica.Coordinator

	audience *replica.Audience // told by the applier
	applier
	leaders
	marks  marks
	totals totals

	refusing chan struct{} // closed when no more is taken
	closing  chan struct{} // closed when nobody is about to give more
	once     sync.Once
	wg       sync.WaitGroup // proposers, entries on the way, barriers, applier, leaders
	using    sync.RWMutex   // held for reading while something is begun
	closed   bool           // guarded by using
	moving   sync.RWMutex   // held for reading while a replica is started or stopped
	still    bool           // none is any more; guarded by moving
	growing  sync.Mutex     // held while a group is added
	grown    bool           // none is any more; guarded by growing
	closeErr error
	failed   atomic.Pointer[fault.Error]

	lostEntries atomic.Bool // see inboundFilter
	standIn     standIn
}

var _ replica.Log = (*Log)(nil)

// Open starts the log of a node with all replicas that it has. The Machine must
// be of the same store and is used by the log alone from now on. It waits for a leader
// only where the node begins a cluster with data that it has.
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
		applier: newApplier(), leaders: newLeaders(), refusing: make(chan struct{}),
		closing: make(chan struct{}), life: context.WithoutCancel(ctx),
	}
	r.groups.Store(new([]*group))
	r.several = replica.NewCoordinator(db, m, ck, r)
	replica.TellAhead(ck, opts.Logger)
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
	if err := r.openHost(); err != nil {
		return nil, err
	}
	r.applier.wg.Go(r.applyLoop)
	r.wg.Go(r.leaderLoop)
	r.startCompacting()
	if err := r.startGroups(ctx); err != nil {
		_ = r.Close() // the first error is the one to tell
		return nil, err
	}
	return r, nil
}

const keyRun = "run" // in the node's partition: -> number of the last start, 8 bytes

// nextRun makes the number of this start durable.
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
	// Beside counting, so that a node without its data is not taken for an earlier run.
	r.run = max(r.run+1, uint64(r.clock.Now()))
	var b store.Batch
	b.Put(r.node, []byte(keyRun), binary.BigEndian.AppendUint64(nil, r.run))
	return r.db.Commit(&b, true)
}

// openHost starts the library without any group.
func (r *Log) openHost() error {
	useLogger(r.opts.Logger)
	renewFiles()
	dir, err := filepath.Abs(r.opts.Dir)
	if err != nil {
		return fault.Wrap(fault.InvalidParameter, err, "resolve the Raft log directory")
	}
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
		return err // it names the file
	} else if err != nil {
		return fault.Wrap(fault.InvalidParameter, err, "open the Raft log in %s", dir)
	}
	return nil
}

// hostConfig is what the library is told of a node. The log has one file system log for
// all groups, so that they share syncs, and as many steps run at a time as there are
// processors on a small machine. Its files are small: entries go soon, with whole files,
// and in large ones they are rewritten until then.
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
		// Files that nobody reads: without them it warns of a lack of TLS.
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

// writeBufferBytes is the size of a memtable in the library's storage engine.
const writeBufferBytes = 16 << 20

// maxQueue bounds, in bytes, the messages to and from a node; what is more is
// dropped and sent again later.
const maxQueue = 64 << 20

// Node implements replica.Log.
func (r *Log) Node() ident.NodeID { return r.opts.Node }

// Coordinator returns what commits commands of several shards, whose Recover somebody
// has to run.
func (r *Log) Coordinator() *replica.Coordinator { return r.several }

// Await implements replica.Log.
func (r *Log) Await(ctx context.Context, s ident.ShardID, seq clock.Seq) error {
	return r.audience.Await(ctx, r.machine, s, seq, r.closing)
}

// Changes implements replica.Log.
func (r *Log) Changes(s ident.ShardID) uint64 { return r.audience.Changes(s) }

// begin runs f in a goroutine that Close waits for. It reports false, and does not,
// once the log is closed.
func (r *Log) begin(f func()) bool {
	r.using.RLock()
	defer r.using.RUnlock()
	if r.closed {
		return false
	}
	r.wg.Go(f)
	return true
}

// Close implements replica.Log: what waits is proposed and applied within Options.Timeout,
// or answered with NO_QUORUM. After the node has failed it returns why.
func (r *Log) Close() error {
	r.once.Do(func() {
		close(r.refusing) // lets go of those who wait to enqueue
		r.using.Lock()
		r.closed = true
		r.using.Unlock()
		r.growing.Lock()
		r.grown = true
		r.growing.Unlock()
		close(r.closing)
		r.wg.Wait()
		r.moving.Lock()
		r.still = true
		r.moving.Unlock()
		if r.failed.Load() == nil {
			r.handOver()
		}
		r.host.Close()
		close(r.portions)
		r.applier.wg.Wait()
		r.marks.close()
		if f := r.failed.Load(); f != nil {
			r.closeErr = f
			return
		}
		r.closeErr = r.db.Sync()
	})
	return r.closeErr
}
