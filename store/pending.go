package store

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Pending is a batch that the engine has applied but that is not yet visible to
// readers. [Pending.Wait] publishes it, and must be called for every Pending. It is
// safe for concurrent use.
type Pending struct {
	db     *DB
	view   *View        // the state after it, with a reference until it has landed
	wait   func() error // for it to be durable; nil when it is, or need not be
	report func()       // nil without watchers
	before *Pending     // used by finish only

	once   sync.Once
	err    error
	landed atomic.Bool // or failed: view is not for Pending to use any more
}

// CommitAsync is [DB.Commit] in two steps. It applies b without publishing it, so that
// the caller can prepare the next batch from [Pending.View]. [Pending.Wait] completes
// the commit.
//
// Pending batches are published in order. If one can't be made durable, all later ones
// fail too, and the DB rejects further writes. Commit, CreatePartition and Close wait
// for pending batches. The caller is responsible for limiting their number.
//
// If the engine is not an [AsyncEngine], CommitAsync itself syncs b. Its errors are the
// same as Commit's.
func (d *DB) CommitAsync(b *Batch, sync bool) (*Pending, error) {
	d.write.Lock()
	defer d.write.Unlock()
	if err := d.failure(); err != nil {
		return nil, err
	}
	wait, err := d.apply(b, sync)
	if fault.Is(err, fault.PayloadTooLarge) {
		return nil, err
	}
	if err != nil {
		return nil, d.fail(err)
	}
	v, err := d.viewAfter(b)
	if err != nil {
		return nil, d.fail(err)
	}
	d.tip = &Pending{db: d, view: v, wait: wait, before: d.tip}
	if len(d.watchers) > 0 {
		watchers, ops := d.watchers, slices.Clone(b.ops)
		d.tip.report = func() { report(watchers, ops) }
	}
	return d.tip, nil
}

// apply hands b to the engine. wait is nil when there is nothing to wait for.
func (d *DB) apply(b *Batch, sync bool) (wait func() error, err error) {
	if b.Len() == 0 {
		return nil, nil
	}
	if e, ok := d.engine.(AsyncEngine); ok && sync {
		return e.ApplyAsync(b)
	}
	return nil, d.engine.Apply(b, sync)
}

// View returns the state after the batch or, once the batch is published, possibly a
// later state. The caller must release it. Until Wait returns, a crash can undo this
// state, so it must not be exposed to clients.
func (p *Pending) View() *View {
	if !p.landed.Load() && p.view.retain() {
		return p.view
	}
	return p.db.View()
}

// Wait blocks until this batch and all earlier ones are durable and published. If it
// returns an error, none of the batch is visible.
func (p *Pending) Wait() error {
	p.once.Do(func() {
		p.err = p.finish()
		p.landed.Store(true)
	})
	return p.err
}

func (p *Pending) finish() (err error) {
	if p.before != nil {
		err = p.before.Wait()
		p.before = nil
	}
	if p.wait != nil {
		if late := p.wait(); late != nil && err == nil {
			err = p.db.fail(late)
		}
		p.wait = nil
	}
	if err != nil {
		p.view.Release()
		return err
	}
	p.db.publish(p.view)
	if p.report != nil {
		p.report()
		p.report = nil
	}
	return nil
}
