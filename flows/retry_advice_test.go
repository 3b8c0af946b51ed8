package flows_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/flows"
)

// TestRetry_missingValue follows the advice for a column that was added to a finished step.
func TestRetry_missingValue(t *testing.T) {
	t.Parallel()
	s := openShop(t, flows.Options{})
	retryWith := func(steps string) {
		s.run(root, "CREATE OR REPLACE FLOW shop.f ON INSERT OF shop.orders DO ("+steps+") WITH (retries = 0)")
		s.run(root, "RETRY FLOW shop.f CURRENT VERSION")
	}
	retryWith("STEP r SELECT 1 AS a; STEP w SELECT STEP.r.b")
	s.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	s.runWhere("status = 'failed' AND error LIKE '%give that step a new name%'")
	s.run(root, "ALTER TABLE shop.orders ADD COLUMN z INT DEFAULT 7")
	retryWith("STEP r2 SELECT 1 AS a, 2 AS b; STEP w SELECT STEP.r2.b, NEW.z")
	s.runWhere("status = 'failed' AND error LIKE '%added after the change%'")
	retryWith("STEP r2 SELECT 1 AS a, 2 AS b; STEP z SELECT z FROM shop.orders; STEP w SELECT STEP.r2.b, STEP.z.z")
	s.runWhere("status = 'completed'")
}
