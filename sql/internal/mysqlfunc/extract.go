package mysqlfunc

import (
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/timetext"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// units are the parts of a time from the largest on, with how many digits each has
// behind a larger one, and its size.
var units = []struct {
	name   string
	digits int64
	size   time.Duration
}{
	{"DAY", 1, 24 * time.Hour}, {"HOUR", 100, time.Hour}, {"MINUTE", 100, time.Minute},
	{"SECOND", 100, time.Second}, {"MICROSECOND", 1e6, time.Microsecond},
}

// Compound reports whether a unit of INTERVAL and EXTRACT is of several parts, such as
// HOUR_MINUTE.
func Compound(unit string) bool {
	from, to := between(strings.ToUpper(unit))
	return from < to || strings.EqualFold(unit, "YEAR_MONTH")
}

// between returns the first and the last of units that a name has, -1 for none.
func between(unit string) (from, to int) {
	first, last, several := strings.Cut(unit, "_")
	if !several {
		last = first
	}
	find := func(name string) int {
		for i, u := range units {
			if u.name == name {
				return i
			}
		}
		return -1
	}
	if from, to = find(first), find(last); from < 0 || to < from {
		return -1, -1
	}
	return from, to
}

// Extract is EXTRACT(unit FROM v), NULL where v has no such part.
func Extract(unit string, v value.Value) (value.Value, error) {
	unit = strings.ToUpper(unit)
	r, ok := read(v)
	if !ok {
		return value.NullValue, nil
	}
	if from, to := between(unit); from >= 0 {
		return extractClock(r, from, to), nil
	}
	if !r.HasDay {
		return value.NullValue, nil
	}
	year, month, _ := r.At.Date()
	switch unit {
	case "YEAR":
		return value.NewBigInt(int64(year)), nil
	case "QUARTER":
		return value.NewBigInt(int64(month+2) / 3), nil
	case "MONTH":
		return value.NewBigInt(int64(month)), nil
	case "YEAR_MONTH":
		return value.NewBigInt(int64(year)*100 + int64(month)), nil
	case "WEEK": // as WEEK does: weeks begin on Sundays, the first is that of the first Sunday
		return value.NewBigInt(int64(r.At.YearDay()-1+7-int(r.At.Weekday())) / 7), nil
	}
	return value.NullValue, invalid("EXTRACT does not support the unit %s", unit)
}

func extractClock(r timetext.Reading, from, to int) value.Value {
	left, sign := r.Span.Abs(), int64(1)
	if r.HasDay {
		left = r.At.Sub(r.At.Truncate(24*time.Hour)) + time.Duration(r.At.Day())*24*time.Hour
	} else if r.Span < 0 {
		sign = -1
	}
	if from > 0 && (from > 1 || r.HasDay) { // a TIME has more hours than a day
		left %= units[from-1].size
	}
	n := int64(0)
	for _, u := range units[from : to+1] {
		n = n*u.digits + int64(left/u.size)
		left %= u.size
	}
	return value.NewBigInt(sign * n)
}

// maxDays is more than lie between any two dates. Far more would overflow as microseconds.
const maxDays = 10_000 * 366

// Interval returns how many microseconds, or months for YEAR_MONTH, an interval of a
// compound unit has: '1:30' HOUR_MINUTE. ok is false for what does not read.
func Interval(unit string, v value.Value) (n int64, ok bool) {
	text := strings.TrimSpace(Text(v))
	negative := strings.HasPrefix(text, "-")
	const longest = 256
	if len(text) > longest {
		return 0, false
	}
	fields := strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' })
	months := strings.EqualFold(unit, "YEAR_MONTH")
	from, to := between(strings.ToUpper(unit))
	most := to - from + 1
	if months {
		most = 2
	}
	if len(fields) == 0 || len(fields) > most {
		return 0, false
	}
	slices.Reverse(fields) // one that is left out is the largest
	for i, f := range fields {
		part, fits := timetext.Digits(f, 9)
		if !fits {
			return 0, false
		}
		switch {
		case months:
			n += int64(part) * []int64{1, 12}[i]
		case units[to-i].name == "MICROSECOND": // the digits behind the point
			us, fits := timetext.Microseconds(f)
			if !fits {
				return 0, false
			}
			n += int64(us / time.Microsecond)
		case units[to-i].name == "DAY" && part > maxDays:
			return 0, false
		default:
			n += int64(part) * int64(units[to-i].size/time.Microsecond)
		}
	}
	if negative {
		n = -n
	}
	return n, true
}
