package simulated_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

func TestBrokenLink_leadersMoveAndReturn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startThreeNodes(t, 3, 2)
		defer c.Network.Cut(nil)
		shards := func(columns string) string {
			got, err := c.Nodes[1].Root.SQL(t.Context(), "SELECT "+columns+" FROM system.shards ORDER BY shard")
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(got.Rows)
		}
		api, wanted := c.Nodes[2].API, shards("leader")
		for _, fault := range []struct {
			cut     outage.Links
			leaders string
		}{
			{outage.Between(2, 3), "[[1] [1] [1] [1] [1]]"},
			{outage.Links{{From: 1, To: 2, Port: api}, {From: 3, To: 2, Port: api}}, "[[3] [1] [1] [1] [1]]"},
		} {
			c.Network.Cut(fault.cut)
			<-time.After(20 * time.Second)
			if got := shards("leader"); got != fault.leaders {
				t.Errorf("without %v, the leaders are %s, want %s", fault.cut, got, fault.leaders)
			}
			terms := shards("term")
			<-time.After(30 * time.Second)
			if got := shards("term"); got != terms {
				t.Errorf("without %v, the terms keep changing: %s, then %s", fault.cut, terms, got)
			}
			for id, n := range c.Nodes {
				timeSQL(t, n.Root, "REPLACE INTO outage.ana.probes VALUES (1, %d); CREATE USER IF NOT EXISTS 'ben'", id)
				res, err := n.Root.HTTP.Get(n.Root.URL + "/readyz")
				if err != nil {
					t.Fatal(err)
				}
				if res.Body.Close(); res.StatusCode != http.StatusOK {
					t.Errorf("without %v, /readyz of node %d: %s", fault.cut, id, res.Status)
				}
			}
			c.Network.Cut(nil)
			<-time.After(outage.AfterFault)
			if got := shards("leader"); got != wanted {
				t.Errorf("after healing, the leaders are %s, want %s", got, wanted)
			}
		}
	})
}
