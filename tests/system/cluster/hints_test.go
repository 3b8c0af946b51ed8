package cluster_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

func TestCluster_Hints(t *testing.T) {
	t.Parallel()
	const shards, origin = 4, "https://app.example"
	c := cluster.New(t, 4, fmt.Sprint("storage.shards = ", shards), fmt.Sprintf("auth.allowed_origins = [%q]", origin))
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, fmt.Sprint("http://127.0.0.1:", n.Port))
		n.Configure(t, append(n.Config(t), fmt.Sprintf("cluster.advertise_url = %q", urls[n.ID-1]))...)
	}
	c.Begin()
	c.Settle()
	testkit.Must(t, c.Root(1), "CREATE NAMESPACE app; CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, n INT)")
	leaders := testkit.Must(t, c.Root(1), "SELECT wanted_leader FROM system.shards ORDER BY shard").Strings()
	ownerAt := make(map[int]string) // by the leader of its shard
	for i := range 100 {
		name := fmt.Sprint("owner", i)
		node, _ := strconv.Atoi(leaders[keyspace.ShardOf(ident.UserID(name), shards)][0])
		ownerAt[node] = name
	}
	authorization := c.Root(1).Authorization
	wantHint := func(t *testing.T, what string, got http.Header, node int) {
		t.Helper()
		if got.Get(wire.HeaderNode) != fmt.Sprint(node) || got.Get(wire.HeaderNodeURL) != urls[node-1] {
			t.Errorf("%s: the header is %v, want node %d", what, got, node)
		}
	}

	t.Run("every node names the leader", func(t *testing.T) {
		for _, url := range urls {
			for node, owner := range ownerAt {
				testkit.Eventually(t, "the node knows the leader", func() bool {
					return postSQL(t, url, `{"sql":"SELECT 1"}`, "Authorization", authorization,
						wire.HeaderUserID, owner).Get(wire.HeaderNodeURL) == urls[node-1]
				})
			}
		}
		for node, owner := range ownerAt {
			for body, fields := range map[string][]string{
				`{"sql":"SELECT * FROM app.t"}`:                                   {wire.HeaderUserID, owner, "Accept", "text/csv"},
				`{"sql":"SELECT * FROM app.missing"}`:                             {wire.HeaderUserID, owner, wire.HeaderNode, "nonsense"},
				`{"sql":"SELECT 1","group":"room"}`:                               nil,
				`{"sql":"EXECUTE AS USER '` + owner + `' (SELECT * FROM app.t)"}`: {},
			} {
				want := node
				if fields == nil {
					want, _ = strconv.Atoi(leaders[keyspace.ShardOf(ident.GroupID("room").Owner(), shards)][0])
				}
				wantHint(t, body, postSQL(t, urls[0], body, append(fields, "Authorization", authorization)...), want)
			}
		}
	})

	t.Run("to browsers, but not to strangers", func(t *testing.T) {
		got := postSQL(t, urls[0], `{"sql":"SELECT 1"}`, "Origin", origin)
		if got.Get(wire.HeaderNode) != "" || !strings.Contains(got.Get("Access-Control-Allow-Headers"), wire.HeaderNode) ||
			!strings.Contains(got.Get("Access-Control-Expose-Headers"), wire.HeaderNode+", "+wire.HeaderNodeURL) {
			t.Errorf("the header is %v", got)
		}
	})

	t.Run("on a multiplexed connection", func(t *testing.T) {
		conn, err := mux.Dial(t.Context(), urls[0]+wire.PathMux, func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(urls[0], "http://"))
		})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for node, owner := range ownerAt {
			resp, err := conn.Do(t.Context(), &mux.Request{
				Header: fmt.Appendf(nil, "Authorization: %s\r\nX-USER-ID: %s\r\nX-Kalam-Node: 1\r\n", authorization, owner),
				Body:   []byte(`{"sql":"SELECT 1"}`), Timeout: timelimit.Patience, MaxResponse: 1 << 20,
			})
			if err != nil {
				t.Fatal(err)
			}
			wantHint(t, owner, resp.Header, node)
		}
	})

	t.Run("the client goes there, and outlives the node", func(t *testing.T) {
		user, password, _ := (&http.Request{Header: c.Root(1).Header()}).BasicAuth()
		db, err := client.New(client.Options{URL: urls[0], NodeURLs: urls, User: user, Password: password})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		victim := 0
		for node := range ownerAt {
			victim = max(victim, node)
		}
		insert := func() {
			_, err := db.Do(t.Context(), client.Request{SQL: "INSERT INTO app.t (n) VALUES (1)", As: ownerAt[victim]})
			if err != nil {
				t.Error(err)
			}
		}
		insert()
		c.Node(1).Kill() // only the advertised URL is left
		insert()
		c.Restart(1)
		var writers sync.WaitGroup
		for range 4 {
			writers.Go(func() {
				for range 25 {
					insert()
				}
			})
		}
		insert()
		c.Node(victim).Kill()
		writers.Wait()
		insert()
		if got := testkit.Must(t, c.User(1, ownerAt[victim]), "SELECT COUNT(*) FROM app.t").Strings()[0][0]; got != "104" {
			t.Errorf("104 writes have left %s rows", got)
		}
	})
}

// postSQL sends a body with pairs of header names and values, and returns the response's header.
func postSQL(t *testing.T, url, body string, fields ...string) http.Header {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+wire.PathSQL, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(fields); i += 2 {
		r.Header.Set(fields[i], fields[i+1])
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.Header
}
