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

// The steps of a CALL are added to a Transaction, but the CALL is one statement to its client: it
// has one result, is planned again after a conflict, and leaves nothing if it fails.

// EndCall makes the statements since a savepoint count as one, whose result is that of the call.
func (tx *Transaction) EndCall(sp *Savepoint, call *result.Result, repeatable bool) (
	Answer, error,
) {
	tx.outcome.Affected = tx.outcome.Affected[:sp.answers]
	return answerOf(call, 0, 0), tx.remember(call, repeatable)
}

// RequireMember makes the commit of tx depend on the group and on m, unless that is the zero value,
// being unchanged, even if it writes none of the group's rows.
func (w *Writer) RequireMember(tx *Transaction, g ident.GroupID, m group.Member) {
	for _, condition := range group.Unchanged(g, m) {
		tx.keep(w.shardOf(g.Owner()), condition)
	}
}

// WaitForOwner waits until no earlier statement on this node holds the turn for an owner as a
// whole. It must be the Turn's first wait. That turn sorts before all rows, so it is never given
// up for one.
func (t *Turn) WaitForOwner(ctx context.Context, owner ident.UserID) error {
	return t.add(ctx, rowID{user: owner})
}

// WriteCall is Write for a CALL whose steps were added to tx, which may span shards. st.Planned is
// the call's result, and has no writes. seqs is "shard:seq" of each shard, with commas between.
func (w *Writer) WriteCall(ctx context.Context, tx *Transaction, st *Statement) (
	_ Outcome, _ Answer, seqs string, _ error,
) {
	writes := tx.set.Writes()
	if len(writes) == 0 {
		outcome, a, err := w.Write(ctx, st)
		return outcome, a, a.Seq(), err
	}
	st.Turn.endPlanning(st.OwnReads)
	if st.Turn.lacks(w.turns.queued(writes)) {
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
	// Every shard records the request: a repeat may read any of them first, and flows find the
	// depth of a change in its own shard.
	request := st.Request.withCause(tx.cause)
	for i := 0; i < len(cs) && request != nil; i++ {
		recorded, err := record(st.Planned, cs[i].Shard, len(writes), request.origin(cs[i]), nil)
		if err != nil {
			return 0, Answer{}, "", err
		}
		cs[i].Request = request.with(recorded)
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
	w.took.Observe(took)
	st.Turn.endProposal(took)
	charged.settle(err, outs...)
	if err != nil {
		return 0, Answer{}, "", err
	}
	if i := slices.IndexFunc(outs, isRefused); i >= 0 {
		outcome, a, err := w.judgeCall(st, cs[i], outs[i])
		return outcome, a, a.Seq(), err
	}
	list := make([]string, written)
	for i, out := range outs[:written] {
		list[i] = cs[i].Shard.String() + ":" + out.Seq.String()
	}
	return Written, answerOf(st.Planned, 0, 0), strings.Join(list, ","), nil
}

// judgeCall is judge for a command of a call that was not applied. Steps look up their keys, so a
// duplicate is always a lost race.
func (w *Writer) judgeCall(st *Statement, c *command.Command, out apply.Outcome) (
	Outcome, Answer, error,
) {
	if fault.Is(out.Err, fault.DuplicateKey) && len(st.OwnReads.Reads()) == 0 {
		w.conflicts.Add(1)
		st.Turn.wants(contested(out, c.Writes))
		return Contested, Answer{}, nil
	}
	return w.judge(st, c, len(c.Writes), out)
}

// AddSystemWrites makes writes of the system shard commit with tx, if tx writes any row.
func (tx *Transaction) AddSystemWrites(writes []writeset.Write) {
	for _, one := range system.Planned(writes) {
		tx.keep(ident.SystemShard, one)
	}
}

// callSlots is the number of documents by which the calls of a shard's owners are ordered. Owners
// share them by a hash, so that they identify nobody and take bounded space.
const callSlots = 1 << 16

// OrderCalls makes tx conflict with every other call for the same owner that is committed after
// the view v. Otherwise two calls could pass the same check and then write different rows, if one
// is in an open transaction or on another node.
func (w *Writer) OrderCalls(ctx context.Context, tx *Transaction, v *store.View, owner ident.UserID,
) error {
	shard := w.shardOf(owner)
	if err := w.createKept(ctx, v, shard, catalog.KeptCalls); err != nil {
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
		tx.keep(shard, system.Planned([]writeset.Write{put})[0])
	}
	return err
}
