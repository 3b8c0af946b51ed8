package run

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// hashKey evaluates the expressions by which rows are hashed.
type hashKey struct {
	evals   []expr.Eval
	domains []expr.Domain
}

// hashKey compiles keys. If domains is nil, each key is in the domain of its type.
func (c *Compiler) hashKey(keys []*expr.Expr, domains []expr.Domain) *hashKey {
	k := &hashKey{evals: c.CompileAll(keys), domains: domains}
	if domains == nil {
		for _, e := range keys {
			k.domains = append(k.domains, expr.DomainOf(e.Type))
		}
	}
	return k
}

// keyTable numbers distinct keys in the order in which they are added.
type keyTable struct {
	// A single key that is a number or a string is not encoded.
	byNumber map[uint64]int32
	byString map[string]int32
	null     int32 // the number of a single NULL key, plus 1
	len      int32
	bytes    int

	// The current key.
	form    keyForm
	number  uint64
	text    string
	encoded []byte
	hasNull bool
}

type keyForm uint8

const (
	encodedKey keyForm = iota
	numberKey
	stringKey
	nullKey
)

// keyOverhead estimates the memory of a map entry, without the key's bytes.
const keyOverhead = 48

// find evaluates the key and returns its number, or -1 if it has not been added.
func (t *keyTable) find(f *expr.Frame, k *hashKey) int {
	var number int32
	if len(k.evals) != 1 || k.domains[0] == expr.ExactDomain {
		t.form, t.encoded, t.hasNull = encodedKey, t.encoded[:0], false
		for i, eval := range k.evals {
			v := eval(f)
			t.encoded, t.hasNull = k.domains[i].AppendHashKey(t.encoded, v), t.hasNull || v.IsNull()
		}
		f.TickBytes(len(t.encoded))
		return int(t.byString[string(t.encoded)]) - 1
	}
	v := k.evals[0](f)
	switch t.hasNull = v.IsNull(); {
	case t.hasNull:
		t.form, number = nullKey, t.null
	case k.domains[0] == expr.StringDomain:
		f.TickBytes(len(v.Str()))
		t.form, t.text, number = stringKey, v.Str(), t.byString[v.Str()]
	default:
		t.form, t.number, number = numberKey, v.Uint(), t.byNumber[v.Uint()]
	}
	return int(number) - 1
}

// size returns the bytes that adding the current key takes.
func (t *keyTable) size() int { return keyOverhead + len(t.text) + len(t.encoded) }

// addCharged adds the current key, for which size() bytes have been charged.
func (t *keyTable) addCharged() int {
	t.len++
	t.bytes += t.size()
	switch t.form {
	case nullKey:
		t.null = t.len
	case numberKey:
		if t.byNumber == nil {
			t.byNumber = make(map[uint64]int32)
		}
		t.byNumber[t.number] = t.len
	default:
		if t.byString == nil {
			t.byString = make(map[string]int32)
		}
		if t.form == stringKey { // it may be part of a much larger string
			t.byString[strings.Clone(t.text)] = t.len
		} else {
			t.byString[string(t.encoded)] = t.len
		}
	}
	return int(t.len) - 1
}

// insert returns the number of the key, and reports whether it is new. It returns -1 if the
// statement has run out of memory.
func (t *keyTable) insert(f *expr.Frame, k *hashKey) (number int, added bool) {
	if number = t.find(f, k); number >= 0 || !f.Grow(t.size()) {
		return number, false
	}
	return t.addCharged(), true
}

func (t *keyTable) reset(f *expr.Frame) {
	f.Shrink(t.bytes)
	*t = keyTable{encoded: t.encoded[:0]}
}
