package command

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Forget removes keys that no live row needs: history, and what else a shard keeps that would name
// somebody who is erased. Whoever proposes it has looked for them.
type Forget struct{ Keys []Forgotten }

// Forgotten is a key in the partition of a table, or in the shard's own for no table. With a Record
// it stays, and has this in place of the one of the same seq, if that is there and hot.
type Forgotten struct {
	Table  ident.TableID
	Key    []byte
	Record []byte
}

func (f *Forget) size() (n int) {
	for _, k := range f.Keys {
		n += 8 + len(k.Key) + len(k.Record)
	}
	return n
}

func (f *Forget) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(f.Keys)))
	for _, k := range f.Keys {
		dst = appendString(binary.AppendUvarint(dst, uint64(k.Table)), string(k.Key))
		dst = appendString(dst, string(k.Record))
	}
	return dst
}

func (r *reader) forget() *Forget {
	f := new(Forget)
	for range r.count() {
		f.Keys = append(f.Keys, Forgotten{ident.TableID(r.uint(1<<32 - 1)), r.bytes(), r.bytes()})
	}
	return f
}
