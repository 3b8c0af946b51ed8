package function_test

import (
	"math"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/function"
)

// odd are values that functions are rarely given, of every kind.
var odd = []value.Value{
	value.NullValue, value.NewBool(true), value.NewBigInt(0), value.NewBigInt(-1), value.NewBigInt(3),
	value.NewBigInt(math.MinInt64), value.NewUint(value.Uint64, math.MaxUint64),
	value.NewFloat(value.Float64, 1e300), value.NewFloat(value.Float64, -0.5),
	value.NewString(value.Decimal, "-12.50"), value.NewString(value.Decimal, strings.Repeat("9", 65)),
	value.NewText(""), value.NewText("é日b"), value.NewText("-1:30"), value.NewText("2026-02-30"),
	value.NewText("%Y%p$9("), value.NewText("1e999"), value.NewString(value.Bytes, "\xff\x00a"),
	value.NewString(value.JSON, `{"a": [1]}`), value.NewInt(value.Date, -719162),
	value.NewInt(value.Time, -3_020_399_999_999), value.NewInt(value.DateTime, 253402300799999999),
	value.NewInt(value.Timestamp, 0), value.NewEnum(2, "b"),
}

func TestFunctions_TakeAnyValue(t *testing.T) {
	for _, f := range function.All() {
		t.Run(f.Name, func(t *testing.T) {
			for n := f.Least; n <= min(f.Most, f.Least+2, 4); n++ {
				args := make([]value.Value, n)
				for i := range len(odd) * len(odd) {
					for at := range args {
						args[at] = odd[(i/(1+at*(len(odd)-1))+at*i)%len(odd)]
					}
					check(t, f, args)
				}
			}
		})
	}
}

func check(t *testing.T, f function.Function, args []value.Value) {
	t.Helper()
	kinds := make([]value.Kind, len(args))
	for i, v := range args {
		if kinds[i] = v.Kind(); v.IsNull() && !f.Nulls {
			return
		}
		if repeats[f.Name] && i > 0 && function.Integer(v) > 1000 {
			return // the engine looks at the size before it calls
		}
	}
	if f.Name == "space" && function.Integer(args[0]) > 1000 {
		return
	}
	got, err := f.Call(args)
	if err != nil {
		if code := fault.CodeOf(err); code == fault.Internal {
			t.Errorf("%v: %v", args, err)
		}
		return
	}
	if want := f.Kind(kinds); !got.IsNull() && got.Kind() != want {
		t.Errorf("%v: a value of kind %v, want %v", args, got.Kind(), want)
	}
	if err := got.Check(); err != nil && got.Kind() != value.Text {
		t.Errorf("%v: %v", args, err)
	}
}

// repeats are the functions whose second argument says how long the result is.
var repeats = map[string]bool{"lpad": true, "rpad": true, "repeat": true}

func TestSigned_RoundsOnlyFloatsToEven(t *testing.T) {
	for v, want := range map[value.Value]int64{
		value.NewFloat(value.Float64, 2.5): 2, value.NewFloat(value.Float64, -3.5): -4,
		value.NewFloat(value.Float64, 1e300): math.MaxInt64, value.NewString(value.Decimal, "2.5"): 3,
	} {
		if got := function.Signed(v).Int(); got != want {
			t.Errorf("Signed(%s) = %d, want %d", v.Text(), got, want)
		}
	}
}

func TestNumber_ShortensVeryLongText(t *testing.T) {
	if got := function.Number(value.NewText("1.5" + strings.Repeat("0", 1<<20) + "1")).Text('f'); got != "1.5" {
		t.Errorf("got %.20s, want 1.5", got)
	}
}
