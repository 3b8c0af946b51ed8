package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_CutOff has a node respond to greetings while it gets no Raft messages.
func TestCluster_CutOff(t *testing.T) {
	t.Parallel()
	c := cluster.New(t, 3)
	c.Program = "kalamdb-server"
	links := behindProxies(t, c)
	c.Begin()
	c.Settle()
	root := c.Root(1)
	testkit.Must(t, root, `CREATE NAMESPACE app;
		CREATE STREAM TABLE app.online (id INT PRIMARY KEY) WITH (TTL = '1h');
		CREATE USER TABLE app.exits (id INT PRIMARY KEY, n INT)`)
	ctx, cancel := context.WithTimeout(t.Context(), 2*timelimit.Patience)
	defer cancel()
	type message = map[string]any
	ask := func(s *blackbox.Socket, m message, want string) {
		t.Helper()
		if err := s.Send(m); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Read(ctx); err != nil || got.Type != want || got.Error != nil {
			t.Fatalf("got %+v, %v; want %s", got, err, want)
		}
	}
	testkit.Must(t, root, `CREATE USER ana WITH PASSWORD 'a-long-password' ROLE user;
		INSERT INTO app.ana.exits VALUES (1, 0)`)
	bind := func(node, id int) *blackbox.Socket {
		s, err := blackbox.Dial(ctx, c.Node(node).URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close() })
		ask(s, message{"type": "authenticate", "method": "basic", "username": "ana",
			"password":      "a-long-password",
			"on_disconnect": []string{"UPDATE app.exits SET n = n + 1"}}, "auth_success")
		ask(s, message{"type": "query", "id": "1", "bind": true,
			"sql": fmt.Sprintf("REPLACE INTO app.online VALUES (%d)", id)}, "result")
		return s
	}
	leaves, moves := bind(3, 1), bind(3, 2)
	ask(moves, message{"type": "subscribe",
		"subscription": message{"id": "s", "sql": "SELECT * FROM app.exits"}}, "subscription_ack")

	links[3].Refuse(true)
	leaves.Close()
	var err error
	for err == nil {
		_, err = moves.Read(ctx)
	}
	closed, ok := errors.AsType[*blackbox.CloseError](err)
	if !ok || !wire.ParseCloseReason(closed.Reason).Reconnect {
		t.Fatalf("the subscriber got %v, want a request to reconnect", err)
	}
	moves.Close()
	if _, err := blackbox.Dial(ctx, c.Node(3).URL, nil); err == nil {
		t.Error("the node accepts a WebSocket")
	}
	moved := bind(2, 2)
	testkit.Eventually(t, "all nodes report the fault", func() bool {
		return statuses(t, c.Node(1)) == "healthy degraded 200" &&
			statuses(t, c.Node(2)) == "healthy degraded 200" &&
			statuses(t, c.Node(3)) == "degraded degraded 503"
	})
	await := func(sql string) {
		t.Helper()
		testkit.Eventually(t, sql, func() bool {
			res, err := root.SQL(ctx, sql)
			return err == nil && len(res.Rows) == 1
		})
	}
	await("SELECT 1 FROM system.nodes WHERE node = 3 AND NOT answers")
	await("SELECT 1 FROM system.shards WHERE shard = 1 AND state = 'stalled'")

	links[3].Refuse(false)
	await("SELECT 1 FROM app.ana.exits WHERE n >= 2")
	await("SELECT 1 FROM app.ana.online")
	c.Settle()
	testkit.WantRows(t, root, "SELECT n FROM app.ana.exits", []string{"2"})
	testkit.WantRows(t, root, "SELECT id FROM app.ana.online", []string{"2"})
	moved.Close() // its last statement needs a majority, so it must run before the nodes stop
	await("SELECT 1 FROM app.ana.exits WHERE n = 3 AND NOT EXISTS (SELECT 1 FROM app.ana.online)")
}
