package command

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Place puts what a table had elsewhere into its partition as it is: rows with their seqs, entries
// of indexes, the manifest. Whoever proposes it knows that nobody reads or writes the table yet, or
// that no statement writes these keys. It gives no change, no history and no precondition.
type Place struct {
	Table ident.TableID
	Rows  int64    // by how many the live rows become more, or fewer
	Cold  int64    // likewise, of these those that are cold
	Gone  [][]byte // keys of the partition that go, before others come
	Pairs []Pair
}

// Pair is a key of a partition and its value.
type Pair struct{ Key, Value []byte }

func (p *Place) size() (n int) {
	for _, k := range p.Gone {
		n += 8 + len(k)
	}
	for i := range p.Pairs {
		n += 8 + len(p.Pairs[i].Key) + len(p.Pairs[i].Value)
	}
	return n
}

func (p *Place) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(p.Table))
	dst = binary.AppendVarint(binary.AppendVarint(dst, p.Rows), p.Cold)
	dst = binary.AppendUvarint(dst, uint64(len(p.Gone)))
	for _, k := range p.Gone {
		dst = appendString(dst, string(k))
	}
	dst = binary.AppendUvarint(dst, uint64(len(p.Pairs)))
	for i := range p.Pairs {
		dst = binary.AppendUvarint(dst, uint64(len(p.Pairs[i].Key)))
		dst = append(dst, p.Pairs[i].Key...)
		dst = binary.AppendUvarint(dst, uint64(len(p.Pairs[i].Value)))
		dst = append(dst, p.Pairs[i].Value...)
	}
	return dst
}

func (r *reader) place() *Place {
	p := &Place{Table: ident.TableID(r.uint(1<<32 - 1)), Rows: r.int(), Cold: r.int()}
	for range r.count() {
		p.Gone = append(p.Gone, r.bytes())
	}
	for range r.count() {
		p.Pairs = append(p.Pairs, Pair{Key: r.bytes(), Value: r.bytes()})
	}
	return p
}

func (r *reader) int() int64 {
	n, size := binary.Varint(r.b)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.b = r.b[size:]
	return n
}
