// Package apply turns commands into store batches: it is the state machine
// behind every log. Given the same commands in the same order it makes the same
// changes, whatever the machine, the time and the batching.
//
// A Machine reads the shard's hot tier and its own state, never the catalogue
// and never a clock. It is used by one goroutine at a time, the log's.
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
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Outcome is what became of one command. Err is a *fault.Error when it was
// refused; a refused command leaves nothing.
type Outcome struct {
	Err     error
	Stale   bool          // refused because it was planned on an older schema: plan again
	Reread  bool          // refused because the row has to be read: plan an update that has it
	Locked  bool          // refused because an intent stands in the way: try again a little later
	Refused int           // which write Err is about, where it is about one
	Seq     clock.Seq     // of the last row written, or of the first run for a repeat
	Repeat  bool          // an earlier command of the same request was applied; this one was not
	Result  []byte        // what the first run recorded, for a repeat
	Changes []live.Change // the command's rows, in order
	Trim    Trimmed       // how far a trim or an erasure came
	Edited  int           // segments that took the next step of their life
	Swapped int           // rows that point to another place
	// ByYounger is set by Machine.ValidateReads if only the intents of transactions that began
	// later have Locked the command. It may wait for those, since they never wait for it.
	ByYounger bool
	// Violated is the unique index that the command would have broken, with the
	// DUPLICATE_KEY in Err; nil otherwise.
	Violated *Violation
	// Paused says that it is a split which has Locked the command. The pause is over for commands
	// with a clock above Seq.
	Paused bool
	// Cut says that the shard has given owners away.
	Cut bool
	// Decision is what stands of the transaction of a Decide.
	Decision *Decision
	// Emptied are partitions that hold nothing from now on. The log drops their names
	// once the batch is visible; see DropEmptied.
	Emptied []keyspace.Name
}

// Trimmed tells how far a trim or an erasure came.
type Trimmed struct {
	Cursor  []byte // for the next chunk, when not Done
	Done    bool
	Removed int
	Rows    int // live ones among them, of an erasure
}

// Machine holds the state of all shards of one store.
type Machine struct {
	db      *store.DB
	shards  atomic.Pointer[[]*shard] // by ShardID; see grow
	reads   command.Version          // newest format
	barrier atomic.Uint32
	alone   bool // no other node applies the same; see BeginJournals

	loadingFilter atomic.Bool // a call of ShardsToRecall is reading the store
}

// shard is one shard's state, a cache of its partition.
type shard struct {
	id     ident.ShardID
	part   store.Partition
	last   clock.Seq
	tables map[ident.TableID]*tableState

	epoch   uint64
	windows map[ident.NodeID]*window
	intents map[command.Tx]*intent
	locks   locks                       // of the intents
	deps    map[ident.ShardID]clock.Seq // see books
	tops    tops
	journal journal
	split   splitting

	senders senders
	// oldestRequest is a seq below which no request is recorded; see forgetExpired.
	oldestRequest clock.Seq
	// lastRemoval is a seq after which this shard has marked no removal of an owner.
	lastRemoval clock.Seq

	// What the open batch has still to say; see Seal.
	dirty    bool
	bookkept bool // the books are in the batch or stored
	touched  map[*tableState]struct{}
}

type tableState struct {
	fence command.Fence
	table table.Table
	delta int // of live rows, not in the batch yet
	// count is the number of live rows that the last sealed batch has, once it was
	// read: a dropped batch is followed by Reload.
	count   int64
	counted bool
}

// Keys in a shard's own partition. See docs/format/shard.md.
const (
	keyApplied  = "a" // -> last applied seq
	keyFence    = "f" // table id -> fence
	keyGap      = "g" // end of a gap, exclusive -> last seq before it
	keyRequest  = "q" // request id -> seq, hash, result
	keyExpiry   = "e" // seq, request id -> nothing
	keyClients  = "n" // sender, bucket -> the last numbered request of some clients
	keyWindow   = "h" // node -> its last entries
	keyEpoch    = "p" // -> highest epoch
	keyBarrier  = "v" // -> newest format of commands, on the system shard
	keyIntent   = "t" // transaction -> seq of its prepare, command
	keyResolved = "r" // transaction -> seq of its end
	keyDecision = "d" // transaction -> decision, on the system shard
	keyBooks    = "w" // -> number of intents, seqs of other shards
	keyName     = "j" // span of time, table, owner -> nothing
	keyJournal  = "k" // -> who writes the journal, and where it begins
	keyReadMark = "m" // hash of a table and an owner -> seq of the last commit that read them
	keyRemoval  = "o" // hash of an owner -> seq of the last removal of their rows
	keyAttempt  = "u" // -> attempt of a split, end of its pause
)

// Open loads the state of all shards and makes what a new store lacks.
func Open(db *store.DB) (*Machine, error) {
	m := &Machine{db: db, reads: command.MaxVersion()}
	m.shards.Store(new([]*shard))
	last := db.LastShard()
	for _, p := range db.Partitions() { // the system shard may be half installed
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
		err = m.dropLeft()
	}
	return m, err
}

// Reload reads the state as of v, as after a batch that is not to be committed;
// v is the state before it.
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
	s.tops, s.oldestRequest = newTops(), 0
	if err := s.senders.load(v, s.part); err != nil {
		return err
	}
	if err := s.loadWindows(v); err != nil {
		return err
	}
	if err := s.loadIntents(v); err != nil {
		return err
	}
	return each(v, s.part, keyFence, func(_, val []byte) error {
		f, err := parseFence(val)
		if err != nil {
			return err
		}
		return s.addTable(db, f)
	})
}

// ReloadShard is Reload for one shard, whose partitions were replaced by what
// another replica has.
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
	t.table = table.Table{Part: part.Unguarded()} // see moved
	return nil
}

func each(v *store.View, p store.Partition, prefix string, f func(k, val []byte) error) error {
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

// Partition returns the partition with a shard's own state.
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
		s := &shard{id: id, part: part, tables: make(map[ident.TableID]*tableState),
			touched: make(map[*tableState]struct{}), tops: newTops(), locks: newLocks(), bookkept: true,
			windows: make(map[ident.NodeID]*window), intents: make(map[command.Tx]*intent),
			deps: make(map[ident.ShardID]clock.Seq)}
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

// SkipTo moves every shard above ceiling after a restart: seqs up to
// there may have been given and lost. The gaps are recorded in b.
func (m *Machine) SkipTo(b *store.Batch, v *store.View, ceiling clock.Seq) error {
	for _, s := range m.all() {
		if ceiling > s.last {
			s.skipTo(b, ceiling)
		}
	}
	return m.Seal(b, v)
}

// skipTo records the gap between the shard's last seq and a higher one, which becomes its last.
func (s *shard) skipTo(b *store.Batch, seq clock.Seq) {
	key := binary.BigEndian.AppendUint64([]byte(keyGap), uint64(seq))
	b.Put(s.part, key, binary.BigEndian.AppendUint64(nil, uint64(s.last)))
	s.last, s.dirty = seq, true
}

// InGap reports whether seq was skipped by a restart or a recovery, so that nobody can
// say what a reader holding it has seen.
func InGap(v *store.View, p store.Partition, seq clock.Seq) (bool, error) {
	_, in, err := gapAt(v, p, seq)
	return in, err
}

// Settled returns the place of a reader who has read all up to seq, and nothing that was not
// durable: where a restart has skipped seq it is the end of the gap, since nothing is
// between them.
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

// gapAt returns the first seq behind the gap that seq is in, if it is in one.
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

// Seal adds to b what the batch's commands left to be written once: each
// touched shard's applied seq and each touched table's row count. v is the
// state before b.
func (m *Machine) Seal(b *store.Batch, v *store.View) error {
	for _, s := range m.all() {
		if !s.dirty {
			continue
		}
		s.dirty = false
		s.tops.batch++
		b.Put(s.part, []byte(keyApplied), binary.BigEndian.AppendUint64(nil, uint64(s.last)))
		s.sealWindows(b)
		s.sealBooks(b)
		for t := range s.touched {
			if err := t.seal(b, v); err != nil {
				return err
			}
		}
		clear(s.touched)
	}
	return nil
}

// seal adds the number of live rows to b, if it has changed.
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
