package raft

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/client"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
)

// group is what a node knows of one shard's Raft group, whether it has a replica of
// it or not.
type group struct {
	r       *Log
	shard   ident.ShardID
	part    store.Partition
	held    atomic.Bool   // a replica is here and readers may read it
	replica atomic.Uint64 // its replica.ReplicaID
	heldMu  sync.Mutex    // orders the start of a replica and replicaStopped
	durable atomic.Pointer[replicaLog]
	founded atomic.Bool // this run started the group anew, so its members may not be in the log yet
	// gapFor is the count of the latest recovery whose gap this run has recorded.
	gapFor atomic.Uint32
	// skippedLost is set once skipLostSeqs has recorded its gap.
	skippedLost atomic.Bool

	// The proposer. Only its goroutine gives numbers.
	queue   chan *proposal
	room    chan struct{} // has a token for each entry on the way
	session *client.Session
	number  uint64
	mu      sync.Mutex
	onWay   map[uint64]*carriage // by number; guarded by mu

	readers  readers
	leases   leases
	progress replica.News // of applied commands
	lastAck  lastAck
	rejoin   rejoinState

	compactions compactions

	leadership // guarded by its own mutex

	machineState
}

// entriesOnWay bounds the entries of a group that are proposed and not applied.
const entriesOnWay = 4

func newGroup(r *Log, s ident.ShardID) (*group, error) {
	part, err := r.machine.Partition(s)
	if err != nil {
		return nil, err
	}
	return &group{
		r: r, shard: s, part: part, queue: make(chan *proposal, r.opts.Queue),
		room:  make(chan struct{}, entriesOnWay),
		onWay: make(map[uint64]*carriage), leadership: leadership{told: true},
		leases:  leases{tick: r.opts.RTT, clock: newLeaseClock(), enabled: r.usesLeases},
		session: r.host.GetNoOPSession(raftShard(s)), compactions: newCompactions(),
	}, nil
}

// raftShard is the number that the library knows a shard by: it has none with 0.
func raftShard(s ident.ShardID) uint64 { return uint64(s) + 1 }

// group returns the group of a shard, nil when there is no such shard.
func (r *Log) group(s ident.ShardID) *group {
	if n := len(r.allGroups()); n > 0 && int(s) >= n && s <= r.db.LastShard() { // 0 while it opens
		if err := r.addGroups(s); err != nil {
			r.opts.Logger.Error("failed to add a shard", "shard", s, "error", err)
		}
	}
	if all := r.allGroups(); int(s) < len(all) {
		return all[s]
	}
	return nil
}

func (r *Log) allGroups() []*group { return *r.groups.Load() }

// addGroups adds the groups up to last, and starts their proposers.
func (r *Log) addGroups(last ident.ShardID) error {
	for {
		old := r.groups.Load()
		if len(*old) > int(last) {
			return nil
		}
		g, err := newGroup(r, ident.ShardID(len(*old)))
		if err != nil {
			return err
		}
		r.growing.Lock()
		if !r.grown && r.groups.CompareAndSwap(old, new(append(slices.Clip(*old), g))) {
			r.wg.Go(g.proposeLoop)
		}
		closed := r.grown
		r.growing.Unlock()
		if closed {
			return nil
		}
	}
}

// Holds implements replica.Log. A reader that asks after it has taken its view knows that
// the view is not one of a snapshot that was half installed.
func (r *Log) Holds(s ident.ShardID) bool {
	g := r.group(s)
	return g != nil && g.held.Load()
}

// replicaStopped turns readers away after the library has not found a replica, unless another one
// has been started since.
func (g *group) replicaStopped(id uint64) {
	g.heldMu.Lock()
	defer g.heldMu.Unlock()
	if g.replica.Load() == id {
		g.held.Store(false)
	}
}

// retryPause is how long is waited before what failed for now is tried again.
const retryPause = 20 * time.Millisecond
