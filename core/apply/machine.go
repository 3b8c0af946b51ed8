// Package apply is the state machine behind every log: it turns commands into store batches. The
// same commands in the same order give the same rows and outcomes, on any node, at any time, and
// however they are grouped into batches. Only the cleanup of expired records depends on that.
//
// To "stage" a change is to add it to the open batch, which the log commits after Seal. A
// shard's "own partition" holds its state apart from the tables; see docs/format/shard.md.
//
// A Machine reads only a shard's hot rows and its own partition, never the catalogue or a clock.
// Unless a method is documented as safe for concurrent use, only the log's goroutine may call it.
package apply

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Outcome is the result of one command. A refused one writes nothing, and Err is a *fault.Error.
type Outcome struct {
	Err     error
	Stale   bool          // refused: the table's schema has changed, so plan again
	Reread  bool          // refused: the plan must read the stored row, so plan again
	Locked  bool          // refused: a prepared transaction or a split blocks it; retry soon
	Refused int           // index in Command.Writes of the write that caused Err, or 0
	Seq     clock.Seq     // seq of the last row written, by the original command if Repeat
	Repeat  bool          // skipped: an earlier attempt of the same request was applied
	Result  []byte        // for a Repeat, the result that the original command saved
	Changes []live.Change // the changed rows in order, for live queries
	Trim    Trimmed       // progress of a Trim or Erase command
	Edited  int           // number of segment or full-text index edits that took effect
	Swapped int           // number of rows replaced by a pointer into a cold segment
	// ByYounger is set by Machine.ValidateReads if only transactions that began later lock the
	// command's keys. The caller can wait for them without a deadlock, as they never wait for it.
	ByYounger bool
	// Violated describes the duplicate in a unique index that caused Err, or is nil.
	Violated *Violation
	// Paused is set if the command is Locked because a split has paused the shard.
	// The pause is over for commands with a clock above Seq.
	Paused bool
	// Cut is set if the command was the step of a split that moves owners out of this shard.
	Cut bool
	// Decision is a transaction's commit or abort, returned for a Decide command. The first
	// decision wins, so it may differ from the proposed one.
	Decision *Decision
	// Emptied lists the partitions that the command has emptied for good. The log
	// removes them with DropEmptied once the batch is committed.
	Emptied []keyspace.Name
}

// Trimmed is the progress of a trim or an erasure, which works in chunks of one command each.
type Trimmed struct {
	Cursor  []byte // where the next chunk starts, unless Done
	Done    bool
	Removed int
	Rows    int // for an erasure, how many of the Removed entries were live rows
}

// Machine holds the state of all shards of one store.
type Machine struct {
	db         *store.DB
	shards     atomic.Pointer[[]*shard] // indexed by ShardID; grow replaces the slice
	maxVersion command.Version          // the newest command format that this build can apply
	barrier    atomic.Uint32
	standalone bool // a single server, not a node of a cluster

	guard *timeguard.Guard // see UseGuard

	loadingFilter atomic.Bool // set while a goroutine loads a shard's filter of request ids
}

// shard is the in-memory state of one shard, which caches its own partition.
type shard struct {
	id     ident.ShardID
	part   store.Partition
	guard  *timeguard.Guard // the Machine's
	last   clock.Seq
	tables map[ident.TableID]*tableState

	epoch   uint64
	windows map[ident.NodeID]*window
	intents map[command.Tx]*intent
	locks   locks                       // the keys that prepared transactions have locked
	deps    map[ident.ShardID]clock.Seq // other shard -> its latest prepare of a commit here
	maxKeys maxKeys
	journal journal
	split   shardSplit

	senders senders
	// oldestRequest is a seq below which no request is recorded; see forgetExpired.
	oldestRequest clock.Seq
	// lastRemoval is at or after the seq of the shard's latest removal of a dropped owner's rows.
	lastRemoval clock.Seq

	// dirty is set if last has changed, and Seal has yet to write it to the open batch.
	dirty         bool
	summaryStored bool // the txSummary is unchanged since it was last written
	touched       map[*tableState]struct{}
}

type tableState struct {
	fence command.Fence
	table table.Table
	delta int // change in the number of live rows that Seal has yet to write
	// count is the number of live rows as of the last sealed batch, valid if
	// counted is set. If that batch is discarded, Reload resets it.
	count   int64
	counted bool
}

// Key prefixes in a shard's own partition, as "rest of the key -> value"; see docs/format/shard.md.
const (
	keyApplied  = "a" // -> the shard's last applied seq
	keyFence    = "f" // table id -> the table's schema version and state (a fence)
	keyGap      = "g" // end of a range of skipped seqs, exclusive -> last seq before it
	keyRequest  = "q" // request id -> seq, hash, result
	keyExpiry   = "e" // seq, request id -> nothing; orders request records for expiry
	keyClients  = "n" // user, hash bucket -> last request number of each client in the bucket
	keyWindow   = "h" // node -> ids of its latest log entries, to skip duplicates
	keyEpoch    = "p" // -> highest leader epoch of an applied background command
	keyBarrier  = "v" // -> newest command format that may be proposed; system shard only
	keyIntent   = "t" // transaction -> seq of its prepare, command
	keyResolved = "r" // transaction -> seq at which it was resolved
	keyDecision = "d" // transaction -> decision, on the system shard
	keySummary  = "w" // -> number of unresolved transactions, prepare seqs on other shards
	keyEntry    = "j" // span of time, table, owner -> nothing; a journal entry
	keyJournal  = "k" // -> journal header: standalone or cluster, and where it begins
	keyReadMark = "m" // hash of a table and an owner -> seq of the last commit that read them
	keyRemoval  = "o" // hash of an owner -> seq of the last removal of their rows
	keyAttempt  = "u" // -> id of the latest split attempt, seq at which its write pause ends
)

// Open loads the state of all shards, and creates their partitions in a new store.
func Open(db *store.DB) (*Machine, error) {
	m := &Machine{db: db, maxVersion: command.MaxVersion()}
	m.shards.Store(new([]*shard))
	last := db.LastShard()
	// Look for shards beyond last: a half-installed system shard snapshot may not list them yet.
	for _, p := range db.Partitions() {
		if id, _ := p.Name.UserShard(); p.Name == keyspace.Shard(id) {
			last = max(last, id)
		}
	}
	if err := m.grow(last); err != nil {
		return nil, err
	}
	v := db.View()
	err := m.Reload(v)
	v.Release()
	if err == nil {
		err = m.dropEmptiedTables()
	}
	return m, err
}

// Reload replaces the in-memory state of all shards with that in v. Call it
// after discarding a batch, with the view from before that batch.
func (m *Machine) Reload(v *store.View) error {
	for _, s := range m.all() {
		if err := m.ReloadShard(s.id, v); err != nil {
			return err
		}
	}
	return nil
}

func (s *shard) load(db *store.DB, v *store.View) error {
	last, err := AppliedSeq(v, s.part)
	if err != nil {
		return err
	}
	s.last, s.lastRemoval, s.dirty = last, last, false
	s.tables = make(map[ident.TableID]*tableState)
	s.touched = make(map[*tableState]struct{})
	s.maxKeys, s.oldestRequest = newMaxKeys(), 0
	if err := s.senders.load(v, s.part); err != nil {
		return err
	}
	if err := s.loadWindows(v); err != nil {
		return err
	}
	if err := s.loadIntents(v); err != nil {
		return err
	}
	return scanPrefix(v, s.part, keyFence, func(_, val []byte) error {
		f, err := parseFence(val)
		if err != nil {
			return err
		}
		return s.addTable(db, f)
	})
}

// ReloadShard is Reload for one shard, for example after a snapshot has replaced its partitions.
func (m *Machine) ReloadShard(id ident.ShardID, v *store.View) error {
	s, err := m.shard(id)
	if err != nil {
		return err
	}
	if err = s.load(m.db, v); err == nil {
		err = m.loadEpoch(v, s)
	}
	if err == nil {
		err = s.loadJournal(v, m.writers())
	}
	if err == nil {
		err = s.loadSplit(v)
	}
	if err != nil {
		return fault.Wrap(fault.Corruption, err, "load shard %d", id)
	}
	return nil
}

func (s *shard) addTable(db *store.DB, f command.Fence) error {
	t := &tableState{fence: f}
	s.tables[f.Table] = t
	if f.Dropped {
		return nil
	}
	part, err := db.CreatePartition(f.Partition)
	if err != nil {
		return err
	}
	// Turn off the store's check that an owner belongs to this shard, which can differ between
	// replicas. checkOwners makes that check deterministically.
	t.table = table.Table{Part: part.Unguarded()}
	return nil
}

func scanPrefix(v *store.View, p store.Partition, prefix string, f func(k, v []byte) error) error {
	lo := []byte(prefix)
	it := v.Scan(p, store.Range{Lo: lo, Hi: []byte{lo[0] + 1}})
	defer it.Close()
	for it.Next() {
		if err := f(it.Key(), it.Value()); err != nil {
			return err
		}
	}
	return it.Err()
}

// AppliedSeq reads a shard's last applied seq as of a view.
func AppliedSeq(v *store.View, p store.Partition) (clock.Seq, error) {
	val, found, err := v.Get(p, []byte(keyApplied))
	if err != nil || !found {
		return 0, err
	}
	if len(val) != 8 {
		return 0, fault.New(fault.Corruption, "the applied seq of partition %s is damaged", p.Name)
	}
	return clock.Seq(binary.BigEndian.Uint64(val)), nil
}

// Partition returns the partition that holds a shard's own state, such as fences and requests.
func (m *Machine) Partition(id ident.ShardID) (store.Partition, error) {
	s, err := m.shard(id)
	if err != nil {
		return store.Partition{}, err
	}
	return s.part, nil
}

func (m *Machine) all() []*shard { return *m.shards.Load() }

// LastShard returns the highest shard that the machine has, or that a split has reserved.
func (m *Machine) LastShard() ident.ShardID {
	return max(ident.ShardID(len(m.all())-1), m.db.LastShard())
}

func (m *Machine) shard(id ident.ShardID) (*shard, error) {
	if int(id) >= len(m.all()) {
		if id > m.db.LastShard() {
			return nil, fault.New(fault.Internal, "shard %d does not exist", id)
		}
		if err := m.grow(id); err != nil {
			return nil, err
		}
	}
	return m.all()[id], nil
}

// grow adds empty shards up to last. It is safe for concurrent use.
func (m *Machine) grow(last ident.ShardID) error {
	for {
		old := m.shards.Load()
		id := ident.ShardID(len(*old))
		if id > last {
			return nil
		}
		part, err := m.db.CreatePartition(keyspace.Shard(id))
		if err != nil {
			return err
		}
		s := &shard{id: id, part: part, guard: m.guard, tables: make(map[ident.TableID]*tableState),
			touched: make(map[*tableState]struct{}), maxKeys: newMaxKeys(), locks: newLocks(),
			windows: make(map[ident.NodeID]*window), intents: make(map[command.Tx]*intent),
			deps: make(map[ident.ShardID]clock.Seq), summaryStored: true}
		s.split.initial = m.db.Shards()
		s.senders.bit, s.senders.highest = 1<<(id%shardsPerBlock), new([senderBuckets]atomic.Uint64)
		if id%shardsPerBlock == 0 {
			s.senders.block = newFilterBlock(last)
		} else {
			s.senders.block = (*old)[id-1].senders.block
		}
		m.shards.CompareAndSwap(old, new(append(slices.Clip(*old), s)))
	}
}

// Last returns the highest seq that any shard has applied.
func (m *Machine) Last() clock.Seq {
	var most clock.Seq
	for _, s := range m.all() {
		most = max(most, s.last)
	}
	return most
}

// SkipTo advances every shard to ceiling after a restart, and records the skipped seqs as a gap.
// They must not be reused, because readers may have seen them on writes that were then lost.
func (m *Machine) SkipTo(b *store.Batch, v *store.View, ceiling clock.Seq) error {
	for _, s := range m.all() {
		if ceiling > s.last {
			s.skipTo(b, ceiling)
		}
	}
	return m.Seal(b, v)
}

// skipTo advances the shard's last seq to seq, and records the seqs in between as a gap.
func (s *shard) skipTo(b *store.Batch, seq clock.Seq) {
	key := binary.BigEndian.AppendUint64([]byte(keyGap), uint64(seq))
	b.Put(s.part, key, binary.BigEndian.AppendUint64(nil, uint64(s.last)))
	s.last, s.dirty = seq, true
}

// InGap reports whether a restart or a recovery has skipped seq. A reader with
// such a cursor may have seen changes that were lost.
func InGap(v *store.View, p store.Partition, seq clock.Seq) (bool, error) {
	_, in, err := gapAt(v, p, seq)
	return in, err
}

// Settled returns a valid cursor for a reader that has read all changes up to seq, and only
// durable ones. That is seq, capped at the applied seq, or the end of the gap that contains it.
func Settled(v *store.View, p store.Partition, seq clock.Seq) (clock.Seq, error) {
	applied, err := AppliedSeq(v, p)
	if err != nil {
		return 0, err
	}
	seq = min(seq, applied)
	if end, in, err := gapAt(v, p, seq); in || err != nil {
		return end, err
	}
	return seq, nil
}

// gapAt reports whether seq is in a gap of skipped seqs, and if so returns the first seq after it.
func gapAt(v *store.View, p store.Partition, seq clock.Seq) (end clock.Seq, in bool, err error) {
	// Gaps don't overlap, so only the first one that ends after seq can have it.
	lo := binary.BigEndian.AppendUint64([]byte(keyGap), uint64(seq)+1)
	it := v.Scan(p, store.Range{Lo: lo, Hi: []byte{keyGap[0] + 1}})
	defer it.Close()
	if !it.Next() {
		return 0, false, it.Err()
	}
	key, val := it.Key(), it.Value()
	if len(key) != 9 || len(val) != 8 {
		return 0, false, fault.New(fault.Corruption, "a recorded gap of partition %s is damaged", p.Name)
	}
	if seq <= clock.Seq(binary.BigEndian.Uint64(val)) {
		return 0, false, nil
	}
	return clock.Seq(binary.BigEndian.Uint64(key[1:])), true, nil
}

// Seal completes a batch with the state that is written once per batch instead of
// once per command, such as applied seqs and row counts. v is the state before b.
func (m *Machine) Seal(b *store.Batch, v *store.View) error {
	for _, s := range m.all() {
		if !s.dirty {
			continue
		}
		s.dirty = false
		s.maxKeys.batch++
		b.Put(s.part, []byte(keyApplied), binary.BigEndian.AppendUint64(nil, uint64(s.last)))
		s.sealWindows(b)
		s.sealSummary(b)
		for t := range s.touched {
			if err := t.seal(b, v); err != nil {
				return err
			}
		}
		clear(s.touched)
	}
	return nil
}

func (t *tableState) seal(b *store.Batch, v *store.View) (err error) {
	if t.delta == 0 {
		return nil
	}
	if !t.counted {
		if t.count, err = t.table.Count(v); err != nil {
			return err
		}
		t.counted = true
	}
	t.count, t.delta = t.count+int64(t.delta), 0
	return t.table.PutCount(b, t.count)
}

// UseGuard makes streams and request ids expire by a guarded clock. Only a single server may call
// it, before the first command, because a guard's state is not replicated.
func (m *Machine) UseGuard(g *timeguard.Guard) {
	m.guard = g
	for _, s := range *m.shards.Load() {
		s.guard = g
	}
}
