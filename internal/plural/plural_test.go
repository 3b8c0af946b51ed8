package plural_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/plural"
)

func TestCount(t *testing.T) {
	for n, want := range []string{"0 files", "1 file", "2 files"} {
		if got := plural.Count(n, "file"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
