package simulated_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

// wantReport checks that a response has each text, except for those after a "!".
func wantReport(t *testing.T, n outage.Node, path string, texts ...string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.Root.URL+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header = n.Root.Header()
	resp, err := n.Root.HTTP.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	for _, text := range texts {
		if part, absent := strings.CutPrefix(text, "!"); err != nil || strings.Contains(string(body), part) == absent {
			t.Errorf("%s: want %s in %s (%v)", req.URL, text, body, err)
		}
	}
}

func TestReports_partialFaults(t *testing.T) {
	const health, doctor = "/v1/api/cluster/health", "/v1/api/doctor"
	simulate(t, func(t *testing.T) {
		c := startThreeNodes(t, 1, 2)
		one, three := c.Nodes[1], c.Nodes[3]
		defer c.Network.Cut(nil)
		cut := func(links outage.Links) {
			c.Network.Cut(links)
			<-time.After(12 * time.Second)
		}
		cut(outage.Links{{From: 1, To: 3, Port: three.API}, {From: 2, To: 3, Port: three.API}})
		for _, n := range c.Nodes {
			wantReport(t, n, health, "degraded", `"broken_links":[{"from":1,"to":3},{"from":2,"to":3}]`)
			wantReport(t, n, doctor, "Node 3 is running, but node 1 and node 2", ":7002", "!replace it", "!no quorum")
		}
		cut(outage.Links{{From: 1, To: 3, Port: three.Raft}, {From: 2, To: 3, Port: three.Raft}})
		wantReport(t, three, "/readyz", `"cut_off":true`, `{"shard":1,"node":3}`)
		wantReport(t, one, health, `{"shard":1,"node":3}`, "!broken_links", "!cut_off")
		wantReport(t, one, doctor, "Node 3 is running, but has lost contact", "!replace it")
		cut(outage.Between(1, 3))
		wantReport(t, one, doctor, "Node 3 is running, but node 1 can", "!replace it", "!without a leader",
			fmt.Sprint(":", three.API), fmt.Sprint(":", three.Raft))
		cut(outage.Between(3, 1, 2))
		wantReport(t, one, doctor, "replace it", "!Node 3 is running")
		cut(nil)
		wantReport(t, three, health, "healthy", "!stalled", "!broken_links")
	})
}

func TestReports_allGroupsWithoutTheUsersShard(t *testing.T) {
	defer func(size int) { *nodes = size }(*nodes)
	*nodes = 6
	simulate(t, func(t *testing.T) {
		c, _ := startCluster(t)
		timeSQL(t, c.Nodes[1].Root, chatSchema)
		shard := int(keyspace.ShardOf("ana", 3))
		got, err := c.Nodes[1].Root.SQL(t.Context(), "SELECT replicas FROM system.shards WHERE shard = ?", shard)
		if err != nil {
			t.Fatal(err)
		}
		leader, follower, outsider, rest := leaderOf(t, c, shard), 0, 0, []int{}
		for id := 1; id <= *nodes; id++ {
			switch holds := strings.Contains(fmt.Sprint(got.Rows), fmt.Sprint(id)); {
			case id == leader:
			case holds && follower == 0:
				follower = id
			case !holds:
				outsider = id
				fallthrough
			default:
				rest = append(rest, id)
			}
		}
		c.Nodes[outsider].Root.As = "ana"
		socket, err := c.Nodes[outsider].Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		for id, table := range map[string]string{"all": "groups.messages", "own": "profiles"} {
			sub := map[string]any{"id": id, "sql": "SELECT * FROM chat." + table}
			if err := socket.Send(map[string]any{"type": "subscribe", "subscription": sub}); err != nil {
				t.Fatal(err)
			}
		}
		<-time.After(time.Second)
		c.Network.Cut(append(outage.Between(leader, rest...), outage.Between(follower, append(rest, leader)...)...))
		defer c.Network.Cut(nil)
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), outage.AfterFault)
		defer cancel()
		var failures []string
		for m, err := socket.Read(ctx); err == nil; m, err = socket.Read(ctx) {
			if strings.Contains(string(m.Raw), `"retryable":true`) {
				t.Logf("after %v: %s", time.Since(began), m.Raw)
				failures = append(failures, m.SubscriptionID)
			}
		}
		if fmt.Sprint(failures) != "[all]" {
			t.Errorf("these live queries got an error: %v; want only the one over all groups", failures)
		}
	})
}

// TestReports_healedPort ends an outage at each point between two greetings.
func TestReports_healedPort(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startThreeNodes(t, 1, 2)
		port := c.Nodes[3].API
		cut := outage.Links{{From: 1, To: 3, Port: port}, {From: 2, To: 3, Port: port}}
		for lasts := 12 * time.Second; lasts < 16*time.Second; lasts += 250 * time.Millisecond {
			if err := c.Run(t.Context(), []outage.Step{{Cut: cut, Lasts: lasts}}); err != nil {
				t.Errorf("after an outage of %v: %v", lasts, err)
			}
		}
	})
}
