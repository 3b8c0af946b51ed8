package simulated_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

const chatSchema = `CREATE NAMESPACE chat;
	CREATE USER TABLE chat.messages (text TEXT PRIMARY KEY) WITH (OWNERS = 'groups');
	CREATE TABLE chat.profiles (name TEXT PRIMARY KEY) WITH (OWNERS = 'users', READERS = 'users');
	CREATE TOPIC chat.news; ALTER TOPIC chat.news ADD SOURCE chat.messages ON INSERT;
	CREATE GROUP 'room'; ALTER GROUP 'room' ADD MEMBER 'ana'; ALTER GROUP 'room' ADD MEMBER 'ben'`

// timeSQL runs statements that must succeed, and returns their duration.
func timeSQL(t *testing.T, c *blackbox.Client, format string, args ...any) time.Duration {
	t.Helper()
	began, sql := time.Now(), fmt.Sprintf(format, args...)
	if _, err := c.SQL(t.Context(), sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return time.Since(began)
}

func leaderOf(t *testing.T, c *outage.Cluster, shard int) int {
	t.Helper()
	got, err := c.Nodes[1].Root.SQL(t.Context(), "SELECT leader FROM system.shards WHERE shard = ?", shard)
	if err != nil {
		t.Fatal(err)
	}
	leader, err := strconv.Atoi(fmt.Sprint(got.Rows[0][0]))
	if err != nil {
		t.Fatal(err)
	}
	return leader
}

// startNodes is startCluster with a size that doesn't depend on the flag -nodes.
func startNodes(t *testing.T, size int, settings ...string) (_ *outage.Cluster, settle func()) {
	defer func(flagged int) { *nodes = flagged }(*nodes)
	*nodes = size
	return startCluster(t, settings...)
}

// startThreeNodes starts a cluster in which one node leads the system shard, and one all others.
func startThreeNodes(t *testing.T, systemLeader, otherLeader int, settings ...string) *outage.Cluster {
	c, settle := startNodes(t, 3, settings...)
	for shard, leader := range []int{systemLeader, otherLeader, otherLeader, otherLeader, otherLeader} {
		timeSQL(t, c.Nodes[1].Root, "CLUSTER TRANSFER LEADER OF %d TO %d", shard, leader)
	}
	settle()
	return c
}

// checkSubscriptions cuts links, and expects each kind of subscription on a node to deliver a
// change in time, without an error.
func checkSubscriptions(t *testing.T, c *outage.Cluster, node, writer int, cut outage.Links) {
	root := c.Nodes[node].Root
	root.As = "ana"
	socket, err := c.Nodes[node].Dial(t.Context())
	if root.As = ""; err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	mark := fmt.Sprint("mark", time.Now().Unix())
	waiting := map[string]map[string]any{
		"rows":       {"sql": "SELECT text FROM chat.messages", "group": "room"},
		"profiles":   {"sql": "SELECT name FROM chat.@members.profiles", "group": "room"},
		"all groups": {"sql": "SELECT _owner, text FROM chat.groups.messages"},
		"groups":     {"sql": "SELECT id, name FROM system.groups"},
		"members":    {"sql": "SELECT user_id FROM system.group_members WHERE group_id = 'room'"},
		"topic":      {"sql": "CONSUME FROM chat.news GROUP '" + mark + "' FROM LATEST"},
	}
	for id, sub := range waiting {
		sub["id"] = id
		if err := socket.Send(map[string]any{"type": "subscribe", "subscription": sub}); err != nil {
			t.Fatal(err)
		}
	}
	<-time.After(time.Second)
	c.Network.Cut(cut)
	defer c.Network.Cut(nil)
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), outage.AfterFault)
	defer cancel()
	<-time.After(3 * time.Second) // a poll from before the cut would claim the topic's message
	for _, sql := range []string{"INSERT INTO chat.room.messages VALUES ('%s')",
		"INSERT INTO chat.ben.profiles VALUES ('%s')", "ALTER GROUP 'room' SET (name = '%s')"} {
		timeSQL(t, c.Nodes[writer].Root, sql, mark)
	}
	timeSQL(t, c.Nodes[writer].Root, "ALTER GROUP 'room' ADD MEMBER '%s'", mark)
	for len(waiting) > 0 {
		m, err := socket.Read(ctx)
		switch {
		case err != nil:
			t.Errorf("without %v, node %d has not delivered %v: %v", cut, node, waiting, err)
			return
		case m.Type == "error":
			t.Errorf("without %v, node %d sent %s", cut, node, m.Raw)
			delete(waiting, m.SubscriptionID)
		case strings.Contains(fmt.Sprint(m.Rows), mark):
			delete(waiting, m.SubscriptionID)
		}
	}
	t.Logf("without %v, node %d took %v", cut, node, time.Since(began))
}

func TestBrokenLink_subscriptionsContinue(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c, settle := startCluster(t)
		timeSQL(t, c.Nodes[1].Root, chatSchema)
		for shard := 1; shard <= 3; shard++ {
			leader := leaderOf(t, c, shard)
			if leader == leaderOf(t, c, 0) { // a node without this leader closes its sockets
				timeSQL(t, c.Nodes[1].Root, "CLUSTER TRANSFER LEADER OF 0 TO %d", leader%3+1)
				settle()
			}
			for node := 1; node <= *nodes; node++ {
				if third := leaderOf(t, c, 0); node != leader && node != third {
					checkSubscriptions(t, c, node, third, outage.Between(node, leader))
					<-time.After(outage.AfterHealing)
				}
			}
		}
	})
}

func TestBrokenLink_onlyRaftInOneDirection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startThreeNodes(t, 3, 2)
		timeSQL(t, c.Nodes[1].Root, chatSchema)
		checkSubscriptions(t, c, 1, 3, outage.Links{{From: 2, To: 1, Port: c.Nodes[1].Raft}})
		<-time.After(outage.AfterFault)

		// Some changes still arrive if only the responses are lost, so check where the query runs.
		socket, err := c.Nodes[1].Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		sub := map[string]any{"id": "rows", "sql": "SELECT * FROM chat.room.messages"}
		if err := socket.Send(map[string]any{"type": "subscribe", "subscription": sub}); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Second)
		c.Network.Cut(outage.Links{{From: 1, To: 2, Port: c.Nodes[2].Raft}})
		defer c.Network.Cut(nil)
		for began := time.Now(); time.Since(began) < outage.AfterFault; <-time.After(250 * time.Millisecond) {
			got, err := c.Nodes[3].Root.SQL(t.Context(), "SELECT * FROM system.live_queries")
			if err == nil && len(got.Rows) == 1 && !strings.Contains(fmt.Sprint(got.Rows), "live-1") {
				t.Logf("the live query moved after %v", time.Since(began))
				return
			}
		}
		t.Error("the live query has not moved")
	})
}

func TestBrokenLink_transactionWithoutTheSystemLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startThreeNodes(t, 3, 2)
		const sql = "BEGIN; REPLACE INTO outage.ana.probes VALUES (1, 1); COMMIT"
		timeSQL(t, c.Nodes[1].Root, sql)
		c.Network.Cut(outage.Between(1, 3))
		defer c.Network.Cut(nil)
		for _, limit := range []time.Duration{6 * time.Second, time.Second} {
			<-time.After(2 * time.Second)
			took := timeSQL(t, c.Nodes[1].Root, sql)
			if t.Logf("the transaction took %v", took); took > limit {
				t.Errorf("want at most %v", limit)
			}
		}
	})
}

// RUN FLOW writes to the system shard, like a sign-up whose auth.on_sign_in writes rows.
func TestBrokenLink_undecidedWriteOfSystemTables(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startThreeNodes(t, 3, 2)
		timeSQL(t, c.Nodes[1].Root, chatSchema+"; CREATE FLOW outage.f ON RUN DO (SELECT 1 AS n)")
		for range 120 { // with leases, the transaction begins after the cut and gets stuck in COMMIT
			<-time.After(50 * time.Millisecond)
			timeSQL(t, c.Nodes[1].Root, "BEGIN; SELECT * FROM outage.ana.probes; COMMIT")
		}
		c.Network.Cut(outage.Between(1, 2))
		var wg sync.WaitGroup
		defer c.Network.Cut(nil)
		defer wg.Wait()
		wg.Go(func() {
			_, err := c.Nodes[1].Root.SQL(t.Context(), "BEGIN; RUN FLOW outage.f; "+
				"INSERT INTO outage.ana.probes VALUES (1, 1); COMMIT")
			if !strings.Contains(fmt.Sprint(err), "NO_QUORUM") {
				t.Errorf("the interrupted transaction: %v", err)
			}
		})
		<-time.After(200 * time.Millisecond)
		ben := c.Nodes[3].Root.WithUser("ben")
		took := timeSQL(t, ben, "EXECUTE IN GROUP 'room' (SELECT * FROM chat.@members.profiles)")
		took += timeSQL(t, ben, "BEGIN; INSERT INTO outage.probes VALUES (1, 1); COMMIT")
		if t.Logf("another user's statements took %v", took); took > 1500*time.Millisecond {
			t.Error("they waited for the decision")
		}
		if took := timeSQL(t, c.Nodes[3].Root, "SELECT * FROM system.users"); took == 0 {
			t.Errorf("a read of system tables took %v, so it did not wait for the decision", took)
		}
	})
}
