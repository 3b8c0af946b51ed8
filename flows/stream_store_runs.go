package flows

import (
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

const (
	keepAfter = 20 * time.Millisecond // how long a settled run waits for others to be written with
	keepBytes = 4 << 20               // of the documents in one command, beside the last one
)

// keep writes the runs that have settled, if they are many or have waited long enough.
func (t *stream) keep() error {
	t.mu.Lock()
	t.closeCancelledTurns()
	batch := t.settled[:min(len(t.settled), pageRuns)] // no worker has them any more
	early := len(batch) < pageRuns && time.Now().Before(t.keepAt)
	t.mu.Unlock()
	if len(batch) == 0 || early {
		return nil
	}
	stored, err := t.storeRuns(batch)
	if err != nil {
		return err
	}
	batch = batch[:stored]
	for _, r := range batch {
		t.countOutcome(r)
		if r.Parent != "" && r.State.Ended() {
			t.hurryRun(r.Parent)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range batch {
		t.forget(r)
	}
	t.settled = append([]*run(nil), t.settled[len(batch):]...)
	t.kick() // there is room again
	return nil
}

// storeRuns writes the first n runs of a batch in one command, at least one of them.
func (t *stream) storeRuns(batch []*run) (n int, err error) {
	var writes []writeset.Write
	for size := 0; n < len(batch) && size <= keepBytes; n++ {
		of, err := t.writesOf(batch[n])
		if err != nil {
			return 0, err
		}
		for _, w := range of {
			writes, size = append(writes, w), size+len(w.Payload)
			t.unpaid.Add(int64(len(w.Payload) / bytesPerRequest))
		}
	}
	if len(writes) > 0 {
		_, err = t.writeRuns(writes, batch[:n]...)
	}
	switch {
	case errors.Is(err, errRedo):
		return t.storeRuns(batch)
	case !fault.Is(err, fault.PayloadTooLarge) || n == 1 && batch[0].shrunk:
		return n, err
	case n == 1:
		t.mu.Lock()
		t.dropLargeValues(batch[0])
		t.mu.Unlock()
	}
	return t.storeRuns(batch[:max(n/2, 1)])
}

// writesOf returns the writes that store what has become of a settled run.
func (t *stream) writesOf(r *run) (writes []writeset.Write, err error) {
	gone, err := t.erased(&r.Event)
	if err != nil {
		return nil, err
	}
	gone = gone || r.removed
	t.mu.Lock()
	r.discarded = gone
	t.mu.Unlock()
	doc := t.document(r)
	if !gone && r.Tool != nil && r.State.Ended() {
		page, err := doc.toolPage()
		if err != nil {
			return nil, err
		}
		writes, doc.parentEnded = append(writes, page), true
	}
	if r.State.Ended() {
		t.dropTexts(doc)
	}
	if !gone && !r.State.Final() {
		w, err := catalog.KeptOpenRuns.Put(r.ID, doc, r.kept)
		return append(writes, w), err
	}
	v := t.DB.View()
	defer v.Release()
	if gone { // nothing is to be left of it
		seq, err := catalog.KeptOpenRuns.On(t.id).Seq(t.DB, v, r.ID)
		if seq > 0 {
			writes = append(writes, catalog.KeptOpenRuns.Delete(r.ID, seq))
		}
		return writes, err
	}
	if r.kept > 0 {
		writes = append(writes, catalog.KeptOpenRuns.Delete(r.ID, r.kept))
	}
	earlier, err := catalog.KeptRuns.On(t.id).Seq(t.DB, v, r.FinalName())
	if err != nil {
		return nil, err
	}
	doc.dropFinishedValues()
	w, err := catalog.KeptRuns.Put(r.FinalName(), doc, earlier)
	return append(writes, w), err
}

// document returns a copy of a run as it is to be stored.
func (t *stream) document(r *run) *run {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.redacted(r)
}

// record writes what a run has done so far, so that none of it is done again. It is called by the
// run's worker. The writes in also are made in the same commit.
func (t *stream) record(r *run, also ...writeset.Write) error {
	if err := t.checkErased(r); err != nil {
		return err
	}
	w, err := catalog.KeptOpenRuns.Put(r.ID, t.document(r), r.kept)
	if err != nil {
		return err
	}
	t.unpaid.Add(int64(len(w.Payload) / bytesPerRequest))
	writes := also
	if r.usedPage != nil {
		writes = append(writes, *r.usedPage)
	}
	seq, err := t.writeRuns(append(writes, w), r) // seq is that of the last write
	if errors.Is(err, errRedo) {
		return t.record(r, also...)
	}
	if fault.Is(err, fault.PayloadTooLarge) {
		return errTooLarge(r.Size())
	}
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r.kept, r.unsavedRead, r.usedPage = seq, false, nil
	return nil
}

// checkErased ends a run that is about somebody who was erased.
func (s *Service) checkErased(r *run) error {
	gone, err := s.erased(&r.Event)
	if gone || r.removed {
		return errStuck("the owner of the row was erased")
	}
	return err
}

// erased reports whether an event is about somebody who was erased, or who was dropped and can't
// be restored any more, as is true of any dropped group.
func (s *Service) erased(e *event) (bool, error) {
	if e.Owner == "" {
		return false, nil
	}
	if _, ofGroup := e.Owner.Group(); ofGroup {
		return s.ofDroppedGroup(e)
	}
	u, _, err := s.Accounts.Account(e.Owner)
	if err != nil || u != nil && (u.Erasure != "" || u.Erasing != nil || e.Seq <= u.Reused) {
		return err == nil, err
	}
	upTo, err := s.ErasedUpTo(e.Owner)
	return err == nil && e.Seq <= upTo, err
}
