package builtin

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

const scalarStringLimit = 1 << 20

// Arguments of a test call are literals, unless they have one of these types.
type (
	keyword      string // a word of the grammar, such as the unit of an interval
	ignoringCase string // text with a collation that ignores case and accents
	fromColumn   struct{ v any }
)

// typed returns the value of a kind that text represents.
func typed(kind value.Kind, text string) value.Value {
	v, err := value.Parse(kind, text)
	if err != nil {
		panic(err)
	}
	return v
}

// scalarCall is a compiled call and the frame to evaluate it in.
type scalarCall struct {
	*expr.Expr
	frame *expr.Frame
	eval  expr.Eval
}

func compileScalar(t testing.TB, name string, args ...any) scalarCall {
	t.Helper()
	at := time.Date(2026, 3, 4, 5, 6, 7, 891_234_000, time.UTC)
	env := &result.Env{Now: at, Caller: "ann", Role: "user", Gen: clock.NewGenerator(func() time.Time { return at }, 1, 0)}
	f := &expr.Frame{Ctx: t.Context(), Env: env, Limits: expr.Limits{Memory: 64 << 20, String: scalarStringLimit}}
	b := &expr.Builder{Frame: f}
	infer := func(x any) value.Value {
		v, err := value.Infer(x)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	literal := func(x any) *expr.Expr {
		f.Args = append(f.Args, infer(x))
		return b.Arg(len(f.Args)-1, true)
	}
	columns := map[int]value.Value{}
	operands := make([]*expr.Expr, len(args))
	for i, a := range args {
		switch a := a.(type) {
		case keyword:
			operands[i] = expr.Const(value.NewText(string(a)))
		case ignoringCase:
			operands[i] = b.Collate(literal(string(a)), expr.IgnoreCase|expr.IgnoreAccents)
		case fromColumn:
			reg, v := b.NewRegs(1), infer(a.v)
			columns[reg], operands[i] = v, expr.Column(reg, expr.TypeOf(v), "", !v.IsNull())
		default:
			operands[i] = literal(a)
		}
	}
	e := Lookup(name).Build(b, operands)
	c := expr.Compiler{Layout: expr.Layout{Regs: b.NumRegs()}}
	eval := c.Compile(e)
	f.Allocate(c.Layout)
	for reg, v := range columns {
		f.Regs[reg] = v
	}
	return scalarCall{e, f, eval}
}

// outcome returns the result as "kind text", "NULL", or an error code.
func (c scalarCall) outcome() string {
	switch v := c.eval(c.frame); {
	case c.frame.Err() != nil:
		return string(fault.CodeOf(c.frame.Err()))
	case v.IsNull():
		return "NULL"
	default:
		return v.Kind().String() + " " + v.Text()
	}
}

func expectScalar(t *testing.T, want, name string, args ...any) {
	t.Helper()
	if got := compileScalar(t, name, args...).outcome(); got != want {
		t.Errorf("%s%v = %q, want %q", name, args, got, want)
	}
}

// awkwardValues has every kind, and the ends of their ranges.
var awkwardValues = []value.Value{
	value.NullValue, value.NewBool(true), value.NewInt(value.Int8, -128), value.NewInt(value.Int16, 2),
	value.NewInt(value.Int32, math.MinInt32), value.NewBigInt(0), value.NewBigInt(1), value.NewBigInt(-1), value.NewBigInt(16),
	value.NewBigInt(math.MinInt64), value.NewBigInt(math.MaxInt64), value.NewUint(value.Uint8, 3),
	value.NewUint(value.Uint32, math.MaxUint32), value.NewUint(value.Uint64, math.MaxUint64),
	value.NewFloat(value.Float32, 1.1), value.NewFloat(value.Float64, -0.5), value.NewFloat(value.Float64, math.MaxFloat64),
	value.NewString(value.Decimal, "-12.50"), value.NewString(value.Decimal, strings.Repeat("9", 65)),
	value.NewText(""), value.NewText("é日b"), value.NewText("-1:30"), value.NewText("2026-02-28"), value.NewText("0000-01-01"),
	value.NewText("%Y%p$9("), value.NewText("%H"), value.NewText("1e999"), value.NewText("[1,2]"), value.NewText("$"),
	value.NewString(value.Bytes, "\xff\x00a"), value.NewString(value.JSON, `{"a":[1]}`), value.NewString(value.JSON, `"2026-01-02"`),
	typed(value.Date, "0001-01-01"), typed(value.Date, "9999-12-31"), typed(value.Time, "-838:59:59"),
	typed(value.DateTime, "9999-12-31 23:59:59.999999"), typed(value.Timestamp, "1969-12-31 23:59:59.5"),
	typed(value.UUID, "01890a5d-ac96-774b-bcce-b302099a8057"), value.NewEnum(2, "b"), typed(value.Embedding, "[1,2]"),
	value.NewString(value.File, `{"id":"1"}`),
}

func TestTable_ResultsHaveTheDeclaredType(t *testing.T) {
	words := []keyword{"MICROSECOND", "SECOND", "DAY", "QUARTER", "YEAR_MONTH", "DAY_MICROSECOND", "DATE"}
	wordAt := map[string]int{"extract": 1, "timestampadd": 1, "timestampdiff": 1, "get_format": 1,
		"date_add": 3, "date_sub": 3, "adddate": 3, "subdate": 3, "+ interval": 3, "- interval": 3}
	for name, def := range table {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			for n := def.Min; n <= min(def.Max, def.Min+4); n++ {
				for round := range min(len(awkwardValues)*n*n*3+1, 600) {
					args := make([]any, n)
					for i := range args {
						v := awkwardValues[r.IntN(len(awkwardValues))]
						if i == 0 {
							v = awkwardValues[round%len(awkwardValues)]
						}
						if args[i] = v; r.IntN(2) == 0 {
							args[i] = fromColumn{v}
						}
						if wordAt[name] == i+1 {
							args[i] = words[r.IntN(len(words))]
						}
					}
					if problem := checkDeclaredType(compileScalar(t, name, args...)); problem != "" {
						t.Fatalf("%v: %s", args, problem)
					}
				}
			}
		})
	}
}

func checkDeclaredType(c scalarCall) (problem string) {
	v := c.eval(c.frame)
	switch err := c.frame.Err(); {
	case err != nil && fault.CodeOf(err) == fault.Internal:
		return err.Error()
	case err != nil:
	case v.IsNull() && c.NotNull:
		return "NULL from an expression that is declared NOT NULL"
	case v.IsNull():
	case v.Kind() != c.Type.Kind:
		return "got " + v.Kind().String() + ", declared " + c.Type.Kind.String()
	case v.Check() != nil:
		return v.Check().Error()
	case v.Kind() == value.Decimal && !c.Type.Unrounded && expr.TypeOf(v).Scale != c.Type.Scale:
		return v.Text() + " does not have the declared scale"
	}
	return ""
}

func TestTable_NamesAreUnique(t *testing.T) {
	defined := len(conditionals) + len(scalarFunctions) + len(jsonFunctions) + len(fileFunctions) + len(connectionFunctions) +
		len(snippetFunctions) + len(callerFunctions) + len(groupFunctions) + len(embedFunctions)
	if defined != len(table) {
		t.Errorf("%d definitions have %d names", defined, len(table))
	}
}

func TestScalarFunctions_CheckSizeBeforeAllocating(t *testing.T) {
	big := strings.Repeat("a", scalarStringLimit*7/8)
	for name, args := range map[string][]any{
		"repeat": {"ab", math.MaxInt64}, "space": {1 << 40}, "lpad": {"a", math.MaxInt64, "日本"}, "rpad": {"a", 1 << 30, "b"},
		"replace": {big, "a", big}, "concat": {big, big}, "concat_ws": {big, "a", "b", "c"}, "hex": {big}, "to_base64": {big},
		"export_set": {5, big, big}, "make_set": {3, big, big}, "insert": {big, 1, 0, big}, "quote": {strings.Repeat("'", len(big))},
		"regexp_replace": {"aaaaaaaaaaaaaaaaaaaa", "a", big}, "date_format": {"2026-01-01", strings.Repeat("%W", len(big)/2)},
		"time_format": {"10:00:00", strings.Repeat("%r", len(big)/2)},
	} {
		c := compileScalar(t, name, args...)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := c.outcome()
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; got != "RESULT_TOO_LARGE" || allocated > scalarStringLimit {
			t.Errorf("%s: got %.40q after allocating %d bytes", name, got, allocated)
		}
	}
}

// expiringContext is cancelled after it has been checked a number of times.
type expiringContext struct {
	context.Context
	checks int
}

func (c *expiringContext) Err() error {
	if c.checks--; c.checks < 0 {
		return context.Canceled
	}
	return nil
}

func TestPatterns_CanBeCancelled(t *testing.T) {
	text, slow := strings.Repeat("ab", 400_000), strings.Repeat("(a|b)?", 500)+"c"
	for name, args := range map[string][]any{
		"like": {text, "%" + strings.Repeat("a_", 10_000) + "c%"}, "ilike": {text, "%" + strings.Repeat("A_", 10_000) + "c%"},
		"regexp": {text, slow}, "regexp_instr": {text, slow}, "regexp_substr": {text, slow}, "regexp_replace": {text, slow, ""},
	} {
		c := compileScalar(t, name, args...)
		c.frame.Ctx = &expiringContext{t.Context(), 20}
		if c.eval(c.frame); !errors.Is(c.frame.Err(), context.Canceled) {
			t.Errorf("%s: got error %v, want cancellation", name, c.frame.Err())
		}
	}
}

func TestPatterns_ChangeBetweenRows(t *testing.T) {
	for name, patterns := range map[string][]string{"like": {"a%", "b%", "%c"}, "regexp": {"^a", "^b", "c$"}} {
		c := compileScalar(t, name, "abc", fromColumn{""})
		var got []bool
		for _, p := range patterns {
			c.frame.Regs[0] = value.NewText(p)
			got = append(got, c.eval(c.frame).Bool())
		}
		if !slices.Equal(got, []bool{true, false, true}) {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestScalarFunctions_CommonCallsDoNotAllocate(t *testing.T) {
	at, text := fromColumn{typed(value.DateTime, "2026-03-04 05:06:07")}, fromColumn{"a refund"}
	for name, args := range map[string][]any{
		"lower": {text}, "length": {text}, "like": {text, "%r_fund%"}, "locate": {"fund", text}, "left": {text, 3},
		"date": {at}, "year": {at}, "hour": {at}, "dayofweek": {at}, "date_add": {at, 1, keyword("MONTH")},
		"timestampdiff": {keyword("DAY"), "2026-01-01", at}, "convert_tz": {at, "+01:00", "America/New_York"},
		"greatest": {fromColumn{1}, 2}, "round": {fromColumn{2.567}, 1}, "abs": {fromColumn{-1}},
		"cosine_distance": {fromColumn{[]float32{1, 2}}, "[1,0]"},
	} {
		c := compileScalar(t, name, args...)
		var v value.Value
		if n := testing.AllocsPerRun(20, func() { v = c.eval(c.frame) }); n > 0 || v.IsNull() {
			t.Errorf("%s: got %v with %v allocations", name, v, n)
		}
	}
}
