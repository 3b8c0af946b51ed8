package expr

import (
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

type binaryFunc = func(f *Frame, a, b value.Value) value.Value

// Arithmetic returns x op y, where op is one of + - * / DIV % & | ^ << >>.
func (b *Builder) Arithmetic(op string, x, y *Expr) *Expr {
	if fn := bitOperators[op]; fn != nil {
		return b.bitwise(op, fn, x, y)
	}
	if op == "/" || op == "DIV" {
		const digitsOfYear = 10000
		x = b.withoutDigitsCheck(x, y, digitsOfYear)
	}
	e := b.numericOperator(op, x, y)
	if left, right := digitsKind(x), digitsKind(y); left != value.Null || right != value.Null {
		return b.checkedDigits(e, left, right)
	}
	return e
}

func (b *Builder) numericOperator(op string, x, y *Expr) *Expr {
	exact := b.ExactParams || op == "DIV" // whose result is an integer either way
	x, y = b.operand(x, y, exact), b.operand(y, x, exact)
	if b.isParam(x, value.Float64) && y.Type.IsExact() {
		x = b.floatOperand(x, y.Type)
	} else if b.isParam(y, value.Float64) && x.Type.IsExact() {
		y = b.floatOperand(y, x.Type)
	}
	var fn binaryFunc
	var t Type
	switch {
	case op == "DIV" || op == "%" && x.Type.IsInteger() && y.Type.IsInteger():
		if t = BigInt; x.Type.IsUnsigned() {
			t = Unsigned
		}
		x, y = b.exactNumber(x, asArgument), b.exactNumber(y, asArgument)
		fn = integerOperator(op, t, x.Type, y.Type)
	case x.Type.IsFloat() || y.Type.IsFloat():
		return b.floatArithmetic(op, x, y)
	case x.Type.IsInteger() && y.Type.IsInteger() && op != "/":
		if t = BigInt; x.Type.IsUnsigned() && y.Type.IsUnsigned() {
			t = Unsigned
		} else if x.Type.Kind == value.Uint64 || y.Type.Kind == value.Uint64 {
			t = b.mixedSignType(op, x, y)
		}
		fn = integerOperator(op, t, x.Type, y.Type)
	default:
		if op == "/" {
			x = b.widenedDividend(x, y)
		}
		t, fn = decimalType(op, x.Type, y.Type), decimalOperator(op)
	}
	return b.operatorCall(op, fn, t, x, y)
}

func (b *Builder) operatorCall(op string, fn binaryFunc, t Type, x, y *Expr) *Expr {
	divides := op == "/" || op == "DIV" || op == "%"
	if divides {
		fn = guardDivision(fn, y.Type, b.Assigning)
	}
	return Call(&Func{Name: op, Infix: true, Binary: fn, Total: !divides}, t, x, y)
}

// failOverflow fails because a result does not fit its type. MySQL has another number for that than
// for a value that does not fit a column, and Django raises another exception.
func (f *Frame) failOverflow(format string, args ...any) value.Value {
	err := fault.New(fault.ValueOutOfRange, format, args...)
	return f.Fail(err.WithMySQL(fault.MySQLResultOutOfRange))
}

// ForUnsignedColumn prepares e, as in SET stock = stock - 1, for an unsigned column. MySQL would
// compute it without a sign, so a negative result is an overflow of the operator.
func ForUnsignedColumn(e *Expr, column string) *Expr {
	if e.Type.Kind != value.Int64 || !hasUnsignedOperand(e) {
		return e
	}
	check := func(f *Frame, v value.Value) value.Value {
		if v.Int() < 0 {
			return f.failOverflow("column %s: a negative result is out of range for an unsigned "+
				"type; exclude such rows with WHERE", column)
		}
		return v
	}
	fn := &Func{Name: "UNSIGNED " + column, Implicit: true, Total: true, Unary: check}
	return Call(fn, e.Type, e)
}

// hasUnsignedOperand reports whether e applies +, - and * to at least one unsigned integer.
func hasUnsignedOperand(e *Expr) bool {
	if e.Op != OpCall || !e.Func.Infix || !slices.Contains([]string{"+", "-", "*"}, e.Func.Name) {
		return false
	}
	return slices.ContainsFunc(e.Args, func(operand *Expr) bool {
		return operand.Type.IsUnsigned() || hasUnsignedOperand(operand)
	})
}

// mixedSignType returns the result type for a BIGINT UNSIGNED and a signed integer. It is
// BIGINT, unless a literal shows that the statement means numbers beyond that range. With
// mysql.exact, a sum or product that can't be negative is unsigned too.
func (b *Builder) mixedSignType(op string, x, y *Expr) Type {
	if x.Literal && x.Type.Kind == value.Uint64 || y.Literal && y.Type.Kind == value.Uint64 {
		return Unsigned
	}
	signed := x
	if x.Type.Kind == value.Uint64 {
		signed = y
	}
	if !b.MySQLExact() || op == "-" || signed.Op != OpArg {
		return BigInt
	}
	index := signed.Index
	negative := b.Args[index].Int() < 0
	b.Guard(func(args []value.Value) bool { return args[index].Int() < 0 == negative })
	if negative {
		return BigInt
	}
	return Unsigned
}

// operand converts e to a number. A NULL takes the type of the other operand.
func (b *Builder) operand(e, other *Expr, exact bool) *Expr {
	if e.Type.Kind == value.Null && other.Type.IsNumber() {
		return Null(other.Type)
	}
	if other.Type.IsFloat() && !other.checksLoss && !b.isParam(other, value.Float64) {
		return b.number(e, inArithmetic)
	}
	return b.numberKeepingDigits(e, inArithmetic, exact)
}

func guardDivision(divide binaryFunc, divisor Type, fails bool) binaryFunc {
	isDecimal := divisor.Kind == value.Decimal
	return func(f *Frame, x, y value.Value) value.Value {
		switch {
		case isDecimal && decimal.Of(y).Sign() != 0, !isDecimal && y.Uint() != 0:
			return divide(f, x, y)
		case fails:
			return f.Failf(fault.ValueOutOfRange,
				"division by 0; to store NULL instead, divide by NULLIF(divisor, 0)")
		}
		return value.NullValue
	}
}

func integerOperator(op string, t, x, y Type) binaryFunc {
	exact := exactOperators[op]
	if op == "DIV" {
		exact = func(m, n decimal.Number) decimal.Number { return m.Div(n, 0) }
	}
	general := func(f *Frame, x, y value.Value) value.Value {
		n := exact(decimal.Of(x), decimal.Of(y))
		if i, ok := n.Int(); ok && t.Kind == value.Int64 {
			return value.NewBigInt(i)
		}
		if u, ok := n.Uint(); ok && t.Kind == value.Uint64 {
			return value.NewUint(value.Uint64, u)
		}
		return f.failOverflow("%s %s %s is out of range for %s; use DECIMAL",
			mysqlfunc.Text(x), op, mysqlfunc.Text(y), t.Kind.SQL())
	}
	if t.Kind != value.Int64 || DomainOf(x) != IntDomain || DomainOf(y) != IntDomain {
		return general
	}
	fast := int64Operators[op]
	return func(f *Frame, x, y value.Value) value.Value {
		if n, ok := fast(x.Int(), y.Int()); ok {
			return value.NewBigInt(n)
		}
		return general(f, x, y)
	}
}

// int64Operators compute results that certainly fit, and report whether they did.
var int64Operators = map[string]func(x, y int64) (int64, bool){
	"+":   func(x, y int64) (int64, bool) { return x + y, (x+y > x) == (y > 0) },
	"-":   func(x, y int64) (int64, bool) { return x - y, (x-y < x) == (y > 0) },
	"*":   func(x, y int64) (int64, bool) { return x * y, math.Abs(float64(x)*float64(y)) < 1<<62 },
	"DIV": func(x, y int64) (int64, bool) { return x / y, y != -1 },
	"%":   func(x, y int64) (int64, bool) { return x % y, true },
}

var exactOperators = map[string]func(m, n decimal.Number) decimal.Number{
	"+": decimal.Number.Add, "-": decimal.Number.Sub, "*": decimal.Number.Mul,
	"/": decimal.Number.Quotient, "%": decimal.Number.Mod,
}

func decimalType(op string, x, y Type) Type {
	t := Decimal(max(x.Scale, y.Scale))
	switch op {
	case "*":
		t = Decimal(x.Scale + y.Scale)
	case "/":
		return QuotientType(x)
	}
	t.Unrounded = t.Unrounded || x.Unrounded || y.Unrounded
	return t
}

// QuotientType returns the type of a quotient or an average of exact numbers.
func QuotientType(dividend Type) Type {
	t := Decimal(dividend.Scale + decimal.DivisionDigits)
	t.Unrounded = true
	return t
}

func decimalOperator(op string) binaryFunc {
	exact := exactOperators[op]
	return func(f *Frame, x, y value.Value) value.Value {
		return f.DecimalResult(exact(decimal.Of(x), decimal.Of(y)))
	}
}

// DecimalResult returns n as a value, or fails if it is too large for a DECIMAL.
func (f *Frame) DecimalResult(n decimal.Number) value.Value {
	if n.Scale() > decimal.MaxInternalScale {
		n = n.Round(decimal.MaxInternalScale, decimal.Truncate)
	}
	if !n.Fits(ddl.MaxPrecision) {
		return f.failOverflow(
			"the result has more than %d digits, which is out of range for DECIMAL; use DOUBLE",
			ddl.MaxPrecision)
	}
	return n.Value()
}

var floatOperators = map[string]func(x, y float64) float64{
	"+": func(x, y float64) float64 { return x + y },
	"-": func(x, y float64) float64 { return x - y },
	"*": func(x, y float64) float64 { return x * y },
	"/": func(x, y float64) float64 { return x / y },
	"%": math.Mod,
}

func floatOperator(op string) binaryFunc {
	fn := floatOperators[op]
	return func(f *Frame, x, y value.Value) value.Value {
		return f.Check(value.CheckedFloat(value.Float64, fn(x.Float(), y.Float())))
	}
}

var bitOperators = map[string]func(x, y uint64) uint64{
	"&":  func(x, y uint64) uint64 { return x & y },
	"|":  func(x, y uint64) uint64 { return x | y },
	"^":  func(x, y uint64) uint64 { return x ^ y },
	"<<": func(x, y uint64) uint64 { return x << y },
	">>": func(x, y uint64) uint64 { return x >> y },
}

func (b *Builder) bitwise(op string, fn func(x, y uint64) uint64, x, y *Expr) *Expr {
	return Call(&Func{Name: op, Infix: true, Total: true,
		Binary: func(_ *Frame, x, y value.Value) value.Value {
			return value.NewUint(value.Uint64, fn(x.Uint(), y.Uint()))
		}}, Unsigned, b.bits(x), b.bits(y))
}

// bits converts e to the 64 bits that bit operators work on.
func (b *Builder) bits(e *Expr) *Expr {
	if e.Type.IsString() && !e.Hex {
		e = Call(&Func{Name: "TRUNCATE", Unary: func(_ *Frame, v value.Value) value.Value {
			return decimal.Of(v).Round(0, decimal.Truncate).Value()
		}}, Decimal(0), b.exactNumber(e, inArithmetic))
	}
	return b.Convert(e, Unsigned)
}

// Invert returns ~e.
func (b *Builder) Invert(e *Expr) *Expr {
	return Call(&Func{Name: "~", Total: true, Unary: func(_ *Frame, v value.Value) value.Value {
		return value.NewUint(value.Uint64, ^v.Uint())
	}}, Unsigned, b.bits(e))
}

var negateInt = &Func{Name: "-", Total: true, Unary: func(f *Frame, v value.Value) value.Value {
	n, ok := decimal.Of(v).Neg().Int()
	if !ok {
		return f.failOverflow("-(%s) is out of range for BIGINT; use DECIMAL", v.Text())
	}
	return value.NewBigInt(n)
}}

// Negate returns -e.
func (b *Builder) Negate(e *Expr) *Expr {
	if e.Type.Kind == value.Null {
		return e
	}
	e = b.numberKeepingDigits(e, inArithmetic, b.ExactParams)
	if e.Op == OpArg && e.Type.Kind == value.Uint64 && b.Pin(e.Index).Uint() > 1<<63 {
		e = b.Convert(e, Decimal(0))
	}
	if e.Type.IsInteger() {
		return Call(negateInt, BigInt, e)
	}
	out := Call(&Func{Name: "-", Total: true, Unary: func(_ *Frame, v value.Value) value.Value {
		if v.Kind() == value.Decimal {
			return decimal.Of(v).Neg().Value()
		}
		return value.NewFloat(v.Kind(), -v.Float())
	}}, e.Type, e)
	out.checksLoss = e.checksLoss
	return out
}
