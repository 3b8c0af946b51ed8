package sqljson

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/memory"
)

// Charge makes the encoder charge its buffer to a payer until Release. Add then fails with a
// retryable error if the rows of a read don't fit into the budget.
func (e *Encoder) Charge(b *memory.Budget, p memory.Payer) { e.memory.Open(b, p) }

// reserve makes room for n more bytes. An answer within the allowance is not charged; a larger one
// is charged for the capacity of its buffer, and for both buffers while it moves to a larger one.
func (e *Encoder) reserve(n int) error {
	need := len(e.buf) + n
	if need <= memory.Allowance || int64(need) <= e.memory.Used() {
		return nil
	}
	size := max(need, min(need+need/2, e.limit+memory.Allowance))
	if e.committed {
		e.memory.Force(int64(size))
	} else if err := e.memory.Grow(int64(size)); err != nil {
		return err
	}
	if size > cap(e.buf) {
		e.buf = append(make([]byte, 0, size), e.buf...)
	}
	e.memory.Set(int64(size))
	return nil
}

// encodedSize estimates the length of a value's JSON. It is accurate enough for long values that
// the buffer rarely has to grow while one is appended.
func encodedSize(v value.Value) int {
	const scalar, long = 40, 4 << 10
	s := v.Str()
	n := scalar + len(s)
	switch {
	case len(s) < long:
	case v.Kind() == value.Bytes:
		n += len(s) / 3
	case v.Kind() == value.Embedding:
		n += 3 * len(s)
	case v.Kind() == value.Text:
		for i := range len(s) {
			if c := s[i]; c < ' ' || c == '"' || c == '\\' {
				n += len(`\u0000`) - 1
			}
		}
	}
	return n
}

// paramBytes is the memory needed to decode one parameter, apart from its text.
const paramBytes = 160

// DecodedSize estimates the memory that ReadRequest needs for a body, in addition to the body.
// Short parameters take far more than their text.
func DecodedSize(body []byte) int64 {
	n, depth := 2*int64(len(body)), 0
	for i := 0; i < len(body); i++ {
		switch body[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case ',':
			if depth <= 4 && depth != 3 { // members, params, statements, and their params
				n += paramBytes
			}
		case ':': // keys are remembered to find duplicates
			n += paramBytes / 4
		case '"':
			for i++; i < len(body) && body[i] != '"'; i++ {
				if body[i] == '\\' {
					i++
				}
			}
		}
	}
	return n
}

// Size returns the memory that a decoded request holds.
func (r *Request) Size() int64 {
	n := len(r.SQL) + valuesSize(r.Params)
	for _, q := range r.Batch {
		n += len(q.SQL) + valuesSize(q.Params)
	}
	return int64(n)
}

func valuesSize(values []value.Value) (n int) {
	for _, v := range values {
		n += v.Size()
	}
	return n
}
