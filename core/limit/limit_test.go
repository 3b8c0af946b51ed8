package limit_test

import (
	"context"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/limit"
)

// TestKeeper_Admit counts anew before it refuses, so that what was deleted counts.
func TestKeeper_Admit(t *testing.T) {
	now, has, counts := time.Now(), limit.Has{Rows: 8}, 0
	k, err := limit.New(limit.Limits{Rows: 10}, func(context.Context, ident.UserID) (limit.Has, error) {
		counts++
		return has, nil
	}, func() time.Time { return now })
	if err != nil {
		t.Fatal(err)
	}
	admitted := func() (n int) {
		for {
			err := k.Admit(t.Context(), "a", limit.Has{Rows: 1, Bytes: 100})
			if fault.Is(err, fault.QuotaExceeded) {
				return n
			}
			if err != nil {
				t.Fatal(err)
			}
			n++
		}
	}
	if n := admitted(); n != 2 || counts != 1 {
		t.Errorf("%d rows beside 8 are admitted, of 10; counted %d times", n, counts)
	}
	now, has = now.Add(time.Minute), limit.Has{Rows: 9}
	if n := admitted(); n != 1 || counts != 2 {
		t.Errorf("one was deleted, and %d are admitted; counted %d times", n, counts)
	}
}
