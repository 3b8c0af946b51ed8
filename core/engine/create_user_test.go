package engine_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestCreateUser_atTheSameTime(t *testing.T) {
	t.Parallel()
	b := open(t, t.TempDir(), engine.Options{RootPassword: "root password"})
	for round := range 10 {
		var wg sync.WaitGroup
		var keys atomic.Int32
		for range 8 {
			wg.Go(func() {
				got, err := b.DB.Query(t.Context(), root, fmt.Sprintf("CREATE USER IF NOT EXISTS 'u%d' WITH API KEY ROLE service", round))
				if keys.Add(int32(len(got.Rows))); err != nil {
					t.Error(err)
				}
			})
		}
		if wg.Wait(); keys.Load() != 1 {
			t.Errorf("%d keys were returned for one account", keys.Load())
		}
	}
}
