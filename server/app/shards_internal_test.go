package app

import (
	"context"
	"io"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestAskShards(t *testing.T) {
	type peer struct {
		cluster.Greeting
		err error
	}
	self, down := peer{}, peer{err: io.EOF}
	empty := peer{err: fault.New(fault.StorageUnavailable, "starting")}
	open := peer{Greeting: cluster.Greeting{Shards: 7}}
	member := peer{Greeting: cluster.Greeting{Shards: 5, Cluster: "c"}}
	refuses := peer{err: &cluster.Refusal{Err: fault.New(fault.InvalidParameter, "no")}}
	for name, tt := range map[string]struct {
		nodes []peer
		join  bool
		want  int // 0 to wait, -1 to fail
	}{
		"a single node":                 {[]peer{self}, false, 10},
		"a founder with a majority":     {[]peer{self, empty, empty, empty, down, down}, false, 24},
		"a founder without one":         {[]peer{self, empty, down, down}, false, 0},
		"a founder follows a setting":   {[]peer{self, empty, open}, false, 7},
		"others wait for the founder":   {[]peer{empty, self, open}, false, 0},
		"others follow the founder":     {[]peer{open, self, empty}, false, 7},
		"a member overrules the rest":   {[]peer{open, refuses, self, member}, false, 5},
		"a joining node never chooses":  {[]peer{self, open, empty}, true, 0},
		"release 0.5 with other shards": {[]peer{refuses, self}, true, -1},
	} {
		c := &engine.Cluster{Join: tt.join}
		for i, p := range tt.nodes {
			if c.Nodes = append(c.Nodes, cluster.Node{ID: ident.NodeID(i + 1)}); p == self {
				c.Node = c.Nodes[i].ID
			}
		}
		c.Greet = func(_ context.Context, to cluster.Node, _ cluster.Greeting) (
			cluster.Greeting, error,
		) {
			return tt.nodes[to.ID-1].Greeting, tt.nodes[to.ID-1].err
		}
		got, _, err := askShards(t.Context(), c)
		if got != max(tt.want, 0) || (err != nil) != (tt.want < 0) {
			t.Errorf("%s: got %d, %v, want %d", name, got, err, tt.want)
		}
	}
}
