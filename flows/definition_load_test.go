package flows_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// otherNode changes stored definitions without notifying the service, as another node does.
type otherNode struct {
	*shop
	service *flows.Service
}

func openOtherNode(t *testing.T, o engine.Options) otherNode {
	s := openShopOn(t, o, func(*engine.Host) {})
	return otherNode{s, s.Flows().(*flows.Service)}
}

func (n otherNode) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n otherNode) pause(name string) {
	var f flows.Flow
	seq, err := n.service.Get(catalog.KeptFlows, name, &f)
	n.check(err)
	f.Paused = true
	n.check(n.service.Put(n.t.Context(), catalog.KeptFlows, name, &f, seq))
}

func (n otherNode) drop(name string) {
	seq, err := n.service.Get(catalog.KeptFlows, name, new(flows.Flow))
	n.check(err)
	n.check(n.service.Write(n.t.Context(), catalog.KeptFlows.Delete(name, seq)))
}

// copyFlow stores copies of a flow, whose ids are the original's plus from to to-1.
func (n otherNode) copyFlow(name string, from, to int) {
	var original flows.Flow
	_, err := n.service.Get(catalog.KeptFlows, name, &original)
	n.check(err)
	var writes []writeset.Write
	for i := from; i < to; i++ {
		f := original
		f.ID, f.Name = f.ID+i, fmt.Sprint(f.Name, i)
		w, err := catalog.KeptFlows.Put(f.FullName(), &f, 0)
		n.check(err)
		writes = append(writes, w)
	}
	n.check(n.service.Write(n.t.Context(), writes...))
}

// forgetNewestChange removes the newest entry from the history of definitions.
func (n otherNode) forgetNewestChange() {
	v := n.service.DB.View()
	defer v.Release()
	def := catalog.KeptFlows.Table()
	part, _ := v.Partition(def.Partition(ident.SystemShard))
	lo, hi := row.ChangeSpace()
	changes := v.Scan(part, store.Range{Lo: lo, Hi: hi, Reverse: true})
	defer changes.Close()
	if !changes.Next() {
		n.t.Fatal("the history is empty")
	}
	out, err := replica.Propose(n.t.Context(), n.service.Log, &command.Command{
		Shard: ident.SystemShard, Clock: n.service.Clock.Now(),
		Forget: &command.Forget{Keys: []command.Forgotten{{Table: def.ID, Key: changes.Key()}}},
	})
	n.check(err)
	n.check(out.Err)
}

func TestService_Follow(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		change func(otherNode)
		want   string
	}{
		{"it reads changes from the history", func(n otherNode) {
			n.copyFlow("shop.b", 100, 101)
			n.pause("shop.b")
			n.drop("shop.a")
		}, "b|paused b100|active"},
		{"it finds a change that was trimmed", func(n otherNode) {
			n.pause("shop.a")
			n.pass(2 * time.Hour)
			n.check(n.TrimHistory(n.t.Context()))
		}, "a|paused b|active"},
		{"it finds a deletion that was erased from the history", func(n otherNode) {
			n.drop("shop.a")
			n.forgetNewestChange()
		}, "b|active"},
		{"it does not trust a history that lacks the last change it read", func(n otherNode) {
			n.pause("shop.a")
			n.forgetNewestChange()
			n.forgetNewestChange()
		}, "a|paused b|active"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			n := openOtherNode(t, engine.Options{HistoryRetention: time.Hour})
			n.run(root, "CREATE FLOW shop.a ON RUN DO (SELECT 1)")
			n.run(root, "CREATE FLOW shop.b ON RUN DO (SELECT 1)")
			c.change(n)
			n.check(n.service.Follow())
			got := n.text(root, "SELECT name, status FROM system.flows WHERE name LIKE 'shop.%' "+
				"ORDER BY name")
			if got = strings.ReplaceAll(got, "shop.", ""); got != c.want {
				t.Errorf("flows: %s, want %s", got, c.want)
			}
		})
	}
}

// TestFlow_changeBesideManyFlows_system counts the bytes that the whole process allocates, so that it
// includes background work. It can't run in parallel with other tests.
func TestFlow_changeBesideManyFlows_system(t *testing.T) {
	const few, many = 300, 3000
	for _, trigger := range []string{"INSERT OF shop.orders", "SCHEDULE '0 0 1 1 *'"} {
		t.Run("on "+strings.Fields(trigger)[0], func(t *testing.T) {
			n := openOtherNode(t, engine.Options{Shards: 1})
			n.run(root, "CREATE FLOW shop.other ON "+trigger+" DO (SELECT 1)")
			n.run(root, "ALTER FLOW shop.other PAUSE")
			n.copyFlow("shop.other", 1, few)
			besideFew := n.bytesPerLifecycle(trigger)
			n.copyFlow("shop.other", many, 2*many-few)
			besideMany := n.bytesPerLifecycle(trigger)
			t.Logf("%d bytes beside %d flows, %d beside %d", besideFew, few, besideMany, many)
			if besideMany > besideFew*5/4 {
				t.Errorf("changes allocate %d bytes beside %d flows, but %d beside %d",
					besideFew, few, besideMany, many)
			}
		})
	}
}

// awaitScheduler waits until the scheduler has taken in the flows that exist. It does so in the order
// of their ids, so a run of a newer flow shows that it is done.
func (n otherNode) awaitScheduler() {
	n.run(root, "CREATE SHARED TABLE shop.ticks (id INT PRIMARY KEY)")
	n.run(root, "CREATE FLOW shop.witness ON SCHEDULE '@every 1s' DO (REPLACE INTO shop.ticks VALUES (1))")
	n.eventually(root, "SELECT id FROM shop.ticks", "1")
	n.run(root, "DROP FLOW shop.witness; DROP TABLE shop.ticks")
}

// bytesPerLifecycle returns the bytes allocated to create, change and drop one flow. It takes the
// median of several rounds, because periodic work falls into some of them.
func (n otherNode) bytesPerLifecycle(trigger string) uint64 {
	n.check(n.service.Follow()) // new flows get higher ids than the copies
	n.awaitScheduler()
	rounds := make([]uint64, 31)
	for i := range rounds {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, sql := range []string{
			"CREATE FLOW shop.f ON " + trigger + " DO (SELECT 1)",
			"CREATE OR REPLACE FLOW shop.f ON " + trigger + " DO (SELECT 2)",
			"ALTER FLOW shop.f PAUSE", "ALTER FLOW shop.f RESUME", "DROP FLOW shop.f",
		} {
			n.run(root, sql)
			n.check(n.service.Follow()) // as each node of a cluster does
		}
		runtime.ReadMemStats(&after)
		rounds[i] = after.TotalAlloc - before.TotalAlloc
	}
	slices.Sort(rounds)
	return rounds[len(rounds)/2]
}
