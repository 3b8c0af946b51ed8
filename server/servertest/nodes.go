package servertest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/config"
)

// StartNodes starts the servers of a cluster on this host, with Config(t, env...) each
// but for a store on disk. The first of the slice is node 1. It returns once the cluster has
// settled, because a request with several statements can fail while a leader moves.
func StartNodes(t testing.TB, n int, env ...string) []*Server {
	t.Helper()
	var list []string
	for i := range n {
		address, secondPort := testkit.FreeAddress(t), testkit.FreePort(t)
		list = append(list, fmt.Sprintf("%d=%s/%d", i+1, address, secondPort))
	}
	nodes := make([]*Server, n)
	errs := make([]error, n)
	configs := make([]*config.Loaded, n)
	for i := range nodes {
		configs[i] = Config(t, slices.Concat([]string{
			"KALAMDB_STORAGE_ENGINE=pebble", fmt.Sprintf("KALAMDB_CLUSTER_NODE=%d", i+1),
			"KALAMDB_CLUSTER_NODES=" + strings.Join(list, ","), "KALAMDB_CLUSTER_SECRET=" + Secret,
		}, env)...)
	}
	// Cleanups run in reverse order, so the nodes stop before their directories are removed.
	t.Cleanup(func() { each(n, func(i int) { nodes[i].end(t) }) })
	each(n, func(i int) { nodes[i], errs[i] = launch(app.Options{Config: configs[i]}) })
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	Eventually(t, "the cluster has settled", func() bool {
		for i, s := range nodes {
			root := blackbox.Client{URL: s.URL, Authorization: blackbox.Basic("root", RootPassword)}
			if root.CheckSettled(t.Context(), i+1) != nil {
				return false
			}
		}
		return true
	})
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
