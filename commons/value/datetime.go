package value

import (
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/timetext"
)

// appendDate appends days since 1970-01-01 as "2026-01-02".
func appendDate(dst []byte, days int64) []byte {
	year, month, day := time.Unix(days*86400, 0).UTC().Date()
	dst = appendPadded(dst, year, 4)
	dst = appendPadded(append(dst, '-'), int(month), 2)
	return appendPadded(append(dst, '-'), day, 2)
}

// appendInstant appends microseconds since 1970 as RFC 3339 in UTC, with six
// digits of microseconds when there are any.
func appendInstant(dst []byte, micros int64) []byte {
	days := floorDiv(micros, microsPerDay)
	dst = append(appendDate(dst, days), 'T')
	dst = appendClock(dst, micros-days*microsPerDay, false)
	return append(dst, 'Z')
}

// appendTime appends a signed time of day or duration as "15:04:05.000000".
func appendTime(dst []byte, micros int64) []byte {
	if micros < 0 {
		return appendClock(append(dst, '-'), -micros, true)
	}
	return appendClock(dst, micros, true)
}

func appendClock(dst []byte, micros int64, always bool) []byte {
	seconds, fraction := int(micros/microsPerSecond), int(micros%microsPerSecond)
	dst = appendPadded(dst, seconds/3600, 2)
	dst = appendPadded(append(dst, ':'), seconds/60%60, 2)
	dst = appendPadded(append(dst, ':'), seconds%60, 2)
	if fraction != 0 || always {
		dst = appendPadded(append(dst, '.'), fraction, 6)
	}
	return dst
}

// appendPadded appends n with at least width digits.
func appendPadded(dst []byte, n, width int) []byte {
	if n < 0 {
		dst, n = append(dst, '-'), -n
	}
	for p := pow10(width - 1); p > n && p > 1; p /= 10 {
		dst = append(dst, '0')
	}
	return formatInteger(dst, NewBigInt(int64(n)))
}

func pow10(n int) int {
	p := 1
	for ; n > 0; n-- {
		p *= 10
	}
	return p
}

func floorDiv(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}

// parseDate reads "2026-01-02". The text of a point in time is read as its day
// in UTC.
func parseDate(s string) (Value, error) {
	t, ok := parseDay(s)
	if !ok {
		return Value{}, mismatch(Date, s)
	}
	return CheckedInt(Date, floorDiv(t.UnixMicro(), microsPerDay))
}

// parseInstant reads RFC 3339, and the shorter forms of MySQL. A time without a
// zone is in UTC, and a day means its midnight.
func parseInstant(k Kind, s string) (Value, error) {
	t, ok := parseDay(s)
	if !ok {
		return Value{}, mismatch(k, s)
	}
	return CheckedInt(k, t.UnixMicro())
}

// parseDay reads a day and its time, if any. Unlike CAST, it refuses to guess that 01/02/03 starts
// with the year, or that a number is a date.
func parseDay(s string) (time.Time, bool) {
	const yearDigits = 4
	s = strings.TrimSpace(s)
	r, ok := timetext.Parse(strings.Replace(s, ",", ".", 1)) // ISO 8601 allows a decimal comma
	return r.At, ok && r.HasDay && strings.IndexAny(s, "-/") == yearDigits
}

// parseTime reads "[-]15:04[:05[.000000]]" with up to 838 hours. Digits behind
// the microseconds are dropped.
func parseTime(s string) (Value, error) {
	r, ok := timetext.Parse(s)
	if !ok || r.HasDay || !strings.Contains(s, ":") {
		return Value{}, mismatch(Time, s)
	}
	return CheckedInt(Time, r.Span.Microseconds())
}
