package expr

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/timetext"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlchanges"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// Cmp is a comparison operator, represented as the set of outcomes for which it is true.
type Cmp uint8

// The comparison operators.
const (
	Lt Cmp = 1 << iota
	Eq
	Gt
	nullSafe

	Le         = Lt | Eq
	Ge         = Gt | Eq
	Ne         = Lt | Gt
	NullSafeEq = Eq | nullSafe
)

var cmpNames = map[Cmp]string{
	Lt: "<", Le: "<=", Eq: "=", Ne: "<>", Ge: ">=", Gt: ">", NullSafeEq: "<=>",
}

// ParseCmp returns the operator with the given spelling.
func ParseCmp(name string) (Cmp, bool) {
	for c, spelling := range cmpNames {
		if spelling == name {
			return c, true
		}
	}
	return 0, false
}

// String returns the operator's spelling.
func (c Cmp) String() string { return cmpNames[c] }

// Holds reports whether the operator is true for an outcome of -1, 0 or 1.
func (c Cmp) Holds(outcome int) bool { return c>>uint(outcome+1)&1 != 0 }

// Negate returns the operator that is true where c is false.
func (c Cmp) Negate() Cmp { return c ^ (Lt | Eq | Gt) }

// Flip returns the operator for swapped operands.
func (c Cmp) Flip() Cmp { return c&^Ne | c&Lt<<2 | c&Gt>>2 }

// Domain is a way to compare and hash values. The Builder converts the operands of every
// comparison to one domain, so collations and JSON need no special cases at run time.
type Domain uint8

// The domains.
const (
	IntDomain    Domain = iota // by Value.Int: integers, dates, times, ENUM positions
	ExactDomain                // any mix of signed and unsigned integers and decimals
	FloatDomain                // by Value.Float
	StringDomain               // by the bytes of Value.Str
)

// DomainOf returns the domain for values of one type that are keys; see [Builder.Key].
func DomainOf(t Type) Domain {
	switch {
	case t.Kind == value.Uint64 || t.Kind == value.Decimal:
		return ExactDomain
	case t.IsFloat():
		return FloatDomain
	case t.Kind.Form() == value.FormString:
		return StringDomain
	}
	return IntDomain
}

// Compare returns -1, 0 or 1. Neither value may be NULL.
func (d Domain) Compare(a, b value.Value) int {
	switch d {
	case IntDomain:
		return cmp.Compare(a.Int(), b.Int())
	case StringDomain:
		return strings.Compare(a.Str(), b.Str())
	case FloatDomain:
		return cmp.Compare(a.Float(), b.Float())
	}
	return decimal.Of(a).Cmp(decimal.Of(b))
}

// Order is like Compare, but sorts NULL first.
func (d Domain) Order(a, b value.Value) int {
	switch {
	case !a.IsNull() && !b.IsNull():
		return d.Compare(a, b)
	case !a.IsNull():
		return 1
	case !b.IsNull():
		return -1
	}
	return 0
}

// AppendHashKey appends an encoding of v that is the same exactly for equal values. No
// encoding is a prefix of another.
func (d Domain) AppendHashKey(dst []byte, v value.Value) []byte {
	switch {
	case v.IsNull():
		return append(dst, 0)
	case d == StringDomain:
		return append(binary.AppendUvarint(dst, uint64(len(v.Str()))+1), v.Str()...)
	case d == ExactDomain:
		return append(decimal.Of(v).Trim().Append(dst), ';')
	}
	return binary.LittleEndian.AppendUint64(append(dst, 1), v.Uint())
}

// Key returns an expression whose values sort in their domain as those of e do in SQL.
func (b *Builder) Key(e *Expr) *Expr {
	switch e.Type.Kind {
	case value.Text:
		return collationKey(e, e.Type.Collation)
	case value.JSON:
		return cast(e, Bytes, "key json", func(f *Frame, v value.Value) value.Value {
			doc, _ := f.ParseJSON(v.Str())
			return value.NewString(value.Bytes, string(jsondoc.AppendKey(nil, doc)))
		})
	}
	return e
}

// GroupKey is like Key, for GROUP BY and DISTINCT, which go by the digits that are shown.
func (b *Builder) GroupKey(e *Expr) *Expr { return b.Key(b.Rounded(e)) }

// Compare returns x op y.
func (b *Builder) Compare(op Cmp, x, y *Expr) *Expr {
	x, y, domain := b.ComparableBy(op, x, y)
	if op == Eq && domain == StringDomain {
		return withIndexableEquality(Comparison(op, x, y, domain))
	}
	return Comparison(op, x, y, domain)
}

// Comparison returns x op y for operands that are already in the domain.
func Comparison(op Cmp, x, y *Expr, domain Domain) *Expr {
	return New(Expr{Op: OpCompare, Cmp: op, Domain: domain, Type: Bool, Args: []*Expr{x, y},
		NotNull: op == NullSafeEq || x.NotNull && y.NotNull})
}

// IndexOperand returns e without a conversion that keeps the outcome of op, so that a key or index
// can be searched for the other operand. approximate is set for a conversion to floating point,
// which can make different values equal.
func (e *Expr) IndexOperand(op Cmp) (operand *Expr, approximate bool) {
	if column := e.KeyedColumn(); column != nil {
		return column, false
	}
	if e.Op != OpCast {
		return e, false
	}
	switch from, to := e.Args[0].Type, e.Type; {
	case from.IsExact() && to.IsFloat():
		return e.Args[0], true
	case from.Kind >= value.Int8 && from.Kind <= to.Kind && to.Kind <= value.Int64,
		from.Kind == value.Date && to.IsInstant(),
		from.Kind == value.UUID && to.Kind == value.Text,
		from.Kind == value.Enum && to.Kind == value.Text && op&Ne == 0:
		return e.Args[0], false
	}
	return e, false
}

// ComparableBy converts two operands to the domain in which op compares them.
func (b *Builder) ComparableBy(op Cmp, x, y *Expr) (*Expr, *Expr, Domain) {
	switch {
	case !OrdersLabels(op, x.Type, y.Type):
	case b.Legacy:
		b.Doubt("<, > and BETWEEN ignore the collation of an ENUM")
	default:
		x, y = b.Label(x), b.Label(y)
	}
	return b.Comparable(x, y)
}

// OrdersLabels reports whether op orders text and an ENUM that has a collation. Before release 0.5,
// that was done with the operands of Comparable, which ignores the collation's order.
func OrdersLabels(op Cmp, x, y Type) bool {
	if x.Labels == nil {
		x, y = y, x
	}
	return op&Ne != 0 && op != Ne && x.Labels != nil && !x.Collation.Exact() && y.isPlainText()
}

// Label converts an ENUM to text of the same collation, and leaves other types alone.
func (b *Builder) Label(e *Expr) *Expr {
	if e.Type.Kind != value.Enum {
		return e
	}
	label := b.toString(e, value.Text)
	label.Type.Collation = e.Type.Collation
	return label
}

// Comparable is ComparableBy for = and <>.
func (b *Builder) Comparable(x, y *Expr) (*Expr, *Expr, Domain) {
	if comparisonRank(x.Type) > comparisonRank(y.Type) {
		y, x, domain := b.Comparable(y, x)
		return x, y, domain
	}
	x, y = b.withoutGuesses(x, y)
	// The type of x now decides.
	switch t, u := x.Type, y.Type; {
	case t.Kind == value.Null:
		return x, y, DomainOf(u)
	case t.Kind == value.Embedding:
		return x, b.Convert(y, t), StringDomain
	case t.Kind == value.JSON && u.IsInstant() && !b.Legacy:
		return b.Key(cast(x, JSON, "iso time", withISOTime)), b.Key(jsonValue(y)), StringDomain
	case t.Kind == value.JSON:
		return b.Key(x), b.Key(b.ToJSON(y)), StringDomain
	case t.HasDate() && u.HasDate() && t.IsInstant() == u.IsInstant(),
		t.Kind == value.Time && u.Kind == value.Time, t.Labels != nil && t.Equal(u):
		return x, y, IntDomain
	case t.HasDate() && u.HasDate():
		return b.instant(x), b.instant(y), IntDomain
	case t.HasDate() && !u.IsNumber():
		return b.instant(x), b.comparedTime(y, DateTime), IntDomain
	case readsNumberAsDate(x, y):
		return b.exactNumber(x, inComparison), b.dateDigits(y, t), ExactDomain
	case t.Kind == value.Time && !u.IsNumber():
		return x, b.comparedTime(y, Time), IntDomain
	case t.IsFloat() || u.IsFloat():
		return b.comparedFloat(x), b.comparedFloat(y), FloatDomain
	case t.IsNumber() || u.IsNumber():
		x, y = b.exactNumber(x, inComparison), b.exactNumber(y, inComparison)
		return x, y, max(DomainOf(x.Type), DomainOf(y.Type))
	case t.Kind == value.UUID && u.Kind == value.UUID:
		return x, y, StringDomain
	case t.Kind == value.UUID && u.Kind == value.Text &&
		(u.Collation.Exact() || !u.Collation.Explicit()):
		return b.Convert(x, Text), cast(y, Text, "uuid", canonicalUUID), StringDomain
	case t.Kind == value.Bytes:
		return x, b.comparedString(b.BytesParam(y)), StringDomain
	case t.Labels != nil && !t.Collation.Exact() && u.isPlainText():
		return b.Convert(x, Text), asLabel(y, t), StringDomain
	case u.Labels != nil && !u.Collation.Exact() && t.isPlainText():
		return asLabel(x, u), b.Convert(y, Text), StringDomain
	}
	c := x.Type.Collation.Meet(y.Type.Collation)
	return collationKey(b.comparedString(x), c), collationKey(b.comparedString(y), c), StringDomain
}

// withoutGuesses prepares operands in the order of comparisonRank; see digits.go and boolean.go.
func (b *Builder) withoutGuesses(x, y *Expr) (*Expr, *Expr) {
	switch t, u := x.Type, y.Type; {
	case t.Kind == value.Bool && u.Kind == value.Text:
		return x, b.comparedWithBoolean(y, x)
	case t.Kind == value.JSON && u.Kind == value.Text && y.Op == OpArg && !b.MySQLAnswers &&
		b.ArgIs(y.Index, looksLikeJSON):
		b.Advise(sqlchanges.TextAndJSON)
	case t.IsTemporal() && u.IsNumber() && !readsNumberAsDate(x, y):
		b.warnOfComparedDigits(x, y)
	}
	return b.withoutDigitsCheck(x, y, 0), b.withoutDigitsCheck(y, x, 0)
}

func looksLikeJSON(text value.Value) bool {
	s := text.Str()
	return s == "true" || s == "false" || s == "null" || s != "" && strings.Contains(`{["`, s[:1])
}

// readsNumberAsDate reports whether a comparison of x with a number converts it by dateDigits.
func readsNumberAsDate(x, number *Expr) bool {
	return x.Type.HasDate() && x.Op == OpColumn && len(number.Free) == 0
}

// comparisonRank is lower for the types that decide how two values are compared.
func comparisonRank(t Type) int {
	return slices.Index([]bool{t.Kind == value.Null, t.Kind == value.Embedding,
		t.Kind == value.JSON, t.HasDate(), t.Kind == value.Time, t.IsNumber(),
		t.Kind == value.Bytes, t.Kind == value.UUID, true}, true)
}

func (b *Builder) instant(e *Expr) *Expr {
	if e.Type.IsInstant() {
		return e
	}
	return b.Convert(e, DateTime)
}

func (b *Builder) comparedFloat(e *Expr) *Expr {
	if e = b.number(e, inComparison); e.Type.IsFloat() {
		return e
	}
	return b.Convert(e, Double)
}

func (b *Builder) comparedString(e *Expr) *Expr {
	if e.Type.IsString() {
		return e
	}
	return b.Convert(e, Text)
}

// comparedTime converts text that is compared with a date or time. A constant that is not
// valid is an error, because it is most likely a mistake.
func (b *Builder) comparedTime(e *Expr, t Type) *Expr {
	if !e.Type.IsString() {
		return b.Convert(e, t)
	}
	if !e.IsConstant() {
		return b.withZeroDate(b.Convert(e, t))
	}
	convert := toTemporal(e, t).Func.Unary
	return cast(e, t, "valid time", func(f *Frame, v value.Value) value.Value {
		if out := convert(f, v); !out.IsNull() {
			if t.Kind == value.Time && !mysqlfunc.IsTime(v) {
				return longTime(v, out)
			}
			return out
		}
		advice := "write it as in '2026-01-31 23:59:59'"
		if timetext.IsZeroDate(v.Str()) {
			advice = timetext.ZeroDateAdvice
		} else if IsNow(v) || strings.EqualFold(v.Str(), "today") {
			advice = "write NOW() or CURRENT_DATE"
		}
		return f.Failf(fault.TypeMismatch, "%q can't be read as %s; %s",
			fault.Excerpt(v.Str(), maxExcerpt), t.Kind.SQL(), advice)
	})
}

// longTime returns the TIME to compare with for text that a cast cuts to 838:59:59, as in MySQL.
// A column holds a fraction of a second more. Text beyond that is greater or less than every TIME.
func longTime(text, cut value.Value) value.Value {
	if exact, err := value.Parse(value.Time, strings.TrimSpace(text.Str())); err == nil {
		return exact
	}
	const microsPerSecond = 1_000_000
	return value.NewInt(value.Time, cut.Int()+int64(cmp.Compare(cut.Int(), 0))*microsPerSecond)
}

// zeroDate is 0000-01-01, which comes before every date that can be stored.
var zeroDate = value.NewInt(value.DateTime, -719_528*microsPerDay)

// withZeroDate makes a cast of text return zeroDate for a zero or blank one, as in
// sent > COALESCE(seen, 0). MySQL does so for all invalid text, which would let a typing error
// match every row. It is a failed conversion either way.
func (b *Builder) withZeroDate(e *Expr) *Expr {
	if b.Legacy || b.Strict || !e.Type.IsInstant() {
		return e
	}
	out := cast(e.Args[0], e.Type, "time or zero", func(f *Frame, v value.Value) value.Value {
		if t := e.Func.Unary(f, v); !t.IsNull() || strings.Trim(v.Str(), "0-:. ") != "" {
			return t
		}
		return zeroDate
	})
	out.NotNull = false
	return out
}

// dateDigits converts a constant number that is compared with a column of type t to the digits of
// that type, as MySQL does: beside a DATETIME, 20240115 is 20240115000000. A number that is not a
// date stays as it is. With too few or too many digits it would match all rows or none, which is an
// error in a statement that writes, and else a warning.
func (b *Builder) dateDigits(e *Expr, t Type) *Expr {
	e = b.exactNumber(e, inComparison)
	example, strict, warns := "20260131235959", b.Strict, !b.KeepsGuesses
	if t.Kind == value.Date {
		example = "20260131"
	}
	return cast(e, Type{Kind: value.Decimal, Unrounded: true}, "digits of "+t.Kind.SQL(),
		func(f *Frame, v value.Value) value.Value {
			number := decimal.Of(v).Trim().Value()
			whole, _, _ := strings.Cut(number.Str(), ".")
			if len(whole) == len(example) || whole == "0" {
				return number
			}
			if len(whole) == len("YYMMDD") { // which would otherwise be read as a time
				whole = whole[:2] + "-" + whole[2:4] + "-" + whole[4:]
			}
			date := mysqlfunc.DateTime(value.NewText(whole), 0)
			switch {
			case date.IsNull() && strict:
				return f.Failf(fault.TypeMismatch, "the number %s can't be read as %s; write it as "+
					"in %s, or use FROM_UNIXTIME for seconds since 1970",
					fault.Excerpt(number.Str(), maxExcerpt), t.Kind.SQL(), example)
			case date.IsNull():
				if warns {
					f.Warn(sqlchanges.TimeAndNumber)
				}
				return number
			case t.Kind == value.Date:
				date = mysqlfunc.Date(date)
			}
			return mysqlfunc.Number(date).Value()
		})
}

func canonicalUUID(_ *Frame, v value.Value) value.Value {
	if id, err := value.Parse(value.UUID, v.Str()); err == nil {
		return value.NewText(id.Text())
	}
	return v
}

// BytesParam decodes a text parameter that stands for bytes, if parameters arrived as JSON.
func (b *Builder) BytesParam(e *Expr) *Expr {
	if e.Op != OpArg || e.Literal {
		return e
	}
	return b.DecodeBytes(e)
}

// BytesParams applies BytesParam to a list of operands if one of them is bytes.
func (b *Builder) BytesParams(list []*Expr) []*Expr {
	if !slices.ContainsFunc(list, func(e *Expr) bool { return e.Type.Kind == value.Bytes }) {
		return list
	}
	decoded := make([]*Expr, len(list))
	for i, e := range list {
		decoded[i] = b.BytesParam(e)
	}
	return decoded
}

// DecodeBytes is like BytesParam, for an expression that is known to come from a parameter.
func (b *Builder) DecodeBytes(e *Expr) *Expr {
	if e.Type.Kind != value.Text || !b.Env.JSONParams {
		return e
	}
	return cast(e, Bytes, "base64", func(f *Frame, v value.Value) value.Value {
		return f.Check(f.Env.ParamFor(value.Bytes, v))
	})
}

// In returns x IN (items...).
func (b *Builder) In(x *Expr, items []*Expr) *Expr {
	if len(items) == 1 {
		return b.Compare(Eq, x, items[0])
	}
	// Items of different types may need x in different domains.
	var groups [][]*Expr
	for _, item := range items {
		i := slices.IndexFunc(groups, func(g []*Expr) bool {
			t, u := g[0].Type, item.Type
			return t.Kind == u.Kind && t.Collation == u.Collation && g[0].Hex == item.Hex
		})
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], item)
	}
	build := func(x *Expr) *Expr {
		terms := make([]*Expr, len(groups))
		for i, group := range groups {
			in := Expr{Op: OpIn, Type: Bool, Args: make([]*Expr, 1+len(group))}
			for j, item := range group {
				in.Args[0], in.Args[1+j], in.Domain = b.Comparable(x, item)
			}
			in.NotNull = notNull(in.Args)
			terms[i] = withIndexableEquality(New(in))
		}
		return Or(terms...)
	}
	if len(groups) == 1 {
		return build(x)
	}
	return b.Let(x, build)
}
