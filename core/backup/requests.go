package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/mention"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Request records and counters are filed as changes of table 0, so that merges and saved packs
// carry them like rows, and release 0.4 skips them. In place of an owner, a frame of requests has
// its shard, that shard's layout, and the seq before which a restore ignores the frame.
const requestsKey = "requests %d %d/%d %d"

// addValue adds a change that is no row, and is not counted as one.
func (f *changeFrame) addValue(seq clock.Seq, key, val []byte) error {
	f.add(0, seq, key, row.Record{Payload: val}, nil)
	f.rows.Add(-1)
	return f.err
}

// writeRequests adds the records of clients' requests. A partial backup gets only their numbers.
func (t *taking) writeRequests() error {
	var restoredAt clock.Seq
	if t.From != nil {
		var err error
		if restoredAt, err = t.firstRestore(); err != nil {
			return err
		}
	}
	shards := t.view.Layout().All()
	if t.Owner != "" {
		shards = []ident.ShardID{t.view.Layout().Of(t.Owner)}
	}
	writers := sync.OnceValues(func() (senderSet, error) { return t.writersOf(t.view, t.Owner) })
	for _, s := range shards {
		markedAt, err := t.addRequests(s, 0, writers)
		if markedAt == 0 || restoredAt != 0 && restoredAt < markedAt {
			markedAt = restoredAt
		}
		if err == nil && t.From != nil && markedAt != 0 {
			_, err = t.addRequests(s, markedAt, writers)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// firstRestore returns when the first restore since the base made a namespace visible, or 0.
func (t *taking) firstRestore() (_ clock.Seq, err error) {
	part, changed := t.parts[shardOf{catalog.KeptNamespaces.Table().ID, ident.SystemShard}]
	if !changed {
		return 0, nil
	}
	changes := table.Table{Part: part}.Changes(t.ctx, t.view, "", t.From[ident.SystemShard])
	defer func() { err = errors.Join(err, changes.Close()) }()
	for changes.Next() {
		if changes.Entry().Op != row.Insert {
			continue
		}
		var n ddl.Namespace
		_, rec, err := changes.Images()
		if err == nil {
			err = catalog.KeptNamespaces.Decode(*rec, &n)
		}
		if n.Restore != "" || fault.Is(err, fault.Corruption) { // an erasure has removed the version
			return changes.Entry().Seq, nil
		} else if err != nil {
			return 0, err
		}
	}
	return 0, changes.Err()
}

// addRequests adds a shard's records since the base. Given the seq of a restore, it adds all
// records, because the restored ones have their old seqs. It returns the seq of the first
// restoreMark among them, or 0.
func (t *taking) addRequests(s ident.ShardID, restoredAt clock.Seq,
	writers func() (senderSet, error),
) (markedAt clock.Seq, _ error) {
	part, err := t.Machine.Partition(s)
	if err != nil {
		return 0, err
	}
	var since, after clock.Seq
	if t.From != nil {
		since = t.from(s)
	}
	// An erasure deletes the records whose answers name the user, and only the numbers remain. A
	// shipment has had those records within a second.
	if restoredAt == 0 && (t.Kind == Log || lastErasure(t.erased) <= since) {
		after = since
	}
	layout, isErased := t.view.Layout(), gone{erased: t.erased}.inRequest()
	f := &changeFrame{taking: t,
		owner: ident.UserID(fmt.Sprintf(requestsKey, s, layout.Initial, layout.Count, restoredAt))}
	err = apply.BackUpRequests(t.view, part, after, t.wantsRequest, func(key, val []byte) error {
		seq := clock.Seq(binary.BigEndian.Uint64(val))
		if isRestoreMark(key[1:]) {
			if seq > since && (markedAt == 0 || seq < markedAt) {
				markedAt = seq
			}
			return nil
		}
		if t.Scope != (Scope{}) && isRecord(key) {
			val = val[:recordHead] // the answer may have rows from outside the scope
		}
		if senders, err := writers(); err != nil || !senders.has(key) {
			return err
		}
		key, val, ok := withoutGone(isErased, clock.SeqAt(t.At), key, val)
		if !ok {
			return nil
		}
		return f.addValue(seq, key, val[8:])
	})
	return markedAt, cmp.Or(err, f.flush())
}

// wantsRequest reports whether addRequests needs the record of a request id.
func (t *taking) wantsRequest(id []byte) bool {
	switch {
	case isRestoreMark(id):
		return true
	case t.Scope != (Scope{}):
		return command.IsNumbered(string(id[bytes.LastIndexByte(id, 0)+1:]))
	}
	// Steps of flows have write marks, and a record without a statement number only names a writer.
	return !bytes.Contains(id, []byte("\x00"+flowrun.RequestPrefix)) &&
		!bytes.Contains(id, []byte("\x00\x00\x00"))
}

// recordHead is the size of the seq and the statement's hash, which precede a record's answer.
const recordHead = 16

// isRecord reports whether a key is that of a request's record, and not of a bucket of numbers.
func isRecord(key []byte) bool { return bytes.HasPrefix(key, []byte("q")) }

// senderOf returns the caller and the user acted for, from the key of a record or a bucket.
func senderOf(key []byte) (caller, as ident.UserID) {
	first, rest, _ := strings.Cut(string(key[min(1, len(key)):]), "\x00")
	second, _, _ := strings.Cut(rest, "\x00")
	return ident.UserID(first), ident.UserID(second)
}

// lastErasure returns the seq at which the last erasure ended, or clock.MaxSeq during one.
func lastErasure(list *erasure.List) (last clock.Seq) {
	for i := range list.Erased {
		last = max(last, list.Erased[i].UpTo())
	}
	return last
}

// resultOf returns the answer in a backed-up request, and nil for the numbers of clients.
func resultOf(key, val []byte) []byte {
	if !isRecord(key) {
		return nil
	}
	return val[min(8, len(val)):]
}

// inRequest returns a function that reports whether a request was sent by or for a user who has
// left since a seq, or has an answer that names one who was erased.
func (g gone) inRequest() func(seq clock.Seq, key, val []byte) bool {
	last := lastErasure(g.erased)
	return func(seq clock.Seq, key, val []byte) bool {
		if seq > last && len(g.reused) == 0 {
			return false
		}
		caller, as := senderOf(key)
		return g.at(seq)(caller) || g.at(seq)(as) ||
			seq <= last && mention.AnyInResult(resultOf(key, val), gone{erased: g.erased}.at(seq))
	}
}

// withoutGone returns a pair of apply.BackUpRequests unless isGone rejects it. If only its answer
// names an erased user, it returns the client's number instead.
func withoutGone(isGone func(seq clock.Seq, key, val []byte) bool, seq clock.Seq, key, val []byte,
) (_, _ []byte, ok bool) {
	if !isGone(seq, key, val[8:]) {
		return key, val, true
	}
	key, val, ok = apply.NumberOf(key, val)
	return key, val, ok && !isGone(seq, key, val[8:])
}

// eachRequest calls do with the records and buckets, in the form of apply.BackUpRequests, that may
// belong to the target shards, and with those among the targets that they belong to. It skips the
// ones that a restore after until has brought. do may retain key and val.
func (r *restoring) eachRequest(until clock.Seq, targets []ident.ShardID,
	do func(seq clock.Seq, key, val []byte, heirs []ident.ShardID) error,
) error {
	wanted := func(s *spot) bool {
		return s.kind == frameChanges && s.table == 0 && string(s.key) != countersKey
	}
	layout := r.DB.Layout()
	return r.eachFrame(0, wanted, func(b *backup, s *spot, body []byte) error {
		var old keyspace.Layout
		var shard ident.ShardID
		var restoredAt int64
		_, err := fmt.Sscanf(string(s.key), requestsKey, &shard, &old.Initial, &old.Count, &restoredAt)
		if err != nil || old.Initial < 1 || old.Count < old.Initial || old.Count > len(b.To) {
			return b.damaged("it has requests of an unknown shard")
		}
		heirs := slices.DeleteFunc(heirsOf(shard, old, layout),
			func(s ident.ShardID) bool { return !slices.Contains(targets, s) })
		if len(heirs) == 0 || clock.Seq(restoredAt) > until {
			return nil
		}
		return b.eachChange(body, func(c *changed) error {
			val := append(binary.BigEndian.AppendUint64(nil, uint64(c.seq)), c.rec.Payload...)
			return do(c.seq, bytes.Clone(c.pk), val, heirs)
		})
	})
}

// restoreRequests restores the requests of the writes up to a seq; see numbers.go. It is the last
// step before the rows become visible, because the records that a failed restore left behind would
// answer for writes that are not there.
func (r *restoring) restoreRequests(ctx context.Context, until clock.Seq) error {
	if r.isCopy() {
		return nil
	}
	targets := r.shardsToRestore(&r.Restore)
	later, err := r.laterClients(until, targets) // this finds damage before anything is written
	if err != nil {
		return err
	}
	writers, err := r.restoredWriters(ctx)
	if err != nil {
		return err
	}
	if _, err := r.addNewErasures(ctx); err != nil {
		return err
	}
	isGone := r.gone.inRequest()
	batch := &requestBatch{restoring: r, pairs: make(map[ident.ShardID][]command.Pair)}
	restore := func(seq clock.Seq, key, val []byte, to []ident.ShardID) error {
		ok := writers.has(key)
		switch {
		case !ok:
		case seq > until && isRecord(key):
			ok = false
		case seq > until:
			val = later.removeFrom(key, val)
			ok = len(val) > 8
		case r.Scope != (Scope{}) && isRecord(key):
			key, val, ok = apply.NumberOf(key, val)
		}
		if ok {
			key, val, ok = withoutGone(isGone, seq, key, val)
		}
		if !ok {
			return nil
		}
		// Only NACK answers with one digit. Its topic gets a new id, and with that other shards.
		if len(resultOf(key, val[8:])) == 1 {
			to = targets
		}
		return batch.add(ctx, command.Pair{Key: key, Value: val}, to)
	}
	if err := r.eachRequest(until, targets, restore); err != nil {
		return err
	}
	if err := batch.flush(ctx); err != nil {
		return err
	}
	return r.markRestore(ctx, slices.Collect(maps.Keys(batch.pairs)))
}

// requestBatch collects the pairs of a restore into one command for each shard.
type requestBatch struct {
	*restoring
	pairs map[ident.ShardID][]command.Pair // a shard that has had pairs keeps its key
	size  int
}

func (b *requestBatch) add(ctx context.Context, p command.Pair, to []ident.ShardID) error {
	for _, s := range to {
		b.pairs[s] = append(b.pairs[s], p)
	}
	if b.size += pairBytes + len(p.Key) + len(p.Value); b.size < placeBytes {
		return nil
	}
	return b.flush(ctx)
}

func (b *requestBatch) flush(ctx context.Context) error {
	for s, list := range b.pairs {
		if len(list) == 0 {
			continue
		}
		out, err := b.propose(ctx,
			&command.Command{Shard: s, Clock: b.Clock.Now(), Place: &command.Place{Pairs: list}})
		if err := cmp.Or(err, out.Err); err != nil {
			return err
		}
		b.pairs[s] = nil
	}
	b.size = 0
	return nil
}

// heirsOf returns the shards of a new layout that can have an owner of a shard of an old one. A
// request's record does not name the owners that it wrote for, so it goes to all of these.
func heirsOf(s ident.ShardID, old, now keyspace.Layout) []ident.ShardID {
	switch s {
	case ident.SystemShard:
		return []ident.ShardID{s}
	case old.Shared():
		return []ident.ShardID{now.Shared()}
	}
	i, m := hashClass(old, s)
	return slices.DeleteFunc(now.Users(), func(heir ident.ShardID) bool {
		j, gcd := hashClass(now, heir)
		for rest := m; rest != 0; {
			gcd, rest = rest, gcd%rest
		}
		return i%gcd != j%gcd
	})
}

// hashClass returns the remainder and modulus of the hashes of a user shard's owners.
func hashClass(l keyspace.Layout, s ident.ShardID) (remainder, modulus int) {
	if modulus = l.Doubled().Count; !l.SameOwners(l.Doubled(), s) {
		modulus /= 2
	}
	return slices.Index(l.Users(), s), modulus
}
