package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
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

// writeRequests adds the records of clients' requests to a backup of the database.
func (t *taking) writeRequests() error {
	if t.Scope != (Scope{}) {
		return nil
	}
	if err := t.addRequests(0); err != nil || t.From == nil {
		return err
	}
	restoredAt, err := t.firstRestore()
	if err != nil || restoredAt == 0 {
		return err
	}
	return t.addRequests(restoredAt)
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

// addRequests adds the records since the base. Given the seq of a restore, it adds all records,
// because the restored ones have their old seqs.
func (t *taking) addRequests(restoredAt clock.Seq) error {
	// Steps of flows have write marks, and a record without a statement number only names a writer.
	fromClient := func(id []byte) bool {
		return !bytes.Contains(id, []byte("\x00"+flowrun.RequestPrefix)) &&
			!bytes.Contains(id, []byte("\x00\x00\x00"))
	}
	layout, isErased := t.view.Layout(), gone{erased: t.erased}.inRequest()
	for _, s := range layout.All() {
		part, err := t.Machine.Partition(s)
		if err != nil {
			return err
		}
		var after clock.Seq
		if t.From != nil && restoredAt == 0 {
			after = t.from(s)
		}
		f := &changeFrame{taking: t,
			owner: ident.UserID(fmt.Sprintf(requestsKey, s, layout.Initial, layout.Count, restoredAt))}
		err = apply.BackUpRequests(t.view, part, after, fromClient, func(key, val []byte) error {
			if isErased(clock.SeqAt(t.At), key, val[8:]) {
				return nil
			}
			return f.addValue(clock.Seq(binary.BigEndian.Uint64(val)), key, val[8:])
		})
		if err := cmp.Or(err, f.flush()); err != nil {
			return err
		}
	}
	return nil
}

// resultOf returns the answer in a backed-up request, and nil for the numbers of clients.
func resultOf(key, val []byte) []byte {
	if !bytes.HasPrefix(key, []byte("q")) {
		return nil
	}
	return val[min(8, len(val)):]
}

// inRequest returns a function that reports whether a request was sent by or for a user who has
// left since a seq, or has an answer that names one who was erased.
func (g gone) inRequest() func(seq clock.Seq, key, val []byte) bool {
	var lastErasure clock.Seq
	for i := range g.erased.Erased {
		lastErasure = max(lastErasure, g.erased.Erased[i].UpTo())
	}
	return func(seq clock.Seq, key, val []byte) bool {
		if seq > lastErasure && len(g.reused) == 0 {
			return false
		}
		caller, rest, _ := strings.Cut(string(key[min(1, len(key)):]), "\x00")
		as, _, _ := strings.Cut(rest, "\x00")
		return g.at(seq)(ident.UserID(caller)) || g.at(seq)(ident.UserID(as)) ||
			seq <= lastErasure && mention.AnyInResult(resultOf(key, val), gone{erased: g.erased}.at(seq))
	}
}

// restoreRequests is the last step before the tables become visible, because the records that a
// failed restore left behind would answer for writes that are not there.
func (r *restoring) restoreRequests(ctx context.Context) error {
	if r.Scope != (Scope{}) {
		return nil
	}
	wanted := func(s *spot) bool {
		return s.kind == frameChanges && s.table == 0 && string(s.key) != countersKey
	}
	if err := r.eachFrame(0, wanted, func(*backup, *spot, []byte) error { return nil }); err != nil {
		return err // damage is found before anything is written
	}
	if _, err := r.addNewErasures(ctx); err != nil {
		return err
	}
	layout, isGone := r.DB.Layout(), r.gone.inRequest()
	pairs, size := make(map[ident.ShardID][]command.Pair), 0
	flush := func() error {
		for s, list := range pairs {
			out, err := r.propose(ctx,
				&command.Command{Shard: s, Clock: r.Clock.Now(), Place: &command.Place{Pairs: list}})
			if err := cmp.Or(err, out.Err); err != nil {
				return err
			}
		}
		clear(pairs)
		size = 0
		return nil
	}
	err := r.eachFrame(0, wanted, func(b *backup, s *spot, body []byte) error {
		var old keyspace.Layout
		var shard ident.ShardID
		var restoredAt int64
		_, err := fmt.Sscanf(string(s.key), requestsKey, &shard, &old.Initial, &old.Count, &restoredAt)
		if err != nil || old.Initial < 1 || old.Count < old.Initial || old.Count > len(b.To) {
			return b.damaged("it has requests of an unknown shard")
		}
		heirs := heirsOf(shard, old, layout)
		return b.eachChange(body, func(c *changed) error {
			if max(c.seq, clock.Seq(restoredAt)) > r.until || isGone(c.seq, c.pk, c.rec.Payload) {
				return nil
			}
			to := heirs
			// Only NACK answers with one digit. Its topic gets a new id, and with that other shards.
			if result := resultOf(c.pk, c.rec.Payload); len(result) == 1 {
				to = layout.All()
			}
			val := append(binary.BigEndian.AppendUint64(nil, uint64(c.seq)), c.rec.Payload...)
			pair := command.Pair{Key: bytes.Clone(c.pk), Value: val}
			for _, s := range to {
				pairs[s] = append(pairs[s], pair)
			}
			if size += pairBytes + len(c.pk) + len(val); size < placeBytes {
				return nil
			}
			return flush()
		})
	})
	if err != nil {
		return err
	}
	return flush()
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
