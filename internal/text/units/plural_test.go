package units_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

func TestCount(t *testing.T) {
	for n, want := range []string{"0 files", "1 file", "2 files"} {
		if got := units.Count(n, "file"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
