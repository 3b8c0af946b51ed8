package mysqlfunc

import (
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/timetext"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// maxSpan is the longest TIME.
const maxSpan = 838*time.Hour + 59*time.Minute + 59*time.Second

// read reads v as a day, a time or both; ok is false when it is none.
func read(v value.Value) (r timetext.Reading, ok bool) {
	switch v.Kind() {
	case value.Date:
		return timetext.Reading{HasDay: true, At: time.Unix(v.Int()*86400, 0).UTC()}, true
	case value.DateTime, value.Timestamp:
		return timetext.Reading{HasDay: true, HasClock: true, At: time.UnixMicro(v.Int()).UTC()}, true
	case value.Time:
		return timetext.Reading{HasClock: true, Span: time.Duration(v.Int()) * time.Microsecond}, true
	case value.Text, value.Bytes, value.Enum:
		return readText(strings.TrimSpace(v.Str()))
	case value.JSON:
		return readText(strings.Trim(v.Str(), `"`))
	}
	return readText(strings.TrimSuffix(Text(v), ".0"))
}

// readText parses a text, and cuts a TIME that is too long.
func readText(s string) (timetext.Reading, bool) {
	r, ok := timetext.Parse(s)
	r.Span = max(-maxSpan, min(r.Span, maxSpan))
	return r, ok
}

// IsTime reports whether v is a date, or a time that fits a TIME.
func IsTime(v value.Value) bool {
	r, ok := read(v)
	if ok && r.Span.Abs() == maxSpan { // it may have been cut
		r, ok = timetext.Parse(strings.Trim(Text(v), "\" \t\r\n"))
	}
	return ok && r.Span.Abs() <= maxSpan
}

// moment returns the day and time, that of midnight where there is no time.
func moment(v value.Value) (time.Time, bool) {
	r, ok := read(v)
	return r.At, ok && r.HasDay
}

// Moment returns the point in time that v represents, in UTC. For a date without a time, that is
// midnight, and hasTime is false. ok is false if v does not contain a valid date.
func Moment(v value.Value) (t time.Time, hasTime, ok bool) {
	r, ok := read(v)
	return r.At, r.HasClock, ok && r.HasDay
}

// span returns the time of the day, or a TIME as it is.
func span(v value.Value) (time.Duration, bool) {
	r, ok := read(v)
	if ok && r.HasDay {
		return r.At.Sub(r.At.Truncate(24 * time.Hour)), true
	}
	return r.Span, ok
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
