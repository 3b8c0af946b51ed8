package raft

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// digestPace is after how many keys it is looked whether somebody still waits.
const digestPace = 1024

// DigestOf returns the digest of a shard's partitions as of a view, of all of its tables
// when none is named: of each row the key, the seq, whether it was deleted and its
// payload. Of a cold row it is the place in its segment: the log gives that to all
// replicas, and the manifest has the checksum of the file. Replicas that have applied
// the same entries have the same digest, whatever else each has.
func DigestOf(
	ctx context.Context, db *store.DB, v *store.View, part store.Partition, names ...keyspace.Name,
) (d replica.Digest, err error) {
	if len(names) == 0 {
		if names, err = apply.Partitions(v, part); err != nil {
			return d, err
		}
	}
	names = slices.Sorted(slices.Values(names))
	h := sha256.New()
	lo, hi := row.RowSpace()
	var buf []byte
	for _, name := range names {
		p, ok := db.Partition(name)
		if !ok {
			continue
		}
		buf = appendBytes(buf[:0], []byte(name))
		h.Write(buf) // never fails
		it := v.Scan(p.Unguarded(), store.Range{Lo: lo, Hi: hi})
		for err == nil && it.Next() {
			if buf, err = digestRow(buf[:0], it.Key(), it.Value()); err == nil {
				h.Write(buf)
			}
			if d.Keys++; err == nil && d.Keys%digestPace == 0 {
				err = ctx.Err()
			}
		}
		if closed := it.Close(); err == nil {
			err = closed
		}
		if err != nil {
			return replica.Digest{}, fault.From(err)
		}
	}
	h.Sum(d.Hash[:0])
	return d, nil
}

func digestRow(dst, key, value []byte) ([]byte, error) {
	rec, err := row.ParseRecord(value)
	if err != nil {
		return nil, err
	}
	dst = appendBytes(dst, key)
	dst = binary.BigEndian.AppendUint64(dst, uint64(rec.Seq))
	dst = binary.BigEndian.AppendUint32(dst, uint32(rec.Schema))
	var state byte
	if rec.Deleted {
		state |= 1
	}
	if rec.Cold {
		state |= 2
	}
	return appendBytes(append(dst, byte(rec.Codec), state), rec.Payload), nil
}

// Mark names a place in the log of a shard, at which each replica keeps a view for
// Digest. It is refused while the cluster's barrier is that of a release without marks.
func (r *Log) Mark(ctx context.Context, s ident.ShardID) (id uint64, err error) {
	id = newMark()
	out, err := r.Propose(ctx, &command.Command{
		Shard: s, Clock: r.clock.Now(), Mark: &command.Mark{ID: id},
	})
	if err == nil {
		err = out.Err
	}
	return id, err
}

// Digest returns the digest of what this node's replica of a shard had at a mark; see
// DigestOf. It waits for up to wait until the replica is there, and may be had once. The
// mark is gone a minute after that, and when the replica came there by a snapshot.
func (r *Log) Digest(
	ctx context.Context, s ident.ShardID, mark uint64, wait time.Duration, names ...keyspace.Name,
) (replica.Digest, error) {
	g := r.group(s)
	if g == nil || !g.held.Load() {
		return replica.Digest{}, replica.NotHere(s)
	}
	waiting, cancel := context.WithTimeout(ctx, wait)
	v, err := r.marks.take(waiting, markOf{s, mark})
	cancel()
	if err != nil {
		return replica.Digest{}, err
	}
	defer v.Release()
	return DigestOf(ctx, r.db, v, g.part, names...)
}
