package units

import (
	"strings"
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"90s": 90 * time.Second, "-1m": -time.Minute, "0d": 0, "30d": 720 * time.Hour, "1d12h30m": 36*time.Hour + 30*time.Minute,
		"106751d": 106751 * day,
	} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("Parse(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "d", "1.5d", "-1d", "1d-1h", "1h1d", "1day", "1dd", "106752d", "106751d24h", "99999999999999999999d"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("Parse(%q) = %v; want an error", text, got)
		}
	}
}

func FuzzParseDuration(f *testing.F) {
	f.Add("1d12h")
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ParseDuration(text); err == nil && d < 0 && !strings.HasPrefix(text, "-") {
			t.Fatalf("Parse(%q) overflows to %v", text, d)
		}
	})
}
