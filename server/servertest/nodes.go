package servertest

import (
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/config"
)

// StartNodes starts the servers of a cluster on this host, with Config(t, env...) each
// but for a store on disk. The first of the slice is node 1. It returns once the cluster has
// settled, because a request with several statements can fail while a leader moves.
func StartNodes(t testing.TB, n int, env ...string) []*Server {
	t.Helper()
	members, err := blackbox.NewCluster(n, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	nodes := make([]*Server, n)
	errs := make([]error, n)
	configs := make([]*config.Loaded, n)
	for i := range nodes {
		configs[i] = Config(t, slices.Concat(members.Settings(i+1), []string{
			"KALAMDB_STORAGE_ENGINE=pebble", "KALAMDB_CLUSTER_SECRET=" + Secret,
		}, env)...)
	}
	// Cleanups run in reverse order, so the nodes stop before their directories are removed.
	t.Cleanup(func() { each(n, func(i int) { nodes[i].end(t) }) })
	each(n, func(i int) { nodes[i], errs[i] = launch(app.Options{Config: configs[i]}) })
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	root := blackbox.Basic("root", RootPassword)
	err = members.Settle(t.Context(), timelimit.Patience, func(id int) *blackbox.Client {
		return &blackbox.Client{URL: nodes[id-1].URL, Authorization: root}
	})
	if err != nil {
		t.Fatal(err)
	}
	return nodes
}

// each calls f for 0 to n-1 at once.
func each(n int, f func(int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { f(i) })
	}
	wg.Wait()
}
