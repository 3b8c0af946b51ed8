package store

import (
	"encoding/binary"
	"maps"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
)

// SplitKey is the key of a [SplitState] in a shard's own partition.
const SplitKey = "s"

// SplitState is what a shard records about splits. It is for the engine; programs don't need it.
// See docs/format/shard.md.
type SplitState struct {
	// Count is a number of user shards. In the system shard it gives the database's layout. In a
	// user shard it gives the layout by which the shard has its owners, and is 0 until it has any.
	Count int
	// Reserved is, in the system shard, the number of user shards including those still unused.
	Reserved int
	Phase    SplitPhase
	// Seq is the seq at which the state last changed in the system shard, and at which a user
	// shard last gave owners away.
	Seq clock.Seq
	// Born is the seq up to which a user shard has inherited the history of its parent, or 0.
	Born clock.Seq
}

// SplitPhase says what a split is doing; see ADR 0073.
type SplitPhase uint8

// The phases. SplitPruning is that of a user shard, the others are those of the system shard.
const (
	SplitIdle        SplitPhase = iota
	SplitCopying                // the next shard is being filled
	SplitHoldingJobs            // no other job may begin
	SplitHandingOver            // likewise, and the next shard may have taken over its owners
	SplitPruning                // the shard still stores keys of owners that it has given away
)

const (
	splitFormat = 1
	splitBytes  = 22
)

// PutSplitState stores the state of the shard whose own partition is p.
func (b *Batch) PutSplitState(p Partition, s SplitState) {
	val := binary.BigEndian.AppendUint16([]byte{splitFormat}, uint16(s.Count))
	val = append(binary.BigEndian.AppendUint16(val, uint16(s.Reserved)), byte(s.Phase))
	val = binary.BigEndian.AppendUint64(val, uint64(s.Seq))
	b.Put(p, []byte(SplitKey), binary.BigEndian.AppendUint64(val, uint64(s.Born)))
}

func parseSplitState(val []byte) (SplitState, error) {
	if len(val) != splitBytes || val[0] != splitFormat {
		return SplitState{}, fault.New(fault.Corruption,
			"a shard's record of splits is damaged or has a newer format")
	}
	return SplitState{
		Count: int(binary.BigEndian.Uint16(val[1:])), Reserved: int(binary.BigEndian.Uint16(val[3:])),
		Phase: SplitPhase(val[5]), Seq: clock.Seq(binary.BigEndian.Uint64(val[6:])),
		Born: clock.Seq(binary.BigEndian.Uint64(val[14:])),
	}, nil
}

// splits has the stored SplitStates of a view. It is immutable, and shared by consecutive views.
type splits struct {
	layout   keyspace.Layout
	reserved int
	states   map[ident.ShardID]SplitState
	replaced chan struct{} // closed when a view with other states is published
}

func newSplits(initial int) *splits {
	return &splits{layout: keyspace.Layout{Initial: initial, Count: initial}, reserved: initial,
		states: make(map[ident.ShardID]SplitState), replaced: make(chan struct{})}
}

// reload returns s with the states that a snapshot has in some partitions. The layout never goes
// back, although the system shard is empty while a copy of it is installed.
func (s *splits) reload(snap Reader, parts []Partition) (*splits, error) {
	next := &splits{s.layout, s.reserved, maps.Clone(s.states), make(chan struct{})}
	for _, p := range parts {
		if !isShardPartition(p) {
			continue
		}
		shard, _ := p.Name.UserShard()
		val, found, err := snap.Get(p.physical([]byte(SplitKey)))
		if err != nil {
			return nil, err
		}
		if delete(next.states, shard); !found {
			continue
		}
		state, err := parseSplitState(val)
		if err != nil {
			return nil, err
		}
		if next.states[shard] = state; shard == ident.SystemShard {
			next.layout.Count = max(next.layout.Count, state.Count)
			next.reserved = max(next.reserved, state.Reserved)
		}
	}
	if next.layout == s.layout && next.reserved == s.reserved && maps.Equal(next.states, s.states) {
		return s, nil
	}
	return next, nil
}

func isShardPartition(p Partition) bool { return strings.HasPrefix(string(p.Name), "shard.") }

// Layout returns the current mapping of owners to shards. Code that has a view should use that of
// the view.
func (d *DB) Layout() keyspace.Layout { return d.splits.Load().layout }

// LastShard returns the highest shard number. It is above that of the layout if shards have been
// reserved for a split.
func (d *DB) LastShard() ident.ShardID {
	s := d.splits.Load()
	return s.layout.WithCount(s.reserved).Last()
}

// SplitPhase returns the phase that the system shard has.
func (d *DB) SplitPhase() SplitPhase { return d.splits.Load().states[ident.SystemShard].Phase }

// SplitsChanged returns a channel that is closed at the next change of any [SplitState].
func (d *DB) SplitsChanged() <-chan struct{} { return d.splits.Load().replaced }

// Layout returns the mapping of owners to shards as of the view.
func (v *View) Layout() keyspace.Layout { return v.splits.layout }

// SplitState returns the state of a shard, which may be in another store.
func (v *View) SplitState(s ident.ShardID) (SplitState, error) {
	state, found := v.splits.states[s]
	if v.joined != nil && v.joined.remote.Has(keyspace.Shard(s)) {
		p, _ := v.Partition(keyspace.Shard(s))
		val, stored, err := v.Get(p, []byte(SplitKey))
		if found = stored; err == nil && found {
			state, err = parseSplitState(val)
		}
		if err != nil {
			return SplitState{}, err
		}
	}
	if !found {
		state = SplitState{}
		if s <= v.Layout().Shared() {
			state.Count = v.Layout().Initial
		}
	}
	return state, nil
}
