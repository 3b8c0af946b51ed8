package backup

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
)

// A continuous backup is a series: a full backup, and then a small increment, a shipment, in each
// interval in which something has changed. Every series ships on a goroutine of its own and takes
// no lock of its folder, so it waits for no other storage, backup, merge or sweep.
//
// A series must hold one history. A server that starts on an older copy of its data directory has
// seqs that look as if they continued the series, but lacks changes that the series has. So the
// record of the backup names each pack (the tip) after its view is taken and before it is stored.
// A data directory whose record names a pack therefore has everything in that pack, and a series
// continues only if its newest pack is one that the record names. Otherwise, and whenever its chain
// is broken, the series starts again with a full backup.

// heartbeat is the longest time without a shipment. It keeps the base of an idle series within the
// history, and notices a folder that has gone.
const heartbeat = time.Hour

// shipping is the state of the continuous backups on the node that ships them.
type shipping struct {
	wg sync.WaitGroup // shipments and merges

	mu     sync.Mutex
	closed bool
	series map[string]*series
}

// series is a continuous backup.
type series struct {
	id   string
	life context.Context // ends when the backup does
	stop context.CancelFunc
	turn turn // held for a shipment

	relist atomic.Bool // a merge has missed a shipment, so the folder must be listed again

	// Guarded by turn.
	last     *About    // the newest pack; nil until it is found, and after a failure
	rootAt   time.Time // of the full backup that last builds on
	recorded string    // the tip in the record
	seen     uint64    // Backups.changes when last was made, or found to lack nothing
	shipped  time.Time // when last was made
	retryAt  time.Time
	merging  *merging // the last merge that was begun, nil for none

	mu       sync.Mutex
	tip      *entry   // the pack with last, which a merge replaces
	unmerged []*entry // the shipments since the last merge
	mergedAt time.Time
	state    seriesStatus
}

// seriesStatus is what the node that ships knows about a series.
type seriesStatus struct {
	stored   packRef   // the newest pack
	complete time.Time // the backup has all changes up to this time
	err      error     // of the last shipment
	here     bool      // this node ships it; all else is zero otherwise
}

func (s *shipping) status(id string) seriesStatus {
	s.mu.Lock()
	one := s.series[id]
	s.mu.Unlock()
	if one == nil {
		return seriesStatus{}
	}
	one.mu.Lock()
	defer one.mu.Unlock()
	return one.state
}

// get returns the state of a series, which is new if there was none.
func (s *shipping) get(ctx context.Context, id string) *series {
	s.mu.Lock()
	defer s.mu.Unlock()
	one := s.series[id]
	if one == nil {
		one = &series{id: id, turn: make(turn, 1), state: seriesStatus{here: true}}
		one.life, one.stop = context.WithCancel(context.WithoutCancel(ctx))
		s.series[id] = one
	}
	if s.closed {
		one.stop()
	}
	return one
}

// keepOnly stops and forgets the series that are not in a list.
func (s *shipping) keepOnly(list []*record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, one := range s.series {
		if !slices.ContainsFunc(list, func(r *record) bool { return r.ID == id }) && one.turn.tryTake() {
			one.stop()
			delete(s.series, id)
			one.turn.release()
		}
	}
}

// end stops a series, and returns when it writes no more shipments.
func (s *shipping) end(ctx context.Context, id string) error {
	one := s.get(ctx, id)
	one.stop()
	if err := one.turn.take(ctx); err != nil {
		return err
	}
	one.turn.release()
	return nil
}

// shipmentWait bounds the wait of a restore for a running shipment.
const shipmentWait = 10 * time.Second

// await returns when the running shipment of a series has ended, if any, or after shipmentWait.
func (s *shipping) await(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, shipmentWait)
	defer cancel()
	if one := s.get(ctx, id); one.turn.take(ctx) == nil {
		one.turn.release()
	}
}

// start runs f on a goroutine that Close waits for, and reports whether it does.
func (s *shipping) start(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.wg.Go(f)
	return true
}

// current returns the newest continuous backup of each scope in each place: an earlier one ends
// where the next begins.
func current(all []*record) (list []*record) {
	for _, r := range slices.Backward(all) {
		if r.Continuous && !r.At.IsZero() && !slices.ContainsFunc(list, func(newer *record) bool {
			return newer.location() == r.location() && newer.covers(r.Scope)
		}) {
			list = append(list, r)
		}
	}
	return slices.DeleteFunc(list, func(r *record) bool { return r.Dropping })
}

// ShippingTo returns the ids of the continuous backups that ship to a storage.
func (b *Backups) ShippingTo(storage ident.StorageID) (ids []string, err error) {
	all, err := b.records()
	for _, r := range current(all) {
		if r.Storage == storage {
			ids = append(ids, r.ID)
		}
	}
	return ids, err
}

// covers reports whether a backup of this scope has everything that one of another has.
func (s Scope) covers(other Scope) bool { return s == Scope{} || s == other }

// toShip returns the continuous backups that this node has to ship.
func (b *Backups) toShip() (list []*record, err error) {
	if replica.Leads(b.Log, ident.SystemShard) {
		all, err := b.records()
		if err != nil {
			return nil, err
		}
		list = slices.DeleteFunc(current(all), func(r *record) bool { return b.readOnly(r.Storage) })
	}
	b.ship.keepOnly(list)
	return list, nil
}

// tick begins a shipment for each series that is not at one, and returns the errors of the last.
func (b *Backups) tick(ctx context.Context) error {
	list, err := b.toShip()
	for _, r := range list {
		s := b.ship.get(ctx, r.ID)
		err = errors.Join(err, b.ship.status(r.ID).err)
		if !s.turn.tryTake() {
			continue
		}
		due := time.Now().After(s.retryAt) && b.ship.start(func() {
			defer s.turn.release()
			b.shipTo(s.life, s, false)
		})
		if !due {
			s.turn.release()
		}
	}
	return err
}

// Ship sends what has changed to all continuous backups, and returns when it has arrived.
func (b *Backups) Ship(ctx context.Context) error {
	list, err := b.toShip()
	if err != nil {
		return err
	}
	errs := make([]error, len(list))
	var wg sync.WaitGroup
	for i, r := range list {
		wg.Go(func() { errs[i] = b.shipNow(ctx, r.ID, false) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// shipNow makes a shipment, with force even if nothing has changed, and waits for it.
func (b *Backups) shipNow(ctx context.Context, id string, force bool) error {
	s := b.ship.get(ctx, id)
	if err := s.turn.take(ctx); err != nil {
		return fault.Wrap(fault.CodeOf(err), err, "the continuous backup %s is behind", id)
	}
	defer s.turn.release()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	b.shipTo(ctx, s, force)
	return b.ship.status(id).err
}

// Close ships the last changes, for as long as ctx allows, and ends all goroutines. An error means
// that a continuous backup lacks those changes until the server runs again.
func (b *Backups) Close(ctx context.Context) error {
	err := b.Ship(ctx)
	b.ship.mu.Lock()
	b.ship.closed = true
	for _, s := range b.ship.series {
		s.stop()
	}
	b.ship.mu.Unlock()
	b.ship.wg.Wait()
	return err
}

// changes returns a number that grows with each batch that changes rows.
func (b *Backups) changes() (sum uint64) {
	for _, s := range b.DB.Layout().All() {
		sum += b.Log.Changes(s)
	}
	return sum
}

// retryAfter is the pause after a failed shipment, since each new attempt lists the folder.
const retryAfter = 2 * time.Second

// shipTo makes a shipment if one is due, and keeps the outcome in the status and the record.
//
// REQUIRES: the caller has the series' turn.
func (b *Backups) shipTo(ctx context.Context, s *series, force bool) {
	began := b.Now()
	r, err := b.record(s.id)
	if fault.Is(err, fault.NotFound) || r.Dropping || s.life.Err() != nil {
		return
	}
	if err == nil {
		err = b.advance(ctx, s, r, force)
	}
	text := ""
	if err != nil {
		s.last, s.retryAt = nil, time.Now().Add(retryAfter)
		err = fault.Wrap(fault.CodeOf(err), err, "the continuous backup %s is behind", s.id)
		text = err.Error()
	}
	if (text == "") != (r.ShipError == "") && ctx.Err() == nil {
		err = errors.Join(err, b.change(ctx, s.id, func(r *record) { r.ShipError = text }))
	}
	if err == nil && ctx.Err() == nil {
		err = b.recordArrival(ctx, r)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state.err = err; err == nil {
		s.state.complete = began
	}
}

// recordArrival tells other nodes, and this one after a restart, how far a series reaches. On a
// full disk they learn it later.
func (b *Backups) recordArrival(ctx context.Context, r *record) error {
	if !b.ship.status(r.ID).stored.At.After(r.Arrived) {
		return nil
	}
	err := b.change(ctx, r.ID, func(r *record) { r.Arrived = b.lastArrival(r) })
	if fault.Is(err, fault.StorageFull) {
		return nil
	}
	return err
}

func (b *Backups) advance(ctx context.Context, s *series, r *record, force bool) error {
	changes := b.changes()
	if s.relist.Swap(false) || s.recorded != r.Tip.ID || r.failedSince(s.rootAt) {
		s.last = nil // another node has shipped, or the chain has failed its trial
	}
	if s.last != nil && !force {
		due, err := b.due(ctx, s, r, changes)
		if err != nil || !due {
			return err
		}
	}
	at, err := b.at(ctx, r.Storage, r.Folder, s.last == nil)
	if err != nil {
		return err
	}
	if s.last != nil { // the folder may have been swapped
		s.mu.Lock()
		tip := s.tip.name
		s.mu.Unlock()
		if _, err := at.Open(ctx, at.Folder+tip); fault.Is(err, fault.NotFound) {
			s.last = nil
		} else if err != nil {
			return err
		}
	}
	if s.last == nil {
		if err := b.resume(ctx, at, s, r); err != nil {
			return err
		}
	}
	outdated := false
	if s.last != nil {
		err = b.shipPack(ctx, at, s, r)
		outdated = err == nil && s.last.hasOldFormat()
	}
	if s.last == nil || outdated || fault.Is(err, fault.CursorTooOld) {
		b.Storages.Logger.Warn("a continuous backup can't continue its chain, and starts again with a "+
			"full copy", "backup", s.id, "after_upgrade", outdated)
		s.endMerge()
		if err = at.turn.take(ctx); err != nil {
			return err
		}
		defer at.turn.release()
		s.last = nil
		err = b.shipPack(ctx, at, s, r)
	}
	s.seen = changes
	return err
}

// due reports whether a series needs a shipment. It makes no request to the storage.
func (b *Backups) due(ctx context.Context, s *series, r *record, changes uint64) (bool, error) {
	if time.Since(s.shipped) >= heartbeat || s.mergeDue(b.opts.MergeInterval, 0) {
		return true, nil
	}
	if s.last.hasOldFormat() {
		return true, nil
	}
	// Only a look at other nodes' shards shows whether they have changed.
	if changes == s.seen && !slices.ContainsFunc(b.allShards(), b.isRemote) {
		return false, nil
	}
	// The last pack may have changes from after its own time, which only a later pack reaches.
	reached := slices.Repeat([]clock.Seq{slices.Min(s.last.To)}, len(s.last.To))
	t, err := b.probe(ctx, r.Scope, apply.Part{},
		func(*store.View) ([]clock.Seq, error) { return reached, nil })
	if fault.Is(err, fault.CursorTooOld) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	defer t.view.Release()
	s.seen = changes
	return t.hasChanges()
}

// resume finds the pack that a series continues from, and leaves s.last nil if there is none.
func (b *Backups) resume(ctx context.Context, at *place, s *series, r *record) error {
	s.endMerge()
	all, err := at.list(ctx)
	if err != nil {
		return err
	}
	if err := b.ours(at, all); fault.Is(err, fault.InUse) || isKeyError(err) {
		return fault.Wrap(fault.CodeOf(err), err, "it can't continue in its path, so start a new one "+
			"in an unused path (BACKUP ... PATH 'name' CONTINUOUS), and drop this one only when you "+
			"no longer need it, because DROP BACKUP deletes its files")
	} else if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(e *entry) bool { return !e.partOf(r.ID) })
	s.recorded = r.Tip.ID
	if len(all) == 0 {
		return nil
	}
	id := all[len(all)-1].id
	tip := all[slices.IndexFunc(all, func(e *entry) bool { return e.id == id })]
	if g := tip.gap; g != nil && g.err != nil && fault.CodeOf(g.err).Info().Retryable &&
		s.state.err == nil {
		return g.err // try once more before giving up on the chain
	}
	root := tip.first
	if id != cmp.Or(r.Tip.ID, r.ID) && id != cmp.Or(r.Stored.ID, r.ID) || tip.gap != nil ||
		root.header.sealed != (at.key != "") || r.failedSince(root.at) {
		return nil
	}
	last, err := at.openEntry(ctx, tip)
	if err == nil && tip.kind == Log {
		err = last.check()
	}
	if fault.Is(err, fault.Corruption) {
		return nil
	}
	if err != nil {
		return err
	}
	s.last, s.rootAt = &last.About, root.at
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tip, s.mergedAt = tip, time.Now()
	s.unmerged = unmerged(tip)
	s.state.stored = packRef{tip.id, tip.at}
	return nil
}

var errOtherShipper = fault.New(fault.NotLeader,
	"another node has taken over this continuous backup")

// shipPack adds a shipment to a series, or a full backup if s.last is nil.
func (b *Backups) shipPack(ctx context.Context, at *place, s *series, r *record) error {
	about := About{ID: b.Gen.ULID(), Kind: Log, Scope: r.Scope, Series: r.ID}
	if s.last == nil {
		about.Kind = Full
	}
	t, err := b.begin(ctx, at, about, s.last)
	if err != nil {
		return err
	}
	merging := false
	defer func() {
		if !merging {
			t.close()
		}
	}()
	err = b.changeIf(ctx, r.ID, func(r *record) error {
		if r.Tip.ID != s.recorded {
			return errOtherShipper
		}
		r.Arrived = b.lastArrival(r)
		if r.Tip = (packRef{t.ID, t.At}); s.last != nil {
			r.Stored, t.delta.unsaved = packRef{s.last.ID, s.last.At}, r.Unsaved
		}
		return nil
	})
	switch {
	case err == nil:
		s.recorded = t.ID
	case !fault.Is(err, fault.StorageFull):
		return err
	} // A full disk must not stop shipping. Without its tip the series starts anew after a restart.
	if _, err := t.store(); err != nil {
		return err
	}
	last := t.About
	s.last, s.shipped = &last, time.Now()
	s.mu.Lock()
	s.tip, s.state.stored = entryOf(&last), packRef{t.ID, t.At}
	if t.Kind == Full {
		s.unmerged, s.mergedAt, s.rootAt = nil, time.Now(), t.At
	} else {
		s.unmerged = append(s.unmerged, s.tip)
	}
	s.mu.Unlock()
	if t.Kind == Full {
		warning, err := b.noteUnshared(ctx, t, r.ID)
		if warning != "" {
			b.Storages.Logger.Warn("a continuous backup has moved to this node"+warning, "backup", r.ID)
		}
		return err
	}
	merging = s.mergeDue(b.opts.MergeInterval, 1) && b.startMerge(s, t)
	return nil
}
