package crash_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

var (
	flowRuns  = flag.Int("flow-runs", 1500, "runs of the flow of TestFlows")
	flowKills = flag.Int("flow-kills", 3, "how often TestFlows ends the server")
)

// TestFlows ends the server without warning while it runs a flow of five steps, whose definition
// changes half-way. Each order leads to one row of each step, and no run is lost or stuck.
func TestFlows(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testkit.Seed(t), 2))
	s := testkit.Start(t)
	root := s.Root()
	testkit.Must(t, root, "CREATE NAMESPACE shop")
	testkit.Must(t, root, "CREATE TABLE shop.orders (id INT PRIMARY KEY)")
	testkit.Must(t, root,
		"CREATE TABLE shop.done (n BIGINT AUTO_INCREMENT PRIMARY KEY, id INT, step INT, version INT)")
	define := func(version int) {
		var steps []string
		for i := range 5 {
			steps = append(steps, fmt.Sprintf(
				"INSERT INTO shop.done (id, step, version) VALUES (NEW.id, %d, %d)", i, version))
		}
		testkit.Must(t, root, "CREATE OR REPLACE FLOW shop.five ON INSERT OF shop.orders DO ("+
			strings.Join(steps, "; ")+") WITH (retries = 1000, backoff = '10ms')")
	}
	define(1)
	next := 0
	for kill := range *flowKills {
		if kill == *flowKills/2 {
			define(2)
		}
		ready := time.Now()
		end := ready.Add(time.Second + time.Duration(r.Int64N(int64(4*time.Second))))
		for upTo := *flowRuns * (kill + 1) / *flowKills; next < upTo; {
			var rows []string
			for ; len(rows) < 50 && next < upTo; next++ {
				rows = append(rows, fmt.Sprintf("(%d)", next))
			}
			testkit.Must(t, root, fmt.Sprintf("INSERT INTO shop.u%d.orders VALUES %s", next/50%40,
				strings.Join(rows, ", ")))
		}
		if err := retry.Sleep(t.Context(), time.Until(end)); err != nil { // the moment of the crash is random
			t.Fatal(err)
		}
		testkit.Must(t, root, "SELECT 1")
		s.CrashAndRestart(t)
		root = s.Root()
	}
	count := func(u int, of string) string {
		return testkit.Must(t, root, fmt.Sprintf("SELECT COUNT(*) FROM shop.u%d.%s", u, of)).Strings()[0][0]
	}
	for u := range 40 {
		orders := count(u, "orders")
		testkit.Within(t, timelimit.Workload, "a run for each order to end", func() bool {
			return count(u, "done WHERE step = 4") == orders
		})
		bad := testkit.Must(t, root, fmt.Sprintf("SELECT id, COUNT(*), COUNT(DISTINCT step), "+
			"COUNT(DISTINCT version) FROM shop.u%d.done GROUP BY id HAVING COUNT(*) <> 5 OR "+
			"COUNT(DISTINCT step) <> 5 OR COUNT(DISTINCT version) <> 1", u)).Strings()
		if len(bad) > 0 {
			t.Errorf("owner %d has runs that are not whole: %q", u, bad)
		}
	}
	if dead := testkit.Must(t, root, "SELECT * FROM system.flow_dead_letters").Strings(); len(dead) > 0 {
		t.Errorf("given up: %q", dead)
	}
}
