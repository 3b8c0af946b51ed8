package quota

import "github.com/kalamdb/kalamdb-go/commons/ident"

// No usage is stored, so none is transferred when a group gets another payer. The group's document
// names the payer, and both accounts are counted again. A crash or a repeated statement therefore
// can't charge anything twice. Nodes without the group's shard notice the change within MaxAge.

// PayerChanged notes that a group's usage has moved to or from its creator, so that the next write
// of each counts first. Unlike Reset, it costs other payers nothing. It does not block.
func (l *Ledger) PayerChanged(group, creator ident.UserID) {
	if l == nil {
		return
	}
	l.payerChanges.Add(1)
	l.requireCount(group)
	l.requireCount(creator)
}

func (l *Ledger) requireCount(payer ident.UserID) {
	if a, ok := l.accounts.Peek(payer); ok {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.payerChanges++
	}
}

// chosenPayer records who was charged for a reservation.
type chosenPayer struct {
	ledger       *Ledger // nil for an empty reservation
	owner, payer ident.UserID
	payerChanges uint64 // of the ledger, before the payer was looked up
}

// recountIfChanged is called after a write. If the owner got another payer meanwhile, the write was
// charged to the previous one, and the new one's count may have missed it.
func (c chosenPayer) recountIfChanged() {
	if c.ledger == nil || c.ledger.payerChanges.Load() == c.payerChanges {
		return
	}
	// If the payer can't be read, the owner's next write reports that.
	if payer, err := c.ledger.Payer(c.owner); err != nil || payer != c.payer {
		c.ledger.requireCount(c.payer)
		c.ledger.requireCount(payer)
	}
}
