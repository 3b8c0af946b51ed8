package e2e_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// A bound row outlives its TTL, lost connections and a killed server, and goes with its client.
func TestClient_bound_rows(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Patience)
	defer cancel()
	testkit.Must(t, n.server.Root(), "CREATE STREAM TABLE "+n.ns+".online (id BIGINT AUTO_INCREMENT PRIMARY KEY, "+
		"who TEXT NOT NULL DEFAULT CURRENT_USER_ID(), state TEXT) WITH (TTL = '5s')")
	testkit.Must(t, n.server.Root(), "CREATE STREAM TABLE "+n.ns+".typing (room INT, who TEXT, "+
		"PRIMARY KEY (room, who)) WITH (TTL = '2d')")
	is := func(table string, want ...[]string) {
		t.Helper()
		var got [][]string
		testkit.Eventually(t, "the rows of "+table, func() bool {
			got = testkit.Must(t, n.direct, "SELECT * FROM "+n.ns+"."+table).Strings()
			return slices.EqualFunc(got, want, slices.Equal)
		})
	}
	c := n.client(func(o *client.Options) {
		o.Namespace = n.ns
		o.OnDisconnect = []string{"INSERT INTO " + n.ns + ".t (id, grp, n) VALUES (1, 0, 0) ON CONFLICT DO NOTHING"}
	})
	events, err := c.Subscribe(ctx, "SELECT * FROM online WHERE who = 'alice'", client.SubscribeOptions{})
	if err != nil {
		t.Fatal(err)
	}
	online, err := c.BindRow(ctx, "online", client.Values{"state": "here"}, client.BindOptions{})
	if err != nil {
		t.Fatal(err)
	}
	id, err := online.Key().String("id")
	if err != nil {
		t.Fatal(err)
	}
	testkit.Must(t, n.direct, "INSERT INTO "+n.ns+".online (id, who) VALUES (1, 'guest')")
	is("online", []string{"1", "guest", "NULL"}, []string{id, "alice", "here"})
	is("online", []string{id, "alice", "here"}) // the other one has expired
	online.Set(client.Values{"state": "away"})
	is("online", []string{id, "alice", "away"})
	for _, want := range []client.Kind{client.Snapshot, client.Insert, client.Update} {
		if e, err := events.Next(ctx); err != nil || e.Kind != want {
			t.Fatalf("%v, %v, want %v", e, err, want)
		}
	}
	typing, err := c.BindRow(ctx, n.ns+".`typing`", client.Values{"room": 1, "who": "a"}, client.BindOptions{})
	if err != nil {
		t.Fatal(err)
	}
	typing.Set(client.Values{"room": 2})
	is("typing", []string{"2", "a"})

	n.proxy.Cut()
	is("t", []string{"1", "0", "0", "NULL"}) // on_disconnect
	is("online", []string{id, "alice", "away"})
	n.server.CrashAndRestart(t)
	is("online", []string{id, "alice", "away"})
	is("typing", []string{"2", "a"})

	typing.Close()
	is("typing")
	if !fault.Is(typing.Err(), fault.Cancelled) {
		t.Errorf("after Close: %v", typing.Err())
	}
	c.Close()
	<-online.Done()
	is("online")

	c = n.client(nil)
	for table, code := range map[string]fault.Code{"nothing": fault.TableNotFound, "t": fault.InvalidParameter} {
		if _, err := c.BindRow(ctx, n.ns+"."+table, client.Values{"id": 1, "grp": 1, "n": 1}, client.BindOptions{}); !fault.Is(err, code) {
			t.Errorf("%s: %v, want %s", table, err, code)
		}
	}
}

// A row that is closed after the server has written it, and before the client knows, is deleted too.
func TestClient_bound_row_closedInFlight(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	testkit.Must(t, n.server.Root(), "CREATE STREAM TABLE "+n.ns+".typing (room INT PRIMARY KEY) WITH (TTL = '2d')")
	rooms := func(want string) {
		t.Helper()
		testkit.Eventually(t, "the rooms to be "+want, func() bool {
			return fmt.Sprint(testkit.Must(t, n.direct, "SELECT room FROM "+n.ns+".typing").Strings()) == want
		})
	}
	c := n.client(func(o *client.Options) { o.Namespace = n.ns })
	if _, err := c.BindRow(t.Context(), "typing", client.Values{"room": 1}, client.BindOptions{}); err != nil {
		t.Fatal(err)
	}
	n.proxy.Stall(true)
	ctx, cancel := context.WithCancel(t.Context())
	bound := make(chan error)
	go func() {
		_, err := c.BindRow(ctx, "typing", client.Values{"room": 2}, client.BindOptions{})
		bound <- err
	}()
	rooms("[[1] [2]]")
	cancel()
	if err := <-bound; !fault.Is(err, fault.Cancelled) {
		t.Errorf("BindRow: %v", err)
	}
	n.proxy.Stall(false)
	rooms("[[1]]")
}
