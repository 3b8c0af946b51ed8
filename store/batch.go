package store

import (
	"bytes"
	"slices"
	"unsafe"
)

// OpKind is the type of an operation in a [Batch].
type OpKind uint8

// The operations of a Batch.
const (
	OpPut OpKind = iota + 1
	OpDelete
	OpDeleteRange // deletes the keys in [Key, Value)
)

// Op is one operation in a [Batch]. Its keys are physical: they include the partition's
// prefix.
type Op struct {
	Kind  OpKind
	Key   []byte
	Value []byte
	// Suffix, if not nil, may be added to the key's stored value instead of putting Value; see
	// [Batch.Extend].
	Suffix []byte
}

// Batch collects writes that [DB.Commit] applies atomically and in order. Until then,
// [Batch.Get] can read them on top of a view.
//
// The zero value is an empty batch, ready to use. A Batch is not safe for concurrent
// use. It retains the slices passed to Put and Delete, so the caller must not modify
// them afterwards.
type Batch struct {
	ops     []Op
	bytes   int
	latest  map[string]int // physical key to its last op
	ranges  []int          // the range deletes
	deletes bool           // it has a delete of either kind
	room    []byte         // for the next keys
	resplit []Partition    // whose SplitState may change
}

// Put sets key to value in p.
func (b *Batch) Put(p Partition, key, value []byte) {
	if string(key) == SplitKey {
		b.resplit = append(b.resplit, p)
	}
	b.add(Op{Kind: OpPut, Key: b.physical(p, key), Value: value})
}

// Extend is Put for a value that its readers treat the same as the key's present value followed by
// suffix. An engine may store either, and later reads return the one that it chose. With a nil
// suffix it is Put.
//
// REQUIRES: the key exists.
func (b *Batch) Extend(p Partition, key, value, suffix []byte) {
	b.add(Op{Kind: OpPut, Key: b.physical(p, key), Value: value, Suffix: suffix})
}

// Delete removes key from p. It is not an error if the key does not exist.
func (b *Batch) Delete(p Partition, key []byte) {
	b.deletes = true
	b.add(Op{Kind: OpDelete, Key: b.physical(p, key)})
}

// physical is Partition.physical with many keys in one piece of memory.
func (b *Batch) physical(p Partition, key []byte) []byte {
	const most = 8 << 10
	if n := prefixLen + len(key); cap(b.room)-len(b.room) < n {
		b.room = make([]byte, 0, max(n, min(2*cap(b.room), most)))
	}
	start := len(b.room)
	b.room = p.appendPhysical(b.room, key)
	return b.room[start:len(b.room):len(b.room)]
}

// Grow reserves capacity for n more operations.
func (b *Batch) Grow(n int) {
	if b.latest == nil {
		b.latest = make(map[string]int, n)
	}
	b.ops = slices.Grow(b.ops, n)
}

// usualOps is enough operations for the write of one row.
const usualOps = 8

func (b *Batch) add(op Op) {
	if b.latest == nil {
		b.Grow(usualOps)
	}
	b.latest[unsafe.String(unsafe.SliceData(op.Key), len(op.Key))] = len(b.ops) // it never changes
	b.ops = append(b.ops, op)
	b.bytes += len(op.Key) + len(op.Value)
}

// DeleteRange removes the keys in [lo, hi) from p, including keys put earlier in this
// batch. A nil hi means the end of the partition.
func (b *Batch) DeleteRange(p Partition, lo, hi []byte) {
	end := p.end()
	if hi != nil {
		end = p.physical(hi)
	}
	if len(lo) == 0 && isShardPartition(p) {
		b.resplit = append(b.resplit, p)
	}
	op := Op{Kind: OpDeleteRange, Key: p.physical(lo), Value: end}
	b.ranges, b.deletes = append(b.ranges, len(b.ops)), true
	b.ops = append(b.ops, op)
	b.bytes += len(op.Key) + len(op.Value)
}

// Lookup looks for key in the batch alone. known reports whether the batch puts or
// deletes the key, and found whether it leaves the key with a value.
func (b *Batch) Lookup(p Partition, key []byte) (value []byte, found, known bool) {
	var buf [64]byte
	full := p.appendPhysical(buf[:0], key)
	i, known := b.latest[string(full)]
	for _, r := range b.ranges {
		op := b.ops[r]
		covers := bytes.Compare(op.Key, full) <= 0 && bytes.Compare(full, op.Value) < 0
		if covers && (!known || r > i) {
			i, known = r, true
		}
	}
	if !known || b.ops[i].Kind != OpPut {
		return nil, false, known
	}
	return b.ops[i].Value, true, true
}

// KeysPut returns the keys of p that the batch sets, in no particular order. A later operation
// may have deleted them again. The caller must not modify the keys.
func (b *Batch) KeysPut(p Partition) (keys [][]byte) {
	prefix := p.physical(nil)
	for i := range b.ops {
		if key, ok := bytes.CutPrefix(b.ops[i].Key, prefix); ok && b.ops[i].Kind == OpPut {
			keys = append(keys, key)
		}
	}
	return keys
}

// Ops returns the operations in order, for use by engines. The caller must not modify
// them.
func (b *Batch) Ops() []Op { return b.ops }

// Len returns the number of operations.
func (b *Batch) Len() int { return len(b.ops) }

// Bytes returns the total length of all keys and values.
func (b *Batch) Bytes() int { return b.bytes }

// Get returns the value that key would have if the batch were applied on top of v, and
// reports whether the key would exist. The caller must not modify the value.
func (b *Batch) Get(v *View, p Partition, key []byte) ([]byte, bool, error) {
	if value, found, known := b.Lookup(p, key); known {
		return value, found, nil
	}
	return v.Get(p, key)
}

// Reset empties the batch so that it can be reused, and retains its capacity.
func (b *Batch) Reset() {
	b.deletes = false
	b.ops = b.ops[:0]
	b.ranges, b.resplit = b.ranges[:0], nil
	b.bytes, b.room = 0, nil // engines may have kept the keys
	clear(b.latest)
}
