package retry_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

func TestAfter(t *testing.T) {
	now := time.Date(2026, 7, 1, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Duration{
		"60": time.Minute, "0.5": time.Second / 2, "1e30": retry.MaxAfter, "-1": 0, "NaN": 0, "soon": 0, "": 0,
		"Wed, 01 Jul 2026 12:02:00 GMT": 2 * time.Minute, "Wed, 01 Jul 2026 11:00:00 GMT": 0,
	} {
		if got := retry.After(http.Header{"Retry-After": {text}}, now); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
	for text, want := range map[string]time.Duration{"250": time.Second / 4, "0": time.Second, "soon": time.Second} {
		if got := retry.After(http.Header{"Retry-After": {"1"}, "Retry-After-Ms": {text}}, now); got != want {
			t.Errorf("%q ms: got %s, want %s", text, got, want)
		}
	}
}
