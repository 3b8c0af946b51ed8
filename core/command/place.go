package command

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Place puts what a table had elsewhere into its partition as it is: rows with their seqs, entries
// of indexes, the manifest. Whoever proposes it knows that nobody reads or writes the table yet, or
// that no statement writes these keys. It gives no change, no history and no precondition.
type Place struct {
	Table ident.TableID // or 0 for the pairs of apply.BackUpRequests
	Rows  int64         // by how many the live rows become more, or fewer
	Cold  int64         // likewise, of these those that are cold
	Gone  [][]byte      // keys of the partition that go, before others come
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
	return appendPairs(appendKeys(dst, p.Gone), p.Pairs)
}

func appendKeys(dst []byte, keys [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(keys)))
	for _, k := range keys {
		dst = appendString(dst, string(k))
	}
	return dst
}

func appendPairs(dst []byte, pairs []Pair) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(pairs)))
	for _, p := range pairs {
		dst = append(binary.AppendUvarint(dst, uint64(len(p.Key))), p.Key...)
		dst = append(binary.AppendUvarint(dst, uint64(len(p.Value))), p.Value...)
	}
	return dst
}

func (r *reader) place() *Place {
	return &Place{Table: ident.TableID(r.uint(1<<32 - 1)), Rows: r.int(), Cold: r.int(),
		Gone: r.keys(), Pairs: r.pairs()}
}

func (r *reader) keys() (list [][]byte) {
	for range r.count() {
		list = append(list, r.bytes())
	}
	return list
}

func (r *reader) pairs() (list []Pair) {
	for range r.count() {
		list = append(list, Pair{Key: r.bytes(), Value: r.bytes()})
	}
	return list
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
