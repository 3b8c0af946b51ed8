package replica

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/histogram"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
)

// Options configure a Local.
type Options struct {
	// SyncInterval is 0 to sync every write before it is acknowledged. Otherwise the
	// store is synced at this interval, and a crash may lose the last interval's writes.
	SyncInterval time.Duration
	// BatchCommands and BatchBytes bound one batch; 0 means 1024 and 4 MiB.
	BatchCommands int
	BatchBytes    int
	// Queue bounds the waiting proposals; 0 means 4096. When it is full, Propose blocks.
	Queue int
	// Publish, if not nil, is called with each shard's row changes once their batch
	// is visible. applied is the seq of the last change. It must not block.
	Publish func(s ident.ShardID, applied clock.Seq, changes []live.Change)
	// Apart makes commands on several shards commit in two phases, as in a cluster,
	// instead of in one batch. It is for tests.
	Apart  bool
	Logger *slog.Logger
}

func (o Options) withDefaults() Options {
	o.BatchCommands = cmp.Or(o.BatchCommands, 1024)
	o.BatchBytes = cmp.Or(o.BatchBytes, 4<<20)
	o.Queue = cmp.Or(o.Queue, 4096)
	if o.Publish == nil {
		o.Publish = func(ident.ShardID, clock.Seq, []live.Change) {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}

// Local is the Log of a single node. It is a group commit pipeline of two goroutines. The
// committer applies proposals to an open batch as they arrive, and submits the batch to the store
// once the previous one is durable. The finisher waits for a batch's sync, publishes its changes
// and wakes its callers. So the next batch is applied while one syncs, on top of writes that
// readers can't see yet. Batches grow with the load, and all proposals in a batch share one sync.
//
// A proposal that finds the log idle does the work of both on its own goroutine;
// see commitDirectly.
//
// A design with one committer per shard was rejected: each would sync separately,
// and syncs dominate the latency of a durable write.
//
// Local is safe for concurrent use. It owns the committer, the finisher and, with
// Options.SyncInterval, a goroutine that syncs. Close ends them.
type Local struct {
	db          *store.DB
	machine     *apply.Machine
	clock       *clock.Clock
	opts        Options
	coordinator *Coordinator // runs two-phase commits; nil unless Options.Apart is set

	queue   chan *proposal
	large   *semaphore.Weighted // limits the total cost of the large proposals in queue
	closing chan struct{}
	once    sync.Once
	wg      sync.WaitGroup // tracks the background goroutines and commitDirectly calls

	closeMu sync.RWMutex // held for reading while a proposal enters the queue
	closed  bool         // guarded by closeMu

	node    store.Partition
	run     []byte        // stored number of the last start as a cluster node, or nil
	ceiling atomic.Uint64 // durable upper bound on the seqs that have been assigned

	committer
	committerToken chan struct{} // has a token while a goroutine acts as the committer
	syncSlots      chan struct{} // has a token for each batch that is not yet durable
	toFinisher     chan *inflightBatch

	audienceMu sync.Mutex // guards audience, so that it publishes batches in commit order
	audience   *Audience

	stats struct {
		batches, commands, syncs atomic.Int64
		synced                   histogram.Durations
	}
}

var _ Log = (*Local)(nil)

// States of a proposal. Each starts as waiting. The committer and a caller that gives up race to
// change that with a compare-and-swap.
const (
	waiting   int32 = iota
	taken           // the committer has added it to a batch
	withdrawn       // the caller gave up first, so it will never be applied
)

type proposal struct {
	cs    []*command.Command // applied atomically
	large bool               // it is costly to apply, so it may not join a batch of small ones
	state atomic.Int32
	done  chan struct{}
	outs  []apply.Outcome // in the order of cs
	err   error
}

func (p *proposal) size() (n int) {
	for _, c := range p.cs {
		n += c.Size()
	}
	return n
}

func (p *proposal) alone() bool { return p.cs[0].Alone() }

// NewClock returns the node's clock, which starts above all seqs of earlier runs.
func NewClock(db *store.DB, wall func() time.Time) (*clock.Clock, error) {
	p, err := db.CreatePartition(keyspace.Node)
	if err != nil {
		return nil, err
	}
	floor, _, err := readCeiling(db, p)
	if err != nil {
		return nil, err
	}
	return clock.New(wall, floor), nil
}

// NewLocal starts the log of a single node. m must belong to db, and from now on
// only the log may apply commands to it.
func NewLocal(db *store.DB, m *apply.Machine, ck *clock.Clock, opts Options) (*Local, error) {
	opts = opts.withDefaults()
	l := &Local{
		db: db, machine: m, clock: ck, opts: opts,
		queue: make(chan *proposal, opts.Queue), closing: make(chan struct{}),
		committerToken: make(chan struct{}, 1),
		syncSlots:      make(chan struct{}, batchesSyncing),
		toFinisher:     make(chan *inflightBatch, batchesSyncing),
		audience:       NewAudience(db, opts.Publish), large: semaphore.NewWeighted(maxLargeCost),
	}
	if opts.Apart {
		l.coordinator = NewCoordinator(db, m, ck, l)
	}
	var err error
	if l.node, err = db.CreatePartition(keyspace.Node); err != nil {
		return nil, err
	}
	ceiling, clean, err := readCeiling(db, l.node)
	if err != nil {
		return nil, err
	}
	var b store.Batch
	v := db.View()
	defer v.Release()
	if ceiling > 0 {
		// Earlier runs may have assigned seqs that the store lacks, so record all seqs up to now as
		// a gap. Do so even after a clean stop: this directory may be an older copy of the one from
		// which clients got their cursors.
		if err := m.SkipTo(&b, v, ck.Now()); err != nil {
			return nil, err
		}
	}
	complete, err := l.checkJournals(v)
	if err == nil {
		err = m.BeginJournals(&b, v, complete)
	}
	if err != nil {
		return nil, err
	}
	if ceiling > 0 && !clean {
		awaitCeiling(ck, ceiling)
	}
	l.maxSeq = max(ck.Now(), m.Last())
	if err := l.raiseCeiling(&b, l.maxSeq); err != nil {
		return nil, err
	}
	l.wg.Go(l.commitLoop)
	l.wg.Go(l.finishLoop)
	if opts.SyncInterval > 0 {
		l.wg.Go(l.syncLoop)
	}
	return l, nil
}

// Propose implements Log.
func (l *Local) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	outs, err := l.ProposeAll(ctx, []*command.Command{c})
	if err != nil {
		return apply.Outcome{}, err
	}
	return outs[0], nil
}

// ProposeAll implements Log: the commands are applied in one batch.
func (l *Local) ProposeAll(ctx context.Context, cs []*command.Command) ([]apply.Outcome, error) {
	if l.coordinator != nil && len(cs) > 1 {
		return l.coordinator.Commit(ctx, cs)
	}
	p := &proposal{cs: cs}
	if cost, err := l.admitLarge(ctx, p); err != nil {
		return nil, err
	} else if cost > 0 {
		p.large = true
		defer l.large.Release(cost)
		// Other users wait while the committer applies a large proposal, so keep a processor free.
		defer fair.Lend(ctx)()
	}
	if ctx.Err() == nil && l.commitDirectly(p) {
		return p.outs, p.err
	}
	p.done = make(chan struct{})
	if err := l.enqueue(ctx, p); err != nil {
		return nil, err
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		if p.state.CompareAndSwap(waiting, withdrawn) {
			return nil, fault.From(ctx.Err())
		}
		<-p.done
	}
	return p.outs, p.err
}

func (l *Local) enqueue(ctx context.Context, p *proposal) error {
	l.closeMu.RLock()
	defer l.closeMu.RUnlock()
	if l.closed {
		return ErrClosing
	}
	select {
	case l.queue <- p:
		return nil
	case <-l.closing:
		return ErrClosing
	case <-ctx.Done():
		return fault.From(ctx.Err())
	}
}

// ErrClosing is the error with which a log refuses requests once its Close has been called.
var ErrClosing = fault.New(fault.ShuttingDown,
	"the server is shutting down; send the statement again")

// Close implements Log.
func (l *Local) Close() error {
	first := false
	l.once.Do(func() {
		first = true
		close(l.closing) // unblocks enqueue, which holds closeMu
		l.closeMu.Lock()
		l.closed = true
		l.closeMu.Unlock()
		close(l.queue)
	})
	l.wg.Wait()
	if !first {
		return nil
	}
	var b store.Batch
	putCeiling(&b, l.node, max(l.clock.Now(), l.machine.Last()), 1, l.run)
	return l.db.Commit(&b, true)
}

// Figures are the metrics of a Local since it was opened.
type Figures struct {
	Batches, Commands, Syncs int64
	Queued                   int64            // proposals now in the queue
	Synced                   histogram.Counts // how long the syncs took
}

// Figures returns the log's current metrics.
func (l *Local) Figures() Figures {
	return Figures{
		Batches: l.stats.batches.Load(), Commands: l.stats.commands.Load(),
		Syncs: l.stats.syncs.Load(), Queued: int64(len(l.queue)), Synced: l.stats.synced.Counts(),
	}
}

func (l *Local) syncLoop() {
	tick := time.NewTicker(l.opts.SyncInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			began := time.Now()
			err := l.db.Sync()
			l.stats.synced.Observe(time.Since(began))
			if err != nil {
				l.opts.Logger.Error(
					"failed to sync the store; a crash may lose the writes since the last sync",
					"error", err)
				return // the store accepts no more syncs
			}
			l.stats.syncs.Add(1)
		case <-l.closing:
			return
		}
	}
}
