package apply

import (
	"encoding/binary"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/store"
)

// shardSplit is a shard's state in the protocol that moves owners to a new shard; see ADR 0073.
type shardSplit struct {
	store.SplitState
	initial int       // the number of user shards that the store was created with
	attempt clock.Seq // the latest split attempt that was begun, paused or aborted here
	pause   clock.Seq // the seq until which a split has paused the shard's writes, or 0
}

func (s *shard) loadSplit(v *store.View) (err error) {
	x := &s.split
	if x.SplitState, err = v.SplitState(s.id); err != nil {
		return err
	}
	val, found, err := v.Get(s.part, []byte(keyAttempt))
	if x.attempt, x.pause = 0, 0; err != nil || !found {
		return err
	}
	if len(val) != 16 {
		return fault.New(fault.Corruption, "a shard's record of a split is damaged")
	}
	x.attempt = clock.Seq(binary.BigEndian.Uint64(val))
	x.pause = clock.Seq(binary.BigEndian.Uint64(val[8:]))
	return nil
}

func (s *shard) putAttempt(b *store.Batch, attempt, pause clock.Seq) {
	s.split.attempt, s.split.pause = attempt, pause
	val := binary.BigEndian.AppendUint64(nil, uint64(attempt))
	b.Put(s.part, []byte(keyAttempt), binary.BigEndian.AppendUint64(val, uint64(pause)))
}

// has reports whether an owner belongs to shard id. x is its state.
func (x *shardSplit) has(id ident.ShardID, owner ident.UserID) bool {
	return owner == "" || id == ident.SystemShard || x.Count == x.initial ||
		x.Count > 0 && keyspace.Layout{Initial: x.initial, Count: x.Count}.Of(owner) == id
}

// refuses reports whether a write is for an owner of another shard, or validates
// a read of all owners that was made before a split moved some of them away.
func (x *shardSplit) refuses(id ident.ShardID, w *command.Write) bool {
	if w.Op == command.Unchanged && id != ident.SystemShard && w.Expect < x.Seq {
		if read, _ := readset.ParseCondition(w.Payload); read.AnyOwner {
			return true
		}
	}
	return !x.has(id, w.User)
}

// checkOwners refuses a command for an owner who belongs to another shard. The store's own check of
// owners can't be used: it reads this node's replica of the system shard, so replicas may differ.
func (s *shard) checkOwners(c *command.Command) Outcome {
	x := &s.split
	if x.Count == x.initial {
		return Outcome{}
	}
	for i := range c.Writes {
		if x.refuses(s.id, &c.Writes[i]) {
			return Outcome{Err: store.ErrMoved, Refused: i}
		}
	}
	if c.Erase != nil && !x.has(s.id, c.Erase.User) ||
		slices.ContainsFunc(c.Segments, func(g command.Segment) bool { return !x.has(s.id, g.User) }) ||
		slices.ContainsFunc(c.Swaps, func(w command.Swap) bool { return !x.has(s.id, w.User) }) {
		return Outcome{Err: store.ErrMoved}
	}
	return Outcome{}
}

var (
	errPaused = fault.New(fault.TransactionConflict,
		"the shard is paused for a moment by CLUSTER SPLIT; run it again")
	errStaleSplitStep = fault.New(fault.TransactionConflict,
		"a step of the split came too late, and will be repeated")
)

// admitDuringSplit refuses commands while a split has paused the shard, and
// split steps that are out of date. Prepared transactions may still be resolved.
func (s *shard) admitDuringSplit(c *command.Command) Outcome {
	x, step := &s.split, c.Split
	if step == nil {
		if x.pause >= s.nextSeq(c) && c.Resolve == nil {
			return Outcome{Locked: true, Paused: true, Seq: x.pause, Err: errPaused}
		}
		return Outcome{}
	}
	ok := true
	switch step.Step {
	case command.SplitPlan:
		ok = s.id == ident.SystemShard && step.Attempt == x.Seq
	case command.SplitBegin:
		ok = x.Count == 0 && step.Attempt > x.attempt
	case command.SplitCopy:
		ok = x.Count == 0 && step.Attempt == x.attempt
	case command.SplitPause:
		ok = step.Attempt >= x.attempt
	case command.SplitCut:
		// A cut hands owners to the new shard. Attempt 0 repeats a cut that this shard has lost.
		ok = step.State.Count > x.Count && (step.Attempt == 0 ||
			step.Attempt == x.attempt && x.pause > 0 && len(s.intents) == 0)
	case command.SplitPrune:
		ok = x.Phase == store.SplitPruning
	}
	if edits := len(step.Ranges)+len(step.Gone)+len(step.Pairs) > 0; edits && step.Table != 0 {
		if t := s.tables[step.Table]; t == nil || t.fence.Emptied {
			return staleSchema
		}
	}
	if !ok {
		return Outcome{Err: errStaleSplitStep}
	}
	return Outcome{}
}

// stepSplit stages a command's split step, and returns the partitions that it
// empties. Any other command, except a Resolve, clears an expired pause: the
// new shard lacks its writes, so a late SplitCut must be refused.
func (m *Machine) stepSplit(b *store.Batch, v *store.View, s *shard, c *command.Command) (
	emptied []keyspace.Name, err error,
) {
	x, step := &s.split, c.Split
	if step == nil {
		if x.pause > 0 && c.Resolve == nil {
			s.putAttempt(b, x.attempt, 0)
		}
		return nil, nil
	}
	seq, before := s.nextSeq(c), x.SplitState
	switch step.Step {
	case command.SplitPlan:
		x.SplitState = store.SplitState{Count: max(x.Count, step.State.Count),
			Reserved: max(x.Reserved, step.State.Reserved), Phase: step.State.Phase, Seq: seq}
	case command.SplitBegin:
		s.putAttempt(b, step.Attempt, 0)
		emptied = m.clearShard(b, s)
	case command.SplitCopy, command.SplitPrune:
		err = m.editKeys(b, v, s, step)
	case command.SplitPause:
		s.putAttempt(b, step.Attempt, clock.SeqAt(seq.Time().Add(command.SplitPauseTime)))
	case command.SplitAbort:
		s.putAttempt(b, max(x.attempt, step.Attempt), 0)
	case command.SplitCut:
		s.putAttempt(b, x.attempt, 0)
		x.Count, x.Phase, x.Seq = step.State.Count, store.SplitPruning, seq
	case command.SplitOpen:
		if x.Count == 0 {
			x.Count, x.Born = step.State.Count, seq
			s.maxKeys, s.oldestRequest = newMaxKeys(), 0
			err = s.loadJournal(v, m.writers())
		}
	case command.SplitPruned:
		x.Phase = store.SplitIdle
	}
	if x.SplitState != before {
		b.PutSplitState(s.part, x.SplitState)
	}
	return emptied, err
}
