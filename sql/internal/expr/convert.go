package expr

import (
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/jsondoc"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// Convert returns e converted to the kind of t, as MySQL converts the argument of a function:
// text is read as the number that it starts with, numbers are rounded to integers and clamped
// to their range, and what is not a valid date or time becomes NULL. Text that can't be read is a
// failed conversion; see checked.go. Text keeps its own collation. For JSON, text is parsed; see
// [Builder.ToJSON] for the other meaning.
func (b *Builder) Convert(e *Expr, t Type) *Expr {
	from := e.Type
	switch {
	case t.Kind == value.Decimal && from.Kind != value.Null:
		return b.toDecimal(e, t)
	case from.Kind == t.Kind:
		return e
	case from.Kind == value.Null:
		return Null(t)
	case t.Kind == value.Bool:
		return b.Truth(e)
	case t.IsInteger():
		return b.toInteger(e, t)
	case t.IsFloat():
		return b.toFloat(e, t)
	case t.IsString():
		return b.toString(e, t.Kind)
	case t.IsTemporal():
		return b.checkedTime(toTemporal(b.Rounded(e), t))
	case t.Kind == value.JSON && !from.IsString():
		return b.ToJSON(e)
	case t.Kind == value.JSON:
		return cast(e, t, "json", parseJSON)
	}
	return cast(b.Narrow(e), t, "vector", func(f *Frame, v value.Value) value.Value {
		return f.Check(value.Convert(t.Kind, v))
	})
}

func cast(e *Expr, t Type, name string, fn func(*Frame, value.Value) value.Value) *Expr {
	return New(Expr{Op: OpCast, Type: t, Args: []*Expr{e}, NotNull: e.NotNull,
		Func: &Func{Name: name, Unary: fn}})
}

// Rounded returns e with exactly the digits that its type shows.
func (b *Builder) Rounded(e *Expr) *Expr {
	if !e.Type.Unrounded {
		return e
	}
	return b.toDecimal(e, Decimal(e.Type.Scale))
}

// Truth returns e as a condition: true if it is not 0.
func (b *Builder) Truth(e *Expr) *Expr {
	switch e.Type.Kind {
	case value.Bool:
		return e
	case value.Null:
		return Null(Bool)
	}
	return b.Compare(Ne, b.number(e, asArgument), Const(value.NewBigInt(0)))
}

// ToJSON returns e as a JSON value, in which text is a string.
func (b *Builder) ToJSON(e *Expr) *Expr {
	if e.Type.Kind == value.JSON {
		return e
	}
	if b.MySQLTimesInJSON && e.Type.IsInstant() {
		return cast(e, JSON, "json time", func(_ *Frame, v value.Value) value.Value {
			return value.NewString(value.JSON, time.UnixMicro(v.Int()).UTC().Format(mysqlJSONTime))
		})
	}
	return jsonValue(b.Rounded(e))
}

func jsonValue(e *Expr) *Expr {
	return cast(e, JSON, "json value", func(_ *Frame, v value.Value) value.Value {
		return jsondoc.FromValue(v)
	})
}

// mysqlJSONTime is the layout of a DATETIME or TIMESTAMP in MySQL's JSON.
const mysqlJSONTime = `"2006-01-02 15:04:05.000000"`

// withISOTime replaces a JSON time in MySQL's form, so that it compares alike whoever stored it.
func withISOTime(_ *Frame, v value.Value) value.Value {
	if len(v.Str()) == len(mysqlJSONTime) {
		if t, err := time.Parse(mysqlJSONTime, v.Str()); err == nil {
			return jsondoc.FromValue(value.NewInt(value.DateTime, t.UnixMicro()))
		}
	}
	return v
}

// ParseJSON parses text as a JSON document, under the statement's limits. ok is false if the
// execution has failed.
func (f *Frame) ParseJSON(text string) (doc any, ok bool) {
	size := jsondoc.MemorySize(text)
	if !f.Grow(size) {
		return nil, false
	}
	defer f.Shrink(size)
	doc, err := jsondoc.Parse(text, f.Poll)
	if err != nil {
		f.Failf(fault.InvalidSQL, "%q is not valid JSON: %s", fault.Excerpt(text, maxExcerpt),
			messageOf(err))
	}
	return doc, err == nil
}

func messageOf(err error) string {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f.Message
	}
	return err.Error()
}

// maxExcerpt is the most bytes of user input that a message quotes.
const maxExcerpt = 64

func parseJSON(f *Frame, v value.Value) value.Value {
	doc, ok := f.ParseJSON(v.Str())
	if !ok {
		return value.NullValue
	}
	return jsondoc.Value(doc)
}

func (b *Builder) toString(e *Expr, kind value.Kind) *Expr {
	t := Type{Kind: kind}
	switch e.Type.Kind {
	case value.Text, value.Bytes, value.Enum:
		return cast(e, t, "string", func(_ *Frame, v value.Value) value.Value {
			return value.NewString(kind, v.Str())
		})
	case value.JSON:
		return cast(e, t, "string", func(f *Frame, v value.Value) value.Value {
			doc, _ := f.ParseJSON(v.Str())
			return value.NewString(kind, string(jsondoc.AppendText(nil, doc)))
		})
	}
	return cast(b.Rounded(e), t, "string", func(_ *Frame, v value.Value) value.Value {
		return value.NewString(kind, mysqlfunc.Text(v))
	})
}

const microsPerDay = 24 * 60 * 60 * 1_000_000

// checkedTime adds the check to a conversion to a date or time.
func (b *Builder) checkedTime(e *Expr) *Expr {
	switch from := e.Args[0].Type; {
	case from.HasDate() || from.Kind == e.Type.Kind:
		return e
	case e.Type.Kind == value.Time:
		return b.Checked(e, 0, CheckTime)
	}
	return b.Checked(e, 0, CheckDate)
}

func toTemporal(e *Expr, t Type) *Expr {
	from, kind := e.Type, t.Kind
	var convert func(v value.Value) value.Value
	switch {
	case from.IsInstant() && t.IsInstant():
		convert = func(v value.Value) value.Value { return value.NewInt(kind, v.Int()) }
	case from.Kind == value.Date && t.IsInstant():
		convert = func(v value.Value) value.Value { return value.NewInt(kind, v.Int()*microsPerDay) }
	case from.IsInstant() && kind == value.Date:
		convert = func(v value.Value) value.Value {
			days := v.Int() / microsPerDay
			if v.Int()%microsPerDay < 0 {
				days--
			}
			return value.NewInt(kind, days)
		}
	case kind == value.Date:
		convert = mysqlfunc.Date
	case kind == value.Time:
		convert = func(v value.Value) value.Value { return mysqlfunc.Time(v, ddl.SecondDigits) }
	default:
		convert = func(v value.Value) value.Value {
			if v = mysqlfunc.DateTime(v, ddl.SecondDigits); v.IsNull() {
				return v
			}
			return value.NewInt(kind, v.Int())
		}
	}
	out := cast(e, t, "time", func(_ *Frame, v value.Value) value.Value { return convert(v) })
	out.NotNull = e.NotNull && from.HasDate()
	return out
}
