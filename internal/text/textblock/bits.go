package textblock

import (
	"encoding/binary"
	"math/bits"
)

// maxBits is the most that one call reads or writes.
const maxBits = 31

// bitWriter writes numbers as codes of bits, starting with the lowest bit of each byte.
type bitWriter struct {
	buf     []byte
	pending uint64
	used    int // bits of pending
}

func (w *bitWriter) bits(v, n int) {
	w.pending |= uint64(v) & (1<<n - 1) << w.used
	if w.used += n; w.used >= 32 {
		w.buf = binary.LittleEndian.AppendUint32(w.buf, uint32(w.pending))
		w.pending, w.used = w.pending>>32, w.used-32
	}
}

func (w *bitWriter) flag(set bool) {
	if set {
		w.bits(1, 1)
	} else {
		w.bits(0, 1)
	}
}

// unary writes n zeros and a one.
func (w *bitWriter) unary(n int) {
	for ; n >= maxBits; n -= maxBits {
		w.bits(0, maxBits)
	}
	w.bits(1<<n, n+1)
}

// rice writes a Rice code, which suits numbers around 2^k.
func (w *bitWriter) rice(v, k int) {
	w.unary(v >> k)
	w.bits(v, k)
}

// gamma writes an Elias gamma code, which suits numbers that are mostly small. v must be positive.
func (w *bitWriter) gamma(v int) {
	n := bits.Len(uint(v)) - 1
	w.unary(n)
	w.bits(v, n)
}

func riceBits(v, k int) int { return v>>k + 1 + k }

func gammaBits(v int) int { return 2*bits.Len(uint(v)) - 1 }

// finish appends what was written to dst, padded with zeros, and empties the writer.
func (w *bitWriter) finish(dst []byte) []byte {
	for ; w.used > 0; w.used -= 8 {
		w.buf, w.pending = append(w.buf, byte(w.pending)), w.pending>>8
	}
	dst = append(dst, w.buf...)
	*w = bitWriter{buf: w.buf[:0]}
	return dst
}

// bitReader reads what a bitWriter wrote. Its results are meaningless once it has failed.
type bitReader struct {
	buf []byte
	at  int // in bits
}

func (r *bitReader) failed() bool { return r.at > 8*len(r.buf) }

func (r *bitReader) fail() { r.at = 8*len(r.buf) + 1 }

// peekBits is how many bits of peek's result are valid.
const peekBits = 56

func (r *bitReader) peek() (v uint64) {
	i := r.at >> 3
	if i+8 <= len(r.buf) {
		v = binary.LittleEndian.Uint64(r.buf[i:])
	} else {
		for n := len(r.buf) - 1; n >= i; n-- {
			v = v<<8 | uint64(r.buf[n])
		}
	}
	return v >> (r.at & 7)
}

func (r *bitReader) bits(n int) int {
	v := r.peek() & (1<<n - 1)
	r.at += n
	return int(v)
}

func (r *bitReader) unary() (n int) {
	for ; !r.failed(); n, r.at = n+peekBits, r.at+peekBits {
		if zeros := bits.TrailingZeros64(r.peek()); zeros < peekBits {
			r.at += zeros + 1
			return n + zeros
		}
	}
	return 0
}

// cutRice returns the Rice code at the start of some bits, and its size. Both are valid only if
// there are that many bits.
func cutRice(v uint64, k int) (value, size int) {
	zeros := bits.TrailingZeros64(v)
	return zeros<<(k&63) | int(v>>((zeros+1)&63))&(1<<(k&63)-1), zeros + 1 + k
}

func (r *bitReader) rice(k int) int {
	if value, size := cutRice(r.peek(), k); size <= peekBits {
		r.at += size
		return value
	}
	return r.unary()<<k | r.bits(k)
}

func (r *bitReader) gamma() int {
	if r.peek()&1 != 0 {
		r.at++
		return 1
	}
	n := r.unary()
	if n >= maxBits {
		r.fail()
		return 1
	}
	return 1<<n | r.bits(n)
}
