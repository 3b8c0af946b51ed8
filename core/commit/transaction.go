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

// Transaction buffers the writes and row locks of an open transaction. Each has the
// seq that its row had in the transaction's snapshot, and the commit is refused if
// the row has changed since. This is snapshot isolation, which allows write skew.
// Rows that were read by SELECT ... FOR UPDATE are checked like written ones.
//
// Only Size is safe for concurrent use.
type Transaction struct {
	limit     Size
	set       writeset.Set
	locks     map[lockKey]command.Write
	lockBytes int // total size of the keys in locks that exceed keysize.Short
	// extraWrites are the conditions and system table writes to commit with the rows, by shard.
	extraWrites map[ident.ShardID]map[lockKey]command.Write
	// The commit fails if reads have changed or owners were removed. Savepoint rollbacks keep both.
	reads  readset.Set
	owners ownerSeqs

	savepoints int          // number of savepoints that are not released yet
	undo       []func()     // reverts locks and extraWrites on a rollback to a savepoint
	rows       atomic.Int64 // number of entries in set and locks
	bytes      atomic.Int64

	cause        cause // the users recorded as having made, and paying for, the writes
	payersDiffer bool
	writerNoted  bool
	labelled     bool // a write may carry a label, the name that UNDO CHANGES takes

	results    savedTxResult  // the statements' results so far, saved to answer a retry
	savedBytes int            // size of the RETURNING rows and insert ids in results
	replay     *savedTxResult // the earlier attempt's results if this is a retry, or else nil
}

// Size is an amount of data in a transaction.
type Size struct{ Rows, Bytes int }

type lockKey struct {
	table ident.TableID
	user  ident.UserID
	pk    string
}

// savedTxResult holds the results of a transaction's write statements, as JSON
// in its request record. A retry is answered from it.
type savedTxResult struct {
	flowOrigin // must be first: recordedOrigin recognizes it by the JSON's prefix

	Affected  []int64            `json:"affected"`             // row count of each statement
	Returned  map[int]*savedRows `json:"returned,omitempty"`   // by position in Affected
	InsertIDs map[int]*int64     `json:"insert_ids,omitempty"` // by position in Affected
	Warnings  map[int][]string   `json:"warnings,omitempty"`   // by position in Affected
	Seq       string             `json:"seq"`

	replayed int // number of results that Again has returned
}

// Begin returns an empty transaction, which may grow up to limit.
func Begin(limit Size) *Transaction {
	return &Transaction{limit: limit, locks: make(map[lockKey]command.Write), owners: make(ownerSeqs)}
}

// Size returns the rows and bytes that the transaction has written or locked so far.
func (tx *Transaction) Size() Size { return Size{int(tx.rows.Load()), int(tx.bytes.Load())} }

// Pending returns the uncommitted writes, which the transaction's later statements must see.
func (tx *Transaction) Pending() *writeset.Set { return &tx.set }

// Lock records that SELECT ... FOR UPDATE has read a row at seq. It blocks
// nobody: the commit fails if the row has changed.
func (tx *Transaction) Lock(t *ddl.Table, owner ident.UserID, pk []byte, seq clock.Seq) {
	k := lockKey{t.ID, owner, string(pk)}
	if _, ok := tx.locks[k]; ok || seq == 0 {
		return // already locked, or an uncommitted row of this transaction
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

// Repeat marks the transaction as a retry of first. Again then returns the
// saved results, and Commit writes nothing.
func (tx *Transaction) Repeat(first *Earlier) error {
	var o savedTxResult
	if err := json.Unmarshal(first.result, &o); err != nil {
		return fault.Wrap(fault.Corruption, err, "read the recorded outcome of a transaction")
	}
	o.Seq = first.Seq()
	tx.replay = &o
	return nil
}

// Again returns the saved result of the next write statement of a retried transaction.
// repeats is false if Repeat was not called, and the caller must then run the statement.
func (tx *Transaction) Again() (a Answer, repeats bool, err error) {
	first := tx.replay
	if first == nil {
		return a, false, nil
	}
	n := first.replayed
	if n == len(first.Affected) {
		return a, true, fault.New(fault.InvalidParameter,
			"this request_id was used for another transaction; use a new id for each request")
	}
	first.replayed++
	o := savedResult{
		Affected: first.Affected[n], Returned: first.Returned[n], InsertID: first.InsertIDs[n],
		Warnings: first.Warnings[n],
	}
	a, err = o.answer(0)
	return a, true, err
}

// Add checks a statement's writes and adds them to a transaction. If repeatable is set, the
// request has an id, and the statement's RETURNING rows and warnings are saved for a retry.
func (w *Writer) Add(ctx context.Context, tx *Transaction, st *Statement, repeatable bool) (
	Answer, error,
) {
	if _, err := w.authorize(ctx, st, &tx.set); err != nil {
		return Answer{}, err
	}
	st.setOrigins()
	if err := cmp.Or(tx.checkSameRules(st), tx.checkSameLabel(st)); err != nil {
		return Answer{}, err
	}
	if err := w.checkSameKeys(tx, st); err != nil {
		return Answer{}, err
	}
	if err := w.checkMembership(st, tx.addExtraWrite); err != nil {
		return Answer{}, err
	}
	if err := w.AddReads(ctx, tx, st.View, st.Reads); err != nil {
		return Answer{}, err
	}
	planned := st.Planned
	if planned.Writes != nil {
		rows := tx.set.Len() + planned.Writes.Len() + len(tx.locks)
		bytes := tx.set.Bytes() + planned.Writes.Bytes()
		if rows > tx.limit.Rows || bytes > tx.limit.Bytes {
			return Answer{}, fault.New(fault.PayloadTooLarge,
				"the transaction would have %d rows and %d bytes, but the limits are %d rows and "+
					"%d bytes (limits.transaction_rows, limits.transaction_size); split it into "+
					"smaller transactions",
				rows, bytes, tx.limit.Rows, tx.limit.Bytes)
		}
		for one := range planned.Writes.All() {
			if err := w.noteOwner(tx.owners, st.View, one); err != nil {
				return Answer{}, err
			}
		}
	}
	// The transaction may continue after a refused statement, so add nothing until all checks pass.
	if err := w.addFiles(ctx, tx, st); err != nil {
		return Answer{}, err
	}
	if planned.Writes != nil {
		w.noteCause(tx, st)
		tx.labelled = tx.labelled || st.Origin != nil && st.Origin.Label != ""
		tx.set.Merge(planned.Writes)
		tx.rows.Store(int64(tx.set.Len() + len(tx.locks)))
		tx.bytes.Store(int64(tx.set.Bytes() + tx.lockBytes))
	}
	if err := tx.saveResult(planned, repeatable); err != nil {
		return Answer{}, err
	}
	return answerOf(planned, 0, 0), tx.saveInsertID(st)
}

// checkSameRules fails if a transaction writes a row again after its table was locked, or its
// access rules may have changed. The merged write would have the new schema version, so the commit
// would not notice that the first write was checked under the old rules, or missed by a backfill.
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

// saveResult appends a statement's result to tx.results. RETURNING rows are
// dropped once they exceed maxReturned.
func (tx *Transaction) saveResult(planned *result.Result, repeatable bool) error {
	o := &tx.results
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
	rows, err := saveRows(planned, 0, maxReturned-tx.savedBytes)
	if err != nil {
		return err
	}
	if o.Returned == nil {
		o.Returned = make(map[int]*savedRows)
	}
	o.Returned[len(o.Affected)-1] = rows
	b, err := json.Marshal(rows)
	tx.savedBytes += len(b)
	return err
}

// maxReturned limits the bytes of RETURNING rows and insert ids that a transaction
// saves for a retry, so that its request record stays within command.MaxResult.
const maxReturned = command.MaxResult / 2

// maxWarned bounds the statements of a transaction whose warnings are recorded.
const maxWarned = 8

// Commit atomically writes a transaction that was planned on v, with one
// command per shard. It returns "shard:seq" for each written shard, separated
// by commas, or "" if there were no writes. request may be nil.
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
	if err := tx.attachRequest(cs, request); err != nil {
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
	if _, err := held.acquire(ctx, tx.reads.All(), nil); err != nil {
		return "", err
	}
	var charged *charges
	if w.Quotas.Rows != nil || w.Quotas.Files != nil {
		if charged, err = w.charge(ctx, v, tx.set.Writes()); err != nil {
			return "", err
		}
	}
	began := time.Now()
	outs, err := replica.ProposeAll(ctx, w.log(v), proposed)
	w.logTimes.Observe(time.Since(began))
	if err == nil && slices.ContainsFunc(outs, func(o apply.Outcome) bool { return o.Reread }) {
		outs, err = w.commitWithColdRows(ctx, v, cs)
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
			return "", w.refusalError(out)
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

// attachRequest stores the request (may be nil) and its results in the first command. If flows need
// the writes' user or flow depth, every command gets a record, as flows read only one shard.
func (tx *Transaction) attachRequest(cs []*command.Command, request *Request) error {
	for _, c := range cs {
		if request = request.withCause(tx.cause); request == nil {
			return nil
		}
		o := tx.results
		o.flowOrigin = request.flowOrigin(c)
		recorded, err := json.Marshal(o)
		if err != nil {
			return fault.Wrap(fault.Internal, err, "record the outcome of a transaction")
		}
		c.Request, request = request.withResult(recorded), request.forNextShard()
	}
	return nil
}

// commitWithColdRows proposes a transaction again that was refused because some of its rows
// were flushed to the cold tier meanwhile. It attaches their old values, which v still has.
func (w *Writer) commitWithColdRows(ctx context.Context, v *store.View, cs []*command.Command) (
	[]apply.Outcome, error,
) {
	again := make([]*command.Command, len(cs))
	for i, c := range cs {
		next := *c // a proposed command must not be modified
		next.Writes = slices.Clone(c.Writes)
		for j := range next.Writes {
			if err := w.attachOldRow(ctx, v, &next, &next.Writes[j]); err != nil {
				return nil, err
			}
		}
		again[i] = &next
	}
	return replica.ProposeAll(ctx, w.log(v), again)
}

func (w *Writer) attachOldRow(
	ctx context.Context, v *store.View, c *command.Command, one *command.Write,
) error {
	if one.Old != nil || one.Op != row.Update && one.Op != row.Delete {
		return nil
	}
	t, ok := w.Catalog.Snapshot().TableByID(one.Table)
	if !ok {
		return nil // the table was dropped, so the shard will refuse the write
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

// commands builds one command per shard from the transaction's writes, locks and
// conditions, in shard order. It returns none if the transaction has written no rows.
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
		// The write checks the row's seq itself, so a FOR UPDATE lock on the row is redundant.
		delete(tx.locks, lockKey{one.Table.ID, one.User, string(one.PK)})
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
		return nil, nil // a read-only transaction is consistent as of its snapshot
	}
	for _, l := range tx.locks {
		shard := layout.Shared()
		if l.User != "" {
			shard = layout.Of(l.User)
		}
		c := at(shard)
		c.Writes = append(c.Writes, l)
	}
	for shard, conditions := range tx.extraWrites {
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

// checksFirst sorts command.Check conditions before all other writes.
func checksFirst(a, b command.Write) int {
	return cmp.Compare(min(a.Op, row.Insert), min(b.Op, row.Insert))
}
