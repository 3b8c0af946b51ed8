package scan_test

import (
	"bytes"
	"cmp"
	"math"
	"math/big"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
)

var operators = []expr.Cmp{expr.Lt, expr.Lt | expr.Eq, expr.Eq, expr.Gt | expr.Eq, expr.Gt}

// order compares two values as an index does.
func order(a, b value.Value) int {
	return bytes.Compare(value.AppendKey(nil, a), value.AppendKey(nil, b))
}

func within(x value.Value, lower, upper scan.Limit) bool {
	passes := func(l scan.Limit, sign int) bool {
		return l.Value.IsNull() || order(x, l.Value) == sign || l.Inclusive && order(x, l.Value) == 0
	}
	return passes(lower, 1) && passes(upper, -1)
}

func parse(t *testing.T, kind value.Kind, text string) value.Value {
	t.Helper()
	v, err := value.Parse(kind, text)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// checkExact checks that the keys for v select x just when they should, given how x compares with v.
func checkExact(t *testing.T, column *ddl.Type, x, v value.Value, sign int) {
	t.Helper()
	for _, op := range operators {
		if lower, upper := scan.Limits(column, op, v, false); within(x, lower, upper) != op.Holds(sign) {
			t.Errorf("%s %s, operator %v, %s %s: the limits are %v and %v", column.SQL(), x.Text(), op, v.Kind(), v.Text(), lower, upper)
		}
	}
	if key, ok := scan.KeyValue(column, v); (ok && order(x, key) == 0) != (sign == 0) {
		t.Errorf("%s %s = %s %s: the key is %s, %v", column.SQL(), x.Text(), v.Kind(), v.Text(), key.Text(), ok)
	}
}

func TestLimits_OfNumbers(t *testing.T) {
	texts := strings.Fields(`0 1 -1 2 3 0.5 -0.5 2.5 -2.5 2.50 2.505 -2.505 0.001 127 128 -128 -129 255 256 999.99 1000 -999.995
		9007199254740992 9007199254740993 9223372036854775807 9223372036854775807.5 9223372036854775808 -9223372036854775808
		-9223372036854775809 18446744073709551615 18446744073709551616 99999999999999999999999999999999999999`)
	exact := func(v value.Value) *big.Rat {
		x, _ := new(big.Rat).SetString(strings.NewReplacer("true", "1", "false", "0").Replace(v.Text()))
		return x
	}
	var operands []value.Value
	for _, text := range texts {
		for _, kind := range []value.Kind{value.Int64, value.Uint64, value.Decimal} {
			if v, err := value.Parse(kind, text); err == nil {
				operands = append(operands, v)
			}
		}
	}
	for _, column := range []ddl.Type{{Kind: value.Bool}, {Kind: value.Int8}, {Kind: value.Uint8}, {Kind: value.Int64},
		{Kind: value.Uint64}, {Kind: value.Decimal, Precision: 5, Scale: 2}, {Kind: value.Decimal, Precision: 38}} {
		stored := 0
		for _, operand := range operands {
			x, err := (&ddl.Column{Type: column}).Assign(operand)
			if err != nil {
				continue // out of range
			}
			stored++
			float, _ := exact(x).Float64()
			for _, v := range operands {
				checkExact(t, &column, x, v, exact(x).Cmp(exact(v)))
				limit, _ := exact(v).Float64()
				for _, op := range operators { // the range may be wider, but only a little
					lower, upper := scan.Limits(&column, op, parse(t, value.Float64, v.Text()), true)
					holds, far := op.Holds(cmp.Compare(float, limit)), math.Abs(float-limit) > 1e-14*math.Abs(limit)
					if within(x, lower, upper) != holds && (holds || far) {
						t.Errorf("%s %s, operator %v, DOUBLE %g: the limits are %v and %v", column.SQL(), x.Text(), op, limit, lower, upper)
					}
				}
			}
		}
		if stored < 2 {
			t.Errorf("%s holds only %d of the values", column.SQL(), stored)
		}
	}
}

func TestLimits_OfDates(t *testing.T) {
	days := []string{"1969-12-30", "1969-12-31", "1970-01-01", "2026-03-04", "2026-03-05"}
	for _, day := range days {
		for _, other := range days {
			for _, clock := range []string{" 00:00:00", " 00:00:01", " 23:59:59"} {
				checkExact(t, &ddl.Type{Kind: value.Date}, parse(t, value.Date, day), parse(t, value.DateTime, other+clock),
					strings.Compare(day+" 00:00:00", other+clock))
			}
		}
	}
}

func TestKeyValue_OfText(t *testing.T) {
	const id = "0190f6a0-0000-7000-8000-00000000000a"
	mood := ddl.Type{Kind: value.Enum, Labels: []string{"sad", "glad"}}
	for _, c := range []struct {
		column ddl.Type
		v, key value.Value // key is NULL if there is none
	}{
		{ddl.Type{Kind: value.UUID}, value.NewText(id), parse(t, value.UUID, id)},
		{ddl.Type{Kind: value.UUID}, value.NewText("no UUID"), value.NullValue},
		{mood, value.NewText("glad"), value.NewEnum(2, "glad")},
		{mood, value.NewText("mad"), value.NullValue},
		{ddl.Type{Kind: value.Bytes}, value.NewText("a"), value.NewString(value.Bytes, "a")},
		{ddl.Type{Kind: value.Text}, value.NewString(value.Bytes, "a"), value.NewText("a")},
		{ddl.Type{Kind: value.Text}, value.NullValue, value.NullValue},
	} {
		if key, ok := scan.KeyValue(&c.column, c.v); ok == c.key.IsNull() || ok && key != c.key {
			t.Errorf("%s = %q: got %v, %v; want %v", c.column.SQL(), c.v.Text(), key, ok, c.key)
		}
	}
}
