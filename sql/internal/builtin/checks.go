package builtin

import (
	"math"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// argumentChecks has the checks of the first arguments of adapted functions, other than those in
// numberArgs. MySQL lets some of these return NULL, such as CONVERT_TZ for a misspelled zone, but
// that would overwrite a value just as a failed cast does.
var argumentChecks = map[string][]expr.Check{
	"addtime":     {expr.CheckTime, checkAddedTime},
	"subtime":     {expr.CheckTime, checkAddedTime},
	"timestamp":   {checkHasDate, checkAddedTime},
	"microsecond": {expr.CheckTime},
	"time":        {expr.CheckTime},
	"time_to_sec": {expr.CheckTime},
	"week":        {checkHasDate},
	"convert_tz":  {checkHasDate, checkZone, checkZone},
	"makedate":    {expr.IfNull("and this day of the year are not a valid date")},
	"maketime":    {checkFitsTime(microsPerHour), expr.IfNull("or the seconds are not from 0 to 59")},
	"sec_to_time": {checkFitsTime(microsPerSecond)},
	"inet_aton":   {checkAddress},
	"inet_ntoa":   {checkAddress},
	"inet6_aton":  {checkAddress},
	"inet6_ntoa":  {checkAddress},
	"unhex":       {expr.IfNull("is not hexadecimal")},
	"from_base64": {expr.IfNull("is not valid base64")},
}

// withChecks adds the checks of its arguments to a call of an adapted function.
func withChecks(b *expr.Builder, call *expr.Expr) *expr.Expr {
	name := call.Func.Name
	for i, arg := range call.Args {
		switch {
		case !TakesNumber(name, i) || !arg.Type.IsParsed():
		case name == "conv" && i == 0:
			base, _ := b.Constant(call.Args[1])
			call = b.Checked(call, i, checkDigits(mysqlfunc.Integer(base)))
		case name == "sec_to_time", name == "maketime" && i == 2: // seconds can have a fraction
			call = b.Checked(call, i, expr.CheckNumber)
		default:
			call = b.Checked(call, i, expr.CheckWhole)
		}
		if checks := argumentChecks[name]; i < len(checks) {
			call = b.Checked(call, i, checks[i])
		}
	}
	return call
}

var checkAddress = expr.IfNull("is not an IP address")

func checkHasDate(arg, result value.Value) string {
	if !result.IsNull() {
		return ""
	}
	return expr.CheckDate(arg, mysqlfunc.Date(arg))
}

func checkAddedTime(arg, result value.Value) string {
	if result.IsNull() && !mysqlfunc.Date(arg).IsNull() {
		return "has a date, so it can't be added to a time"
	}
	return expr.CheckTime(arg, result)
}

func checkZone(arg, _ value.Value) string {
	if _, known := mysqlfunc.Zone(mysqlfunc.Text(arg)); !known {
		return "is not a time zone, such as '+02:00' or 'Europe/Paris'"
	}
	return ""
}

// checkDigits returns the check of CONV, which stops at the first character that is not a digit.
// base is 0 if it is not constant.
func checkDigits(base int64) expr.Check {
	return func(arg, result value.Value) string {
		digits := strings.TrimLeft(strings.TrimSpace(arg.Str()), "+-")
		_, err := strconv.ParseUint(digits, int(max(base, -base)), 64)
		if base != 0 && err != nil || result.Str() == "0" && strings.Trim(digits, "0") != "" {
			return "is not a number of up to 64 bits in this base"
		}
		return ""
	}
}

// checkedLogarithm makes a logarithm check that it has a result.
func checkedLogarithm(d Def) Def {
	build := d.Build
	d.Build = func(b *expr.Builder, args []*expr.Expr) *expr.Expr {
		return b.Checked(build(b, args), len(args)-1, expr.IfNull("has no logarithm in this base"))
	}
	return d
}

// checkFitsTime returns the check of a number of units, each of so many microseconds.
func checkFitsTime(unit float64) expr.Check {
	return func(arg, _ value.Value) string {
		if math.Abs(mysqlfunc.Number(arg).Float())*unit > maxTimeMicros {
			return "is out of range for TIME"
		}
		return ""
	}
}
