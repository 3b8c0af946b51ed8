package schedule

import (
	"strings"
	"time"
	_ "time/tzdata" // the machine may have no zones of its own

	"github.com/robfig/cron/v3"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// Times are the times at which something is due: a cron expression in a time zone, or an
// interval. The zero value is none.
//
// Time zones are the machine's own, or else those that are part of the program: a server in an
// empty container knows them, too.
type Times struct {
	text  string // as it was written, without the zone
	every time.Duration
	spec  *cron.SpecSchedule
	zone  *time.Location

	last     lastDays
	extended bool
}

// Every returns the times of an interval, which is above 0.
func Every(d time.Duration) Times {
	text := d.String() // 24h0m0s
	for _, unit := range []string{"m0s", "h0m"} {
		if strings.HasSuffix(text, unit) {
			text = text[:len(text)-2]
		}
	}
	return Times{text: "@every " + text, every: d}
}

// form is what an error about an expression ends with.
const form = "use minute, hour, day, month and weekday, followed by the time zone if it is not " +
	"UTC, as in `0 3 * * * Europe/Berlin`, or one of @hourly, @daily, @weekly, @monthly, @yearly " +
	"and @every 10m"

// leapYear begins with a month in which every date is found that there is.
var leapYear = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

// Parse reads a cron expression of five fields, a name such as @daily, or an interval of at least
// a second such as `@every 10m`. A time zone other than UTC follows the expression, or precedes it
// as `CRON_TZ=Europe/Berlin`. Sunday is 0 or 7. The day L is the last of the month, and the weekday
// 5L its last Friday.
func Parse(text string) (Times, error) {
	fields := strings.Fields(text)
	if len(fields) == 2 && fields[0] == "@every" {
		d, err := units.ParseDuration(fields[1])
		if err != nil || d < time.Second {
			return Times{}, fault.New(fault.InvalidParameter,
				"%q is not an interval of at least one second; use an interval such as @every 10m",
				text)
		}
		t := Every(d)
		t.extended = strings.Contains(fields[1], "d")
		return t, nil
	}
	fields, zoneFirst := moveZoneLast(fields)
	n := 5
	if len(fields) > 0 && strings.HasPrefix(fields[0], "@") {
		n = 1
	}
	if zoneFirst && len(fields) == n+2 && fields[0] != "@every" {
		return Times{}, fault.New(fault.InvalidParameter,
			"%q is not a valid schedule: it has two time zones; remove one", text)
	}
	if (len(fields) != n || zoneFirst) && len(fields) != n+1 {
		return Times{}, fault.New(fault.InvalidParameter, "%q is not a valid schedule; %s",
			text, form)
	}
	t := Times{text: strings.Join(fields[:n], " "), zone: time.UTC, extended: zoneFirst}
	err := t.parseFields(fields[:n])
	if err != nil {
		return Times{}, fault.New(fault.InvalidParameter, "%q is not a valid schedule: %v; %s",
			text, err, form)
	}
	if t.spec.Next(leapYear).IsZero() {
		return Times{}, fault.New(fault.InvalidParameter,
			"%q specifies a date that never occurs; correct the day or the month", text)
	}
	if len(fields) > n {
		if t.zone, err = time.LoadLocation(fields[n]); err != nil || t.zone == time.Local {
			return Times{}, fault.New(fault.InvalidParameter,
				"%q is not a known time zone; use a name such as Europe/Berlin, or omit it for UTC",
				fields[n])
		}
	}
	return t, nil
}

// moveZoneLast turns a leading CRON_TZ=zone or TZ=zone into a last field.
func moveZoneLast(fields []string) (moved []string, found bool) {
	if len(fields) == 0 {
		return fields, false
	}
	name, zone, _ := strings.Cut(fields[0], "=")
	if name != "CRON_TZ" && name != "TZ" || zone == "" {
		return fields, false
	}
	return append(fields[1:], zone), true
}

// NewSyntax names the forms that release 0.2 can't read, if the expression was written with one of
// them. It returns "" otherwise.
//
// Deprecated: every node reads all forms.
func (t Times) NewSyntax() string {
	if !t.extended {
		return ""
	}
	return "weekday 7, L, CRON_TZ and intervals of days in schedules"
}

// IsZero reports whether nothing is ever due.
func (t Times) IsZero() bool { return t == Times{} }

// Expression returns the expression without its time zone, and Zone the name of that, "" for
// an interval.
func (t Times) Expression() string { return t.text }

// Zone returns the name of the time zone, "" for an interval.
func (t Times) Zone() string {
	if t.zone == nil {
		return ""
	}
	return t.zone.String()
}

// String returns what Parse reads.
func (t Times) String() string {
	if t.zone == nil || t.zone == time.UTC {
		return t.text
	}
	return t.text + " " + t.Zone()
}

// everyHour are the bits of cron.SpecSchedule.Hour for *.
const everyHour = 1<<24 - 1

// Next returns the first time after another at which it is due. REQUIRES: t is not zero.
//
// An expression with hours of its own is due once on each of its days, whatever the clocks do:
// at the first of two equal times, and when the clocks go on after a time that they leave out.
// One for every hour follows time as it passes.
func (t Times) Next(after time.Time) time.Time {
	if t.every > 0 {
		return after.Add(t.every)
	}
	if t.spec.Hour&everyHour == everyHour {
		return t.nextOnItsDay(after.In(t.zone))
	}
	shown := after.In(t.zone)
	_, offset := shown.Zone()
	shown = shown.UTC().Add(time.Duration(offset) * time.Second)
	for {
		shown = t.nextOnItsDay(shown)
		if at := clock.InZone(shown, t.zone); at.After(after) {
			return at.In(t.zone)
		}
	}
}

// next is spec.Next, which looks no farther than five years and returns the zero time then:
// the 29th of February may be eight years away.
func next(spec *cron.SpecSchedule, after time.Time) time.Time {
	for {
		if at := spec.Next(after); !at.IsZero() {
			return at
		}
		after = after.AddDate(4, 0, 0)
	}
}
