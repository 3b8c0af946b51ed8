package mysqlfunc

import (
	"strings"
	"time"

	clocks "github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/timetext"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

var times = []Function{
	{Name: "convert_tz", Least: 3, Most: 3, Kind: always(value.DateTime), Call: convertTZ},
	{Name: "str_to_date", Least: 2, Most: 2, Kind: always(value.DateTime), Call: strToDate},
	{Name: "date_format", Least: 2, Most: 2, Kind: always(value.Text), Call: dateFormat,
		Size: formattedSize},
	{Name: "microsecond", Least: 1, Most: 1, Kind: always(value.Uint64), Call: micros},
	{Name: "time_to_sec", Least: 1, Most: 1, Kind: always(value.Int64), Call: timeToSec},
	{Name: "time", Least: 1, Most: 1, Kind: always(value.Time), Call: timeOf},
	{Name: "timestamp", Least: 1, Most: 2, Kind: always(value.DateTime), Call: timestamp},
	{Name: "addtime", Least: 2, Most: 2, Kind: asClock, Call: shifted(1)},
	{Name: "subtime", Least: 2, Most: 2, Kind: asClock, Call: shifted(-1)},
	{Name: "sec_to_time", Least: 1, Most: 1, Kind: always(value.Time), Call: secToTime},
	{Name: "maketime", Least: 3, Most: 3, Kind: always(value.Time), Call: makeTime},
	{Name: "makedate", Least: 2, Most: 2, Kind: always(value.Date), Call: makeDate},
	{Name: "week", Least: 1, Most: 2, Kind: always(value.Int32), Call: week},
	{Name: "period_add", Least: 2, Most: 2, Kind: always(value.Int64), Call: periodAdd},
	{Name: "period_diff", Least: 2, Most: 2, Kind: always(value.Int64), Call: periodDiff},
}

// convertTZ converts between zones, NULL for one that does not exist. A time that the
// clocks skip is that at which they were set forward, one that they show twice the first
// of the two, and one before 1970 stays as it is, all as in MySQL.
func convertTZ(a []value.Value) (value.Value, error) {
	at, ok := moment(a[0])
	from, known := zone(Text(a[1]))
	to, also := zone(Text(a[2]))
	if !ok || !known || !also {
		return value.NullValue, nil
	}
	t := at
	if from != time.UTC {
		t = clocks.InZone(at, from)
	}
	if t.Unix() < 0 {
		return instant(at)
	}
	_, offset := t.In(to).Zone()
	return instant(t.Add(time.Duration(offset) * time.Second))
}

func micros(a []value.Value) (value.Value, error) {
	d, ok := span(a[0])
	if !ok {
		return value.NullValue, nil
	}
	return value.NewUint(value.Uint64, uint64(d.Abs()%time.Second/time.Microsecond)), nil
}

func timeOf(a []value.Value) (value.Value, error) {
	d, ok := span(a[0])
	if !ok {
		return value.NullValue, nil
	}
	return timeValue(d), nil
}

// asClock is the Kind of functions that return a later time of the same sort.
func asClock(args []value.Kind) value.Kind {
	switch args[0] {
	case value.Date, value.DateTime, value.Timestamp:
		return value.DateTime
	case value.Time:
		return value.Time
	}
	return value.Text
}

func shifted(sign time.Duration) func([]value.Value) (value.Value, error) {
	return func(a []value.Value) (value.Value, error) {
		r, ok := read(a[0])
		by, is := read(a[1])
		if !ok || !is || by.HasDay {
			return value.NullValue, nil
		}
		var out value.Value
		var err error
		if r.HasDay {
			out, err = instant(r.At.Add(sign * by.Span))
		} else {
			out = timeValue(r.Span + sign*by.Span)
		}
		if err == nil && asClock([]value.Kind{a[0].Kind()}) == value.Text {
			out = value.NewText(strings.TrimSuffix(Text(out), ".000000"))
		}
		return out, err
	}
}

// timestamp returns a day with its time, and another time behind that.
func timestamp(a []value.Value) (value.Value, error) {
	t, ok := moment(a[0])
	by := timetext.Reading{HasClock: true}
	if len(a) == 2 && ok {
		by, ok = read(a[1])
	}
	if !ok || by.HasDay {
		return value.NullValue, nil
	}
	return instant(t.Add(by.Span))
}

func secToTime(a []value.Value) (value.Value, error) {
	return timeValue(seconds(a[0])), nil
}

func timeToSec(a []value.Value) (value.Value, error) {
	d, ok := span(a[0])
	if !ok {
		return value.NullValue, nil
	}
	return value.NewBigInt(int64(d / time.Second)), nil
}

// seconds reads a number of seconds, to a microsecond.
func seconds(v value.Value) time.Duration {
	d := Number(v).Shift(6)
	if !d.Fits(17) {
		if d.Sign() < 0 {
			return -maxSpan
		}
		return maxSpan
	}
	return time.Duration(wholeOf(d)) * time.Microsecond
}

func makeTime(a []value.Value) (value.Value, error) {
	h, m, s := Integer(a[0]), Integer(a[1]), seconds(a[2])
	if m < 0 || m > 59 || s < 0 || s >= time.Minute {
		return value.NullValue, nil
	}
	const most = int64(maxSpan/time.Hour) + 1
	d := time.Duration(min(max(h, -h), most))*time.Hour + time.Duration(m)*time.Minute + s
	if h < 0 {
		d = -d
	}
	return timeValue(d), nil
}

// makeDate returns a day of a year, which may lie behind its end.
func makeDate(a []value.Value) (value.Value, error) {
	year, day := Integer(a[0]), Integer(a[1])
	const days = 366 * 10000
	if year < 0 || year > 9999 || day < 1 || day > days {
		return value.NullValue, nil
	}
	if year < 100 {
		year = int64(timetext.Century(int(year)))
	}
	t := time.Date(int(year), 1, int(day), 0, 0, 0, 0, time.UTC)
	if t.Year() > 9999 {
		return value.NullValue, nil
	}
	return date(t)
}

// months reads a period, YYMM or YYYYMM, as months since the year 0.
func months(v value.Value) (int64, error) {
	n := Integer(v)
	year, month := n/100, n%100
	if n < 0 || month < 1 || month > 12 || year > 9999 {
		return 0, invalid("%d is not a valid period; use the format YYYYMM, such as 202401", n)
	}
	if year < 100 {
		year = int64(timetext.Century(int(year)))
	}
	return year*12 + month - 1, nil
}

func periodAdd(a []value.Value) (value.Value, error) {
	n, err := months(a[0])
	if err != nil {
		return value.NullValue, err
	}
	const most = 9999*12 + 11
	by := Integer(a[1])
	if by < -n || by > most-n {
		return value.NullValue, invalid("adding %d months puts the period out of range", by)
	}
	n += by
	return value.NewBigInt(n/12*100 + n%12 + 1), nil
}

func periodDiff(a []value.Value) (value.Value, error) {
	n, err := months(a[0])
	if err != nil {
		return value.NullValue, err
	}
	m, err := months(a[1])
	return value.NewBigInt(n - m), err
}
