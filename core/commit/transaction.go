package commit

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/records/keysize"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Transaction has the writes of an open transaction, and the rows that it has locked. Each
// carries the seq that its row had in the one view which is read, so a commit is refused when
// another was faster: snapshot isolation, in which write skew is possible. Rows read by
// SELECT ... FOR UPDATE are checked like written ones.
//
// Its methods are called one after another, but for Size.
type Transaction struct {
	most      Size
	set       writeset.Set
	locks     map[lockKey]command.Write
	lockBytes int // of the long keys in locks
	// conditions are what has to hold in shards that are written to, and notes that go there.
	conditions map[ident.ShardID]map[lockKey]command.Write
	// reads are validated by the commit. A savepoint does not undo them.
	reads  readset.Set
	owners ownerSeqs // likewise

	savepoints int          // not released yet
	undo       []func()     // restores the locks and conditions, while there are savepoints
	rows       atomic.Int64 // of set and locks
	bytes      atomic.Int64

	cause        cause // see noteCause
	payersDiffer bool
	writerNoted  bool
	labelled     bool // some of the writes may have a label

	outcome txOutcome  // of its writes so far
	kept    int        // bytes of rows in outcome
	replay  *txOutcome // not nil while a repeated request is answered
}

// Size is how much a transaction writes.
type Size struct{ Rows, Bytes int }

type lockKey struct {
	table ident.TableID
	user  ident.UserID
	pk    string
}

// txOutcome is what a repeated transaction is answered with.
type txOutcome struct {
	origin // comes first, which WriterAt relies on

	Affected  []int64           `json:"affected"`             // of its writes, in order
	Returned  map[int]*returned `json:"returned,omitempty"`   // by position in Affected
	InsertIDs map[int]*int64    `json:"insert_ids,omitempty"` // likewise
	Warnings  map[int][]string  `json:"warnings,omitempty"`   // likewise, up to maxWarned
	Seq       string            `json:"seq"`

	told int // writes that were answered again
}

// Begin returns a transaction that may write so much.
func Begin(most Size) *Transaction {
	return &Transaction{most: most, locks: make(map[lockKey]command.Write), owners: make(ownerSeqs)}
}

// Size returns how much the transaction writes by now.
func (tx *Transaction) Size() Size { return Size{int(tx.rows.Load()), int(tx.bytes.Load())} }

// Pending is result.Env.Pending.
func (tx *Transaction) Pending() *writeset.Set { return &tx.set }

// Lock is result.Env.Lock.
func (tx *Transaction) Lock(t *ddl.Table, owner ident.UserID, pk []byte, seq clock.Seq) {
	k := lockKey{t.ID, owner, string(pk)}
	if _, ok := tx.locks[k]; ok || seq == 0 {
		return // a row of the transaction's own has no seq to check
	}
	tx.locks[k] = command.Write{
		Table: t.ID, Schema: t.Version, User: owner, Expect: seq, PK: []byte(k.pk),
	}
	size := 0
	if len(pk) > keysize.Short {
		size = len(pk)
	}
	tx.lockBytes += size
	tx.rows.Add(1)
	tx.bytes.Add(int64(size))
	if tx.savepoints > 0 {
		tx.undo = append(tx.undo, func() {
			delete(tx.locks, k)
			tx.lockBytes -= size
		})
	}
}

// Repeat has the transaction answer what an earlier copy of it has, and write nothing.
func (tx *Transaction) Repeat(first *Earlier) error {
	var o txOutcome
	if err := json.Unmarshal(first.result, &o); err != nil {
		return fault.Wrap(fault.Corruption, err, "read the recorded outcome of a transaction")
	}
	o.Seq = first.Seq()
	tx.replay = &o
	return nil
}

// Again returns what the next write was answered with in an earlier copy of the transaction.
// There is none unless repeats.
func (tx *Transaction) Again() (a Answer, repeats bool, err error) {
	first := tx.replay
	if first == nil {
		return a, false, nil
	}
	n := first.told
	if n == len(first.Affected) {
		return a, true, fault.New(fault.InvalidParameter,
			"this request_id was used for another transaction; use a new id for each request")
	}
	first.told++
	o := outcome{
		Affected: first.Affected[n], Returned: first.Returned[n], InsertID: first.InsertIDs[n],
		Warnings: first.Warnings[n],
	}
	a, err = o.answer(0)
	return a, true, err
}

// Add has the writes of a statement join those of a transaction. For a repeatable request their
// answer is remembered.
func (w *Writer) Add(ctx context.Context, tx *Transaction, st *Statement, repeatable bool) (
	Answer, error,
) {
	if _, err := w.authorize(ctx, st, &tx.set); err != nil {
		return Answer{}, err
	}
	st.attribute()
	if err := cmp.Or(tx.checkSameRules(st), tx.checkSameLabel(st)); err != nil {
		return Answer{}, err
	}
	if err := w.checkSameKeys(tx, st); err != nil {
		return Answer{}, err
	}
	if err := w.membership(st, tx.keep); err != nil {
		return Answer{}, err
	}
	if err := w.addFiles(ctx, tx, st); err != nil {
		return Answer{}, err
	}
	if err := w.AddReads(ctx, tx, st.View, st.Reads); err != nil {
		return Answer{}, err
	}
	planned := st.Planned
	if planned.Writes != nil {
		rows := tx.set.Len() + planned.Writes.Len() + len(tx.locks)
		bytes := tx.set.Bytes() + planned.Writes.Bytes()
		if rows > tx.most.Rows || bytes > tx.most.Bytes {
			return Answer{}, fault.New(fault.PayloadTooLarge,
				"the transaction would have %d rows and %d bytes, but the limits are %d rows and "+
					"%d bytes (limits.transaction_rows, limits.transaction_size); split it into "+
					"smaller transactions",
				rows, bytes, tx.most.Rows, tx.most.Bytes)
		}
		for one := range planned.Writes.All() {
			if err := w.noteOwner(tx.owners, st.View, one); err != nil {
				return Answer{}, err
			}
		}
		w.noteCause(tx, st)
		tx.labelled = tx.labelled || st.Origin != nil && st.Origin.Label != ""
		tx.set.Merge(planned.Writes)
		tx.rows.Store(int64(tx.set.Len() + len(tx.locks)))
		tx.bytes.Store(int64(tx.set.Bytes() + tx.lockBytes))
	}
	if err := tx.remember(planned, repeatable); err != nil {
		return Answer{}, err
	}
	return answerOf(planned, 0, 0), tx.rememberInsertID(st)
}

// checkSameRules refuses to change a pending row again after its table was locked, or its rules
// may have changed. The merged write would have the new schema version, so the commit would no
// longer notice that the first write was missed by a fill, or was checked under the old rules.
func (tx *Transaction) checkSameRules(st *Statement) error {
	for one := range st.Planned.Writes.All() {
		first := tx.set.Lookup(one.Table.ID, one.User, one.PK)
		if first == nil || first.Table.Version == one.Table.Version {
			continue
		}
		if one.Table.Rules != nil || one.Table.Owners != ddl.BothOwners ||
			!first.Table.LockedAt.Equal(one.Table.LockedAt) {
			return fault.New(fault.TransactionConflict, "table %s or its rules were changed after "+
				"the transaction wrote to it; roll back and run it again", one.Table.FullName())
		}
	}
	return nil
}

// remember notes the outcome of a write for a repeated request. Rows of
// RETURNING are kept as long as they are few.
func (tx *Transaction) remember(planned *result.Result, repeatable bool) error {
	o := &tx.outcome
	o.Affected = append(o.Affected, planned.Affected)
	if repeatable && planned.Undo.Warnings != nil && len(o.Warnings) < maxWarned {
		if o.Warnings == nil {
			o.Warnings = make(map[int][]string)
		}
		o.Warnings[len(o.Affected)-1] = planned.Undo.Warnings
	}
	if !repeatable || planned.Returned == nil {
		return nil
	}
	rows, err := recordRows(planned, 0, maxReturned-tx.kept)
	if err != nil {
		return err
	}
	if o.Returned == nil {
		o.Returned = make(map[int]*returned)
	}
	o.Returned[len(o.Affected)-1] = rows
	b, err := json.Marshal(rows)
	tx.kept += len(b)
	return err
}

// maxReturned bounds the rows of RETURNING that are recorded of a transaction,
// in bytes, so that they fit into its outcome.
const maxReturned = command.MaxResult / 2

// maxWarned bounds the statements of a transaction whose warnings are recorded.
const maxWarned = 8

// Commit writes what the transaction has planned on v, as one command for each shard, all or
// none. It returns "shard:seq" of each, with commas between; "" when there was nothing to write.
func (w *Writer) Commit(ctx context.Context, v *store.View, tx *Transaction, request *Request) (
	seqs string, err error,
) {
	if tx.replay != nil {
		return tx.replay.Seq, nil
	}
	cs, err := w.commands(v, tx)
	if err != nil || len(cs) == 0 {
		return "", err
	}
	if tx.labelled {
		if err := w.noteLabels(ctx, v, tx.set.Writes(), cs...); err != nil {
			return "", err
		}
	}
	if err := tx.record(cs, request); err != nil {
		return "", err
	}
	written := len(cs)
	w.markReads(cs, tx.reads.All())
	cs = w.withReads(cs, &tx.reads)
	proposed, err := w.withAppends(v, tx, cs)
	if err != nil {
		return "", err
	}
	held := heldReads{locks: &w.turns.readLocks}
	defer held.release()
	if _, err := held.take(ctx, tx.reads.All(), nil); err != nil {
		return "", err
	}
	var charged *charges
	if w.Quotas.Rows != nil || w.Quotas.Files != nil { // Writes copies the list
		if charged, err = w.charge(ctx, v, tx.set.Writes()); err != nil {
			return "", err
		}
	}
	began := time.Now()
	outs, err := replica.ProposeAll(ctx, w.log(v), proposed)
	w.took.Observe(time.Since(began))
	if err == nil && slices.ContainsFunc(outs, func(o apply.Outcome) bool { return o.Reread }) {
		outs, err = w.commitThawed(ctx, v, cs)
	}
	charged.settle(err, outs...)
	if err != nil {
		return "", err
	}
	if outs[0].Repeat {
		first := earlier(cs[0].Shard, outs[0])
		return first.Seq(), errorOf(first.result)
	}
	list := make([]string, len(outs))
	for i, out := range outs {
		switch {
		case out.Violated != nil:
			return "", w.refusal(out)
		case out.Stale:
			w.conflicts.Add(1)
			return "", fault.New(fault.TransactionConflict,
				"a table that the transaction uses was altered meanwhile; nothing was written, "+
					"so run the transaction again")
		case fault.Is(out.Err, fault.TransactionConflict) && failedRead(cs[i], out) != nil:
			w.conflicts.Add(1)
			return "", out.Err
		case fault.Is(out.Err, fault.DuplicateKey), fault.Is(out.Err, fault.TransactionConflict):
			w.conflicts.Add(1)
			return "", fault.New(fault.TransactionConflict,
				"a concurrent write changed a row that the transaction uses; nothing was "+
					"written, so run the transaction again")
		case out.Err != nil:
			return "", out.Err
		}
		list[i] = cs[i].Shard.String() + ":" + out.Seq.String()
	}
	return strings.Join(list[:written], ","), nil
}

// record adds the request, which may be nil, to the first command. If the transaction has a cause,
// every command gets a record, since flows look for it in the shard of the change.
func (tx *Transaction) record(cs []*command.Command, request *Request) error {
	for _, c := range cs {
		if request = request.withCause(tx.cause); request == nil {
			return nil
		}
		o := tx.outcome
		o.origin = request.origin(c)
		recorded, err := json.Marshal(o)
		if err != nil {
			return fault.Wrap(fault.Internal, err, "record the outcome of a transaction")
		}
		c.Request, request = request.with(recorded), request.forNextShard()
	}
	return nil
}

// commitThawed commits a transaction of which rows have become cold since it
// began: they are in its view still, and have the seqs that it expects.
func (w *Writer) commitThawed(ctx context.Context, v *store.View, cs []*command.Command) (
	[]apply.Outcome, error,
) {
	again := make([]*command.Command, len(cs))
	for i, c := range cs {
		next := *c // the one that was proposed is not to be changed
		next.Writes = slices.Clone(c.Writes)
		for j := range next.Writes {
			if err := w.thaw(ctx, v, &next, &next.Writes[j]); err != nil {
				return nil, err
			}
		}
		again[i] = &next
	}
	return replica.ProposeAll(ctx, w.log(v), again)
}

// thaw gives a write the row that it changes.
func (w *Writer) thaw(
	ctx context.Context, v *store.View, c *command.Command, one *command.Write,
) error {
	if one.Old != nil || one.Op != row.Update && one.Op != row.Delete {
		return nil
	}
	t, ok := w.Catalog.Snapshot().TableByID(one.Table)
	if !ok {
		return nil // the write will be refused
	}
	part, ok := v.Partition(t.Partition(c.Shard))
	if !ok {
		return nil
	}
	rec, found, err := table.Table{Part: part, Cold: w.cold(v)}.Get(ctx, v, one.User, one.PK)
	if err == nil && found {
		one.Old = &rec
	}
	return err
}

// commands returns the transaction's writes and checks, a command a shard.
func (w *Writer) commands(v *store.View, tx *Transaction) ([]*command.Command, error) {
	byShard := make(map[ident.ShardID]*command.Command)
	now := w.Clock.Now()
	at := func(s ident.ShardID) *command.Command {
		if byShard[s] == nil {
			byShard[s] = &command.Command{Shard: s, Clock: now}
		}
		return byShard[s]
	}
	layout := w.DB.Layout()
	writes := tx.set.Writes()
	for i := range writes {
		one := &writes[i]
		delete(tx.locks, lockKey{one.Table.ID, one.User, string(one.PK)}) // checked by the write
		c := at(one.Table.ShardIn(layout, one.User))
		c.Writes = append(c.Writes, command.Write{
			Table: one.Table.ID, Schema: one.Table.Version, Codec: one.Table.Codec, Op: one.Op,
			User: one.User, Expect: one.Expect, PK: one.PK, Payload: one.Payload, Old: one.Old,
			Origin: storedOrigin(one),
		})
		if err := w.indexWrite(v, one, &c.Writes[len(c.Writes)-1]); err != nil {
			return nil, err
		}
	}
	if len(writes) == 0 {
		return nil, nil // what was read was true in the view; there is nothing to order it with
	}
	for _, l := range tx.locks {
		shard := layout.Shared()
		if l.User != "" {
			shard = layout.Of(l.User)
		}
		c := at(shard)
		c.Writes = append(c.Writes, l)
	}
	for shard, conditions := range tx.conditions {
		for _, condition := range conditions {
			c := at(shard)
			c.Writes = append(c.Writes, condition)
		}
	}
	cs := make([]*command.Command, 0, len(byShard))
	for _, c := range byShard {
		slices.SortStableFunc(c.Writes, checksFirst)
		c.Writes = append(c.Writes, w.keyWrites(writes, c.Shard)...)
		cs = append(cs, c)
	}
	requireOwners(tx.owners, layout, cs...)
	slices.SortFunc(cs, func(a, b *command.Command) int { return cmp.Compare(a.Shard, b.Shard) })
	return cs, nil
}

// checksFirst orders the rows that are only checked before those that are
// written.
func checksFirst(a, b command.Write) int {
	return cmp.Compare(min(a.Op, row.Insert), min(b.Op, row.Insert))
}
