package commit

import (
	"cmp"
	"crypto/rand"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// Flows and embedding columns need to know who made a change. The row can't say: its owner may be a
// group, and a definer's procedure writes to other users' rows. So the record of the request names
// that user, beside the depth. This is done only for the rows that may lead to a model call, and a
// write without a request id then gets a record too. See docs/adr/0124-who-pays.md.

// cause is who has made the changes of a request. The writer lends their rights to tools. The payer
// lends none, and so may also be the visitors, or the user at the start of a chain of flows.
type cause struct {
	Writer ident.UserID `json:"writer,omitempty"`
	Payer  ident.UserID `json:"payer,omitempty"`
}

// NoPayer is the payer of a change that no user has caused. No account can have this id.
const NoPayer ident.UserID = "system"

// PayerAt returns who caused the change that a shard has at seq, or NoPayer. It returns "" if that
// was not recorded, or if the request is no longer remembered.
func PayerAt(v *store.View, shard store.Partition, seq clock.Seq) (ident.UserID, error) {
	o, err := recordedOrigin(v, shard, seq)
	return cmp.Or(o.Payer, o.Writer), err // release 0.4 records only the writer
}

// WriterAt returns the user who made the change that a shard has at seq. It returns "" if no user
// did, if no flow needed to know at the time, or if the request is no longer remembered.
func WriterAt(v *store.View, shard store.Partition, seq clock.Seq) (ident.UserID, error) {
	o, err := recordedOrigin(v, shard, seq)
	return o.Writer, err
}

// anyNeeds reports whether needs, which may be nil, is true for the rows of any of the writes.
func anyNeeds(writes *writeset.Set, needs func(*ddl.Table, ident.UserID) bool) bool {
	if needs == nil {
		return false
	}
	var last *writeset.Write
	for one := range writes.All() {
		if (last == nil || last.Table != one.Table || last.User != one.User) &&
			needs(one.Table, one.User) {
			return true
		}
		last = one
	}
	return false
}

// causeOf returns the part of a statement's cause that has to be recorded.
func (w *Writer) causeOf(st *Statement) (c cause) {
	if st.Writer != "" && anyNeeds(st.Planned.Writes, w.NeedsWriter) {
		c.Writer = st.Writer
	}
	if st.Payer != "" && anyNeeds(st.Planned.Writes, w.NeedsPayer) {
		c.Payer = st.Payer
	}
	return c
}

// withCause returns a request whose record has a cause, unless that is empty. r may be nil.
func (r *Request) withCause(c cause) *Request {
	user := cmp.Or(c.Writer, c.Payer)
	switch {
	case user == "":
		return r
	case r == nil: // the id begins with the user, so that an erasure finds it
		return &Request{id: string(user) + "\x00\x00\x00" + rand.Text(), cause: c}
	}
	named := *r
	named.cause = c
	return &named
}

// noteCause adds a statement's cause to a transaction's. If the writers differ, it has none. If the
// payers differ, its writer pays, or else nobody.
func (w *Writer) noteCause(tx *Transaction, st *Statement) {
	if writer := st.Writer; anyNeeds(st.Planned.Writes, w.NeedsWriter) {
		if tx.writerNoted && tx.cause.Writer != writer {
			writer = ""
		}
		tx.cause.Writer, tx.writerNoted = writer, true
	}
	if anyNeeds(st.Planned.Writes, w.NeedsPayer) {
		tx.payersDiffer = tx.payersDiffer || tx.cause.Payer != "" && tx.cause.Payer != st.Payer
		if tx.cause.Payer = st.Payer; tx.payersDiffer {
			tx.cause.Payer = cmp.Or(tx.cause.Writer, NoPayer)
		}
	}
}
