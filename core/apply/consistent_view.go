package apply

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/readscope"
	"github.com/kalamdb/kalamdb-go/store"
)

// A view of several shards is not a consistent snapshot: each shard's log is applied independently,
// so a transaction may be visible on one shard and not yet on another. Therefore each shard stores,
// for every other shard, the highest seq at which that shard prepared a transaction that is
// committed here. A Look compares these dependencies with the other shards' progress.
//
// Atomicity: suppose that a view shows a transaction on shard P, and that the reader also reads its
// shard Q. P has applied the commit, so it has stored the seq s of the prepare on Q. The reader
// waits until Q has applied s, and then until Q has no intent that was prepared at or before s. So
// the transaction is resolved on Q in the view, and since it has only one decision, it is applied.
//
// Freshness: a commit is acknowledged after its decision, when all parts are prepared.
// After a later barrier, each shard shows either the part or its intent, and a Look waits
// for the intents in its first view. It does not wait for newer ones, so the wait ends.
//
// A Look with a scope does not wait for an intent whose owners are all outside the scope. Instead,
// the scope blocks these owners, and the reader must take another view before it reads one. Both
// arguments hold with "the rows of owner o on Q" for "Q": if the transaction writes them, its
// intent on Q names o, so the reader has either waited for it or does not read them. Resolving an
// intent changes nothing of other owners. It also records its request, so a reader waits for the
// intents that have its own request id. The wait for Q to apply s remains, since only the intent
// shows the owners; it needs no decision.

// Look finds a view in which a set of shards shows each cross-shard transaction either
// completely or not at all. It serves one read, and is not safe for concurrent use.
type Look struct {
	m      *Machine
	shards []ident.ShardID
	upTo   map[ident.ShardID]clock.Seq // last prepare seq to wait for; set by the first view
	scope  *readscope.Scope            // the owners whose rows are read; nil for all
}

// Restrict makes l wait only for transactions that write an owner in scope. It is for internal use.
func (l *Look) Restrict(scope *readscope.Scope) { l.scope = scope }

// Wait is a condition for a consistent view: the reader must wait until Shard has applied Seq.
type Wait struct {
	Shard ident.ShardID
	Seq   clock.Seq
}

// Look begins a consistent read of shards. If the caller has waited for them to catch up with their
// logs, the read sees every transaction committed before that. It is safe for concurrent use.
func (m *Machine) Look(shards ...ident.ShardID) *Look { return &Look{m: m, shards: shards} }

// LookStale is like Look, but may miss recent commits. It still never sees part of a transaction.
func (m *Machine) LookStale(shards ...ident.ShardID) *Look {
	l := m.Look(shards...)
	l.upTo = make(map[ident.ShardID]clock.Seq)
	return l
}

// LookKeys returns the keys of a shard's own partition that every reader needs, for prefetching.
func LookKeys() [][]byte {
	return [][]byte{[]byte(keyApplied), []byte(keySummary), []byte(store.SplitKey)}
}

// Settled returns no Waits if v is consistent and can be read. Otherwise the
// caller must wait for them, and call Settled again with a newer view.
func (l *Look) Settled(v *store.View) ([]Wait, error) {
	summaries := make(map[ident.ShardID]txSummary, len(l.shards))
	for _, id := range l.shards {
		s, err := l.m.shard(id)
		if err != nil {
			return nil, err
		}
		if summaries[id], err = readSummary(v, s.part); err != nil {
			return nil, err
		}
	}
	first := l.upTo == nil
	if first {
		l.upTo = make(map[ident.ShardID]clock.Seq)
	}
	if l.scope != nil {
		l.scope.BeginView()
	}
	var waits []Wait
	for _, id := range l.shards {
		needed := clock.Seq(0) // the highest seq of this shard that the others depend on
		for _, other := range l.shards {
			needed = max(needed, summaries[other].deps[id])
		}
		if needed == 0 && summaries[id].intents == 0 {
			continue // no cross-shard transaction to wait for, so skip reading the applied seq
		}
		part, err := l.m.Partition(id)
		if err != nil {
			return nil, err
		}
		applied, err := AppliedSeq(v, part)
		if err != nil {
			return nil, err
		}
		if first {
			l.upTo[id] = applied
		}
		if applied < needed {
			waits = append(waits, Wait{id, needed})
			continue
		}
		blocked, err := l.hasBlockingIntent(v, part, summaries[id], max(needed, l.upTo[id]))
		if err != nil {
			return nil, err
		}
		if blocked {
			// Wait for the shard's next seq, since resolving the blocking transaction consumes one.
			waits = append(waits, Wait{id, applied + 1})
		}
	}
	return waits, nil
}

// maxSkippedIntent is the size in bytes above which a reader waits for a prepared transaction even
// if it writes other owners' rows: every read of the shard would have to decode it to find out.
const maxSkippedIntent = 1 << 20

// hasBlockingIntent reports whether a shard has an unresolved transaction that was prepared at or
// before upTo, and that may write rows which the reader needs.
func (l *Look) hasBlockingIntent(v *store.View, part store.Partition, b txSummary, upTo clock.Seq) (
	bool, error,
) {
	if b.intents == 0 {
		return false, nil
	}
	found := false
	err := scanPrefix(v, part, keyIntent, func(_, val []byte) error {
		switch {
		case len(val) < 8:
			return errIntent
		case found || clock.Seq(binary.BigEndian.Uint64(val)) > upTo:
			return nil
		case l.scope == nil || len(val) > maxSkippedIntent:
			found = true
			return nil
		}
		c, err := parseIntent(slices.Clone(val))
		found = err != nil || !l.scope.Skip(c)
		return err
	})
	return found, err
}

// txSummary is a shard's stored summary of cross-shard transactions, which a Look reads: the number
// of unresolved intents, and the prepares on other shards that its committed rows depend on.
type txSummary struct {
	intents int
	deps    map[ident.ShardID]clock.Seq // other shard -> highest seq of a prepare
}

// addDependencies records the seqs at which a committed transaction was prepared on other shards.
func (s *shard) addDependencies(parts []command.Part) {
	for _, p := range parts {
		if p.Shard != s.id {
			s.deps[p.Shard] = max(s.deps[p.Shard], p.Seq)
		}
	}
}

const summaryFormat = 1

func (s *shard) sealSummary(b *store.Batch) {
	if s.summaryStored {
		return
	}
	s.summaryStored = true
	val := binary.AppendUvarint([]byte{summaryFormat}, uint64(len(s.intents)))
	parts := make([]command.Part, 0, len(s.deps))
	for _, id := range slices.Sorted(maps.Keys(s.deps)) {
		parts = append(parts, command.Part{Shard: id, Seq: s.deps[id]})
	}
	b.Put(s.part, []byte(keySummary), command.AppendParts(val, parts))
}

func (s *shard) loadSummary(v *store.View) error {
	b, err := readSummary(v, s.part)
	if err != nil {
		return err
	}
	s.deps, s.summaryStored = b.deps, b.intents == len(s.intents)
	if s.deps == nil {
		s.deps = make(map[ident.ShardID]clock.Seq)
	}
	return nil
}

func readSummary(v *store.View, p store.Partition) (txSummary, error) {
	val, found, err := v.Get(p, []byte(keySummary))
	if err != nil || !found {
		return txSummary{}, err
	}
	return parseSummary(val)
}

func parseSummary(val []byte) (txSummary, error) {
	if len(val) == 0 || val[0] != summaryFormat {
		return txSummary{}, errSummary
	}
	intents, n := binary.Uvarint(val[1:])
	if n <= 0 || intents > maxIntents {
		return txSummary{}, errSummary
	}
	parts, ok := command.ParseParts(val[1+n:])
	if !ok {
		return txSummary{}, errSummary
	}
	b := txSummary{intents: int(intents)}
	if len(parts) > 0 {
		b.deps = make(map[ident.ShardID]clock.Seq, len(parts))
	}
	for _, p := range parts {
		b.deps[p.Shard] = p.Seq
	}
	return b, nil
}

var errSummary = fault.New(fault.Corruption,
	"a shard's transaction state is damaged or has a newer format")
