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

// group is this node's state for a shard's Raft group, with or without a replica here.
type group struct {
	r       *Log
	shard   ident.ShardID
	part    store.Partition
	held    atomic.Bool   // this node has a replica that is ready for reads
	replica atomic.Uint64 // replica.ReplicaID of this node's replica; 0 for none
	heldMu  sync.Mutex    // serializes the start of a replica with replicaStopped
	durable atomic.Pointer[replicaLog]
	founded atomic.Bool // this process created the group; the log may not list its members yet
	// gapFor is the Recovery.Count of the latest recovery for which this process has made the shard
	// skip the seqs (commit numbers) that the lost replicas may have assigned.
	gapFor atomic.Uint32
	// skippedLost is set once the shard has skipped the seqs that a restore from disk has lost.
	skippedLost atomic.Bool

	// State of proposeLoop, which packs queued commands into Raft entries.
	queue         chan *proposal
	inflightSlots chan struct{} // a token for each entry in flight
	session       *client.Session
	number        uint64 // sequence number of the last entry proposed; only proposeLoop uses it
	mu            sync.Mutex
	inflight      map[uint64]*inflightEntry // proposed but unapplied, by number; guarded by mu

	barriers barrierQueue
	leases   leases
	progress replica.News // notified when entries have been applied
	lastAck  lastAck
	rejoin   rejoinState

	compactions compactions

	leadership // guarded by its own mutex

	machineState
}

// maxInflightEntries bounds a group's entries that this node has proposed but not applied.
const maxInflightEntries = 4

func newGroup(r *Log, s ident.ShardID) (*group, error) {
	part, err := r.machine.Partition(s)
	if err != nil {
		return nil, err
	}
	return &group{
		r: r, shard: s, part: part, queue: make(chan *proposal, r.opts.Queue),
		inflightSlots: make(chan struct{}, maxInflightEntries),
		inflight:      make(map[uint64]*inflightEntry), leadership: leadership{leaderReported: true},
		leases:  leases{tick: r.opts.RTT, clock: newLeaseClock(), enabled: r.usesLeases},
		session: r.host.GetNoOPSession(raftShard(s)), compactions: newCompactions(),
	}, nil
}

// raftShard returns dragonboat's id for a shard. Its ids start at 1.
func raftShard(s ident.ShardID) uint64 { return uint64(s) + 1 }

// group returns a shard's group, or nil for an unknown shard. It adds missing groups after a split.
func (r *Log) group(s ident.ShardID) *group {
	// n is 0 only while Open runs, which adds the initial groups itself.
	if n := len(r.allGroups()); n > 0 && int(s) >= n && s <= r.db.LastShard() {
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
		r.groupsMu.Lock()
		if !r.groupsClosed && r.groups.CompareAndSwap(old, new(append(slices.Clip(*old), g))) {
			r.wg.Go(g.proposeLoop)
		}
		closed := r.groupsClosed
		r.groupsMu.Unlock()
		if closed {
			return nil
		}
	}
}

// Holds reports whether this node has a readable replica of s. Call it after taking a view: true
// then means that the view does not show a partly installed snapshot.
func (r *Log) Holds(s ident.ShardID) bool {
	g := r.group(s)
	return g != nil && g.held.Load()
}

// replicaStopped marks the shard as unreadable after dragonboat has reported that
// replica id does not exist. It does nothing if another replica has started since.
func (g *group) replicaStopped(id uint64) {
	g.heldMu.Lock()
	defer g.heldMu.Unlock()
	if g.replica.Load() == id {
		g.held.Store(false)
	}
}

const retryPause = 20 * time.Millisecond
