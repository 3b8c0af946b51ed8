package builtin

import (
	"math"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/function"
)

// argumentChecks has the checks of the first arguments of adapted functions, other than those in
// numberArgs. As in MySQL, some functions return NULL without failing, such as FROM_BASE64.
var argumentChecks = map[string][]expr.Check{
	"addtime": {expr.CheckTime, expr.CheckTime}, "subtime": {expr.CheckTime, expr.CheckTime},
	"microsecond": {expr.CheckTime}, "time": {expr.CheckTime}, "time_to_sec": {expr.CheckTime},
	"convert_tz": {checkHasDate}, "timestamp": {checkHasDate, expr.CheckTime}, "week": {checkHasDate},
	"maketime": {checkFitsTime(microsPerHour)}, "sec_to_time": {checkFitsTime(microsPerSecond)},
	"inet_aton": {checkAddress}, "inet_ntoa": {checkAddress},
	"inet6_aton": {checkAddress}, "inet6_ntoa": {checkAddress},
	"unhex": {expr.IfNull("is not hexadecimal")},
}

// withChecks adds the checks of its arguments to a call of an adapted function.
func withChecks(b *expr.Builder, call *expr.Expr) *expr.Expr {
	name := call.Func.Name
	for i, arg := range call.Args {
		switch {
		case !TakesNumber(name, i) || !arg.Type.IsParsed():
		case name == "conv" && i == 0: // digits in any base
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
	return expr.CheckDate(arg, function.Date(arg))
}

// checkFitsTime returns the check of a number of units, each of so many microseconds.
func checkFitsTime(unit float64) expr.Check {
	return func(arg, _ value.Value) string {
		if math.Abs(function.Number(arg).Float())*unit > maxTimeMicros {
			return "is out of range for TIME"
		}
		return ""
	}
}
