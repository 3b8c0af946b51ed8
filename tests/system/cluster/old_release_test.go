package cluster_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// oldCluster is a cluster of three nodes that release 0.4 has founded and filled.
type oldCluster struct {
	*cluster.Cluster
	t                    *testing.T
	old, former, current string // binaries
	rows                 int    // of each user
}

const oldUsers = 6

// oldRelease returns the server of the release before the former one.
func oldRelease(t *testing.T) string {
	t.Helper()
	binary := os.Getenv("KALAM_OLD_RELEASE_SERVER")
	if binary == "" {
		t.Skip("run make upgrade-old")
	}
	return binary
}

func startOldCluster(t *testing.T) *oldCluster {
	t.Parallel()
	c := &oldCluster{t: t, old: oldRelease(t)}
	c.former, c.current = releases(t)
	c.Cluster = cluster.New(t, 3, "storage.shards = 3")
	switchTo(t, c.old, c.Nodes...)
	c.Settle()
	testkit.Must(t, c.Root(1), "CREATE NAMESPACE app")
	testkit.Must(t, c.Root(1), "CREATE USER TABLE app.t (id INT PRIMARY KEY, n INT UNIQUE, body TEXT, FULLTEXT (body))")
	c.writeAndCheck()
	testkit.Must(t, c.Root(1), "FLUSH TABLE app.t")
	for _, job := range testkit.Must(t, c.Root(1), "SELECT job_id FROM system.jobs").Strings() {
		testkit.Must(t, c.Root(1), "WAIT FOR JOB '"+job[0]+"'")
	}
	c.writeAndCheck()
	return c
}

// writeAndCheck gives each user another row with appended text, and finds all rows through each node.
func (c *oldCluster) writeAndCheck() {
	c.t.Helper()
	c.Settle()
	c.rows++
	for i := range oldUsers {
		user := fmt.Sprint("user", i)
		writer := c.User(1+i%3, user)
		testkit.Must(c.t, writer, fmt.Sprintf("INSERT INTO app.t VALUES (%d, %[1]d, REPEAT('word ', 400))", c.rows))
		testkit.Must(c.t, writer, fmt.Sprintf("UPDATE app.t SET body = CONCAT(body, 'tail') WHERE id = %d", c.rows))
		testkit.WantCode(c.t, writer, "INSERT INTO app.t VALUES (0, 1, '')", "DUPLICATE_KEY")
		for _, n := range c.Nodes {
			testkit.WantRows(c.t, c.User(n.ID, user), "SELECT COUNT(*), MIN(LENGTH(body)) FROM app.t WHERE MATCH (body) AGAINST ('tail')",
				[]string{fmt.Sprint(c.rows), "2004"})
		}
	}
}

// wantUpgraded checks that the way back to 0.4 has ended with a warning, and that features of 0.5 work.
func (c *oldCluster) wantUpgraded() {
	c.t.Helper()
	logs := ""
	for _, n := range c.Nodes {
		logs += n.Told(10_000)
	}
	if !strings.Contains(logs, "releases before 0.5 can no longer open") {
		c.t.Error("no node has warned")
	}
	c.Settle()
	testkit.Must(c.t, c.Root(2), "ALTER NAMESPACE app STRICT; ALTER TABLE app.t SET (FLUSH_POLICY = 'keep:2')")
	c.writeAndCheck()
}

func TestOldRelease_stoppedClusterOpensWhole(t *testing.T) {
	c := startOldCluster(t)
	for _, n := range c.Nodes { // so that the new release applies the end of the logs
		n.Kill()
		n.Process = nil
	}
	switchTo(t, c.current, c.Nodes...)
	c.wantUpgraded()
	for _, finding := range testkit.Must(t, c.Root(1), "CHECK TABLE app.t").Strings() {
		if !slices.Contains(finding, "ok") {
			t.Errorf("CHECK TABLE: %q", finding)
		}
	}
	stopNodes(t, c.Node(3))
	wantRefusal(t, c.Node(3).Launch(t, c.old), "upgrade it")
}

func TestOldRelease_refusalChangesNothing(t *testing.T) {
	c := startOldCluster(t)
	first := c.Node(1)
	stopNodes(t, first)
	wantRefusal(t, first.Launch(t, c.current), "runs only beside 0.5 or later")

	// A majority that is new enough does not shut out a silent node.
	stopNodes(t, c.Nodes...)
	switchTo(t, c.former, first, c.Node(2))
	stopNodes(t, first)
	config := first.Config(t)
	first.Configure(t, append(config, `cluster.start_timeout = "10s"`)...)
	wantRefusal(t, first.Launch(t, c.current), "may run a release before 0.5")
	first.Configure(t, config...)

	switchTo(t, c.old, c.Nodes...)
	c.writeAndCheck()
}

// The cluster passes through 0.5 without CLUSTER UPGRADE, gets one new node, and rolls that back.
func TestOldRelease_throughFormerRelease(t *testing.T) {
	c := startOldCluster(t)
	switchTo(t, c.former, c.Nodes...)
	c.writeAndCheck()
	switchTo(t, c.current, c.Node(3))
	c.wantUpgraded()
	switchTo(t, c.former, c.Node(3))
	c.writeAndCheck()
}
