package run

import (
	"cmp"
	"math"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// accumulator is the state of an aggregate function for one group. The zero value is that of
// no rows.
type accumulator struct {
	count int64
	bits  uint64
	// The sum of floating-point numbers, or their mean and the sum of their squared deviations.
	x, squares float64
	sum        decimal.Number
	best       value.Value
	extra      *collected
}

// accumulatorBytes is the size of an accumulator, with room for its slice to grow.
const accumulatorBytes = 144

// collected is the part of an accumulator that only some functions need.
type collected struct {
	key   value.Value // of best
	seen  keyTable
	items [][]value.Value
	bytes int
}

func (a *accumulator) more(f *expr.Frame) *collected {
	const collectedBytes = 256
	if a.extra == nil {
		a.extra = &collected{}
		if f.Grow(collectedBytes) {
			a.extra.bytes = collectedBytes
		}
	}
	return a.extra
}

// reset releases what the accumulator holds, and empties it.
func (a *accumulator) reset(f *expr.Frame) {
	if a.extra != nil {
		f.Shrink(a.extra.bytes + a.extra.seen.bytes)
	}
	*a = accumulator{}
}

// hold charges for a value that the accumulator keeps, if it is large.
func (a *accumulator) hold(f *expr.Frame, v value.Value) {
	const large = 64
	if a.best = v; len(v.Str()) > large {
		extra := a.more(f)
		f.Reserve(&extra.bytes, 2*len(v.Str()))
	}
}

// aggregator is a compiled aggregate function.
type aggregator struct {
	reg int
	// add accumulates the row in the registers.
	add    func(f *expr.Frame, a *accumulator)
	result func(f *expr.Frame, a *accumulator) value.Value
	// merge combines two accumulators, for sliding frames. It is nil if that is not possible.
	merge func(a, b accumulator) accumulator
}

func (c *Compiler) aggregator(call *rel.Call) *aggregator {
	args := c.CompileAll(call.Args)
	var g *aggregator
	switch call.Name {
	case "count":
		g = counter(args)
	case "sum", "avg":
		g = summer(call, args[0])
	case "min", "max":
		g = c.extremum(call, args[0])
	case "first", "last":
		g = firstOrLast(call.Name == "last", args[0])
	case "bit_and", "bit_or", "bit_xor":
		g = bitwise(call.Name, args[0])
	case "group_concat", "json_arrayagg", "json_objectagg":
		g = c.collector(call, args)
	default:
		g = variance(call.Name, args[0])
	}
	if g.reg = call.Reg; call.Distinct != nil {
		key, add := c.hashKey(call.Distinct, nil), g.add
		g.add = func(f *expr.Frame, a *accumulator) {
			if _, added := a.more(f).seen.insert(f, key); added {
				add(f, a)
			}
		}
	}
	return g
}

func mergeSums(a, b accumulator) accumulator {
	return accumulator{count: a.count + b.count, x: a.x + b.x, sum: a.sum.Add(b.sum)}
}

func counter(args []expr.Eval) *aggregator {
	return &aggregator{merge: mergeSums,
		add: func(f *expr.Frame, a *accumulator) {
			for _, arg := range args {
				if arg(f).IsNull() {
					return
				}
			}
			a.count++
		},
		result: func(_ *expr.Frame, a *accumulator) value.Value { return value.NewBigInt(a.count) },
	}
}

func summer(call *rel.Call, arg expr.Eval) *aggregator {
	average, exact := call.Name == "avg", call.Type.Kind == value.Decimal
	g := &aggregator{merge: mergeSums}
	g.add = func(f *expr.Frame, a *accumulator) {
		switch v := arg(f); {
		case v.IsNull():
			return
		case exact:
			a.sum = a.sum.Add(decimal.Of(v))
		default:
			a.x += v.Float()
		}
		a.count++
	}
	g.result = func(f *expr.Frame, a *accumulator) value.Value {
		switch {
		case a.count == 0:
			return value.NullValue
		case exact && average:
			return a.sum.Quotient(decimal.FromInt(a.count)).Value()
		case exact:
			return a.sum.Value()
		case average:
			return f.Check(value.CheckedFloat(value.Float64, a.x/float64(a.count)))
		}
		return f.Check(value.CheckedFloat(value.Float64, a.x))
	}
	return g
}

func best(_ *expr.Frame, a *accumulator) value.Value { return a.best }

func (c *Compiler) extremum(call *rel.Call, arg expr.Eval) *aggregator {
	sign, domain := 1, expr.DomainOf(cmp.Or(call.Key, call.Args[0]).Type)
	if call.Name == "min" {
		sign = -1
	}
	g := &aggregator{result: best}
	if call.Key != nil {
		key := c.Compile(call.Key)
		g.add = func(f *expr.Frame, a *accumulator) {
			if k := key(f); !k.IsNull() && (a.best.IsNull() || domain.Compare(k, a.extra.key) == sign) {
				a.hold(f, arg(f))
				a.more(f).key = k
			}
		}
		return g
	}
	improves := func(v value.Value, a *accumulator) bool {
		return !v.IsNull() && (a.best.IsNull() || domain.Compare(v, a.best) == sign)
	}
	g.add = func(f *expr.Frame, a *accumulator) {
		if v := arg(f); improves(v, a) {
			a.hold(f, v)
		}
	}
	g.merge = func(a, b accumulator) accumulator {
		if improves(b.best, &a) {
			return b
		}
		return a
	}
	return g
}

func firstOrLast(last bool, arg expr.Eval) *aggregator {
	return &aggregator{result: best, add: func(f *expr.Frame, a *accumulator) {
		if last || a.best.IsNull() {
			if v := arg(f); !v.IsNull() {
				a.hold(f, v)
			}
		}
	}}
}

// bitwise implements BIT_OR and BIT_XOR, and BIT_AND as the complement of BIT_OR of complements.
func bitwise(name string, arg expr.Eval) *aggregator {
	var flip uint64
	if name == "bit_and" {
		flip = math.MaxUint64
	}
	merge := func(a, b accumulator) accumulator { return accumulator{bits: a.bits | b.bits} }
	if name == "bit_xor" {
		merge = func(a, b accumulator) accumulator { return accumulator{bits: a.bits ^ b.bits} }
	}
	return &aggregator{merge: merge,
		add: func(f *expr.Frame, a *accumulator) {
			if v := arg(f); !v.IsNull() {
				a.bits = merge(*a, accumulator{bits: v.Uint() ^ flip}).bits
			}
		},
		result: func(_ *expr.Frame, a *accumulator) value.Value {
			return value.NewUint(value.Uint64, a.bits^flip)
		},
	}
}

// variance implements the variances and standard deviations with Welford's method.
func variance(name string, arg expr.Eval) *aggregator {
	root, sample := strings.HasPrefix(name, "std"), strings.HasSuffix(name, "_samp")
	return &aggregator{
		add: func(f *expr.Frame, a *accumulator) {
			if v := arg(f); !v.IsNull() {
				a.count++
				deviation := v.Float() - a.x
				a.x += deviation / float64(a.count)
				a.squares += deviation * (v.Float() - a.x)
			}
		},
		merge: func(a, b accumulator) accumulator {
			if a.count == 0 || b.count == 0 {
				return accumulator{count: a.count + b.count, x: a.x + b.x, squares: a.squares + b.squares}
			}
			n, distance := float64(a.count+b.count), b.x-a.x
			return accumulator{count: a.count + b.count, x: a.x + distance*float64(b.count)/n,
				squares: a.squares + b.squares + distance*distance*float64(a.count)*float64(b.count)/n}
		},
		result: func(f *expr.Frame, a *accumulator) value.Value {
			n := a.count
			if sample {
				n--
			}
			if n <= 0 {
				return value.NullValue
			}
			x := a.squares / float64(n)
			if root {
				x = math.Sqrt(x)
			}
			return f.Check(value.CheckedFloat(value.Float64, x))
		},
	}
}
