package flows_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/core/engine"
)

// TestRound_slowOwner has alice's first attempt outlast three rounds, which skip only her.
func TestRound_slowOwner(t *testing.T) {
	t.Parallel()
	proceed := make(chan struct{})
	s := openShopOn(t, engine.Options{Shards: 1}, func(h *engine.Host) {
		run := h.Run
		h.Run = func(ctx context.Context, id engine.Identity, req engine.Request, sink engine.Sink) error {
			if id.As == "alice" {
				select {
				case <-proceed:
				case <-ctx.Done():
				}
			}
			return run(ctx, id, req, sink)
		}
	})
	s.run(root, createLog+"; CREATE FLOW shop.f ON SCHEDULE '0 * * * *' FOR EACH USER DO ("+logs("''")+")")
	const counts = "SELECT who, COUNT(*) FROM shop.log GROUP BY who ORDER BY who"
	for hour := 1; hour <= 3; hour++ {
		s.pass(time.Hour)
		s.eventually(root, counts, fmt.Sprint("bob|", hour))
		s.eventually(root, "SELECT COUNT(*) FROM system.flow_runs WHERE status = 'completed'", fmt.Sprint(2*hour-1))
		s.runWhere("owner_id IS NULL AND status = 'waiting'")
	}
	close(proceed)
	s.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY 1", "completed|7")
	s.expect(root, counts, "alice|1 bob|3")
}
