// Package cluster tests clusters of real servers. It wraps a blackbox.Cluster for a test, and gives
// each node a config file of five lines, as an operator would.
//
// Its functions fail the test themselves and clean up through it.
package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// Secret is the secret of the clusters that New makes.
const Secret = blackbox.ClusterSecret

// shortTick speeds up the timers of the test build. The released build ignores it.
var shortTick = "FAILPOINT_TICK=" + timelimit.Tick.String()

// Node is a server of a cluster: a process, and what it is configured with.
type Node struct {
	*blackbox.Node
	Dir    string
	config string
}

// Cluster is some nodes. Its methods are for the test's goroutine.
type Cluster struct {
	Nodes []*Node // by number from 1, in order
	// Program names the binary that Begin starts. New sets it to the test build, whose timers run
	// five times as fast. "kalamdb-server" is the released build, with the default timers.
	Program string

	t       testing.TB
	members blackbox.Cluster
	root    string // Authorization of root
}

// New writes the config of n nodes and starts none. more are further lines of each
// config.
func New(t testing.TB, n int, more ...string) *Cluster {
	t.Helper()
	members, err := blackbox.NewCluster(n, "localhost")
	if err != nil {
		t.Fatal(err)
	}
	c := &Cluster{Program: "kalamdb-server-failpoint", t: t, members: members}
	dir := t.TempDir()
	var list []string
	for _, m := range members {
		list = append(list, strconv.Quote(m.Address()))
		c.Nodes = append(c.Nodes, &Node{Node: m, Dir: filepath.Join(dir, fmt.Sprint("node", m.ID))})
	}
	for _, node := range c.Nodes {
		node.Configure(t, append([]string{
			fmt.Sprintf("server.port = %d", node.Port),
			"storage.data_dir = \"data\"",
			fmt.Sprintf("cluster.node = %d", node.ID),
			"cluster.nodes = [" + strings.Join(list, ", ") + "]",
			fmt.Sprintf("cluster.secret = %q", Secret),
		}, more...)...)
	}
	t.Cleanup(c.stop)
	return c
}

// Start calls New, starts all nodes at once and waits until the cluster has settled.
func Start(t testing.TB, n int, more ...string) *Cluster {
	t.Helper()
	c := New(t, n, more...)
	c.Begin()
	c.Settle()
	return c
}

// Configure replaces the config of the node's next start by these lines.
func (n *Node) Configure(t testing.TB, lines ...string) {
	t.Helper()
	if err := os.MkdirAll(n.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	n.config = filepath.Join(n.Dir, "kalamdb.toml")
	text := strings.Join(lines, "\n") + "\n"
	if err := os.WriteFile(n.config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Config returns the lines of the node's config.
func (n *Node) Config(t testing.TB) []string {
	t.Helper()
	raw, err := os.ReadFile(n.config)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(raw)), "\n")
}

// DataDir is the node's data directory.
func (n *Node) DataDir() string { return filepath.Join(n.Dir, "data") }

// Launch starts the node and waits until it serves statements. It may be called from
// several goroutines for several nodes.
func (n *Node) Launch(t testing.TB, binary string) (err error) {
	if n.Process != nil {
		return n.Process.Restart(t.Context())
	}
	n.Process, err = blackbox.Start(t.Context(), n.options(binary))
	return err
}

func (n *Node) options(binary string) blackbox.Options {
	return blackbox.Options{
		Binary: binary, DataDir: n.DataDir(), Config: n.config, Port: n.Port, Env: []string{shortTick},
	}
}

// Begin starts Program on all nodes that are not running, and waits until all serve statements.
func (c *Cluster) Begin() {
	c.t.Helper()
	for _, n := range c.Nodes {
		if n.Process != nil && !n.Alive() {
			n.Process = nil
		}
	}
	binary := testkit.Binary(c.t, c.Program)
	options := func(id int) blackbox.Options { return c.Node(id).options(binary) }
	if err := c.members.Start(c.t.Context(), options); err != nil {
		c.t.Fatal(err)
	}
}

// Settle waits until each shard has its replicas and its wanted leader. All nodes must be running.
func (c *Cluster) Settle() {
	c.t.Helper()
	if err := c.members.Settle(c.t.Context(), timelimit.Workload, c.Root); err != nil {
		c.t.Fatal(err)
	}
}

// Node returns the node of a number.
func (c *Cluster) Node(id int) *Node { return c.Nodes[id-1] }

// Restart starts a node again that was killed or stopped.
func (c *Cluster) Restart(id int) {
	c.t.Helper()
	if err := c.Node(id).Restart(c.t.Context()); err != nil {
		c.t.Fatalf("start node %d again: %v", id, err)
	}
}

// Root returns a client of root at a node, by the password that the cluster made.
func (c *Cluster) Root(id int) *blackbox.Client {
	c.t.Helper()
	if c.root == "" {
		c.root = blackbox.Basic(blackbox.RootUser, c.password())
	}
	return &blackbox.Client{URL: c.Node(id).URL, Authorization: c.root}
}

// User returns a client that acts for a user at a node.
func (c *Cluster) User(id int, user string) *blackbox.Client {
	c.t.Helper()
	return c.Root(id).WithUser(user)
}

// password is that of root, which stands at one of the nodes.
func (c *Cluster) password() string {
	c.t.Helper()
	var found []string
	for _, n := range c.Nodes {
		raw, err := os.ReadFile(filepath.Join(n.DataDir(), "root_password"))
		if err == nil {
			found = append(found, strings.TrimSpace(string(raw)))
		}
	}
	if len(found) != 1 {
		c.t.Fatalf("%d nodes have a password of root that was generated, want one", len(found))
	}
	return found[0]
}

// stop ends all nodes and tells their last lines when the test has failed.
func (c *Cluster) stop() {
	if err := c.members.Stop(); err != nil {
		c.t.Error(err)
	}
	for _, n := range c.Nodes {
		if c.t.Failed() && n.Process != nil {
			c.t.Logf("the last lines of node %d:\n%s", n.ID, n.Told(30))
		}
	}
}

// Told returns the last lines of what the node printed, but for what the library of the
// log says.
func (n *Node) Told(lines int) string {
	const all = 1 << 20
	kept := slices.DeleteFunc(strings.Split(n.Tail(all), "\n"), func(line string) bool {
		return strings.Contains(line, "Raft library message")
	})
	return strings.Join(kept[max(0, len(kept)-lines):], "\n")
}
