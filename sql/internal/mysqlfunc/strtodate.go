package mysqlfunc

import (
	"strings"
	"time"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/timetext"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// parts of a day and of a time that the signs of a format name.
const (
	dayParts   = "YymcdeMbDjUuVvXxaWw"
	clockParts = "HkhIlisSfTrp"
)

// StrToDateKind returns what STR_TO_DATE gives for a format: a day, a time, or both.
func StrToDateKind(format string) value.Kind {
	day, clock := false, false
	for i := 0; i+1 < len(format); i++ {
		if format[i] == '%' {
			i++
			day = day || strings.IndexByte(dayParts, format[i]) >= 0
			clock = clock || strings.IndexByte(clockParts, format[i]) >= 0
		}
	}
	switch {
	case day && !clock:
		return value.Date
	case clock && !day:
		return value.Time
	}
	return value.DateTime
}

// strToDate reads a text by a format, NULL where it does not fit. Text behind what the
// format names is left alone.
func strToDate(a []value.Value) (value.Value, error) {
	format := Text(a[1])
	f := fields{year: -1, month: -1, day: -1, ofYear: -1}
	if _, ok := f.read(Text(a[0]), format); !ok {
		return value.NullValue, nil
	}
	clock, ok := f.clock()
	if !ok {
		return value.NullValue, nil
	}
	kind := StrToDateKind(format)
	if kind == value.Time {
		return timeValue(clock), nil
	}
	t, ok := f.date()
	if !ok {
		return value.NullValue, nil
	}
	if kind == value.Date {
		return date(t)
	}
	return instant(t.Add(clock))
}

// FitsFormat reports whether STR_TO_DATE reads all of a text, apart from white space.
func FitsFormat(text, format string) bool {
	rest, ok := new(fields).read(text, format)
	return ok && strings.TrimSpace(rest) == ""
}

// fields are what a text has named; -1 for a part of the day that it has not.
type fields struct {
	year, month, day, ofYear     int
	hour, minute, second, micros int
	twelve, afternoon            bool
}

func (f *fields) clock() (time.Duration, bool) {
	h := f.hour
	if f.twelve {
		if h < 1 || h > 12 {
			return 0, false
		}
		if h %= 12; f.afternoon {
			h += 12
		}
	}
	return time.Duration(h)*time.Hour + time.Duration(f.minute)*time.Minute +
		time.Duration(f.second)*time.Second + time.Duration(f.micros)*time.Microsecond, true
}

func (f *fields) date() (time.Time, bool) {
	if f.year >= 0 && f.ofYear > 0 {
		return time.Date(f.year, 1, f.ofYear, 0, 0, 0, 0, time.UTC), true
	}
	return timetext.Day(f.year, f.month, f.day)
}

// read returns what is left of a text behind a format.
func (f *fields) read(s, format string) (rest string, ok bool) {
	for format != "" {
		c := format[0]
		if format = format[1:]; c == ' ' {
			s = strings.TrimLeftFunc(s, unicode.IsSpace)
			continue
		}
		if c != '%' || format == "" {
			if s == "" || s[0] != c {
				return s, false
			}
			s = s[1:]
			continue
		}
		c, format = format[0], format[1:]
		if s, ok = f.part(strings.TrimLeftFunc(s, unicode.IsSpace), c); !ok {
			return s, false
		}
	}
	return s, true
}

// combined are signs that stand for several.
var combined = map[byte]string{'T': "%H:%i:%S", 'r': "%h:%i:%S %p"}

// numeric are the signs that name numbers.
var numeric = map[byte]struct {
	digits, least, most int
	into                func(f *fields) *int
}{
	'Y': {4, 0, 9999, func(f *fields) *int { return &f.year }},
	'y': {2, 0, 99, func(f *fields) *int { return &f.year }},
	'm': {2, 1, 12, func(f *fields) *int { return &f.month }},
	'c': {2, 1, 12, func(f *fields) *int { return &f.month }},
	'd': {2, 1, 31, func(f *fields) *int { return &f.day }},
	'e': {2, 1, 31, func(f *fields) *int { return &f.day }},
	'j': {3, 1, 366, func(f *fields) *int { return &f.ofYear }},
	'H': {2, 0, 23, func(f *fields) *int { return &f.hour }},
	'k': {2, 0, 23, func(f *fields) *int { return &f.hour }},
	'h': {2, 1, 12, func(f *fields) *int { return &f.hour }},
	'I': {2, 1, 12, func(f *fields) *int { return &f.hour }},
	'l': {2, 1, 12, func(f *fields) *int { return &f.hour }},
	'i': {2, 0, 59, func(f *fields) *int { return &f.minute }},
	's': {2, 0, 59, func(f *fields) *int { return &f.second }},
	'S': {2, 0, 59, func(f *fields) *int { return &f.second }},
}

// part reads what one sign names.
func (f *fields) part(s string, sign byte) (rest string, ok bool) {
	if n, is := numeric[sign]; is {
		end := 0
		for end < len(s) && end < n.digits && s[end] >= '0' && s[end] <= '9' {
			end++
		}
		v, ok := timetext.Digits(s[:end], n.digits)
		if !ok || v < n.least || v > n.most {
			return s, false
		}
		if sign == 'y' || sign == 'Y' && end <= 2 {
			v = timetext.Century(v)
		}
		*n.into(f) = v
		f.twelve = f.twelve || strings.IndexByte("hIl", sign) >= 0
		return s[end:], true
	}
	switch sign {
	case 'T', 'r':
		return f.read(s, combined[sign])
	case 'p':
		if len(s) < 2 || !strings.EqualFold(s[:2], "AM") && !strings.EqualFold(s[:2], "PM") {
			return s, false
		}
		f.afternoon = strings.EqualFold(s[:2], "PM")
		return s[2:], f.twelve
	case 'f':
		end := len(s) - len(strings.TrimLeft(s, "0123456789"))
		if end == 0 || end > 6 {
			return s, false
		}
		f.micros, ok = timetext.Digits((s[:end] + "00000")[:6], 6)
		return s[end:], ok
	case 'D': // 1st, 2nd
		if s, ok = f.part(s, 'd'); !ok || len(s) < 2 {
			return s, false
		}
		return s[2:], true
	case 'M', 'b':
		for m := time.January; m <= time.December; m++ {
			if rest, ok = named(s, m.String(), sign == 'b'); ok {
				f.month = int(m)
				return rest, true
			}
		}
	case 'W', 'a':
		for d := time.Sunday; d <= time.Saturday; d++ {
			if rest, ok = named(s, d.String(), sign == 'a'); ok {
				return rest, true
			}
		}
	case '%':
		return strings.CutPrefix(s, "%")
	case '#':
		return strings.TrimLeft(s, "0123456789"), true
	}
	return s, false
}

// named cuts a name, or its first three letters, from the start of s.
func named(s, name string, short bool) (rest string, ok bool) {
	if short {
		name = name[:3]
	}
	if len(s) < len(name) || !strings.EqualFold(s[:len(name)], name) {
		return s, false
	}
	return s[len(name):], true
}
