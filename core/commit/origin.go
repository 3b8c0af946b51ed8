package commit

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// setOrigins copies the statement's Origin to each of its writes.
func (st *Statement) setOrigins() {
	if st.Origin == nil {
		return
	}
	for one := range st.Planned.Writes.All() {
		one.Origin = st.Origin
		// A procedure that writes to the rows of others must not reveal its caller.
		one.Anonymous = st.Origin.Kind == row.ByDefiner && one.User != st.Owner &&
			one.User != st.Origin.Author
	}
}

var anonymous = &row.Origin{Kind: row.ByDefiner}

// storedOrigin returns the author and label to store with a write, or nil if
// the table has no history.
func storedOrigin(one *writeset.Write) *row.Origin {
	switch {
	case one.Table.History == 0:
		return nil
	case one.Anonymous:
		return anonymous
	}
	return one.Origin
}

// checkSameLabel fails if a transaction writes a row again under another label. The two writes
// would merge into one change, so an UNDO of either label would revert both or neither.
func (tx *Transaction) checkSameLabel(st *Statement) error {
	for one := range st.Planned.Writes.All() {
		first := tx.set.Lookup(one.Table.ID, one.User, one.PK)
		if first == nil || first.Op == 0 {
			continue
		}
		a, b := labelOf(first), labelOf(one)
		if a != b && (one.Table.History > 0 || a.Label != "" && b.Label != "") {
			return fault.New(fault.Unsupported, "the transaction has changed the same row of table "+
				"%s under another label, or without one; use one label and one user for the whole "+
				"transaction", one.Table.FullName())
		}
	}
	return nil
}

// labelOf returns the label of a write with its author, or the zero value if it has no label.
func labelOf(one *writeset.Write) row.Origin {
	if one.Origin == nil || one.Origin.Label == "" {
		return row.Origin{}
	}
	return row.Origin{Author: one.Origin.Author, Label: one.Origin.Label}
}
