package retry

import (
	"net/http"
	"strconv"
	"time"
)

// This file reads from an HTTP response how long a client should wait before it tries again.

// MaxAfter is the longest delay that a service can ask for.
const MaxAfter = 24 * time.Hour

// After returns the delay in a response's headers, or 0. The header retry-after-ms, which OpenAI's
// and Anthropic's clients read, takes precedence over Retry-After.
func After(h http.Header, now time.Time) time.Duration {
	if d := ParseAfter(h.Get("Retry-After-Ms"), time.Millisecond); d > 0 {
		return d
	}
	text := h.Get("Retry-After")
	at, err := http.ParseTime(text)
	if err != nil {
		return ParseAfter(text, time.Second)
	}
	if sent, err := http.ParseTime(h.Get("Date")); err == nil {
		now = sent // the service's clock may differ from ours
	}
	return min(max(at.Sub(now), 0), MaxAfter)
}

// ParseAfter returns a decimal number of units as a delay, or 0 if it is not a positive number.
func ParseAfter(text string, unit time.Duration) time.Duration {
	if n, err := strconv.ParseFloat(text, 64); err == nil && n > 0 {
		return time.Duration(min(n*float64(unit), float64(MaxAfter)))
	}
	return 0
}
