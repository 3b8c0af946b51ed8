package raft

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// applier is the single goroutine that writes the committed entries of all groups to
// the store. The apply.Machine therefore needs no locking, and groups share batches.
type applier struct {
	applyRequests chan *applyRequest
	hang          hangState
	stalled       chan struct{} // closed after an unrecoverable error, when applying stops
	wg            sync.WaitGroup

	// Only the applier's goroutine uses these fields.
	open         *openBatch
	batchEntries []appliedEntry // the entries applied to the uncommitted store batch
}

// applyRequest is work for the applier: a group's committed entries, or a function.
type applyRequest struct {
	g       *group
	entries []committedEntry
	do      func() error // if set, runs in place of entries, once earlier writes are committed
	done    chan struct{}
	err     error
}

type committedEntry struct {
	*entry
	index uint64
	bytes int
}

type openBatch struct {
	batch *store.Batch
	view  *store.View       // the store before the batch
	index map[*group]uint64 // Raft index of each group's last entry in the batch
}

// appliedEntry is a Raft entry in the uncommitted store batch, with the outcomes of its commands.
type appliedEntry struct {
	g    *group
	e    *entry
	outs []apply.Outcome // nil if the entry was skipped as a duplicate
}

func newApplier() applier {
	return applier{applyRequests: make(chan *applyRequest), stalled: make(chan struct{})}
}

// runOnApplier submits p and waits until its writes are visible, or the node has failed.
func (r *Log) runOnApplier(p *applyRequest) error {
	p.done = make(chan struct{})
	select {
	case r.applyRequests <- p:
	case <-r.stalled:
		return r.failed.Load()
	}
	select {
	case <-p.done:
		return p.err
	case <-r.stalled:
		return r.failed.Load()
	}
}

func (r *Log) applyLoop() {
	for first := range r.applyRequests {
		list := r.gatherRequests(first)
		r.hang.checks.Store(1)
		err := r.applyAll(list)
		r.hang.checks.Store(0)
		if err != nil {
			if r.open != nil {
				r.open.view.Release()
			}
			r.fail(err)
			return
		}
		for _, p := range list {
			close(p.done)
		}
	}
}

// gatherRequests returns first and the requests that other groups have waiting, without blocking.
func (r *Log) gatherRequests(first *applyRequest) []*applyRequest {
	list := []*applyRequest{first}
	for len(list) < len(r.allGroups()) {
		select {
		case p, ok := <-r.applyRequests:
			if !ok {
				return list
			}
			list = append(list, p)
		default:
			return list
		}
	}
	return list
}

// fail stops all reads and applying after an unrecoverable error. The store holds
// exactly what was applied, so a restart resumes from there. dragonboat would crash the
// process on an error, so its calls into the state machine block until the Log closes.
func (r *Log) fail(err error) {
	f := fault.Wrap(fault.Internal, err, "apply the Raft log")
	if !r.failed.CompareAndSwap(nil, f) {
		return
	}
	for _, g := range r.allGroups() {
		g.held.Store(false)
	}
	close(r.stalled)
	r.opts.Logger.Error("the node has failed and must be restarted", "error", f)
	r.opts.OnFailed(f)
}

func (r *Log) applyAll(list []*applyRequest) error {
	for _, p := range list {
		if p.do != nil {
			if err := r.commitBatch(); err != nil {
				return err
			}
			p.err = p.do()
			continue
		}
		for _, e := range p.entries {
			if err := r.applyEntry(p.g, e); err != nil {
				return err
			}
		}
	}
	return r.commitBatch()
}

// applyBytes is the size above which the applier commits a batch and begins another.
const applyBytes = 4 << 20

// applyEntry adds an entry to the uncommitted store batch, unless the shard has already applied a
// copy. Some commands get their own batch (command.Command.Alone): those that scan the store would
// miss uncommitted writes, and a view saved for Digest must be the same on all replicas.
func (r *Log) applyEntry(g *group, e committedEntry) error {
	// Check all commands: release 0.1 may put one that needs its own batch later in an entry.
	alone := slices.ContainsFunc(e.commands, (*command.Command).Alone)
	if r.open != nil && (alone || r.open.batch.Bytes() > applyBytes) {
		if err := r.commitBatch(); err != nil {
			return err
		}
	}
	if r.open == nil {
		r.open = &openBatch{
			batch: new(store.Batch), view: r.db.View(), index: make(map[*group]uint64),
		}
	}
	r.open.index[g] = e.index
	done := appliedEntry{g: g, e: e.entry}
	verdict, err := r.machine.Once(g.shard, e.Ticket)
	if err != nil {
		return err
	}
	if verdict == apply.First {
		done.outs = make([]apply.Outcome, 0, len(e.commands))
		for _, c := range e.commands {
			outs, err := r.machine.Apply(r.open.batch, r.open.view, []*command.Command{c})
			if err != nil {
				return err
			}
			done.outs = append(done.outs, outs[0])
		}
	}
	r.batchEntries = append(r.batchEntries, done)
	g.countApplied(e.bytes)
	if !alone {
		return nil
	}
	if err := r.commitBatch(); err != nil {
		return err
	}
	if m := e.commands[0].Mark; m != nil && verdict == apply.First {
		r.marks.add(markKey{g.shard, m.ID}, r.db.View())
	}
	return nil
}

// commitBatch commits the open batch, if any. It then notifies live queries,
// barriers and the local proposers of the batch's entries.
func (r *Log) commitBatch() error {
	o := r.open
	if o == nil {
		return nil
	}
	r.open = nil
	defer o.view.Release()
	if err := r.machine.Seal(o.batch, o.view); err != nil {
		return err
	}
	for g, index := range o.index {
		o.batch.Put(g.part, []byte(keyIndex), binary.BigEndian.AppendUint64(nil, index))
	}
	for _, d := range r.batchEntries {
		r.audience.Hear(d.e.commands, d.outs)
	}
	if err := r.db.Commit(o.batch, false); err != nil {
		return err
	}
	for g, index := range o.index {
		g.applied.Store(index)
	}
	for _, d := range r.batchEntries {
		if len(d.outs) > 0 {
			r.clock.Observe(d.outs[len(d.outs)-1].Seq)
			r.opts.Applied(d.g.shard, d.e.commands, d.outs)
		}
	}
	r.audience.Tell()
	for g, index := range o.index {
		g.leases.applied(index)
		g.progress.Tell()
	}
	for _, d := range r.batchEntries {
		r.deliverOutcomes(d)
	}
	err := r.dropEmptied()
	clear(r.batchEntries)
	r.batchEntries = r.batchEntries[:0]
	return err
}

func (r *Log) dropEmptied() error {
	for _, d := range r.batchEntries {
		if err := apply.DropEmptied(r.db, d.outs); err != nil {
			return err
		}
	}
	return nil
}

// deliverOutcomes completes the proposals of an entry that this process proposed. A
// duplicate has no outcomes. If its proposals still wait, the first copy arrived
// inside a snapshot, so their result is unknown.
func (r *Log) deliverOutcomes(d appliedEntry) {
	if d.e.Node != r.opts.Node || d.e.Run != r.run {
		return
	}
	d.g.mu.Lock()
	c := d.g.inflight[d.e.Number]
	d.g.mu.Unlock()
	switch {
	case c == nil:
	case d.outs == nil:
		c.finish(nil, maybeWritten(d.g.shard))
	default:
		c.finish(d.outs, nil)
	}
}
