package e2e_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// Clients of several users share a connection that keeps breaking, to a server that is killed. Each increment must count
// once, and each user must read only their own counter.
func TestClient_sharedConnectionUnderFaults(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	var writes atomic.Int64
	for i := range 16 {
		user := fmt.Sprint("user", i)
		c := n.client(func(o *client.Options) {
			o.TokenSource, o.Token = nil, blackbox.Sign(blackbox.AccessClaims(user, time.Now()), blackbox.JWTSecret)
			o.MaxAttempts, o.MaxBackoff = 10_000, time.Second // a starting server asks for a second
		})
		wg.Go(func() {
			for want := int64(1); ctx.Err() == nil; want++ {
				var got int64
				var text string
				r, err := c.Query(ctx, "INSERT INTO "+n.ns+".t VALUES (1, 0, 1, ?) ON CONFLICT (id) DO UPDATE SET n = n + 1", user)
				if err == nil {
					r, err = c.Query(ctx, "SELECT n, text FROM "+n.ns+".t")
				}
				if err == nil && len(r.Rows) == 1 {
					got, err = r.Rows[0].Int64("n")
					text = r.Rows[0].Text(1)
				}
				if ctx.Err() == nil && (got != want || text != user) {
					t.Errorf("%s has written %d times, but reads %d of %q, %v", user, want, got, text, err)
					stop()
				}
				writes.Add(1)
			}
		})
	}
	for round := range 12 {
		before := writes.Load()
		testkit.Eventually(t, "the clients write", func() bool { return ctx.Err() != nil || writes.Load() > before+300 })
		if round%6 == 3 {
			n.server.CrashAndRestart(t)
		} else {
			n.harm()
		}
	}
}
