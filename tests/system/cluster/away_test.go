package cluster_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_LiveElsewhere has a client follow rows at the one of four nodes that does
// not have them, while each node that serves it is killed, stopped or paused under writes. Its
// connection stays, and it is told of every row once, in order.
func TestCluster_LiveElsewhere(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, 4, "storage.shards = 1", "cluster.replicas = 3")
	const placed = "SELECT COUNT(*) FROM system.shards WHERE held"
	var held []string
	for _, n := range c.Nodes {
		held = append(held, testkit.Must(t, c.Root(n.ID), placed).Strings()[0][0])
	}
	if !slices.Equal(slices.Sorted(slices.Values(held)), []string{"2", "3", "3", "3"}) {
		t.Fatalf("the nodes hold %v shards, want the user shard on three of them", held)
	}
	outsider := 1 + slices.Index(held, "2")
	testkit.Must(t, c.Root(1), "CREATE NAMESPACE away; CREATE USER TABLE away.t (id BIGINT PRIMARY KEY)")
	alice := c.User(outsider, "alice")
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Workload)
	defer cancel()
	t.Run("subscribers that share changes end separately", func(t *testing.T) { sharedRoom(ctx, t, c, outsider) })
	written := 0
	write := func() {
		t.Helper()
		sql := fmt.Sprintf("INSERT INTO away.t VALUES (%d)", written)
		cluster.Write(ctx, t, []*blackbox.Client{alice}, fmt.Sprintf("away-%d", written), sql)
		written++
	}
	total := make(chan int, 1)
	want := -1
	f := &cluster.Follower{Clients: []*blackbox.Client{alice}, SQL: "SELECT id FROM away.t",
		Until: func(f *cluster.Follower) bool {
			select {
			case want = <-total:
			default:
			}
			return want >= 0 && len(f.Keys) >= want
		}}
	followed := make(chan error, 1)
	go func() { followed <- f.Run(ctx) }()
	var served []int
	for _, end := range []func(*cluster.Node){
		func(n *cluster.Node) { n.Kill() },
		func(n *cluster.Node) {
			if err := n.Stop(); err != nil {
				t.Error(err)
			}
		},
		func(n *cluster.Node) {
			if err := n.Pause(); err != nil {
				t.Fatal(err)
			}
			write()
			serving(t, alice) // another node, since listings omit a silent one
			n.Kill()
		},
	} {
		node := serving(t, alice)
		served = append(served, node)
		for range 20 {
			write()
		}
		end(c.Node(node))
		for range 20 {
			write()
		}
		c.Restart(node)
	}
	total <- written + 1
	write()
	if err := <-followed; err != nil {
		t.Fatal(err)
	}
	if f.Resumed > 0 || slices.Contains(served, outsider) {
		t.Errorf("the client connected again %d times, served by nodes %v at node %d",
			f.Resumed, served, outsider)
	}
	for i, key := range f.Keys {
		if key != fmt.Sprint(i) {
			t.Fatalf("event %d tells of row %s", i, key)
		}
	}
}

// sharedRoom has three members subscribe to one room at a node that lacks it.
func sharedRoom(ctx context.Context, t *testing.T, c *cluster.Cluster, node int) {
	root, sockets := c.Root(node), make(map[string]*blackbox.Socket)
	testkit.Must(t, root, "CREATE GROUP 'room'")
	// next returns the next row's id, or why the live query ended.
	next := func(user string) string {
		for {
			switch m, err := sockets[user].Read(ctx); {
			case err != nil:
				t.Fatal(user, err)
			case len(m.Rows) > 0:
				return fmt.Sprint(m.Rows[0]["id"])
			case m.Type == "unsubscribed", m.Type == "error":
				return m.Reason + m.Code
			}
		}
	}
	expect := func(sql string, want map[string]string) {
		t.Helper()
		testkit.Must(t, root, sql)
		for user, text := range want {
			if got := next(user); got != text {
				t.Fatalf("after %s, %s got %q, want %q", sql, user, got, text)
			}
		}
	}
	testkit.Must(t, root, `INSERT INTO away."room".t VALUES (1)`)
	for _, user := range []string{"bo", "cy", "di"} {
		client := c.User(node, user)
		expect("ALTER GROUP 'room' ADD MEMBER '"+user+"'", nil)
		socket, err := blackbox.Dial(ctx, client.URL, client.Header())
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		sockets[user] = socket
		err = socket.Send(map[string]any{"type": "subscribe", "subscription": map[string]any{
			"id": user, "sql": `SELECT id FROM away."room".t`,
		}})
		if got := next(user); err != nil || got != "1" {
			t.Fatalf("the snapshot of %s is %q: %v", user, got, err)
		}
	}
	expect(`INSERT INTO away."room".t VALUES (2)`, map[string]string{"bo": "2", "cy": "2", "di": "2"})
	expect("ALTER GROUP 'room' DROP MEMBER 'bo'", nil)
	expect(`INSERT INTO away."room".t VALUES (3)`, map[string]string{"bo": "GROUP_NOT_FOUND", "cy": "3", "di": "3"})
	live := testkit.Must(t, c.User(node, "cy"), "SELECT id FROM system.live_queries").Strings()
	expect("KILL LIVE QUERY '"+live[0][0]+"'", map[string]string{"cy": "killed"})
	expect(`INSERT INTO away."room".t VALUES (4)`, map[string]string{"di": "4"})
}

// serving waits until one live query is listed, and returns the node in its id.
func serving(t *testing.T, c *blackbox.Client) (node int) {
	t.Helper()
	testkit.Eventually(t, "the live query is served", func() bool {
		list := testkit.Must(t, c, "SELECT id FROM system.live_queries WHERE state = 'live'").Strings()
		if len(list) != 1 {
			return false
		}
		n, err := fmt.Sscanf(list[0][0], "live-%d-", &node)
		return n == 1 && err == nil
	})
	return node
}
