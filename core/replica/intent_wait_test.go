package replica_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
)

// stalled is a log whose replica applies nothing more.
type stalled struct {
	replica.Log
	left atomic.Bool
}

func (l *stalled) Holds(ident.ShardID) bool { return !l.left.Load() }

func (l *stalled) Await(ctx context.Context, _ ident.ShardID, _ clock.Seq) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAwaitHeld_endsWhenTheShardLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, began := new(stalled), time.Now()
		time.AfterFunc(time.Second, func() { log.left.Store(true) })
		err := replica.AwaitHeld(t.Context(), log, 1, 1)
		if waited := time.Since(began); !replica.IsElsewhere(err) || waited < time.Second || waited > 2*time.Second {
			t.Errorf("after %s: %v", waited, err)
		}
	})
}
