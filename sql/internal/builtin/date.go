package builtin

import (
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/decimal"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// Lengths of time in microseconds, which is the unit of values.
const (
	microsPerSecond = 1_000_000
	microsPerMinute = 60 * microsPerSecond
	microsPerHour   = 60 * microsPerMinute
	microsPerDay    = 24 * microsPerHour
	maxTimeMicros   = 839*microsPerHour - microsPerSecond // 838:59:59
)

// daysBeforeEpoch is TO_DAYS('1970-01-01').
const daysBeforeEpoch = 719_528

// dateFunctions take dates and times apart, and convert them.
var dateFunctions = []Def{
	datePart("year", time.Time.Year),
	datePart("quarter", func(t time.Time) int { return (int(t.Month()) + 2) / 3 }),
	datePart("month", func(t time.Time) int { return int(t.Month()) }),
	datePart("day", time.Time.Day),
	alias("dayofmonth", datePart("day", time.Time.Day)),
	datePart("dayofyear", time.Time.YearDay),
	datePart("dayofweek", func(t time.Time) int { return int(t.Weekday()) + 1 }),
	datePart("weekday", func(t time.Time) int { return (int(t.Weekday()) + 6) % 7 }),
	ofDate("weekofyear", expr.BigInt, func(t time.Time) value.Value {
		_, week := t.ISOWeek()
		return value.NewBigInt(int64(week))
	}),
	ofDate("dayname", expr.Text, func(t time.Time) value.Value {
		return value.NewText(t.Weekday().String())
	}),
	ofDate("monthname", expr.Text, func(t time.Time) value.Value {
		return value.NewText(t.Month().String())
	}),
	ofDate("last_day", expr.Date, func(t time.Time) value.Value {
		last := time.Date(t.Year(), t.Month()+1, 0, 0, 0, 0, 0, time.UTC)
		return value.NewInt(value.Date, last.UnixMicro()/microsPerDay)
	}),
	clockPart("hour", func(micros int64) int64 { return micros / microsPerHour }),
	clockPart("minute", func(micros int64) int64 { return micros / microsPerMinute % 60 }),
	clockPart("second", func(micros int64) int64 { return micros / microsPerSecond % 60 }),
	conversion("date", expr.Date),
	conversion("datetime", expr.DateTime),
	fixed(expr.Func{Name: "yearweek", Call: yearWeek}, expr.Int, 1, 2, expr.Date, expr.BigInt),
	fixed(expr.Func{Name: "to_days", Total: true, Unary: toDays}, expr.BigInt, 1, 1, expr.Date),
	fixed(expr.Func{Name: "from_days", Unary: fromDays}, expr.Date, 1, 1, expr.BigInt),
	fixed(expr.Func{Name: "datediff", Total: true, Binary: dateDiff}, expr.BigInt, 2, 2, expr.Date),
	{Name: "timediff", Min: 2, Max: 2, Build: buildTimeDiff},
	fixed(expr.Func{Name: "time_format", Binary: timeFormat}, expr.Text, 2, 2,
		expr.Time, expr.Text),
	fixed(expr.Func{Name: "get_format", Binary: getFormat}, expr.Text, 2, 2, expr.Text),
	{Name: "date_format", Min: 2, Max: 2, Build: buildDateFormat},
	{Name: "str_to_date", Min: 2, Max: 2, Build: strToDateBuilder()},
	{Name: "extract", Min: 2, Max: 2, Build: buildExtract},
	{Name: "from_unixtime", Min: 1, Max: 2, Build: buildFromUnixTime},
	{Name: "unix_timestamp", Max: 1, Session: true, Build: buildUnixTimestamp},
}

// withDate converts e to a DATETIME, unless it already has a date.
func withDate(b *expr.Builder, e *expr.Expr) *expr.Expr {
	if e.Type.HasDate() {
		return e
	}
	return b.Convert(e, expr.DateTime)
}

// microsOf returns the microseconds since 1970 of a DATE, DATETIME or TIMESTAMP.
func microsOf(v value.Value) int64 {
	if v.Kind() == value.Date {
		return v.Int() * microsPerDay
	}
	return v.Int()
}

func timeOf(v value.Value) time.Time { return time.UnixMicro(microsOf(v)).UTC() }

// sinceMidnight returns the time of day of a number of microseconds since 1970.
func sinceMidnight(micros int64) int64 {
	return (micros%microsPerDay + microsPerDay) % microsPerDay
}

// ifValid returns a date or time of the given kind, or NULL if n is outside its range.
func ifValid(kind value.Kind, n int64) value.Value {
	v, err := value.CheckedInt(kind, n)
	if err != nil {
		return value.NullValue
	}
	return v
}

func ofDate(name string, result expr.Type, compute func(time.Time) value.Value) Def {
	fn := &expr.Func{Name: name, Total: true}
	fn.Unary = func(_ *expr.Frame, v value.Value) value.Value {
		return compute(timeOf(v))
	}
	build := func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		return expr.Call(fn, result, withDate(b, args[0]))
	}
	return Def{Name: name, Min: 1, Max: 1, Build: build}
}

func datePart(name string, part func(time.Time) int) Def {
	return ofDate(name, expr.Int, func(t time.Time) value.Value { return intValue(part(t)) })
}

// clockPart defines a function of the time of day, or of the absolute value of a TIME.
func clockPart(name string, part func(micros int64) int64) Def {
	fn := &expr.Func{Name: name, Total: true}
	fn.Unary = func(_ *expr.Frame, v value.Value) value.Value {
		if v.Kind() == value.Time {
			return value.NewInt(value.Int32, part(max(v.Int(), -v.Int())))
		}
		return value.NewInt(value.Int32, part(sinceMidnight(v.Int())))
	}
	build := func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		if args[0].Type.IsInstant() {
			return expr.Call(fn, expr.Int, args[0])
		}
		return expr.Call(fn, expr.Int, b.Convert(args[0], expr.Time))
	}
	return Def{Name: name, Min: 1, Max: 1, Build: build}
}

func conversion(name string, t expr.Type) Def {
	build := func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		return b.Convert(args[0], t)
	}
	return Def{Name: name, Min: 1, Max: 1, Build: build}
}

func yearWeek(_ *expr.Frame, args []value.Value) value.Value {
	mode := int64(2) // there is no week 0
	if len(args) == 2 {
		mode |= args[1].Int()
	}
	year, week := mysqlfunc.WeekOf(timeOf(args[0]), mode)
	return intValue(year*100 + week)
}

func toDays(_ *expr.Frame, v value.Value) value.Value {
	return value.NewBigInt(v.Int() + daysBeforeEpoch)
}

func fromDays(_ *expr.Frame, v value.Value) value.Value {
	return ifValid(value.Date, max(v.Int(), 0)-daysBeforeEpoch)
}

func dateDiff(_ *expr.Frame, x, y value.Value) value.Value {
	return value.NewBigInt(x.Int() - y.Int())
}

func buildTimeDiff(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	call := expr.Call(&expr.Func{Name: "timediff", Binary: timeDiff}, expr.Time, args...)
	call = b.Checked(b.Checked(call, 0, expr.CheckTime), 1, expr.CheckTime)
	return b.Checked(call, 0, func(_, result value.Value) string {
		if result.IsNull() {
			return "can't be compared with the other argument of TIMEDIFF"
		}
		if max(result.Int(), -result.Int()) == maxTimeMicros {
			return "is too far from the other time for TIMEDIFF (TIMESTAMPDIFF has no limit)"
		}
		return ""
	})
}

// timeDiff subtracts two points in time or two TIMEs. For one of each it returns NULL.
func timeDiff(_ *expr.Frame, x, y value.Value) value.Value {
	read := func(v value.Value) value.Value {
		if t, _, ok := mysqlfunc.Moment(v); ok {
			return value.NewInt(value.DateTime, t.UnixMicro())
		}
		return mysqlfunc.Time(v, ddl.SecondDigits)
	}
	if x, y = read(x), read(y); x.IsNull() || x.Kind() != y.Kind() {
		return value.NullValue
	}
	return value.NewInt(value.Time, max(-maxTimeMicros, min(x.Int()-y.Int(), maxTimeMicros)))
}

func timeFormat(f *expr.Frame, v, format value.Value) value.Value {
	if f.Fits("time_format", mysqlfunc.FormattedSize(format.Str())) {
		if s, ok := mysqlfunc.FormatTime(v, format.Str()); ok {
			return value.NewText(s)
		}
	}
	return value.NullValue
}

// buildDateFormat also formats a TIME, unless the format needs a date. MySQL supplies the current
// date there, which would bar the function from live queries.
func buildDateFormat(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	at := args[0]
	if at.Type.Kind != value.Time {
		at = withDate(b, at)
	}
	fn := &expr.Func{Name: "date_format", Total: at.Type.Kind != value.Time,
		Binary: func(f *expr.Frame, v, format value.Value) value.Value {
			if v.Kind() == value.Time && mysqlfunc.FormatNeedsDate(format.Str()) ||
				!f.Fits("date_format", mysqlfunc.FormattedSize(format.Str())) {
				return value.NullValue
			}
			return value.NewText(mysqlfunc.FormatDate(timeOf(v), format.Str()))
		}}
	return expr.Call(fn, expr.Text, at, asString(b, args[1]))
}

// standardFormats are the formats of GET_FORMAT for a date, a time, and both.
var standardFormats = map[string][3]string{
	"usa":      {"%m.%d.%Y", "%h:%i:%s %p", "%Y-%m-%d %H.%i.%s"},
	"jis":      {"%Y-%m-%d", "%H:%i:%s", "%Y-%m-%d %H:%i:%s"},
	"iso":      {"%Y-%m-%d", "%H:%i:%s", "%Y-%m-%d %H:%i:%s"},
	"eur":      {"%d.%m.%Y", "%H.%i.%s", "%Y-%m-%d %H.%i.%s"},
	"internal": {"%Y%m%d", "%H%i%s", "%Y%m%d%H%i%s"},
}

func getFormat(_ *expr.Frame, of, standard value.Value) value.Value {
	formats, ok := standardFormats[strings.ToLower(standard.Str())]
	if ok {
		switch of.Str() {
		case "DATE":
			return value.NewText(formats[0])
		case "TIME":
			return value.NewText(formats[1])
		case "DATETIME", "TIMESTAMP":
			return value.NewText(formats[2])
		}
	}
	return value.NullValue
}

// strToDateBuilder returns the Build of STR_TO_DATE, whose type depends on a constant format.
func strToDateBuilder() func(*expr.Builder, []*expr.Expr) *expr.Expr {
	parse := libraryFunction("str_to_date").Call
	return func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		args = asStrings(b, args)
		kind := value.DateTime
		format, isConstant := b.Constant(args[1])
		if isConstant {
			kind = mysqlfunc.StrToDateKind(format.Str())
		}
		call := expr.Call(&expr.Func{Name: "str_to_date",
			Call: func(f *expr.Frame, args []value.Value) value.Value {
				v := f.Check(parse(args))
				if v.IsNull() || v.Kind() == kind {
					return v
				}
				return mysqlfunc.DateTime(v, ddl.SecondDigits)
			}}, expr.Type{Kind: kind}, args...)
		layout := strings.Clone(format.Str())
		return b.Checked(call, 0, func(text, result value.Value) string {
			if result.IsNull() || isConstant && !mysqlfunc.FitsFormat(text.Str(), layout) {
				return "does not fit the format of STR_TO_DATE"
			}
			return ""
		})
	}
}

func buildExtract(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	unit := args[0].Value.Str()
	if _, ok := intervalUnits[unit]; !ok && !mysqlfunc.Compound(unit) {
		return b.Errorf(fault.InvalidSQL, "EXTRACT does not support the unit %s", unit)
	}
	call := unaryCall("extract "+unit, expr.BigInt, args[1],
		func(f *expr.Frame, v value.Value) value.Value {
			return f.Check(mysqlfunc.Extract(unit, v))
		})
	return b.Checked(call, 0, expr.CheckDate)
}

// maxUnixMicros is the last point in time that MySQL converts from or to a Unix timestamp.
const maxUnixMicros = 32_536_771_200*microsPerSecond - 1

func buildFromUnixTime(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	amount := b.Checked(intervalAmount(b, args[0], "SECOND"), 0, func(_, micros value.Value) string {
		if micros.IsNull() || micros.Int() < 0 || micros.Int() > maxUnixMicros {
			return "is out of range for FROM_UNIXTIME, which takes seconds since 1970"
		}
		return ""
	})
	at := unaryCall("from_unixtime", expr.DateTime, amount,
		func(_ *expr.Frame, micros value.Value) value.Value {
			if micros.Int() < 0 || micros.Int() > maxUnixMicros {
				return value.NullValue
			}
			return value.NewInt(value.DateTime, micros.Int())
		})
	if at = fromUTC(b, at); len(args) == 1 {
		return at
	}
	return buildDateFormat(b, []*expr.Expr{at, args[1]})
}

func buildUnixTimestamp(b *expr.Builder, args []*expr.Expr) *expr.Expr {
	if len(args) == 0 {
		args = []*expr.Expr{fromUTC(b, now(0))}
	}
	x := args[0]
	t := expr.Decimal(secondDigits(b, x))
	if t.Scale == 0 {
		t = expr.BigInt
	}
	seconds := func(_ *expr.Frame, v value.Value) value.Value {
		micros := microsOf(v)
		if micros < 0 || micros > maxUnixMicros {
			micros = 0
		}
		if t.Scale == 0 {
			return value.NewBigInt(micros / microsPerSecond)
		}
		exact := decimal.FromInt(micros).Shift(-ddl.SecondDigits)
		return exact.Round(t.Scale, decimal.Truncate).Value()
	}
	return unaryCall("unix_timestamp", t, inUTC(b, withDate(b, x)), seconds)
}

// secondDigits returns how many digits the seconds of a point in time have after the decimal
// point. Types do not record that, so it is the maximum unless the form of e shows otherwise.
func secondDigits(b *expr.Builder, e *expr.Expr) int {
	switch {
	case e.Type.Kind == value.Date || e.Type.Kind == value.Null:
		return 0
	case e.Op == expr.OpArg && e.Type.IsString():
		index := e.Index
		digits := fractionDigits(b.Args[index].Str())
		b.Guard(func(args []value.Value) bool {
			return fractionDigits(args[index].Str()) == digits
		})
		return digits
	case e.Op == expr.OpCall && e.Func == nowFuncs[0]:
		return 0
	case e.Op == expr.OpCall && e.Func == localTimeFunc:
		return secondDigits(b, e.Args[0])
	case e.Op == expr.OpCall && isShift(e) && !strings.HasSuffix(e.Args[1].Func.Name, fractional):
		return secondDigits(b, e.Args[0])
	}
	return ddl.SecondDigits
}

func fractionDigits(text string) int {
	_, fraction, _ := strings.Cut(text, ".")
	return min(len(fraction)-len(strings.TrimLeft(fraction, "0123456789")), ddl.SecondDigits)
}
