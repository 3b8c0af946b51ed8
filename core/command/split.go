package command

import (
	"encoding/binary"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
)

// Split is one step of splitting a shard, the parent, to fill a new one, the child. The command's
// fences and writes are applied after it. See ADR 0073.
type Split struct {
	Step SplitStep
	// Attempt identifies one try to fill the child; later ones are higher. For SplitPlan, it is the
	// Seq that the system shard's state must still have.
	Attempt clock.Seq
	// State is the new state for SplitPlan. SplitCut and SplitOpen use its Count.
	State store.SplitState

	// Table is where SplitCopy and SplitPrune edit keys, or 0 for the shard's own partition. The
	// ranges go first, then the keys in Gone, and then Pairs are stored.
	Table  ident.TableID
	Ranges []Pair // from Key to below Value, none of them with rows
	Gone   [][]byte
	Pairs  []Pair
}

// SplitStep is what a Split does.
type SplitStep uint8

// The steps.
const (
	SplitPlan   SplitStep = iota + 1 // sets the state of the system shard
	SplitBegin                       // empties the child for a new attempt
	SplitCopy                        // edits the child
	SplitPause                       // makes the parent refuse other commands for SplitPauseTime
	SplitAbort                       // ends a pause, and makes the shard refuse earlier attempts
	SplitCut                         // takes the owners from the parent, if its pause has held
	SplitOpen                        // gives them to the child
	SplitPrune                       // deletes their keys from the parent
	SplitPruned                      // records that none is left
)

// SplitPauseTime is the longest that a SplitPause holds up other commands.
const SplitPauseTime = time.Second

// alone reports whether the step needs a batch of its own: it reads or replaces stored state, or
// readers must hear of it before any later change.
func (s *Split) alone() bool {
	return s != nil && (s.Step == SplitBegin || s.Step == SplitCut || s.Step == SplitOpen)
}

func (s *Split) size() int {
	return (&Place{Gone: s.Gone, Pairs: s.Pairs}).size() + (&Place{Pairs: s.Ranges}).size()
}

func (s *Split) append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(s.Step)), uint64(s.Attempt))
	dst = binary.AppendUvarint(dst, uint64(s.State.Count))
	dst = append(binary.AppendUvarint(dst, uint64(s.State.Reserved)), byte(s.State.Phase))
	dst = binary.AppendUvarint(dst, uint64(s.Table))
	return appendPairs(appendKeys(appendPairs(dst, s.Ranges), s.Gone), s.Pairs)
}

func (r *reader) split() *Split {
	s := &Split{Step: SplitStep(r.byte()), Attempt: clock.Seq(r.uint(uint64(clock.MaxSeq)))}
	s.State = store.SplitState{Count: int(r.uint(store.MaxShards)),
		Reserved: int(r.uint(store.MaxShards)), Phase: store.SplitPhase(r.byte())}
	s.Table = ident.TableID(r.uint(1<<32 - 1))
	s.Ranges, s.Gone, s.Pairs = r.pairs(), r.keys(), r.pairs()
	if s.Step < SplitPlan || s.Step > SplitPruned {
		r.fail()
	}
	return s
}
