package remoteshard

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/store"
)

// openTimeout is how long one node may take to open a view before the next one is asked.
const openTimeout = 2 * time.Second

// snapshotBytes estimates the memory of an open snapshot on both nodes: goroutines, a stream and a
// view. It exceeds memory.Allowance, because one statement can open many.
const snapshotBytes = memory.Allowance + 16<<10

// Snapshot is an unchanging view of a shard that another node keeps open. It is safe for
// concurrent use. If that node stops or loses the shard, reads fail with TRANSACTION_CONFLICT.
type Snapshot struct {
	shards *Shards
	shard  ident.ShardID
	node   cluster.Node
	id     string
	end    context.CancelFunc // of the call that keeps the view open
	refs   atomic.Int32
	lost   atomic.Bool // a read has found that the view is gone
	bulk   bool        // see BulkView
	state  []stateEntry
	pages  pageCache
}

// Shard returns the snapshot's shard.
func (sn *Snapshot) Shard() ident.ShardID { return sn.shard }

// Release drops the reference of Open. Views keep their own.
func (sn *Snapshot) Release() {
	if sn.refs.Add(-1) == 0 {
		sn.end()
		sn.pages.memory.Close()
	}
}

// Open returns a snapshot of a shard that has all writes that were acknowledged before the call,
// and those up to seq. The caller must release it. The user whose task is in ctx pays for it.
func (s *Shards) Open(ctx context.Context, shard ident.ShardID, seq clock.Seq) (*Snapshot, error) {
	return s.open(ctx, openRequest{Shard: shard, Seq: seq})
}

func (s *Shards) open(ctx context.Context, req openRequest) (sn *Snapshot, err error) {
	user, role, _ := fair.Caller(ctx)
	account := new(memory.Account)
	account.Open(s.opts.Memory, memory.PayerOf(user, role, ""))
	if err := account.Grow(snapshotBytes); err != nil {
		return nil, err
	}
	if !fair.Operator(role) {
		req.User = user
	}
	err = s.onHolder(ctx, req.Shard, isTransient, func(node cluster.Node) (err error) {
		sn, err = s.openOn(ctx, node, req)
		return err
	})
	if err != nil {
		account.Close()
		return nil, err
	}
	sn.pages.memory = account
	return sn, nil
}

// OpenAll is Open for several shards at once. Each has either a snapshot or an error.
func (s *Shards) OpenAll(ctx context.Context, shards []ident.ShardID) ([]*Snapshot, []error) {
	return openEach(ctx, shards, func(shard ident.ShardID) (*Snapshot, error) {
		return s.Open(ctx, shard, 0)
	})
}

// OpenAvailable is like OpenAll, but gives up on a shard after wait if most of its nodes are down.
// A shard that is only slow gets the usual time.
func (s *Shards) OpenAvailable(ctx context.Context, shards []ident.ShardID, wait time.Duration) (
	[]*Snapshot, []error,
) {
	return openEach(ctx, shards, func(shard ident.ShardID) (*Snapshot, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer time.AfterFunc(wait, func() {
			if !s.opts.HasMajority(shard) {
				cancel()
			}
		}).Stop()
		return s.Open(ctx, shard, 0)
	})
}

func openEach(
	ctx context.Context, shards []ident.ShardID, open func(ident.ShardID) (*Snapshot, error),
) ([]*Snapshot, []error) {
	fair.Pause(ctx) // waiting for another node is not running time
	snapshots, errs := make([]*Snapshot, len(shards)), make([]error, len(shards))
	var wg sync.WaitGroup
	for i, shard := range shards {
		wg.Go(func() { snapshots[i], errs[i] = open(shard) })
	}
	wg.Wait()
	return snapshots, errs
}

func (s *Shards) openOn(ctx context.Context, node cluster.Node, req openRequest) (
	*Snapshot, error,
) {
	life, end := context.WithCancel(s.life)
	opened, failed := make(chan openResult, 1), make(chan error, 1)
	started := s.start(func() {
		defer end()
		c := remote.Call{Func: callOpen, Lasting: true, Repeatable: always}
		var once sync.Once
		err := call(life, s.opts.Wire, node, c, req, func(res openResult, _ []byte) {
			once.Do(func() { opened <- res })
		})
		once.Do(func() { failed <- err })
	})
	late := time.NewTimer(openTimeout)
	defer late.Stop()
	err := error(replica.ErrClosing)
	if started {
		select {
		case res := <-opened:
			s.opts.Clock.Observe(res.Applied)
			sn := &Snapshot{shards: s, shard: req.Shard, node: node, id: res.View, end: end,
				state: res.State, bulk: req.Bulk}
			sn.refs.Store(1)
			return sn, nil
		case err = <-failed:
		case <-late.C:
			err = noResponse{errors.New("it did not respond in time")}
		case <-ctx.Done():
			err = fault.From(ctx.Err())
		}
	}
	end()
	return nil, err
}

// explain returns what a client is told of a failed read.
func (sn *Snapshot) explain(ctx context.Context, err error) error {
	_, lost := errors.AsType[noResponse](err)
	switch {
	case err != nil && ctx.Err() != nil:
		return fault.From(ctx.Err())
	case lost || isUntouched(err):
		sn.lost.Store(true)
		return fault.New(fault.TransactionConflict, "node %d no longer serves the rows of shard %d "+
			"(%v); run the statement or transaction again", sn.node.ID, sn.shard, err)
	}
	return err
}

// Join returns a view that reads the shards of snapshots from them, and all others from local. Its
// reads end with ctx. The caller must release it.
func Join(ctx context.Context, local *store.View, snapshots []*Snapshot) *store.View {
	if len(snapshots) == 0 {
		return local.Retain()
	}
	j := &joined{ctx: ctx, byShard: make(map[ident.ShardID]*Snapshot, len(snapshots))}
	for _, sn := range snapshots {
		sn.refs.Add(1)
		j.byShard[sn.shard] = sn
	}
	return local.WithRemote(j)
}

// View returns this node's present view, joined with new snapshots of those of the shards that it
// does not hold. It does not wait for transactions across shards. The caller must release it.
func (s *Shards) View(ctx context.Context, shards ...ident.ShardID) (*store.View, error) {
	snapshots, errs := s.OpenAll(ctx, slices.DeleteFunc(slices.Clone(shards), s.opts.Log.Holds))
	for _, sn := range snapshots {
		if sn != nil {
			defer sn.Release()
		}
	}
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	local := s.opts.DB.View()
	defer local.Release()
	return Join(context.WithoutCancel(ctx), local, snapshots), nil
}

// ViewWithin is View for a caller that is part of no request.
func (s *Shards) ViewWithin(limit time.Duration, shard ident.ShardID) (*store.View, error) {
	ctx, cancel := context.WithTimeout(s.life, limit)
	defer cancel()
	return s.View(ctx, shard)
}

// InView reports whether a view reads a shard from a snapshot.
func InView(v *store.View, shard ident.ShardID) bool {
	j, _ := v.Remote().(*joined)
	return j != nil && j.byShard[shard] != nil
}

// ShardsInView returns the shards for which InView is true, in no order.
func ShardsInView(v *store.View) []ident.ShardID {
	if j, _ := v.Remote().(*joined); j != nil {
		return slices.Collect(maps.Keys(j.byShard))
	}
	return nil
}

// IsLost reports whether a read of a view has failed because one of its snapshots is gone.
func IsLost(v *store.View) bool {
	if j, ok := v.Remote().(*joined); ok {
		for _, sn := range j.byShard {
			if sn.lost.Load() {
				return true
			}
		}
	}
	return false
}

// joined are the snapshots of one view.
type joined struct {
	ctx     context.Context // the methods of a view take none
	byShard map[ident.ShardID]*Snapshot

	// Only for a BulkView: Shards.losses of its local shards when it was opened.
	shards *Shards
	losses map[ident.ShardID]uint64
}

var _ store.RemotePartitions = (*joined)(nil)

func (j *joined) find(name keyspace.Name) *Snapshot {
	shard, ok := name.UserShard()
	if !ok {
		return nil
	}
	return j.byShard[shard]
}

// Has implements store.RemotePartitions.
func (j *joined) Has(name keyspace.Name) bool {
	shard, ok := name.UserShard()
	return ok && (j.byShard[shard] != nil || j.hasLeft(shard))
}

// Scan implements store.RemotePartitions.
func (j *joined) Scan(name keyspace.Name, r store.Range) store.Iterator {
	shard, _ := name.UserShard()
	if sn := j.byShard[shard]; sn != nil {
		return newIterator(j.ctx, sn, name, r)
	}
	return store.ErrorIterator(errLeft(shard))
}

// Close implements store.RemotePartitions.
func (j *joined) Close() {
	for _, sn := range j.byShard {
		sn.Release()
	}
}
