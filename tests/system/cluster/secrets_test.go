package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// TestCluster_OtherSecrets changes the secret of the nodes and that of tokens, node by node,
// as docs/operate/cluster.md says it, while a client writes and another follows.
func TestCluster_OtherSecrets(t *testing.T) {
	t.Parallel()
	const oldTokens, newTokens = "the-secret-that-tokens-begin-with", "the-secret-that-tokens-end-up-with"
	const newNodes = "another-secret-of-the-nodes-of-a-test"
	c := cluster.Start(t, 3, fmt.Sprintf("auth.jwt_secret = %q", oldTokens))
	testkit.Must(t, c.Root(1), "CREATE NAMESPACE r; CREATE USER TABLE r.t (id BIGINT PRIMARY KEY)")
	token := func(secret string, node int) *blackbox.Client {
		return &blackbox.Client{URL: c.Node(node).URL,
			Authorization: "Bearer " + blackbox.Sign(blackbox.AccessClaims("alice", time.Now()), secret)}
	}
	clients := []*blackbox.Client{token(oldTokens, 1), token(oldTokens, 2), token(oldTokens, 3)}
	ctx, cancel := context.WithTimeout(t.Context(), timelimit.Workload)
	defer cancel()
	stop, written := make(chan struct{}), make(chan int, 1)
	go func() { // ends with stop, which is closed below
		n := 0
		for ; ctx.Err() == nil; n++ {
			select {
			case <-stop:
				written <- n
				return
			default:
			}
			sql := fmt.Sprintf("INSERT INTO r.t VALUES (%d)", n)
			if !cluster.Write(ctx, t, clients, fmt.Sprint("r-", n), sql) {
				break
			}
		}
		written <- n
	}()
	total, ended := -1, make(chan struct{})
	f := &cluster.Follower{Clients: clients, SQL: "SELECT id FROM r.t",
		Until: func(f *cluster.Follower) bool {
			select {
			case <-ended:
				return len(f.Keys) >= total
			default:
				return false
			}
		}}
	followed := make(chan error, 1)
	go func() { followed <- f.Run(ctx) }()
	for _, round := range []struct{ nodes, otherNodes, tokens, otherTokens string }{
		{cluster.Secret, newNodes, oldTokens, newTokens},
		{newNodes, cluster.Secret, newTokens, oldTokens},
		{newNodes, "", newTokens, oldTokens},
	} {
		for _, n := range c.Nodes {
			var lines []string
			for _, line := range n.Config(t) {
				if !strings.Contains(line, "secret") {
					lines = append(lines, line)
				}
			}
			lines = append(lines, fmt.Sprintf("cluster.secret = %q", round.nodes),
				fmt.Sprintf("auth.jwt_secret = %q", round.tokens),
				fmt.Sprintf("auth.former_jwt_secrets = [%q]", round.otherTokens))
			if round.otherNodes != "" {
				lines = append(lines, fmt.Sprintf("cluster.former_secrets = [%q]", round.otherNodes))
			}
			n.Configure(t, lines...)
			if err := n.Stop(); err != nil {
				t.Error(err)
			}
			c.Restart(n.ID)
		}
	}
	close(stop)
	total = <-written
	close(ended)
	// One more, so that the follower looks.
	cluster.Write(ctx, t, clients, "r-last", fmt.Sprintf("INSERT INTO r.t VALUES (%d)", total))
	if err := <-followed; err != nil {
		t.Fatal(err)
	}
	t.Logf("%d writes, the live query went on elsewhere %d times", total, f.Resumed)
	for i, key := range f.Keys {
		if key != fmt.Sprint(i) {
			t.Fatalf("event %d tells of row %s", i, key)
		}
	}
	for _, n := range c.Nodes {
		testkit.WantRows(t, token(newTokens, n.ID), "SELECT COUNT(*) FROM r.t",
			[]string{fmt.Sprint(total + 1)})
	}
}
