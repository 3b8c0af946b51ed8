package schedule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// This file adds the forms of days that the cron library lacks: weekday 7 for Sunday, L for the
// last day of a month, and 5L for its last Friday.

// Positions of fields in an expression.
const (
	dayField     = 2
	weekdayField = 4
)

// starBit is set by the library in a field that has * or ?.
const starBit = 1 << 63

// lastDays selects the days of an expression that has an L. It is zero for other expressions.
type lastDays struct {
	days, weekdays uint64 // the items without L, as bits of cron.SpecSchedule
	lastDay        bool
	lastWeekdays   uint64
}

// has reports whether the expression is due on the day of t. As in crontab(5), either field may
// match unless one of them is *.
func (d lastDays) has(t time.Time) bool {
	daysLeft := time.Date(t.Year(), t.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day() - t.Day()
	day := d.days&(1<<t.Day()) != 0 || d.lastDay && daysLeft == 0
	weekday := d.weekdays&(1<<t.Weekday()) != 0 ||
		d.lastWeekdays&(1<<t.Weekday()) != 0 && daysLeft < 7
	if (d.days|d.weekdays)&starBit != 0 {
		return day && weekday
	}
	return day || weekday
}

// parseFields sets spec and last from a name such as @daily, or from five fields.
func (t *Times) parseFields(fields []string) error {
	var days, weekdays []string
	if len(fields) > weekdayField {
		days, weekdays = t.splitDays(fields[dayField]), t.splitWeekdays(fields[weekdayField])
		fields = slices.Clone(fields)
		fields[dayField], fields[weekdayField] = listOrStar(days), listOrStar(weekdays)
	}
	if strings.Contains(fields[0], "=") { // the library would read a second time zone
		return fmt.Errorf("%q is not a minute", fields[0])
	}
	parsed, err := cron.ParseStandard(strings.Join(fields, " "))
	if err != nil {
		return describeFieldError(fields, err)
	}
	t.spec = parsed.(*cron.SpecSchedule) // all that is no interval
	if t.last == (lastDays{}) {
		return nil
	}
	if t.spec.Dom == 0 || t.spec.Dow == 0 {
		return errors.New("a list of days is empty")
	}
	if days != nil {
		t.last.days = t.spec.Dom
	}
	if weekdays != nil {
		t.last.weekdays = t.spec.Dow
	}
	t.spec.Dom, t.spec.Dow, t.extended = ^uint64(0), ^uint64(0), true
	return nil
}

// fieldValues says what each field may hold.
var fieldValues = []string{"minute (0-59)", "hour (0-23)", "day (1-31 or L)",
	"month (1-12 or JAN-DEC)", "weekday (0-7, SUN-SAT, or the last one as in 5L)"}

// describeFieldError names the invalid field. The library's own error shows its internals, and the
// limits that it has without this file.
func describeFieldError(fields []string, err error) error {
	if len(fields) != len(fieldValues) {
		return err
	}
	for i, field := range fields {
		alone := slices.Repeat([]string{"*"}, len(fields))
		alone[i] = field
		if _, err := cron.ParseStandard(strings.Join(alone, " ")); err != nil {
			return fmt.Errorf("%q is not a valid %s, nor a rising range or a list of them", field,
				fieldValues[i])
		}
	}
	return err
}

func listOrStar(items []string) string {
	if items == nil {
		return "*"
	}
	return strings.Join(items, ",")
}

// splitDays moves L from a list of days to t.last, and returns the other items.
func (t *Times) splitDays(field string) (items []string) {
	for item := range strings.SplitSeq(field, ",") {
		if strings.EqualFold(item, "L") {
			t.last.lastDay = true
		} else {
			items = append(items, item)
		}
	}
	return items
}

// splitWeekdays moves items such as 5L from a list of weekdays to t.last, and returns the others
// with 0 in place of 7. Invalid items are left for the library to report.
func (t *Times) splitWeekdays(field string) (items []string) {
	for item := range strings.SplitSeq(field, ",") {
		name, isLast := strings.CutSuffix(strings.ToUpper(item), "L")
		if day, ok := weekdayNumber(name); ok && isLast {
			t.last.lastWeekdays |= 1 << (day % 7)
		} else if days := weekdaysUpTo7(item); days != nil {
			items, t.extended = append(items, days...), true
		} else {
			items = append(items, item)
		}
	}
	return items
}

// weekdaysUpTo7 lists the days of an item that ends with 7, such as 7, 5-7, FRI-SUN or 1-7/2. It
// returns nil for other items.
func weekdaysUpTo7(item string) (days []string) {
	span, stepText, hasStep := strings.Cut(item, "/")
	if span == "7" {
		span = "7-7"
	}
	from, to, _ := strings.Cut(span, "-")
	day, ok := weekdayNumber(from)
	endsWith7 := to == "7" || strings.EqualFold(to, "SUN") && day > 0
	step, err := strconv.ParseUint(stepText, 10, 8)
	if !hasStep {
		step, err = 1, nil
	}
	if !endsWith7 || !ok || err != nil || step == 0 {
		return nil
	}
	for ; day <= 7; day += int(step) {
		days = append(days, strconv.Itoa(day%7))
	}
	return days
}

// weekdayNumber reads 0 to 7, or a name such as FRI.
func weekdayNumber(text string) (int, bool) {
	for day := range 8 {
		if text == strconv.Itoa(day) || strings.EqualFold(text, time.Weekday(day % 7).String()[:3]) {
			return day, true
		}
	}
	return 0, false
}

// nextOnItsDay is next for an expression that may have an L.
func (t Times) nextOnItsDay(after time.Time) time.Time {
	for {
		at := next(t.spec, after)
		if t.last == (lastDays{}) || t.last.has(at) {
			return at
		}
		// Skip most of the day. A change of the clocks could carry a longer jump past midnight.
		after = at.Add(time.Duration(max(0, 21-at.Hour())) * time.Hour)
	}
}
