package schedule_test

import (
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/schedule"
)

func parse(t testing.TB, text string) schedule.Times {
	t.Helper()
	times, err := schedule.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return times
}

func at(t testing.TB, text string) time.Time {
	t.Helper()
	when, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return when
}

func TestTimes_Next(t *testing.T) {
	for _, c := range []struct {
		name, schedule, after string
		want                  []string
	}{
		{"in UTC", "30 3 * * 1", "2026-03-01T00:00:00Z", []string{
			"2026-03-02T03:30:00Z", "2026-03-09T03:30:00Z"}},
		{"up to Sunday by name", "0 9 * * SAT-SUN", "2026-03-02T00:00:00Z", []string{
			"2026-03-07T09:00:00Z", "2026-03-08T09:00:00Z", "2026-03-14T09:00:00Z"}},
		{"by name", "@hourly", "2026-03-01T00:00:00Z", []string{
			"2026-03-01T01:00:00Z", "2026-03-01T02:00:00Z"}},
		{"in a zone", "0 3 * * * Europe/Berlin", "2026-01-01T12:00:00Z", []string{
			"2026-01-02T03:00:00+01:00", "2026-01-03T03:00:00+01:00"}},
		{"at a time that the clocks leave out", "30 2 * * * Europe/Berlin", "2026-03-28T00:00:00Z",
			[]string{"2026-03-28T02:30:00+01:00", "2026-03-29T03:00:00+02:00",
				"2026-03-30T02:30:00+02:00"}},
		{"at a time that comes twice", "30 2 * * * Europe/Berlin", "2026-10-24T12:00:00Z",
			[]string{"2026-10-25T02:30:00+02:00", "2026-10-26T02:30:00+01:00"}},
		{"from the second of two equal hours", "30 2 * * * Europe/Berlin", "2026-10-25T02:10:00+01:00",
			[]string{"2026-10-26T02:30:00+01:00"}},
		{"each hour when one is missing", "15 * * * * Europe/Berlin", "2026-03-29T01:00:00+01:00",
			[]string{"2026-03-29T01:15:00+01:00", "2026-03-29T03:15:00+02:00"}},
		{"each hour when one comes twice", "15 * * * * Europe/Berlin", "2026-10-25T02:00:00+02:00",
			[]string{"2026-10-25T02:15:00+02:00", "2026-10-25T02:15:00+01:00",
				"2026-10-25T03:15:00+01:00"}},
		{"on a day that not every year has", "0 0 29 2 *", "2096-03-01T00:00:00Z", []string{
			"2104-02-29T00:00:00Z"}},
		{"on weekday 7", "0 9 * * 7", "2026-03-01T10:00:00Z", []string{"2026-03-08T09:00:00Z"}},
		{"on weekdays up to 7", "0 9 * * fri-7/2,2", "2026-03-01T00:00:00Z", []string{
			"2026-03-01T09:00:00Z", "2026-03-03T09:00:00Z", "2026-03-06T09:00:00Z", "2026-03-08T09:00:00Z"}},
		{"on the last day", "0 23 L * *", "2028-01-31T23:00:00Z", []string{
			"2028-02-29T23:00:00Z", "2028-03-31T23:00:00Z", "2028-04-30T23:00:00Z"}},
		{"on the last day and another", "0 0 15,l 2 *", "2026-01-01T00:00:00Z", []string{
			"2026-02-15T00:00:00Z", "2026-02-28T00:00:00Z", "2027-02-15T00:00:00Z"}},
		{"on the last day or a weekday", "0 0 L * MON", "2026-03-29T00:00:00Z", []string{
			"2026-03-30T00:00:00Z", "2026-03-31T00:00:00Z", "2026-04-06T00:00:00Z"}},
		{"on the last Friday and Sunday", "0 9 * * FRIL,7L", "2026-03-01T00:00:00Z", []string{
			"2026-03-27T09:00:00Z", "2026-03-29T09:00:00Z", "2026-04-24T09:00:00Z"}},
		{"each hour of the last day, after a short one", "0 * L * * Europe/Berlin", "2025-03-29T00:00:00Z",
			[]string{"2025-03-31T00:00:00+02:00", "2025-03-31T01:00:00+02:00"}},
		{"with the zone first", "CRON_TZ=Asia/Tokyo @daily", "2026-01-01T00:00:00Z", []string{
			"2026-01-02T00:00:00+09:00"}},
		{"by an interval", "@every 90s", "2026-01-01T00:00:00Z", []string{
			"2026-01-01T00:01:30Z", "2026-01-01T00:03:00Z"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			times, now := parse(t, c.schedule), at(t, c.after)
			for _, want := range c.want {
				if now = times.Next(now); !now.Equal(at(t, want)) {
					t.Fatalf("got %s, want %s", now.Format(time.RFC3339), want)
				}
			}
		})
	}
}

func TestTimes_String(t *testing.T) {
	for text, want := range map[string]string{
		"@every 24h": "@every 24h", "@every 90m": "@every 1h30m", "@every 100s": "@every 1m40s",
		"@every 10s": "@every 10s", " 0  3 * * *  Europe/Berlin": "0 3 * * * Europe/Berlin",
		"@daily UTC": "@daily", "CRON_TZ=Europe/Berlin 0 3 L * 7": "0 3 L * 7 Europe/Berlin",
	} {
		if got := parse(t, text).String(); got != want {
			t.Errorf("%q is written %q, want %q", text, got, want)
		}
	}
}

func TestParse_refuses(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "0 3 * * * Europe/Berlin",
		"0 3 * *":                          "minute, hour, day",
		"0 25 * * *":                       "not a valid hour (0-23)",
		"0 0 30 2 *":                       "never occurs",
		"0 3 * * * Europe/Nowhere":         "not a known time zone",
		"0 3 * * * Local":                  "not a known time zone",
		"0 3 * * * ../../etc/passwd":       "not a known time zone",
		"CRON_TZ=UTC 0 3 * * * UTC":        "two time zones",
		"CRON_TZ=Nowhere 0 3 * * *":        "not a known time zone",
		"CRON_TZ=UTC TZ=UTC 3 * * *":       "not a valid schedule",
		"CRON_TZ=UTC @every 10m":           "not a valid schedule",
		"0 3 * * 8":                        "not a valid weekday (0-7",
		"0 3 * * L":                        "not a valid schedule",
		"0 3 1-L * *":                      "not a valid schedule",
		"0 3 * * 1-7/0":                    "not a valid schedule",
		"CRON_TZ=Europe/Berlin 3 * * *":    "not a valid schedule",
		"TZ=":                              "not a valid schedule",
		"@midsummer":                       "not a valid schedule",
		"@every":                           "not a valid schedule",
		"@every 10":                        "@every 10m",
		"@every 10ms":                      "@every 10m",
		"@every -1h":                       "@every 10m",
		"@every 10m Europe/Berlin":         "not a valid schedule",
		"0 3 * * * Europe/Berlin and then": "not a valid schedule",
	} {
		_, err := schedule.Parse(text)
		if !fault.Is(err, fault.InvalidParameter) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", text, err, want)
		}
	}
}

// FuzzParse looks for text that ends the process, and for times that do not go on.
func FuzzParse(f *testing.F) {
	for _, s := range []string{
		"0 3 * * * Europe/Berlin", "@every 10m", "@daily Asia/Kolkata", "*/7 1-5 1,15 JAN-MAR sun",
		"? ? ? ? ?", "30 0 * * * America/Havana", "*/10 * * * * Australia/Lord_Howe", "TZ= 1 2 3 4",
		"0 0 29 2 *", "59 23 31 12 * Pacific/Apia", "CRON_TZ=America/Nuuk * * L,1 2 5L,3-7/2", "0 0 , * 5L",
	} {
		f.Add(s, int64(1_774_746_000))
	}
	f.Fuzz(func(t *testing.T, text string, unix int64) {
		times, err := schedule.Parse(text)
		if err != nil {
			return
		}
		if again := parse(t, times.String()); again.String() != times.String() {
			t.Errorf("%q is written %q, and that %q", text, times, again)
		}
		now := time.Unix(unix%(1<<32), 0)
		for range 3 {
			next := times.Next(now)
			if !next.After(now) {
				t.Fatalf("%q: after %s comes %s", text, now, next)
			}
			now = next
		}
	})
}
