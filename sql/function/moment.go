package function

import (
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// A reading is what a text says of a day, of a time, or of both.
type reading struct {
	day, clock bool
	at         time.Time     // the day, with the time of the clock when it has both
	span       time.Duration // the clock alone, which may be of more hours than a day
}

// maxSpan is the longest TIME.
const maxSpan = 838*time.Hour + 59*time.Minute + 59*time.Second

// read reads v as a day, a time or both; ok is false when it is none.
func read(v value.Value) (r reading, ok bool) {
	switch v.Kind() {
	case value.Date:
		return reading{day: true, at: time.Unix(v.Int()*86400, 0).UTC()}, true
	case value.DateTime, value.Timestamp:
		return reading{day: true, clock: true, at: time.UnixMicro(v.Int()).UTC()}, true
	case value.Time:
		return reading{clock: true, span: time.Duration(v.Int()) * time.Microsecond}, true
	case value.Text, value.Bytes, value.Enum:
		return readText(strings.TrimSpace(v.Str()))
	case value.JSON:
		return readText(strings.Trim(v.Str(), `"`))
	}
	return readText(strings.TrimSuffix(Text(v), ".0"))
}

// readText reads the forms of MySQL: 2026-01-02, 2026-1-2 03:04[:05[.678]], with T for the
// space and an offset from UTC behind it, [-][days ]hours:minutes[:seconds[.fraction]], and
// digits alone: YYYYMMDD, YYMMDD, YYYYMMDDHHMMSS, and HHMMSS for a time.
func readText(s string) (r reading, ok bool) {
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
	return reading{clock: true, span: span}, ok
}

func readDay(s string) (r reading, ok bool) {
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
		if n[i], ok = digits(p, 4-2*min(i, 1)); !ok {
			return r, false
		}
	}
	if len(parts[0]) <= 2 {
		n[0] = century(n[0])
	}
	if r.at, ok = dayOf(n[0], n[1], n[2]); !ok {
		return r, false
	}
	r.day = true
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
	r.clock, r.at = true, r.at.Add(span-offset)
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
	offset, ok = offsetOf(s[i:])
	return strings.TrimRight(s[:i], " "), offset, ok
}

// offsetOf reads +02:00, +0200 and +02.
func offsetOf(s string) (time.Duration, bool) {
	if len(s) < 2 {
		return 0, false
	}
	hours, minutes, colon := strings.Cut(s[1:], ":")
	if !colon && len(hours) == 4 {
		hours, minutes = hours[:2], hours[2:]
	}
	h, ok := digits(hours, 2)
	if !ok || h > 14 {
		return 0, false
	}
	m := 0
	if minutes != "" || colon {
		if m, ok = digits(minutes, 2); !ok || len(minutes) != 2 || m > 59 {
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
func readDigits(s string) (r reading, ok bool) {
	whole, fraction, _ := strings.Cut(s, ".")
	for _, layout := range []string{"20060102150405", "060102150405", "20060102"} {
		if len(whole) != len(layout) {
			continue
		}
		t, err := time.Parse(layout, whole)
		if err != nil {
			return r, false
		}
		us, ok := microseconds(fraction)
		return reading{day: true, clock: len(layout) > 8, at: t.Add(us)}, ok
	}
	return r, false
}

// readSpan reads a TIME; one that is too long is cut.
func readSpan(s string) (d time.Duration, ok bool) {
	rest, negative := strings.CutPrefix(s, "-")
	if days, clock, has := strings.Cut(rest, " "); has {
		n, ok := digits(days, 2)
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
		n, ok := digits(whole, 7)
		us, fits := microseconds(fraction)
		if !ok || !fits || n%100 > 59 || n/100%100 > 59 {
			return 0, false
		}
		d = time.Duration(n/10000)*time.Hour + time.Duration(n/100%100)*time.Minute +
			time.Duration(n%100)*time.Second + us
	} else if d, ok = clockOf(rest); !ok {
		return 0, false
	}
	d = min(d, maxSpan)
	if negative {
		d = -d
	}
	return d, true
}

// clockOf reads hours:minutes[:seconds[.fraction]].
func clockOf(s string) (d time.Duration, ok bool) {
	s, fraction, _ := strings.Cut(s, ".")
	us, ok := microseconds(fraction)
	parts := strings.Split(s, ":")
	if !ok || len(parts) < 2 || len(parts) > 3 {
		return 0, false
	}
	for i, unit := range []time.Duration{time.Hour, time.Minute, time.Second}[:len(parts)] {
		n, ok := digits(parts[i], 4-2*min(i, 1))
		if !ok || i > 0 && n > 59 {
			return 0, false
		}
		d += time.Duration(n) * unit
	}
	return d + us, true
}

// microseconds reads the digits behind the point of seconds.
func microseconds(s string) (time.Duration, bool) {
	if s == "" {
		return 0, true
	}
	if _, ok := digits(s, 20); !ok {
		return 0, false
	}
	n, ok := digits((s + "000000")[:6], 6)
	return time.Duration(n) * time.Microsecond, ok
}

// digits reads 1 to most digits.
func digits(s string, most int) (n int, ok bool) {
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

// century returns the year that two digits name.
func century(n int) int {
	if n < 70 {
		return 2000 + n
	}
	return 1900 + n
}

func dayOf(year, month, day int) (time.Time, bool) {
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	return t, t.Day() == day && int(t.Month()) == month
}

// moment returns the day and time, that of midnight where there is no time.
func moment(v value.Value) (time.Time, bool) {
	r, ok := read(v)
	return r.at, ok && r.day
}

// Moment returns the point in time that v represents, in UTC. For a date without a time, that is
// midnight, and hasTime is false. ok is false if v does not contain a valid date.
func Moment(v value.Value) (t time.Time, hasTime, ok bool) {
	r, ok := read(v)
	return r.at, r.clock, ok && r.day
}

// span returns the time of the day, or a TIME as it is.
func span(v value.Value) (time.Duration, bool) {
	r, ok := read(v)
	if ok && r.day {
		return r.at.Sub(r.at.Truncate(24 * time.Hour)), true
	}
	return r.span, ok
}

func timeValue(d time.Duration) value.Value {
	return value.NewInt(value.Time, int64(max(-maxSpan, min(d, maxSpan))/time.Microsecond))
}

func instant(t time.Time) (value.Value, error) {
	return value.CheckedInt(value.DateTime, t.UnixMicro())
}

func date(t time.Time) (value.Value, error) {
	return value.Convert(value.Date, value.NewInt(value.DateTime, t.UnixMicro()))
}
