package commit

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// Flows and embedding columns need the user who made a change. The row's owner may be
// someone else: a group, or a user to whose rows a SECURITY DEFINER procedure writes. So the
// request record names that user. This is done only for rows that may lead to a model call,
// and a write without a request id then gets a record too. See docs/adr/0124-who-pays.md.

// cause names the users behind a request's changes. The tools of an AI model that a change triggers
// run with the rights of Writer. Payer is only charged for model calls, so it may also stand for
// anonymous visitors, or be the user at the start of a chain of flows.
type cause struct {
	Writer ident.UserID `json:"writer,omitempty"`
	Payer  ident.UserID `json:"payer,omitempty"`
}

// NoPayer is the payer of a change that no user has caused. No account can have this id.
const NoPayer ident.UserID = "system"

// PayerAt returns the user who pays for the model calls that a shard's change at seq triggers,
// or NoPayer. It returns "" if no payer was recorded, or if the request record has expired.
func PayerAt(v *store.View, shard store.Partition, seq clock.Seq) (ident.UserID, error) {
	o, err := recordedOrigin(v, shard, seq)
	return cmp.Or(o.Payer, o.Writer), err // release 0.4 records only the writer
}

// WriterAt returns the user who made a shard's change at seq. It returns "" if no user
// did, if no flow needed the writer at the time, or if the request record has expired.
func WriterAt(v *store.View, shard store.Partition, seq clock.Seq) (ident.UserID, error) {
	o, err := recordedOrigin(v, shard, seq)
	return o.Writer, err
}

// anyNeeds reports whether needs, which may be nil, is true for the table and owner of any write.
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

// causeOf returns a statement's writer and payer, each only if a written table needs it recorded.
func (w *Writer) causeOf(st *Statement) (c cause) {
	if st.Writer != "" && anyNeeds(st.Planned.Writes, w.NeedsWriter) {
		c.Writer = st.Writer
	}
	if st.Payer != "" && anyNeeds(st.Planned.Writes, w.NeedsPayer) {
		c.Payer = st.Payer
	}
	return c
}

// withCause returns a copy of r that records c, or r if c is empty. A nil r gets a random id.
func (r *Request) withCause(c cause) *Request {
	user := cmp.Or(c.Writer, c.Payer)
	switch {
	case user == "":
		return r
	case r == nil: // start the new id with the user, so that erasing the user finds the record
		return &Request{id: string(user) + "\x00\x00\x00" + rand.Text(), cause: c}
	}
	named := *r
	named.cause = c
	return &named
}

// noteCause merges a statement's writer and payer into tx.cause. If the statements have different
// writers, none is recorded. If they have different payers, the writer pays, or else NoPayer.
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

// flowOrigin is the part of a request record that flows read to learn what caused a change.
// It is written in the same batch as the change, so every replica has it, even after a crash.
type flowOrigin struct {
	Depth   int `json:"depth,omitempty"`
	Changes int `json:"changes,omitempty"` // rows changed; their seqs end at the record's seq

	cause
}

func (r *Request) flowOrigin(c *command.Command) flowOrigin {
	if r.Depth == 0 && r.cause == (cause{}) {
		return flowOrigin{}
	}
	return flowOrigin{r.Depth, countChanges(c.Writes), r.cause}
}

// forNextShard returns a request with a new id and the same depth, for a transaction's
// command on another shard. It returns nil if the depth is 0, which needs no record.
func (r *Request) forNextShard() *Request {
	if r.Depth == 0 {
		return nil
	}
	caller, _, _ := strings.Cut(r.id, "\x00") // the id's user, by which an erasure finds the record
	return &Request{id: caller + "\x00\x00\x00" + rand.Text(), Depth: r.Depth}
}

// DepthAt returns the length of the chain of flows that led to a shard's change at seq: 0 for a
// client's change or an expired request record, and below AliasDepth for an imported row.
func DepthAt(v *store.View, shard store.Partition, seq clock.Seq) (int, error) {
	o, err := recordedOrigin(v, shard, seq)
	if o.Depth == AliasDepth {
		return 0, err
	}
	return o.Depth, err
}

// AliasDepth is the Request.Depth that marks the server's replacing of a row's author by an alias.
const AliasDepth = -1

// ReplacedAuthor reports whether the change at seq replaced an author by an
// alias. It returns false once the request record has expired.
func ReplacedAuthor(v *store.View, shard store.Partition, seq clock.Seq) (bool, error) {
	o, err := recordedOrigin(v, shard, seq)
	return o.Depth == AliasDepth, err
}

func recordedOrigin(v *store.View, shard store.Partition, seq clock.Seq) (flowOrigin, error) {
	last, result, err := apply.RequestFrom(v, shard, seq)
	if err != nil || !bytes.HasPrefix(result, []byte(`{"depth":`)) &&
		!bytes.HasPrefix(result, []byte(`{"changes":`)) {
		return flowOrigin{}, err
	}
	var o flowOrigin
	if err := json.Unmarshal(result, &o); err != nil {
		return flowOrigin{}, fault.Wrap(fault.Corruption, err, "read the recorded result of a request")
	}
	if seq <= last-clock.Seq(o.Changes) {
		return flowOrigin{}, nil
	}
	return o, nil
}
