package commit

import (
	"context"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// The steps of a procedure are collected in a Transaction, but to the client a CALL is a single
// statement: it has one result, is planned again after a conflict, and writes nothing if it fails.

// EndCall replaces the results of the statements since sp with the single result of the CALL that
// ran them. If repeatable is set, it saves the call's rows and warnings for a retry.
func (tx *Transaction) EndCall(sp *Savepoint, call *result.Result, repeatable bool) (
	Answer, error,
) {
	tx.results.Affected = tx.results.Affected[:sp.answers]
	return answerOf(call, 0, 0), tx.saveResult(call, repeatable)
}

// RequireMember makes the commit of tx fail if group g or the membership m has changed,
// even if tx writes none of the group's rows. With a zero m, only the group is checked.
func (w *Writer) RequireMember(tx *Transaction, g ident.GroupID, m group.Member) {
	for _, condition := range group.Unchanged(g, m) {
		tx.addExtraWrite(w.shardOf(g.Owner()), condition)
	}
}

// WaitForOwner waits in a queue for a whole owner, which serializes that owner's procedure calls on
// this node. It must be the statement's first wait. This queue is ordered before all row queues, so
// the statement keeps its position when it later waits for a row.
func (t *Turn) WaitForOwner(ctx context.Context, owner ident.UserID) error {
	return t.acquire(ctx, rowID{user: owner})
}

// WriteCall is Write for a CALL whose steps were added to tx, which may span shards. st.Planned is
// the call's result, without writes. seqs has a "shard:seq" per written shard, joined by commas.
func (w *Writer) WriteCall(ctx context.Context, tx *Transaction, st *Statement) (
	_ Outcome, _ Answer, seqs string, _ error,
) {
	writes := tx.set.Writes()
	if len(writes) == 0 {
		outcome, a, err := w.Write(ctx, st)
		return outcome, a, a.Seq(), err
	}
	st.Turn.endPlanning(st.OwnReads)
	if st.Turn.wantMissing(w.turns.queuedRows(writes)) {
		return Contested, Answer{}, "", nil
	}
	st.Turn.yieldToReaders(ctx, writes)
	cs, err := w.commands(st.View, tx)
	if err != nil {
		return 0, Answer{}, "", err
	}
	if err := w.noteLabels(ctx, st.View, writes, cs...); err != nil {
		return 0, Answer{}, "", err
	}
	// Every shard records the request, because a retry may find any of them first,
	// and because flows look up the origin of a change in the change's own shard.
	request := st.Request.withCause(tx.cause)
	for i := 0; i < len(cs) && request != nil; i++ {
		recorded, err := encodeResult(st.Planned, cs[i].Shard, len(writes),
			request.flowOrigin(cs[i]), nil)
		if err != nil {
			return 0, Answer{}, "", err
		}
		cs[i].Request = request.withResult(recorded)
	}
	if err := w.addOwnReads(ctx, &tx.reads, st, writes, cs...); err != nil {
		return 0, Answer{}, "", err
	}
	written := len(cs)
	if cs, err = w.withAppends(st.View, tx, w.withReads(cs, &tx.reads)); err != nil {
		return 0, Answer{}, "", err
	}
	charged, err := w.charge(ctx, st.View, writes)
	if err != nil {
		return 0, Answer{}, "", err
	}
	began := time.Now()
	outs, err := replica.ProposeAll(ctx, w.log(st.View), cs)
	took := time.Since(began)
	w.logTimes.Observe(took)
	st.Turn.endProposal(took)
	charged.settle(err, outs...)
	if err != nil {
		return 0, Answer{}, "", err
	}
	if i := slices.IndexFunc(outs, isRefused); i >= 0 {
		outcome, a, err := w.callOutcome(st, cs[i], outs[i])
		return outcome, a, a.Seq(), err
	}
	list := make([]string, written)
	for i, out := range outs[:written] {
		list[i] = cs[i].Shard.String() + ":" + out.Seq.String()
	}
	return Written, answerOf(st.Planned, 0, 0), strings.Join(list, ","), nil
}

// callOutcome is statementOutcome for a refused command of a CALL. The steps have
// checked that their keys are free, so a duplicate key always comes from a concurrent write.
func (w *Writer) callOutcome(st *Statement, c *command.Command, out apply.Outcome) (
	Outcome, Answer, error,
) {
	if fault.Is(out.Err, fault.DuplicateKey) && len(st.OwnReads.Reads()) == 0 {
		w.conflicts.Add(1)
		st.Turn.setWanted(conflictingRow(out, c.Writes))
		return Contested, Answer{}, nil
	}
	return w.statementOutcome(st, c, len(c.Writes), out)
}

// AddSystemWrites adds writes for the system shard, which are committed only if tx writes a row.
func (tx *Transaction) AddSystemWrites(writes []writeset.Write) {
	for _, one := range system.Planned(writes) {
		tx.addExtraWrite(ident.SystemShard, one)
	}
}

// callSlots is the number of system rows per shard that OrderCalls writes to force conflicts.
// Owners are hashed to slots, so the rows contain no user id and take bounded space.
const callSlots = 1 << 16

// OrderCalls makes tx conflict with every other call for the same owner that is committed after
// the view v. Otherwise two calls could pass the same check and then write different rows, if one
// is in an open transaction or on another node.
func (w *Writer) OrderCalls(ctx context.Context, tx *Transaction, v *store.View, owner ident.UserID,
) error {
	shard := w.shardOf(owner)
	if err := w.ensureSystemTable(ctx, v, shard, catalog.KeptCalls); err != nil {
		return err
	}
	calls := catalog.KeptCalls.On(shard)
	slot := strconv.Itoa(int(crc32.ChecksumIEEE([]byte(owner)) % callSlots))
	seq, err := calls.Seq(w.DB, v, slot)
	if err != nil {
		return err
	}
	put, err := calls.Put(slot, struct{}{}, seq)
	if err == nil {
		tx.addExtraWrite(shard, system.Planned([]writeset.Write{put})[0])
	}
	return err
}
