// Package timetext parses dates and times in the forms that MySQL accepts. Stored values, CAST and
// SQL's functions all use it. It is for the database; programs use value.Parse.
package timetext

import (
	"strings"
	"time"
)

// Reading is a day, a time, or both.
type Reading struct {
	HasDay, HasClock bool
	At               time.Time     // the day, with the time if it has both
	Span             time.Duration // the time alone, which may be negative or longer than a day
}

// Parse reads the forms of MySQL: 2026-01-02, 2026-1-2 03:04[:05[.678]], with T for the
// space and an offset from UTC behind it, [-][days ]hours:minutes[:seconds[.fraction]], and
// digits alone: YYYYMMDD, YYMMDD, YYYYMMDDHHMMSS, and HHMMSS for a time.
func Parse(s string) (r Reading, ok bool) {
	if strings.Count(s, "/") == 2 {
		s = strings.ReplaceAll(s, "/", "-")
	}
	if strings.Count(s, "-") >= 2 && !strings.HasPrefix(s, "-") {
		return readDay(s)
	}
	if r, ok = readDigits(s); ok {
		return r, true
	}
	span, ok := readSpan(s)
	return Reading{HasClock: true, Span: span}, ok
}

func readDay(s string) (r Reading, ok bool) {
	day, clock, has := s, "", false
	if i := strings.IndexAny(s, " Tt"); i >= 0 {
		day, clock, has = s[:i], strings.TrimLeft(s[i+1:], " "), true
	}
	parts := strings.Split(day, "-")
	if len(parts) != 3 {
		return r, false
	}
	var n [3]int
	for i, p := range parts {
		if n[i], ok = Digits(p, 4-2*min(i, 1)); !ok {
			return r, false
		}
	}
	if len(parts[0]) <= 2 {
		n[0] = Century(n[0])
	}
	if r.At, ok = Day(n[0], n[1], n[2]); !ok {
		return r, false
	}
	r.HasDay = true
	if !has || clock == "" {
		return r, true
	}
	clock, offset, ok := cutOffset(clock)
	if !ok {
		return r, false
	}
	if !strings.Contains(clock, ":") {
		clock += ":00"
	}
	span, ok := clockOf(clock)
	if !ok || span < 0 || span >= 24*time.Hour {
		return r, false
	}
	r.HasClock, r.At = true, r.At.Add(span-offset)
	return r, true
}

// cutOffset takes the offset from UTC from the end of a time.
func cutOffset(s string) (clock string, offset time.Duration, ok bool) {
	if rest := strings.TrimRight(s, "Zz"); len(rest) == len(s)-1 {
		return rest, 0, true
	}
	i := strings.LastIndexAny(s, "+-")
	if i < 0 {
		return s, 0, true
	}
	offset, ok = Offset(s[i:])
	return strings.TrimRight(s[:i], " "), offset, ok
}

// Offset reads +02:00, +0200 and +02.
func Offset(s string) (time.Duration, bool) {
	if len(s) < 2 {
		return 0, false
	}
	hours, minutes, colon := strings.Cut(s[1:], ":")
	if !colon && len(hours) == 4 {
		hours, minutes = hours[:2], hours[2:]
	}
	h, ok := Digits(hours, 2)
	if !ok || h > 14 {
		return 0, false
	}
	m := 0
	if minutes != "" || colon {
		if m, ok = Digits(minutes, 2); !ok || len(minutes) != 2 || m > 59 {
			return 0, false
		}
	}
	d := time.Duration(h)*time.Hour + time.Duration(m)*time.Minute
	if s[0] == '-' {
		d = -d
	}
	return d, s[0] == '-' || s[0] == '+'
}

// readDigits reads a day, and a time when there is one, without marks between them.
func readDigits(s string) (r Reading, ok bool) {
	whole, fraction, _ := strings.Cut(s, ".")
	for _, layout := range []string{"20060102150405", "060102150405", "20060102"} {
		if len(whole) != len(layout) {
			continue
		}
		t, err := time.Parse(layout, whole)
		if err != nil {
			return r, false
		}
		us, ok := Microseconds(fraction)
		return Reading{HasDay: true, HasClock: len(layout) > 8, At: t.Add(us)}, ok
	}
	return r, false
}

// readSpan reads a TIME, which may be out of range.
func readSpan(s string) (d time.Duration, ok bool) {
	rest, negative := strings.CutPrefix(s, "-")
	if days, clock, has := strings.Cut(rest, " "); has {
		n, ok := Digits(days, 2)
		if !ok {
			return 0, false
		}
		if !strings.Contains(clock, ":") {
			clock += ":00"
		}
		if d, ok = clockOf(clock); !ok {
			return 0, false
		}
		d += time.Duration(n) * 24 * time.Hour
	} else if !strings.Contains(rest, ":") {
		whole, fraction, _ := strings.Cut(rest, ".")
		n, ok := Digits(whole, 7)
		us, fits := Microseconds(fraction)
		if !ok || !fits || n%100 > 59 || n/100%100 > 59 {
			return 0, false
		}
		d = time.Duration(n/10000)*time.Hour + time.Duration(n/100%100)*time.Minute +
			time.Duration(n%100)*time.Second + us
	} else if d, ok = clockOf(rest); !ok {
		return 0, false
	}
	if negative {
		d = -d
	}
	return d, true
}

// clockOf reads hours:minutes[:seconds[.fraction]].
func clockOf(s string) (d time.Duration, ok bool) {
	s, fraction, _ := strings.Cut(s, ".")
	us, ok := Microseconds(fraction)
	parts := strings.Split(s, ":")
	if !ok || len(parts) < 2 || len(parts) > 3 {
		return 0, false
	}
	for i, unit := range []time.Duration{time.Hour, time.Minute, time.Second}[:len(parts)] {
		n, ok := Digits(parts[i], 4-2*min(i, 1))
		if !ok || i > 0 && n > 59 {
			return 0, false
		}
		d += time.Duration(n) * unit
	}
	return d + us, true
}

// Microseconds reads the digits behind the point of seconds.
func Microseconds(s string) (time.Duration, bool) {
	if s == "" {
		return 0, true
	}
	if _, ok := Digits(s, 20); !ok {
		return 0, false
	}
	n, ok := Digits((s + "000000")[:6], 6)
	return time.Duration(n) * time.Microsecond, ok
}

// Digits reads 1 to most digits.
func Digits(s string, most int) (n int, ok bool) {
	if s == "" || len(s) > most {
		return 0, false
	}
	for i := 0; i < len(s); i++ {
		if s[i] < '0' || s[i] > '9' {
			return 0, false
		}
		n = n*10 + int(s[i]-'0')
	}
	return n, true
}

// Century returns the year that two digits name.
func Century(n int) int {
	if n < 70 {
		return 2000 + n
	}
	return 1900 + n
}

// Day returns the midnight of a day in UTC, and whether that day exists.
func Day(year, month, day int) (time.Time, bool) {
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	return t, t.Day() == day && int(t.Month()) == month
}
