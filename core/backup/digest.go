package backup

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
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

// presentSum returns the encoded digest of an owner's rows in a table, even if there are none. It
// returns nil if the view lacks the partition.
func (t *taking) presentSum(def *ddl.Table, u ident.UserID) ([]byte, error) {
	p, ok := t.parts[shardOf{def.ID, def.ShardIn(t.view.Layout(), u)}]
	if !ok {
		return nil, nil
	}
	d := digest{owner: u}
	skip, err := t.skips(p, u)
	if err != nil {
		return nil, err
	}
	rows := table.Table{Part: p}.Headers(t.view, u, table.Span{})
	for !skip && rows.Next() {
		if rec := rows.Present(); !rec.Deleted {
			d.add(rows.PK(), rec.Seq)
		}
	}
	return appendSum(nil, &d), rows.Close()
}

// writeDigests writes the digests of owners whose rows have changed, a frame for each table.
func (t *taking) writeDigests(changed map[apply.Part]bool) error {
	byTable := make(map[ident.TableID][]byte) // guarded by t.writing
	err := readEach(t, slices.Collect(maps.Keys(changed)), func(p apply.Part) error {
		def := t.defs[p.Table]
		if def == nil {
			return nil
		}
		sum, err := t.presentSum(def, p.Owner)
		if err != nil || sum == nil {
			return err
		}
		if err := t.writing.take(t.ctx); err != nil {
			return err
		}
		defer t.writing.release()
		byTable[p.Table] = append(byTable[p.Table], sum...)
		t.pace(t.ctx)
		return nil
	})
	for id, sums := range byTable {
		if err == nil {
			err = t.w.frame(spot{kind: frameSums, table: id}, sums)
		}
	}
	return err
}

func (s *sums) flush() error {
	s.put()
	if len(s.buf) == 0 {
		return nil
	}
	return s.w.frame(spot{kind: frameSums, table: s.table}, s.buf)
}
