package backup

import (
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// sums notes which version of each row an owner has: how many there are, and a digest of their keys
// and seqs. A trial restore has to come to the same.
type sums struct {
	*taking
	table ident.TableID
	buf   []byte
	of    digest
}

// digest is what an owner has in a table.
type digest struct {
	owner ident.UserID
	rows  uint64
	sum   xxhash.Digest
}

func (d *digest) add(pk []byte, seq clock.Seq) {
	if d.rows++; d.rows == 1 {
		d.sum.Reset()
	}
	var b [16]byte
	binary.BigEndian.PutUint64(b[:], uint64(len(pk)))
	binary.BigEndian.PutUint64(b[8:], uint64(seq))
	d.sum.Write(b[:]) //nolint:errcheck // it never fails
	d.sum.Write(pk)   //nolint:errcheck // it never fails
}

func (s *sums) add(u ident.UserID, pk []byte, seq clock.Seq) {
	if u != s.of.owner {
		s.put()
		s.of.owner = u
	}
	s.of.add(pk, seq)
}

// put ends the digest of an owner. One without rows is told too, where they had some.
func (s *sums) put() {
	if s.of.rows > 0 {
		s.buf = appendSum(s.buf, &s.of)
	}
	s.of = digest{}
}

func appendSum(dst []byte, d *digest) []byte {
	dst = binary.AppendUvarint(appendBytes(dst, d.owner), d.rows)
	sum := uint64(0)
	if d.rows > 0 {
		sum = d.sum.Sum64()
	}
	return binary.BigEndian.AppendUint64(dst, sum)
}

// addPresent adds the digest of the rows that an owner has in a partition, even if there are none.
func (s *sums) addPresent(p store.Partition, u ident.UserID) error {
	d := digest{owner: u}
	skip, err := s.skips(p, u)
	if err != nil {
		return err
	}
	rows := table.Table{Part: p}.Headers(s.view, u, table.Span{})
	for !skip && rows.Next() {
		if rec := rows.Present(); !rec.Deleted {
			d.add(rows.PK(), rec.Seq)
		}
	}
	s.buf = appendSum(s.buf, &d)
	return rows.Close()
}

// writeDigests writes the digests of owners whose rows have changed, a frame for each table.
func (t *taking) writeDigests(changed map[apply.Part]bool) error {
	owners := make(map[ident.TableID][]ident.UserID)
	for p := range changed {
		if t.defs[p.Table] != nil {
			owners[p.Table] = append(owners[p.Table], p.Owner)
		}
	}
	for id, list := range owners {
		s := &sums{taking: t, table: id}
		for _, u := range list {
			p, ok := t.parts[shardOf{id, t.defs[id].ShardIn(t.view.Layout(), u)}]
			if !ok {
				continue
			}
			if err := errors.Join(s.addPresent(p, u), t.ctx.Err()); err != nil {
				return err
			}
			t.pace(t.ctx)
		}
		if err := s.flush(); err != nil {
			return err
		}
	}
	return nil
}

func (s *sums) flush() error {
	s.put()
	if len(s.buf) == 0 {
		return nil
	}
	return s.w.frame(spot{kind: frameSums, table: s.table}, s.buf)
}
