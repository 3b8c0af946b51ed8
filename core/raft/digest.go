package raft

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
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

const keysPerCancelCheck = 1024

// DigestOf hashes the rows that v has in the named partitions, or, without names, in all tables of
// the shard whose partition is part. It covers each row's key, seq, deletion flag and payload. For
// a row that was moved to a segment file, the payload is its position there, which is the same on
// all replicas; the manifest has the file's checksum. Replicas that have applied the same entries
// have the same digest.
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
		h.Write(buf)
		it := v.Scan(p.Unguarded(), store.Range{Lo: lo, Hi: hi})
		for err == nil && it.Next() {
			if buf, err = digestRow(buf[:0], it.Key(), it.Value()); err == nil {
				h.Write(buf)
			}
			if d.Keys++; err == nil && d.Keys%keysPerCancelCheck == 0 {
				err = ctx.Err()
			}
		}
		if err = cmp.Or(err, it.Close()); err != nil {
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

// Mark appends a marker entry to a shard's log and returns its id. When a replica applies it, it
// saves a view for Digest, so that all replicas are compared at the same log position. Mark fails
// until the whole cluster runs a release that supports such entries.
func (r *Log) Mark(ctx context.Context, s ident.ShardID) (id uint64, err error) {
	id = rand.Uint64()
	out, err := r.Propose(ctx, &command.Command{
		Shard: s, Clock: r.clock.Now(), Mark: &command.Mark{ID: id},
	})
	return id, cmp.Or(err, out.Err)
}

// Digest returns the hash (DigestOf) of this node's replica of a shard as of the log entry that
// Mark has added. It waits up to wait for that entry to be applied. A mark can be used once, within
// a minute after it was applied, and not on a replica that skipped it by installing a snapshot.
func (r *Log) Digest(
	ctx context.Context, s ident.ShardID, mark uint64, wait time.Duration, names ...keyspace.Name,
) (replica.Digest, error) {
	g := r.group(s)
	if g == nil || !g.held.Load() {
		return replica.Digest{}, replica.NotHere(s)
	}
	waiting, cancel := context.WithTimeout(ctx, wait)
	v, err := r.marks.take(waiting, markKey{s, mark})
	cancel()
	if err != nil {
		return replica.Digest{}, err
	}
	defer v.Release()
	return DigestOf(ctx, r.db, v, g.part, names...)
}
