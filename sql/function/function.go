// Package function offers SQL's scalar functions and conversions to Go programs. They work on
// values, without a table, a session or a clock, and are safe for concurrent use.
//
// The package implements nothing itself: it calls what the engine runs.
package function

import (
	"time"

	"github.com/cockroachdb/apd/v3"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// Any is the largest number of arguments of a function that takes any number of them.
const Any = mysqlfunc.Any

// A Function is one of SQL's. A call has from Least to Most arguments.
type Function struct {
	Name        string // lower case
	Least, Most int
	// Kind returns the kind of the result for arguments of these kinds. NULL's is
	// value.Null.
	Kind func(args []value.Kind) value.Kind
	// Call computes the result of arguments that are not NULL: with one that is, the
	// result is. Its errors are *fault.Error.
	Call func(args []value.Value) (value.Value, error)
	// Nulls says that Call takes NULL among the arguments.
	Nulls bool
	// Size returns an upper bound for the length of Call's result, without computing it. It is
	// nil unless the result can be much longer than the arguments.
	Size func(args []value.Value) int64
	// Limited is like Call, but observes limits while it runs. It is set for the functions whose
	// time or result cannot be estimated in advance.
	Limited func(args []value.Value, limits Limits) (value.Value, error)
}

// Limits lets a caller stop a function. If a method returns false, the function returns at once,
// and its result is meaningless.
type Limits interface {
	// Tick is called regularly, and reports whether to continue.
	Tick() bool
	// Fits reports whether the result may grow to n bytes.
	Fits(n int64) bool
}

// Number reads v as a decimal: a text by the number that it begins with, or 0, and a date or time
// as YYYYMMDDHHMMSS.
func Number(v value.Value) *apd.Decimal {
	d, _, err := apd.NewFromString(mysqlfunc.Number(v).String())
	if err != nil { // it has more digits than apd allows
		return new(apd.Decimal)
	}
	return d
}

// Compound reports whether a unit of INTERVAL and EXTRACT is of several parts, such as
// HOUR_MINUTE.
func Compound(unit string) bool {
	return mysqlfunc.Compound(unit)
}

// Date is CAST AS DATE, NULL for what has no day.
func Date(v value.Value) value.Value {
	return mysqlfunc.Date(v)
}

// DateTime is CAST AS DATETIME(digits), NULL for what has no day or something behind it. An
// offset from UTC is taken into account.
func DateTime(v value.Value, digits int) value.Value {
	return mysqlfunc.DateTime(v, digits)
}

// Decimal is CAST AS DECIMAL(precision, scale). What is too large becomes the number of
// so many nines.
func Decimal(v value.Value, precision, scale int) value.Value {
	return mysqlfunc.Decimal(v, precision, scale)
}

// Extract is EXTRACT(unit FROM v), NULL where v has no such part.
func Extract(unit string, v value.Value) (value.Value, error) {
	return mysqlfunc.Extract(unit, v)
}

// FormatDate formats t with the specifiers of DATE_FORMAT.
func FormatDate(t time.Time, format string) string {
	return mysqlfunc.FormatDate(t, format)
}

// FormatNeedsDate reports whether a format of DATE_FORMAT has a specifier for a part of the date.
func FormatNeedsDate(format string) bool {
	return mysqlfunc.FormatNeedsDate(format)
}

// FormatTime is TIME_FORMAT. ok is false if v is not a time, or if the format needs a date.
// Numeric parts of a date are zero.
func FormatTime(v value.Value, format string) (s string, ok bool) {
	return mysqlfunc.FormatTime(v, format)
}

// FormattedSize returns an upper bound for the length of the result of FormatDate or FormatTime.
func FormattedSize(format string) int64 {
	return mysqlfunc.FormattedSize(format)
}

// Integer converts v to the nearest BIGINT. As in MySQL, a floating-point number that lies halfway
// between two integers is rounded to the even one, and any other number away from zero.
func Integer(v value.Value) int64 {
	return mysqlfunc.Integer(v)
}

// Interval returns how many microseconds, or months for YEAR_MONTH, an interval of a
// compound unit has: '1:30' HOUR_MINUTE. ok is false for what does not read.
func Interval(unit string, v value.Value) (n int64, ok bool) {
	return mysqlfunc.Interval(unit, v)
}

// Moment returns the point in time that v represents, in UTC. For a date without a time, that is
// midnight, and hasTime is false. ok is false if v does not contain a valid date.
func Moment(v value.Value) (t time.Time, hasTime, ok bool) {
	return mysqlfunc.Moment(v)
}

// RoundFloat is ROUND for a floating-point number: it rounds f to a number of decimal places,
// which may be negative, and rounds halves to even.
func RoundFloat(f float64, places int64) float64 {
	return mysqlfunc.RoundFloat(f, places)
}

// Signed is CAST AS SIGNED. What is too large becomes the nearest BIGINT, but a BIGINT
// UNSIGNED keeps its bits.
func Signed(v value.Value) value.Value {
	return mysqlfunc.Signed(v)
}

// StrToDateKind returns what STR_TO_DATE gives for a format: a day, a time, or both.
func StrToDateKind(format string) value.Kind {
	return mysqlfunc.StrToDateKind(format)
}

// Text returns v as the text that functions read: as answers show it, but points in time
// with a space and without a zone, and booleans as 1 and 0.
func Text(v value.Value) string {
	return mysqlfunc.Text(v)
}

// Time is CAST AS TIME(digits), NULL for what is no time.
func Time(v value.Value, digits int) value.Value {
	return mysqlfunc.Time(v, digits)
}

// Unsigned is CAST AS UNSIGNED. A negative whole number keeps its bits, another one
// becomes 0, and what is too large the largest BIGINT UNSIGNED.
func Unsigned(v value.Value) value.Value {
	return mysqlfunc.Unsigned(v)
}

// WeekOf returns the week of a date for a mode of WEEK, and the year to which that week belongs.
func WeekOf(at time.Time, mode int64) (year, n int) {
	return mysqlfunc.WeekOf(at, mode)
}

// Zone returns the time zone with a name such as Europe/Paris, or with an offset such as +02:00.
func Zone(name string) (*time.Location, bool) {
	return mysqlfunc.Zone(name)
}
