package blackbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// ClusterSecret is the secret in Cluster.Settings.
const ClusterSecret = "a-secret-of-the-nodes-of-a-test"

// Node is a member of a test cluster. It keeps its ports across restarts.
type Node struct {
	*Process        `json:"-"` // nil until it is started
	ID              int        // from 1
	Host            string     // at which other nodes reach it
	Port, Raft, API int        // the ports for clients, Raft and calls between nodes
}

// NewNode reserves a node's ports.
func NewNode(id int, host string) (n *Node, err error) {
	n = &Node{ID: id, Host: host}
	for _, port := range []*int{&n.Port, &n.Raft, &n.API} {
		if *port, err = FreePort(); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// Address returns the node's entry for cluster.nodes and CLUSTER JOIN.
func (n *Node) Address() string { return fmt.Sprintf("%d=%s:%d/%d", n.ID, n.Host, n.Raft, n.API) }

// Cluster is a list of nodes that start, settle and stop together. It is for one goroutine.
type Cluster []*Node

// NewCluster returns nodes on one host, and starts none.
func NewCluster(size int, host string) (c Cluster, err error) {
	c = make(Cluster, size)
	for i := range c {
		if c[i], err = NewNode(i+1, host); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Settings returns the environment variables that make a server the node with the given id.
func (c Cluster) Settings(id int) []string {
	var addresses []string
	for _, n := range c {
		addresses = append(addresses, n.Address())
	}
	return []string{
		fmt.Sprint("KALAMDB_CLUSTER_NODE=", id), "KALAMDB_CLUSTER_SECRET=" + ClusterSecret,
		"KALAMDB_CLUSTER_NODES=" + strings.Join(addresses, ","),
	}
}

// Start launches the nodes that have no Process, and waits until all nodes serve statements. The
// caller must stop them, also after an error.
func (c Cluster) Start(ctx context.Context, options func(id int) Options) (err error) {
	for _, n := range c {
		if n.Process == nil {
			if n.Process, err = Launch(options(n.ID)); err != nil {
				return fmt.Errorf("start node %d: %w", n.ID, err)
			}
		}
	}
	for _, n := range c {
		if err := n.AwaitStart(ctx); err != nil {
			return fmt.Errorf("start node %d: %w", n.ID, err)
		}
	}
	return nil
}

// Stop shuts all running nodes down at once, including paused ones.
func (c Cluster) Stop() error {
	errs := make([]error, len(c))
	var wg sync.WaitGroup
	for i, n := range c {
		if n.Process == nil {
			continue
		}
		_ = n.Resume() // an error means that it has ended
		wg.Go(func() {
			if err := n.Stop(); err != nil {
				errs[i] = fmt.Errorf("stop node %d: %w", n.ID, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Settle waits until CheckSettled succeeds on every node. root returns a dba's client of a node.
//
// A new cluster starts with whichever nodes win the first elections, and a restarted node takes
// its shards back. A change of leader can abort a schema change or repeat a job's work, so tests
// that are not about such changes call Settle first.
func (c Cluster) Settle(ctx context.Context, limit time.Duration, root func(id int) *Client) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	check := func() error {
		for _, n := range c {
			if err := root(n.ID).CheckSettled(ctx, n.ID); err != nil {
				return fmt.Errorf("node %d has not settled: %w", n.ID, err)
			}
		}
		return nil
	}
	for {
		if err := check(); err == nil || retry.Sleep(ctx, 50*time.Millisecond) != nil {
			return err
		}
	}
}

// CheckSettled returns the reason why a cluster has not settled from one node's point of view, or
// nil if all nodes respond and every shard has its replicas and its wanted leader. c must be a
// dba's client of that node.
func (c *Client) CheckSettled(ctx context.Context, node int) error {
	shards, err := c.SQL(ctx,
		"SELECT shard, state, replicas, held, leader, wanted_leader FROM system.shards")
	if err != nil {
		return err
	}
	if len(shards.Rows) == 0 {
		return errors.New("the shards have not been assigned to nodes")
	}
	for _, row := range shards.Strings() {
		shard, state, replicas, held := row[0], row[1], row[2], row[3] == "true"
		leader, wantedLeader := row[4], row[5]
		isMember := slices.Contains(strings.Split(replicas, ", "), strconv.Itoa(node))
		switch {
		case state != "ready" || held != isMember:
			return fmt.Errorf("shard %s is %s on nodes %s, held here: %t", shard, state, replicas, held)
		case held && leader != wantedLeader: // a node knows the leaders of its own shards only
			return fmt.Errorf("the leader of shard %s is %s, want %s", shard, leader, wantedLeader)
		}
	}
	away, err := c.SQL(ctx, "SELECT node FROM system.nodes WHERE NOT answers AND state <> 'gone'")
	if err == nil && len(away.Rows) > 0 {
		err = fmt.Errorf("nodes %v are not responding", away.Strings())
	}
	return err
}
