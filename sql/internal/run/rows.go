package run

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// rowBuffer stores copies of registers, and charges the statement for them.
type rowBuffer struct {
	regs   []int
	chunks [][]value.Value // of chunkRows rows each, so that growing copies little
	len    int
	bytes  int
}

const (
	// chunkRows is small because the first chunk grows by doubling, which leaves garbage.
	chunkRows = 32
	// rowOverhead covers what operators keep for each row besides its values.
	rowOverhead = 16
)

// size returns the bytes that the current row would take.
func (b *rowBuffer) size(f *expr.Frame) int {
	const valueBytes = 32
	size := rowOverhead + valueBytes*len(b.regs)
	for _, reg := range b.regs {
		size += len(f.Regs[reg].Str())
	}
	return size
}

// add stores the current row, and reports whether the statement has the memory.
func (b *rowBuffer) add(f *expr.Frame) bool {
	size := b.size(f)
	if !f.Grow(size) {
		return false
	}
	b.addCharged(f, size)
	return true
}

// addCharged stores the current row, for which size bytes have been charged.
func (b *rowBuffer) addCharged(f *expr.Frame, size int) {
	number := b.len / chunkRows
	if number == len(b.chunks) {
		b.chunks = append(b.chunks, make([]value.Value, 0, min(max(b.len, 4), chunkRows)*len(b.regs)))
	}
	chunk := b.chunks[number]
	for _, reg := range b.regs {
		chunk = append(chunk, f.Regs[reg])
	}
	b.chunks[number] = chunk
	b.len++
	b.bytes += size
}

// replace overwrites row i with the current row.
func (b *rowBuffer) replace(f *expr.Frame, i int) {
	row := b.row(i)
	more := b.size(f) - rowOverhead - expr.SizeOf(row)
	if more < 0 {
		f.Shrink(-more)
	} else if !f.Grow(more) {
		return
	}
	b.bytes += more
	save(f, b.regs, row)
}

func (b *rowBuffer) row(i int) []value.Value {
	start := i % chunkRows * len(b.regs)
	return b.chunks[i/chunkRows][start : start+len(b.regs)]
}

// load writes row i back into the registers.
func (b *rowBuffer) load(f *expr.Frame, i int) { restore(f, b.regs, b.row(i)) }

// reset removes all rows, and keeps the first chunk for reuse.
func (b *rowBuffer) reset(f *expr.Frame) {
	f.Shrink(b.bytes)
	b.len, b.bytes = 0, 0
	if len(b.chunks) > 0 {
		clear(b.chunks[1:])
		clear(b.chunks[0])
		b.chunks = append(b.chunks[:0], b.chunks[0][:0])
	}
}

func save(f *expr.Frame, regs []int, dst []value.Value) {
	for i, reg := range regs {
		dst[i] = f.Regs[reg]
	}
}

func restore(f *expr.Frame, regs []int, src []value.Value) {
	for i, reg := range regs {
		f.Regs[reg] = src[i]
	}
}

// bindings remembers the values of the free registers for which a cached result was computed.
type bindings struct {
	values []value.Value
	valid  bool
}

// update records the current values of regs, and reports whether they are new.
func (b *bindings) update(f *expr.Frame, regs expr.Set) (changed bool) {
	if !b.valid {
		b.values, b.valid, changed = make([]value.Value, len(regs)), true, true
	}
	for i, reg := range regs {
		if b.values[i] != f.Regs[reg] {
			b.values[i], changed = f.Regs[reg], true
		}
	}
	return changed
}
