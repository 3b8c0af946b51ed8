package files

import (
	"io"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/store/object"
)

func TestChargedBucket_Put(t *testing.T) {
	budget := memory.NewBudget(memory.Limits{User: 1 << 20})
	bucket := &chargedBucket{object.OpenMemory(), budget, memory.PayerOf("ann", ident.RoleUser, "")}
	for size, want := range map[int]fault.Code{100 << 10: "", 1 << 20: fault.RateLimitExceeded} {
		err := bucket.Put(t.Context(), "file", func(w io.Writer) error {
			_, err := w.Write(make([]byte, size))
			return err
		})
		if used := budget.Stats().Used; fault.CodeOf(err) != want || used != 0 {
			t.Errorf("%d bytes: got %v and %d bytes still charged, want %q", size, err, used, want)
		}
	}
}
