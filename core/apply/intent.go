package apply

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
)

// A cross-shard transaction uses two-phase commit. Each step is a command:
//
//  1. Prepare, on each of its shards: that shard's part is checked like any
//     command, and stored as an intent. The keys that it uses are locked.
//  2. Decide, on the system shard: the first decision, commit or abort, wins.
//  3. Resolve, on each of its shards: the intent is applied, which can't be
//     refused, or discarded. Its locks are released.
//
// The transaction is committed exactly when a decision to commit is stored. The coordinator
// proposes that after all parts are prepared, and any node that finds an intent may propose an
// abort. No decision means abort, so an abort needs no record once it is too late to commit.
//
// Steps may arrive late or twice. A transaction expires txLife after it began. Until then a shard
// remembers having resolved it, and afterwards it refuses to prepare it or to decide to commit. A
// decision to commit is kept until a later Decide lists the transaction as resolved. Age is
// measured by the shard's own seqs, which only grow, so an expired transaction stays expired.

// txLife is how long after its beginning a transaction may be prepared and decided.
const txLife = time.Minute

// maxIntents limits the unresolved intents of a shard, because they are kept in memory.
const maxIntents = 4096

func txExpired(tx command.Tx, at clock.Seq) bool {
	return tx.Began.Time().Add(txLife).Before(at.Time())
}

// intent is a shard's part of a cross-shard transaction that is prepared but not yet resolved.
type intent struct {
	seq clock.Seq // when it was prepared; the commit evaluates TTLs at this time too
	c   *command.Command
}

// mayPrepare checks a Prepare command. done is true if out is final, because the transaction is
// already prepared, or is refused: it is expired or resolved, or there are too many intents.
func (s *shard) mayPrepare(b *store.Batch, v *store.View, c *command.Command) (
	out Outcome, done bool, err error,
) {
	if it := s.intents[c.Prepare.Tx]; it != nil {
		return Outcome{Seq: it.seq}, true, nil
	}
	if !onlyWrites(c) {
		return Outcome{Err: fault.New(fault.Internal,
			"only row writes can be prepared in a cross-shard transaction")}, true, nil
	}
	if txExpired(c.Prepare.Tx, s.nextSeq(c)) || len(s.intents) >= maxIntents {
		out := lockedByIntent
		out.Seq = s.last // return the shard's time, so that a coordinator's slow clock can catch up
		return out, true, nil
	}
	_, found, err := b.Get(v, s.part, resolvedKey(c.Prepare.Tx))
	if err != nil || !found {
		return Outcome{}, false, err
	}
	return Outcome{Err: fault.New(fault.TransactionConflict,
		"the transaction was ended while it was being prepared; run it again")}, true, nil
}

func onlyWrites(c *command.Command) bool {
	return len(c.Fences)+len(c.Indexes)+len(c.Segments)+len(c.Swaps) == 0 &&
		c.Trim == nil && c.Erase == nil && c.Barrier == 0
}

// storeIntent stages an admitted Prepare command as an intent, and locks its keys.
func (s *shard) storeIntent(b *store.Batch, c *command.Command, seq clock.Seq) error {
	kept := *c
	kept.Prepare, kept.Epoch = nil, 0
	val := kept.Append(binary.BigEndian.AppendUint64(nil, uint64(seq)))
	b.Put(s.part, intentKey(c.Prepare.Tx), val)
	return s.addIntent(c.Prepare.Tx, val)
}

// addIntent adds an encoded intent to the in-memory state, and locks its keys. It retains val.
func (s *shard) addIntent(tx command.Tx, val []byte) error {
	c, err := parseIntent(val)
	if err != nil {
		return err
	}
	s.intents[tx] = &intent{seq: clock.Seq(binary.BigEndian.Uint64(val)), c: c}
	s.locks.acquire(c)
	s.summaryStored = false
	return nil
}

var errIntent = fault.New(fault.Corruption, "a prepared transaction record is damaged")

// parseIntent returns the command of a stored intent, which aliases val.
func parseIntent(val []byte) (*command.Command, error) {
	if len(val) < 8 {
		return nil, errIntent
	}
	return command.Parse(val[8:])
}

// resolve applies or discards the intent of a decided transaction, and releases its locks.
func (s *shard) resolve(b *store.Batch, v *store.View, c *command.Command) (Outcome, error) {
	r, out := c.Resolve, Outcome{Seq: s.nextSeq(c)}
	it := s.intents[r.Tx]
	if it == nil {
		return s.resolvedBefore(b, v, c)
	}
	if r.Commit {
		a, refused, err := s.checkWrites(b, v, it.c, it.seq)
		if err == nil && refused.Err != nil {
			err = fault.Wrap(fault.Corruption, refused.Err,
				"the prepared writes are no longer valid")
		}
		if err != nil {
			return Outcome{}, fmt.Errorf("commit a part of a transaction: %w", err)
		}
		if out, err = s.stageWrites(b, v, it.c, a, out.Seq); err != nil {
			return Outcome{}, err
		}
		s.addDependencies(r.Parts)
	}
	delete(s.intents, r.Tx)
	s.locks.release(it.c)
	b.Delete(s.part, intentKey(r.Tx))
	s.last, s.dirty, s.summaryStored = max(s.last, out.Seq), true, false
	return out, s.recordResolved(b, v, r, out.Seq)
}

// resolvedBefore handles a Resolve for a transaction that has no intent here.
// It records an abort, so that a delayed Prepare is refused.
func (s *shard) resolvedBefore(b *store.Batch, v *store.View, c *command.Command) (Outcome, error) {
	r := c.Resolve
	val, found, err := b.Get(v, s.part, resolvedKey(r.Tx))
	if err != nil {
		return Outcome{}, err
	}
	out := Outcome{Seq: s.nextSeq(c), Repeat: true}
	switch {
	case found && len(val) == 8:
		out.Seq = clock.Seq(binary.BigEndian.Uint64(val))
		return out, nil
	case found:
		return Outcome{}, fault.New(fault.Corruption,
			"the record of a finished transaction is damaged")
	case r.Commit || txExpired(r.Tx, out.Seq):
		return out, nil
	}
	s.last, s.dirty = out.Seq, true
	return out, s.recordResolved(b, v, r, out.Seq)
}

// recordResolved records that a transaction is resolved, and deletes a few expired such records.
func (s *shard) recordResolved(
	b *store.Batch, v *store.View, r *command.Resolve, seq clock.Seq,
) error {
	b.Put(s.part, resolvedKey(r.Tx), binary.BigEndian.AppendUint64(nil, uint64(seq)))
	it := v.Scan(s.part, store.Range{Lo: []byte(keyResolved), Hi: s.firstUnexpiredKey(keyResolved)})
	defer it.Close()
	for n := 0; n < expireAtOnce && it.Next(); n++ {
		b.Delete(s.part, append([]byte(nil), it.Key()...))
	}
	return it.Err()
}

// firstUnexpiredKey returns the key under prefix below which all transactions have expired.
func (s *shard) firstUnexpiredKey(prefix string) []byte {
	below := max(clock.SeqAt(s.last.Time().Add(-txLife)), 0)
	return append([]byte(prefix), command.Tx{Began: below}.Key()...)
}

func (s *shard) loadIntents(v *store.View) error {
	s.intents, s.locks = make(map[command.Tx]*intent), newLocks()
	err := scanPrefix(v, s.part, keyIntent, func(key, val []byte) error {
		tx, ok := command.ParseTx(key[1:])
		if !ok {
			return fault.New(fault.Corruption, "a prepared transaction record has a damaged key")
		}
		return s.addIntent(tx, append([]byte(nil), val...))
	})
	if err != nil {
		return err
	}
	return s.loadSummary(v)
}

// oldestIntentSeq returns the seq at which the oldest intent was prepared, or now if there is none.
func (s *shard) oldestIntentSeq(now clock.Seq) clock.Seq {
	for _, it := range s.intents {
		now = min(now, it.seq)
	}
	return now
}

func intentKey(tx command.Tx) []byte   { return append([]byte(keyIntent), tx.Key()...) }
func resolvedKey(tx command.Tx) []byte { return append([]byte(keyResolved), tx.Key()...) }

// Intent describes a shard's part of a cross-shard transaction that is prepared but not resolved.
type Intent struct {
	Tx  command.Tx
	Seq clock.Seq // the seq at which it was prepared
}

// Intents returns a shard's unresolved intents in v, oldest first. It is safe for concurrent use.
func (m *Machine) Intents(v *store.View, id ident.ShardID) (list []Intent, err error) {
	s, err := m.shard(id)
	if err != nil {
		return nil, err
	}
	summary, err := readSummary(v, s.part)
	if err != nil || summary.intents == 0 {
		return nil, err
	}
	err = scanPrefix(v, s.part, keyIntent, func(key, val []byte) error {
		tx, ok := command.ParseTx(key[1:])
		if !ok || len(val) < 8 {
			return errIntent
		}
		list = append(list, Intent{Tx: tx, Seq: clock.Seq(binary.BigEndian.Uint64(val))})
		return nil
	})
	return list, err
}
