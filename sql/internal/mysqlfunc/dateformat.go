package mysqlfunc

import (
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// dateFormat is DATE_FORMAT.
func dateFormat(a []value.Value) (value.Value, error) {
	t, ok := moment(a[0])
	if !ok {
		return value.NullValue, nil
	}
	return value.NewText(FormatDate(t, Text(a[1]))), nil
}

func formattedSize(a []value.Value) int64 { return FormattedSize(Text(a[1])) }

// FormattedSize returns an upper bound for the length of the result of FormatDate or FormatTime.
func FormattedSize(format string) int64 {
	return int64(len(format) + strings.Count(format, "%")*len("12:00:00 AM"))
}

// FormatDate formats t with the specifiers of DATE_FORMAT.
func FormatDate(t time.Time, format string) string {
	c := calendar{t: t, micros: t.Nanosecond() / 1000}
	c.year, c.month, c.day = t.Date()
	c.hour, c.minute, c.second = t.Clock()
	return c.format("", format)
}

// FormatTime is TIME_FORMAT. ok is false if v is not a time, or if the format needs a date.
// Numeric parts of a date are zero.
func FormatTime(v value.Value, format string) (s string, ok bool) {
	d, ok := span(v)
	if !ok || hasSpecifier(format, calendarSpecifiers) {
		return "", false
	}
	sign := ""
	if d < 0 {
		sign, d = "-", -d
	}
	c := calendar{hour: int(d / time.Hour), minute: int(d / time.Minute % 60),
		second: int(d / time.Second % 60), micros: int(d % time.Second / time.Microsecond)}
	return c.format(sign, format), true
}

// FormatNeedsDate reports whether a format of DATE_FORMAT has a specifier for a part of the date.
func FormatNeedsDate(format string) bool {
	return hasSpecifier(format, calendarSpecifiers+"cdemYy")
}

// calendarSpecifiers are the specifiers that have no value for the zero date.
const calendarSpecifiers = "abDjMUuVvWwXx"

func hasSpecifier(format, specifiers string) bool {
	for i := 0; i+1 < len(format); i++ {
		if format[i] == '%' {
			if i++; strings.IndexByte(specifiers, format[i]) >= 0 {
				return true
			}
		}
	}
	return false
}

// calendar is a point in time, split into its fields.
type calendar struct {
	t                            time.Time
	year, day                    int
	month                        time.Month
	hour, minute, second, micros int
}

func (c *calendar) format(prefix, format string) string {
	var buf [64]byte
	out := append(buf[:0], prefix...)
	for i := 0; i < len(format); i++ {
		if format[i] != '%' || i+1 == len(format) {
			out = append(out, format[i])
			continue
		}
		i++
		if n, width := c.number(format[i]); width > 0 {
			out = appendPadded(out, n, width)
		} else {
			out = c.appendText(out, format[i])
		}
	}
	return string(out)
}

// number returns the value and the minimum width of a numeric specifier; the width is 0 for any
// other specifier.
func (c *calendar) number(specifier byte) (n, width int) {
	switch specifier {
	case 'Y':
		return c.year, 4
	case 'y':
		return c.year % 100, 2
	case 'm':
		return int(c.month), 2
	case 'c':
		return int(c.month), 1
	case 'd':
		return c.day, 2
	case 'e':
		return c.day, 1
	case 'H':
		return c.hour, 2
	case 'k':
		return c.hour, 1
	case 'h', 'I':
		return c.hour12(), 2
	case 'l':
		return c.hour12(), 1
	case 'i':
		return c.minute, 2
	case 'S', 's':
		return c.second, 2
	case 'f':
		return c.micros, 6
	case 'j':
		return c.t.YearDay(), 3
	case 'w':
		return int(c.t.Weekday()), 1
	case 'U', 'u', 'V', 'v': // modes 0 to 3 of WEEK
		_, week := WeekOf(c.t, int64(strings.IndexByte("UuVv", specifier)))
		return week, 2
	case 'X', 'x': // the years of %V and %v
		year, _ := WeekOf(c.t, 2+int64(strings.IndexByte("Xx", specifier)))
		return year, 4
	}
	return 0, 0
}

func (c *calendar) hour12() int { return (c.hour+11)%12 + 1 }

// appendText appends a specifier that is not a plain number. An unknown one stands for itself.
func (c *calendar) appendText(out []byte, specifier byte) []byte {
	switch specifier {
	case 'a':
		return append(out, c.t.Weekday().String()[:3]...)
	case 'W':
		return append(out, c.t.Weekday().String()...)
	case 'b':
		return append(out, c.month.String()[:3]...)
	case 'M':
		return append(out, c.month.String()...)
	case 'D':
		return append(appendPadded(out, c.day, 1), ordinal(c.day)...)
	case 'p':
		return append(out, c.meridiem()...)
	case 'r':
		return append(append(c.appendClock(out, c.hour12()), ' '), c.meridiem()...)
	case 'T':
		return c.appendClock(out, c.hour)
	}
	return append(out, specifier)
}

func (c *calendar) meridiem() string {
	if c.hour%24 < 12 {
		return "AM"
	}
	return "PM"
}

func (c *calendar) appendClock(out []byte, hour int) []byte {
	out = append(appendPadded(out, hour, 2), ':')
	out = append(appendPadded(out, c.minute, 2), ':')
	return appendPadded(out, c.second, 2)
}

// appendPadded appends n with leading zeros, so that it has at least width digits.
func appendPadded(out []byte, n, width int) []byte {
	for limit := 10; width > 1; width, limit = width-1, limit*10 {
		if n < limit {
			out = append(out, '0')
		}
	}
	return strconv.AppendInt(out, int64(n), 10)
}

func ordinal(day int) string {
	if day/10 != 1 {
		switch day % 10 {
		case 1:
			return "st"
		case 2:
			return "nd"
		case 3:
			return "rd"
		}
	}
	return "th"
}
