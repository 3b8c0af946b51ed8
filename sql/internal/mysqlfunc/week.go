package mysqlfunc

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/value"
)

// week is WEEK(day, mode). Of the mode's bits 1 has weeks begin on Mondays, else on
// Sundays, and 2 counts the days before the first week to the last year, else to week 0.
// 4 changes what the first week is: by itself one that begins in the year, and with
// Mondays one that has four days in it.
func week(a []value.Value) (value.Value, error) {
	at, ok := moment(a[0])
	if !ok {
		return value.NullValue, nil
	}
	mode := int64(0)
	if len(a) > 1 {
		mode = Integer(a[1])
	}
	_, n := WeekOf(at, mode)
	return value.NewInt(value.Int32, int64(n)), nil
}

// WeekOf returns the week of a date for a mode of WEEK, and the year to which that week belongs.
func WeekOf(at time.Time, mode int64) (year, n int) {
	day := time.Date(at.Year(), at.Month(), at.Day(), 0, 0, 0, 0, time.UTC)
	year = at.Year()
	first := firstWeek(year, mode)
	if mode&2 != 0 {
		if next := firstWeek(year+1, mode); !day.Before(next) {
			year, first = year+1, next
		} else if day.Before(first) {
			year--
			first = firstWeek(year, mode)
		}
	}
	if day.Before(first) {
		return year, 0
	}
	return year, int(day.Sub(first)/(7*24*time.Hour)) + 1
}

// firstWeek returns the day on which the first week of a year begins.
func firstWeek(year int, mode int64) time.Time {
	monday := mode&1 != 0
	begin := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)
	before := int(begin.Weekday()) // days of its week in the last year
	if monday {
		before = (before + 6) % 7
	}
	most := 0
	if monday != (mode&4 != 0) {
		most = 3
	}
	if before > most {
		before -= 7
	}
	return begin.AddDate(0, 0, -before)
}
