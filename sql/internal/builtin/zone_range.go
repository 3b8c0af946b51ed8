package builtin

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
)

// WithoutSessionZone returns the TIMESTAMP column that [InSessionZone] converted to e, or else e.
func WithoutSessionZone(e *expr.Expr) *expr.Expr {
	if e.Func == localTimeFunc && e.Args[0].Op == expr.OpColumn &&
		e.Args[0].Type.Kind == value.Timestamp {
		return e.Args[0]
	}
	return e
}

// Instants returns two TIMESTAMPs for a time in the session's zone. The clocks show an earlier time
// before first, a later time after last, and that time at no other instant. The two differ only if
// the clocks skip or repeat the time.
func Instants(local *expr.Expr) (first, last *expr.Expr) {
	t := expr.Type{Kind: value.Timestamp}
	return expr.Call(firstInstantFunc, t, local), expr.Call(lastInstantFunc, t, local)
}

var (
	firstInstantFunc = &expr.Func{Name: "first_instant", Total: true, Implicit: true,
		Unary: func(f *expr.Frame, v value.Value) value.Value {
			first, _ := instants(f, v.Int())
			return value.NewInt(value.Timestamp, first)
		}}
	lastInstantFunc = &expr.Func{Name: "last_instant", Total: true, Implicit: true,
		Unary: func(f *expr.Frame, v value.Value) value.Value {
			_, last := instants(f, v.Int())
			return value.NewInt(value.Timestamp, last)
		}}
)

// instants tries the offsets of the day before and the day after. No zone changes its offset twice
// within two days.
func instants(f *expr.Frame, local int64) (first, last int64) {
	const day = int64(24 * time.Hour / time.Microsecond)
	offset := func(at int64) int64 { return f.Env.ToLocal(at) - at }
	a, b := local-offset(local-day), local-offset(local+day)
	switch validA, validB := f.Env.ToLocal(a) == local, f.Env.ToLocal(b) == local; {
	case validA == validB:
		return min(a, b), max(a, b)
	case validA:
		return a, a
	}
	return b, b
}
