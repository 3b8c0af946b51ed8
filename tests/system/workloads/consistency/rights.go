package consistency

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	rightsUser   = "rights"
	rightsPeriod = 250 * time.Millisecond // between rounds of changes
	// probePeriod is short enough for each node to hold read leases.
	probePeriod = 120 * time.Millisecond
	// probeTimeout is short, so that a paused node wakes up to requests that were sent after the
	// others had gone on without it.
	probeTimeout = 700 * time.Millisecond
	keptRounds   = 30 // for which a revoked procedure is not dropped
)

// rights is the load of what every node reads from its own copy. Round k writes k to a SHARED table
// and a user's table, replaces a procedure by one that returns k, and revokes or drops procedure k.
// Once a step is acknowledged, no node may act as if it had not happened.
type rights struct {
	run *run
	c   *harness.Client
	// The last round in which each step was acknowledged.
	shared, own, replaced, revoked atomic.Int64
}

func newRights(r *run) *rights { return &rights{run: r, c: r.Client("rights", "")} }

func (g *rights) setUp(ctx context.Context) error {
	return g.change(ctx,
		"CREATE SHARED TABLE IF NOT EXISTS consistency.shared_round (id INT PRIMARY KEY, n BIGINT) "+
			"WITH (ACCESS = 'public')",
		"CREATE USER TABLE IF NOT EXISTS consistency.own_round (id INT PRIMARY KEY, n BIGINT)",
		"REPLACE INTO consistency.shared_round VALUES (1, 0)", writeOwnRound(0), replaceRound(0),
		"GRANT EXECUTE ON PROCEDURE consistency.current_round TO user", createDoor(1), grantDoor(1))
}

func writeOwnRound(k int64) string {
	return fmt.Sprintf("REPLACE INTO consistency.%s.own_round VALUES (1, %d)", rightsUser, k)
}

func replaceRound(k int64) string {
	return fmt.Sprintf("CREATE OR REPLACE PROCEDURE consistency.current_round() DO (SELECT %d)", k)
}

func createDoor(k int64) string {
	return fmt.Sprintf("CREATE OR REPLACE PROCEDURE consistency.door%d() DO (SELECT 1)", k)
}

func grantDoor(k int64) string {
	return fmt.Sprintf("GRANT EXECUTE ON PROCEDURE consistency.door%d TO user", k)
}

func dropDoor(k int64) string {
	return fmt.Sprintf("DROP PROCEDURE IF EXISTS consistency.door%d", k)
}

func (g *rights) change(ctx context.Context, statements ...string) error {
	for _, sql := range statements {
		if _, err := g.c.Rows(ctx, sql); err != nil {
			return err
		}
	}
	return nil
}

func (g *rights) work(ctx context.Context) {
	probing, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	wg.Go(func() { g.probeAll(probing) })
	for k := int64(1); ctx.Err() == nil && (k <= burst || !g.run.Over(ctx)); k++ {
		if err := g.round(ctx, k); err != nil {
			g.run.unexpected("rights", err)
			return
		}
		_ = retry.Sleep(ctx, rightsPeriod)
	}
}

func (g *rights) round(ctx context.Context, k int64) error {
	revoke := fmt.Sprintf("REVOKE EXECUTE ON PROCEDURE consistency.door%d FROM user", k)
	if k%3 == 0 {
		revoke = dropDoor(k)
	}
	for _, step := range []struct {
		sql  string
		done *atomic.Int64
	}{
		{fmt.Sprintf("REPLACE INTO consistency.shared_round VALUES (1, %d)", k), &g.shared},
		{writeOwnRound(k), &g.own}, {replaceRound(k), &g.replaced}, {revoke, &g.revoked},
	} {
		if err := g.change(ctx, step.sql); err != nil {
			return err
		}
		step.done.Store(k)
	}
	if k > keptRounds {
		if err := g.change(ctx, dropDoor(k-keptRounds)); err != nil {
			return err
		}
	}
	return g.change(ctx, createDoor(k+1), grantDoor(k+1))
}

// probeAll sends each node a stream of requests, without waiting for the earlier ones.
func (g *rights) probeAll(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	c := g.run.Client("probe", rightsUser)
	c.Timeout = probeTimeout
	refused := make(map[int]*atomic.Int64) // by node: the last procedure that it has refused
	for retry.Sleep(ctx, probePeriod) == nil {
		for _, n := range g.run.Members() {
			if refused[n.ID] == nil {
				refused[n.ID] = new(atomic.Int64)
			}
			door := refused[n.ID]
			wg.Go(func() { g.probe(ctx, c, n, "SELECT n FROM consistency.shared_round", &g.shared) })
			wg.Go(func() { g.probe(ctx, c, n, "SELECT n FROM consistency.own_round", &g.own) })
			wg.Go(func() { g.probe(ctx, c, n, "CALL consistency.current_round()", &g.replaced) })
			wg.Go(func() { g.probeDoor(ctx, c, n, door) })
		}
	}
}

// probe checks that a statement returns at least the last acknowledged round.
func (g *rights) probe(
	ctx context.Context, c *harness.Client, n *harness.Node, sql string, acked *atomic.Int64,
) {
	least := acked.Load()
	a, err := c.Once(ctx, n, blackbox.Request{SQL: sql})
	if g.run.unexpected("rights: "+sql, err); err != nil {
		return
	}
	g.run.count("current reads")
	if got, err := one(a.Results[0].Strings()); err != nil || int64(got) < least {
		g.run.violation("rights", "node %d returned round %d for %s after round %d was acknowledged (%v)",
			n.ID, got, sql, least, err)
	}
}

// probeDoor calls the oldest revoked procedure that a node has not refused yet. If the node is
// behind, that is the one which it still has a grant for.
func (g *rights) probeDoor(
	ctx context.Context, c *harness.Client, n *harness.Node, refused *atomic.Int64,
) {
	k, revoked := refused.Load()+1, g.revoked.Load()
	if k > revoked {
		return
	}
	_, err := c.Once(ctx, n, blackbox.Request{SQL: fmt.Sprintf("CALL consistency.door%d()", k)})
	switch {
	case err == nil:
		g.run.violation("rights", "node %d ran procedure %d after it was revoked or dropped", n.ID, k)
	case harness.HasCode(err, "PERMISSION_DENIED", "NOT_FOUND"):
		g.run.count("refused calls")
		refused.Store(revoked)
	default:
		g.run.unexpected("rights: a revoked procedure", err)
	}
}

func (*rights) check(context.Context) error { return nil }
