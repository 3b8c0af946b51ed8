package quota

import "github.com/kalamdb/kalamdb-go/commons/fault"

// Reservation is room for one write. The zero value reserves nothing.
type Reservation struct {
	account *account
	change  Amount
	counts  int          // of the account when the room was reserved
	next    *Reservation // for the same write in another account, or nil
	chosen  chosenPayer
}

// Commit records that the write was applied.
func (r Reservation) Commit() { r.settle(true, false) }

// Cancel records that the write was not applied.
func (r Reservation) Cancel() { r.settle(false, false) }

// CommitAtMost records that the write may have been applied, or has added less than was reserved.
func (r Reservation) CommitAtMost() { r.settle(true, true) }

// Settle records the outcome of a write from its error.
func (r Reservation) Settle(err error) {
	switch fault.CodeOf(err) {
	case "":
		r.Commit()
	case fault.QuotaExceeded, fault.TransactionConflict, fault.DuplicateKey, fault.PermissionDenied,
		fault.PreconditionFailed, fault.StorageFull:
		r.Cancel()
	default: // after a timeout, for example, the log may still apply the write
		r.CommitAtMost()
	}
}

func (r Reservation) settle(applied, inflated bool) {
	if r.next != nil {
		r.next.settle(applied, inflated)
	}
	if applied {
		defer r.chosen.recountIfChanged()
	}
	var change Amount
	if inflated {
		change = r.change.growth()
	} else if applied {
		change = r.change
	}
	a := r.account
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reserved = a.reserved.Plus(r.change.growth().negated())
	if change != (Amount{}) && (a.running != nil || a.counts != r.counts) {
		// A count overlapped the write and may already include it. Adding growth twice is safe,
		// subtracting twice is not.
		change, inflated = change.growth(), true
		if a.running != nil {
			a.running.grown = a.running.grown.Plus(change)
		}
	}
	a.used, a.inflated = a.used.Plus(change), a.inflated || inflated
}
