package routing_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
)

// leaders is a log with a leader for each of its shards.
type leaders []ident.NodeID

func (l leaders) Holds(s ident.ShardID) bool { return int(s) < len(l) }

func (l leaders) Leader(s ident.ShardID) (ident.NodeID, uint64) {
	if !l.Holds(s) {
		return 0, 0
	}
	return l[s], 1
}

func TestTable_liveness(t *testing.T) {
	type view struct {
		log    leaders
		silent []ident.NodeID
	}
	others := []ident.NodeID{3, 4}
	for name, tt := range map[string]struct {
		one, two, three view
		want            string // what node 2 finds
	}{
		"all is well":                   {two: view{log: leaders{1, 4}}, three: view{log: leaders{1, 4}}},
		"no leader of the system shard": {two: view{log: leaders{0, 4}}, want: "cut off;"},
		"only another replica has a leader": {
			two: view{log: leaders{1, 0}}, three: view{log: leaders{1, 4}}, want: "2 stalled;"},
		"only this replica has a leader": {
			two: view{log: leaders{1, 4}}, three: view{log: leaders{1, 0}}, want: "3 stalled;"},
		"no replica has a leader": {
			two: view{log: leaders{1, 0}}, three: view{log: leaders{1, 0}}, want: "down;"},
		"the other replicas are dead": {
			one: view{leaders{1}, others}, two: view{leaders{1, 0}, others}, want: "down;"},
		"only another node reaches them": {
			one: view{log: leaders{1}}, two: view{leaders{1, 0}, others}, want: "cut off;down;"},
	} {
		synctest.Test(t, func(t *testing.T) {
			open := func(n ident.NodeID, v view) *routing.Table {
				table := newTable(t, n)
				table.UseLog(v.log)
				for _, n := range v.silent {
					table.SetAnswers(n, false)
				}
				return table
			}
			one, two, three := open(1, tt.one), open(2, tt.two), open(3, tt.three)
			after := func(d time.Duration) (found string) {
				for range d / routing.CheckEvery {
					<-time.After(routing.CheckEvery)
					two.Observe(1, one.Report())
					two.Observe(3, three.Report())
					two.Check()
				}
				if two.CutOff() != nil {
					found = "cut off;"
				}
				for n := range ident.NodeID(5) {
					if two.Stalled(n, 1) {
						found += fmt.Sprint(n, " stalled;")
					}
				}
				return found
			}
			<-time.After(time.Minute) // a pause of the process
			if found := after(3 * time.Second); found != "" {
				t.Errorf("%s: found %q during an election", name, found)
			}
			found := after(2 * time.Second)
			if two.Down(1) {
				found += "down;"
			}
			if found != tt.want {
				t.Errorf("%s: found %q, want %q", name, found, tt.want)
			}
			two.UseLog(leaders{1, 4})
			three.UseLog(leaders{1, 4})
			if found := after(routing.CheckEvery); found != "" {
				t.Errorf("%s: found %q after the fault", name, found)
			}
		})
	}
}
