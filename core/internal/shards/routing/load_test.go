package routing_test

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
)

func TestTable_Loads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, other := newTable(t, 1), newTable(t, 2)
		check := func(want map[ident.ShardID]float64) {
			t.Helper()
			if got := table.Loads(); !maps.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		for range 40 {
			table.CountRequest(1)
			other.CountRequest(1)
			other.CountRequest(300)
		}
		<-time.After(20 * time.Second)
		table.Observe(2, other.Report())
		table.Observe(3, &cluster.Report{Requests: []byte{1, 10, 7}}) // cut short
		table.Observe(4, nil)
		check(map[ident.ShardID]float64{1: 5, 300: 2})
		table.SetAnswers(2, false)
		<-time.After(20 * time.Second)
		check(map[ident.ShardID]float64{1: 1})
	})
}

func TestTable_Hint(t *testing.T) {
	table := newTable(t, 2)
	check := func(node ident.NodeID, url string) {
		t.Helper()
		if gotNode, gotURL := table.Hint(1); gotNode != node || gotURL != url {
			t.Errorf("got %d %q, want %d %q", gotNode, gotURL, node, url)
		}
	}
	check(0, "")
	table.UseLog(replica{3, 1})
	check(3, "")
	table.Observe(3, &cluster.Report{URL: "https://db3"})
	check(3, "https://db3")
	table.SetAnswers(3, false)
	check(0, "")
}
