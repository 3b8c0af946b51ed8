package replica

import (
	"runtime"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/store"
)

// batchesSyncing bounds the batches that are submitted to the store but not yet durable. A higher
// limit would make batches smaller, and each costs a sync. commitDirectly also relies on the limit
// being 1 to finish its batch in commit order.
const batchesSyncing = 1

// inflightBatch is a batch from when the committer opens it until the finisher completes it.
type inflightBatch struct {
	batch     *store.Batch
	view      *store.View // the store before the batch; released by send
	proposals []*proposal
	pending   *store.Pending
	err       error     // set if the batch failed before it had a pending commit
	ceiling   clock.Seq // new upper bound on seqs that the batch stores; 0 for no change
	began     time.Time // when the sync began; zero if the batch is not synced
}

// committer is the state that only the holder of Local.committerToken may use.
type committer struct {
	deferred      *proposal      // dequeued, but left for the next batch; may be nil
	lastBatch     *store.Pending // the last batch submitted to the store
	lastWasShared bool           // the last batch had several proposals
	maxSeq        clock.Seq      // upper bound on the seqs assigned so far
}

func (l *Local) commitLoop() {
	defer close(l.toFinisher)
	for first := range l.queue {
		l.committerToken <- struct{}{}
		for ; first != nil; first, l.deferred = l.deferred, nil {
			f := &inflightBatch{batch: new(store.Batch), view: l.base()}
			l.fill(f, first)
			l.send(f)
			l.toFinisher <- f
		}
		<-l.committerToken
	}
}

// fill applies first and further queued proposals to the batch, until the batch is full, or the
// queue is empty and l.syncSlots has room. It returns holding a sync slot, the right to submit a
// batch. Commands for which Command.Alone is true get a batch of their own. A large proposal does
// not join small ones, which would have to wait for it.
func (l *Local) fill(f *inflightBatch, first *proposal) {
	l.add(f, first)
	bytes, hasSlot := first.size(), false
	for !first.alone() && len(f.proposals) < l.opts.BatchCommands && bytes < l.opts.BatchBytes {
		p := l.next(&hasSlot)
		if p == nil {
			break
		}
		if p.alone() || p.large && !first.large {
			l.deferred = p
			break
		}
		l.add(f, p)
		bytes += p.size()
	}
	if !hasSlot {
		l.syncSlots <- struct{}{}
	}
}

// next waits for another proposal for the open batch. It returns nil when the batch
// should be sent: the queue is closed, or it is empty and the batch has a sync
// slot. It sets *hasSlot when it takes the slot.
//
// The slot is freed just before the previous batch's callers are woken, and each batch
// costs a sync. So next yields the processor once after taking it. On a busy machine,
// more proposals then join this batch; on an idle one, yielding costs nothing.
func (l *Local) next(hasSlot *bool) *proposal {
	for {
		select {
		case p := <-l.queue:
			return p
		default:
		}
		if *hasSlot {
			return nil
		}
		select {
		case p := <-l.queue:
			return p
		case l.syncSlots <- struct{}{}:
			*hasSlot = true
			runtime.Gosched()
		}
	}
}

// add applies a proposal to the open batch, unless it was withdrawn. An error fails
// the whole batch, and every proposal in it.
func (l *Local) add(f *inflightBatch, p *proposal) {
	if !p.state.CompareAndSwap(waiting, taken) {
		return
	}
	f.proposals = append(f.proposals, p)
	if f.err == nil {
		f.err = l.ensureCeiling(p)
	}
	if f.err == nil {
		p.outs, f.err = l.machine.Apply(f.batch, f.view, p.cs)
		l.audience.announce(p.cs, p.outs)
	}
	for i := range p.outs { // advance the clock, so that it is never behind an acknowledged write
		l.clock.Observe(p.outs[i].Seq)
	}
	l.stats.commands.Add(1)
}

// send submits a filled batch to the store. If the batch has failed, send instead
// rolls the Machine back to the state before it.
func (l *Local) send(f *inflightBatch) {
	defer f.view.Release()
	l.lastWasShared = len(f.proposals) > 1
	if f.err == nil {
		f.err = l.machine.Seal(f.batch, f.view)
	}
	if f.err == nil {
		f.err = l.startCommit(f)
	}
	if f.err == nil {
		l.lastBatch = f.pending
		return
	}
	f.err = fault.Wrap(fault.Internal, f.err, "commit a batch")
	if again := l.machine.Reload(f.view); again != nil {
		l.opts.Logger.Error("reload shards after a failed commit", "error", again)
	}
}

func (l *Local) startCommit(f *inflightBatch) (err error) {
	sync := l.opts.SyncInterval == 0
	if f.batch.Len() > 0 {
		l.stats.batches.Add(1)
		if sync {
			l.stats.syncs.Add(1)
			f.began = time.Now()
			f.ceiling = l.renewCeiling(f.batch)
		}
	}
	f.pending, err = l.db.CommitAsync(f.batch, sync)
	return err
}

// base returns a view that includes the last batch, even if that is not yet
// durable. The caller must release it.
func (l *Local) base() *store.View {
	if l.lastBatch != nil {
		return l.lastBatch.View()
	}
	return l.db.View()
}

func (l *Local) finishLoop() {
	for f := range l.toFinisher {
		l.finish(f)
	}
}

// finish waits for a batch's commit, publishes its changes and wakes its callers.
// If the previous batch failed, this one fails too, and its outcomes are discarded,
// because they were computed from that batch's writes.
func (l *Local) finish(f *inflightBatch) {
	err := f.err
	if err == nil {
		if err = f.pending.Wait(); err != nil {
			err = fault.Wrap(fault.Internal, err, "commit a batch")
		}
		if !f.began.IsZero() {
			l.stats.synced.Observe(time.Since(f.began))
		}
	}
	if err == nil && f.ceiling > 0 {
		l.ceiling.Store(uint64(f.ceiling))
	}
	l.audienceMu.Lock() // lock before the next batch can start, to publish batches in order
	<-l.syncSlots       // lets the next batch be submitted; never blocks
	if err == nil {
		for _, p := range f.proposals {
			l.audience.collect(p.cs, p.outs)
		}
		l.audience.Tell()
	}
	l.audienceMu.Unlock()
	if err == nil {
		l.dropEmptied(f.proposals)
	}
	for _, p := range f.proposals {
		if err != nil {
			p.outs, p.err = nil, err
		}
		if p.done != nil { // nil if the proposer runs finish itself, in commitDirectly
			close(p.done)
		}
	}
}

func (l *Local) dropEmptied(proposals []*proposal) {
	for _, p := range proposals {
		if err := apply.DropEmptied(l.db, p.outs); err != nil {
			l.opts.Logger.Error(
				"failed to drop an empty partition; it will be dropped at the next start",
				"error", err)
		}
	}
}
