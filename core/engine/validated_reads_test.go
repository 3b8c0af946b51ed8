package engine_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// testClusterValidatedReads closes a bet in a SHARED table while users on all nodes add stakes to
// their own rows. No stake may arrive after the close was acknowledged.
func testClusterValidatedReads(t *testing.T, ns *nodes) {
	for _, sql := range []string{
		"CREATE NAMESPACE app",
		"CREATE SHARED TABLE app.bets (id INT PRIMARY KEY, closed BOOLEAN)",
		"CREATE TABLE app.stakes (id BIGINT AUTO_INCREMENT PRIMARY KEY, bet INT)",
		"CREATE POLICY open ON app.stakes CHECK (NOT (SELECT closed FROM bets WHERE id = NEW.bet))",
		`CREATE PROCEDURE app.stake(n INT) COMMIT ON RETURN DO (
			RAISE 'closed' WHEN (SELECT closed FROM bets WHERE id = n); INSERT INTO stakes (bet) VALUES (n))`,
		"GRANT EXECUTE ON PROCEDURE app.stake TO user",
	} {
		ns.must(1, root, sql)
	}
	for bet := range 6 {
		ns.must(1, root, fmt.Sprintf("INSERT INTO app.bets VALUES (%d, FALSE)", bet))
		var placed atomic.Int32
		var wg sync.WaitGroup
		for i := range 12 {
			user := engine.Identity{Caller: ident.UserID(fmt.Sprint("u", i)), Role: ident.RoleUser}
			sql := fmt.Sprintf([]string{"INSERT INTO app.stakes (bet) VALUES (%d)", "CALL app.stake(%d)"}[i%2], bet)
			wg.Go(func() {
				for {
					if _, err := ns.ask(ident.NodeID(1+i%3), user, sql); err != nil {
						if !fault.Is(err, fault.PermissionDenied) && !fault.Is(err, fault.Raised) {
							t.Errorf("%s: %v", sql, err)
						}
						return
					}
					placed.Add(1)
				}
			})
		}
		testkit.Eventually(t, "stakes are placed", func() bool { return placed.Load() >= 12 })
		ns.must(2, root, fmt.Sprintf("UPDATE app.bets SET closed = TRUE WHERE id = %d", bet))
		counted := ns.must(2, root, fmt.Sprintf("SELECT COUNT(*) FROM app.*.stakes WHERE bet = %d", bet))
		if wg.Wait(); counted != fmt.Sprintf("[%d ]", placed.Load()) {
			t.Errorf("bet %d had %s stakes when it was closed, and %d in the end", bet, counted, placed.Load())
		}
	}
}
