package cluster_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/tests/system/cluster"
)

// followedLoad has owners insert the numbers from 1 on, while flows, rounds and a topic follow.
type followedLoad struct {
	t       *testing.T
	root    *blackbox.Client
	revive  func() // restarts the servers that have killed themselves
	written [12]int
	rounds  int
}

// try sends a request again until it succeeds. It may be called from any goroutine.
func (l *followedLoad) try(id, sql string, between func()) (rows [][]string) {
	var failure any
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(timelimit.Patience); time.Now().Before(end) && l.t.Context().Err() == nil; <-tick.C {
		a, err := l.root.Do(l.t.Context(), blackbox.Request{SQL: sql, RequestID: id})
		if failure = err; err == nil {
			if failure = a.Error; a.Error == nil {
				return a.Results[0].Strings()
			}
		}
		between()
	}
	l.t.Errorf("%s: %v", sql, failure)
	return nil
}

func (l *followedLoad) await(sql, want string) {
	l.t.Helper()
	var got string
	defer func() {
		if got != want {
			l.t.Logf("%s: %s", sql, got)
		}
	}()
	testkit.Eventually(l.t, sql+" to be "+want, func() bool {
		l.revive()
		got = fmt.Sprint(l.try("", sql, l.revive))
		return got == want
	})
}

// run doubles two shards twice, and checks that each row has had each effect once and in order.
func (l *followedLoad) run() {
	testkit.Must(l.t, l.root, `CREATE NAMESPACE shop; CREATE TABLE shop.orders (id INT PRIMARY KEY);
		CREATE TABLE shop.done (n BIGINT AUTO_INCREMENT PRIMARY KEY, flow TEXT, id INT);
		CREATE TOPIC news PARTITIONS 2 WITH (order = 'owner'); ALTER TOPIC news ADD SOURCE shop.orders ON INSERT;
		CREATE FLOW shop.direct ON INSERT OF shop.orders DO (INSERT INTO shop.done (flow, id) VALUES ('direct', NEW.id))
			WITH (retries = 1000, backoff = '20ms');
		CREATE FLOW shop.waits ON INSERT OF shop.orders DO (WAIT '200ms';
			INSERT INTO shop.done (flow, id) VALUES ('waits', NEW.id)) WITH (retries = 1000, backoff = '20ms');
		CREATE FLOW shop.rounds ON SCHEDULE '@yearly' FOR EACH USER IN shop.orders DO (
			INSERT INTO shop.done (flow, id) VALUES ('rounds', 0)) WITH (retries = 1000, backoff = '20ms')`)
	insert := func(i int) {
		l.written[i]++
		l.try(fmt.Sprint(i, "-", l.written[i]),
			fmt.Sprintf("INSERT INTO shop.u%d.orders VALUES (%d)", i, l.written[i]), func() {})
	}
	for i := range 5 * len(l.written) {
		insert(i % len(l.written))
	}
	ctx, stop := context.WithCancel(l.t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for i := 0; ctx.Err() == nil; <-tick.C {
			if i++; i%20 == 0 {
				l.rounds++
				l.try(fmt.Sprint("round", l.rounds), "RUN FLOW shop.rounds", func() {})
			}
			insert(i % len(l.written))
		}
	})
	defer writer.Wait()
	defer stop()
	for _, shards := range []int{4, 8} {
		l.try(fmt.Sprint("split", shards), "CLUSTER SPLIT", l.revive)
		l.await("SELECT COUNT(*) FROM system.jobs WHERE kind = 'split' AND status <> 'completed'", "[[0]]")
		l.await("SELECT COUNT(*) FROM system.shards WHERE holds = 'users'", fmt.Sprintf("[[%d]]", shards))
	}
	stop()
	writer.Wait()
	l.check()
}

func (l *followedLoad) check() {
	total := 0
	for _, n := range l.written {
		total += n
	}
	l.t.Logf("%d rows, %d rounds", total, l.rounds)
	l.await("SELECT COUNT(*) FROM shop.*.done", fmt.Sprintf("[[%d]]", 2*total+l.rounds*len(l.written)))
	l.await("SELECT COUNT(*) FROM system.flow_runs WHERE status <> 'completed'", "[[0]]")
	messages := make(map[string][]string)
	for count, partition := 0, 0; count < total || partition < 2; partition++ {
		sql := fmt.Sprintf("CONSUME FROM news GROUP 'w' PARTITION %d LIMIT 1000 WAIT '1s'", partition%2)
		got := l.try("", sql, l.revive)
		for _, m := range got {
			messages[m[6]], count = append(messages[m[6]], m[3]), count+1
		}
		if len(got) > 0 {
			l.try("", fmt.Sprintf("ACK news GROUP 'w' PARTITION %d UPTO OFFSET %s", partition%2, got[len(got)-1][2]), l.revive)
		}
		if partition > 60 {
			l.t.Fatalf("the topic has %d messages, want %d", count, total)
		}
	}
	for i, n := range l.written {
		var numbers []string
		for id := range n {
			numbers = append(numbers, fmt.Sprint(id+1))
		}
		for what, want := range map[string][]string{"'direct' ORDER BY _seq": numbers, "'waits' ORDER BY id": numbers,
			"'rounds'": slices.Repeat([]string{"0"}, l.rounds)} {
			got := slices.Concat(l.try("", fmt.Sprintf("SELECT id FROM shop.u%d.done WHERE flow = %s", i, what), l.revive)...)
			if !slices.Equal(got, want) {
				l.t.Errorf("u%d, flow %s: %v, want %v", i, what, got, want)
			}
		}
		if got := messages[fmt.Sprint("u", i)]; !slices.Equal(got, numbers) {
			l.t.Errorf("u%d has the messages %v, want 1 to %d", i, got, n)
		}
	}
}

// crashPlan has servers kill themselves at one step of a split after another.
type crashPlan struct {
	t       *testing.T
	steps   []failpoint.Point
	crashes int
}

// arm sets the next step for a server's next start.
func (c *crashPlan) arm(p *blackbox.Process, env ...string) {
	if len(c.steps) > 0 {
		env, c.steps = append(env, "FAILPOINT="+string(c.steps[0])+":1"), c.steps[1:]
	}
	p.SetEnv(env...)
}

// revive restarts a server that has killed itself. It may do so again before it answers.
func (c *crashPlan) revive(p *blackbox.Process, env ...string) {
	for !p.Alive() && c.crashes < 20 {
		c.crashes++
		c.arm(p, env...)
		if err := p.Restart(c.t.Context()); err != nil {
			c.t.Log(err)
		}
	}
}

// reviveAll is revive for a cluster. A start waits for a majority, so the nodes that crash meanwhile
// are started beside it.
func (c *crashPlan) reviveAll(nodes []*cluster.Node, env ...string) {
	starting, started := map[*cluster.Node]bool{}, make(chan *cluster.Node)
	for {
		for _, n := range nodes {
			if starting[n] || n.Alive() || c.crashes >= 20 {
				continue
			}
			c.crashes++
			c.arm(n.Process, env...)
			starting[n] = true
			go func() {
				if err := n.Process.Restart(c.t.Context()); err != nil {
					c.t.Log(err)
				}
				started <- n
			}()
		}
		if len(starting) == 0 {
			return
		}
		select {
		case n := <-started:
			delete(starting, n)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func TestSplit_flowsOnOneServer(t *testing.T) {
	t.Parallel()
	const shards = "KALAMDB_STORAGE_SHARDS=2"
	p, err := blackbox.Start(t.Context(), blackbox.Options{Binary: testkit.Binary(t, "kalamdb-server-failpoint"),
		DataDir: filepath.Join(t.TempDir(), "data"), Env: []string{shards, "FAILPOINT=split_begun:1"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	plan := &crashPlan{t: t, steps: []failpoint.Point{failpoint.SplitCopying, failpoint.SplitPaused,
		failpoint.SplitPublished, failpoint.SplitPruning, failpoint.SplitPublished, failpoint.SplitPublished}}
	l := &followedLoad{t: t, root: &blackbox.Client{URL: p.URL, Authorization: blackbox.Basic(blackbox.RootUser, blackbox.RootPassword)},
		revive: func() { plan.revive(p, shards) }}
	if l.run(); plan.crashes != 7 {
		t.Errorf("the server crashed %d times, want 7", plan.crashes)
	}
}

func TestSplit_flowsInACluster(t *testing.T) {
	t.Parallel()
	const tick = "FAILPOINT_TICK=20ms"
	c := cluster.Start(t, 3, "storage.shards = 2")
	plan := &crashPlan{t: t, steps: []failpoint.Point{failpoint.SplitCut, failpoint.SplitCut, failpoint.SplitCut,
		failpoint.SplitOpened, failpoint.SplitPruning}}
	for _, n := range c.Nodes {
		n.Kill()
		plan.arm(n.Process, tick)
		c.Restart(n.ID)
	}
	c.Settle()
	l := &followedLoad{t: t, root: c.Root(1), revive: func() { plan.reviveAll(c.Nodes, tick) }}
	l.run()
	if t.Logf("%d crashes", plan.crashes); plan.crashes == 0 {
		t.Error("no node has crashed")
	}
}
