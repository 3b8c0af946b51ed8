package main

import (
	"encoding/xml"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

func TestChart_IsWellFormedAndToScale(t *testing.T) {
	svg := chart([]results.Comparison{{Group: "a & b", Label: "<c>", PostgreSQL: 1, MariaDB: 3}})
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil {
		t.Error(err)
	}
	for _, want := range []string{
		fmt.Sprintf(`width="%d"`, plotWidth), fmt.Sprintf(`width="%d"`, plotWidth/3),
		fmt.Sprintf(`class="parity" d="M%d `, plotLeft+plotWidth/3),
	} {
		if !strings.Contains(svg, want) {
			t.Errorf("no %s in\n%s", want, svg)
		}
	}
}

func TestCosts_HaveSources(t *testing.T) {
	for _, c := range allCosts(sampleBench) {
		if c.value <= 0 || c.source == "" {
			t.Errorf("%q costs %v according to %q", c.what, c.value, c.source)
		}
	}
}

var sampleBench = results.Summary{SubscriberBytes: 12_000, UserBytes: 200, ResumesPerSecond: 3000}

func ofName(t *testing.T, l load, what string) need {
	t.Helper()
	list := l.needs(sample, sampleBench)
	i := slices.IndexFunc(list, func(n need) bool { return n.what == what })
	if i < 0 {
		t.Fatalf("no need %q", what)
	}
	return list[i]
}

func TestNeeds_AreSortedAndFollowTheLoad(t *testing.T) {
	list := base().needs(sample, sampleBench)
	if !slices.IsSortedFunc(list, func(a, b need) int {
		return int(math.Copysign(1, b.share()-a.share()))
	}) {
		t.Errorf("not sorted: %v", list)
	}
	for _, n := range list {
		if !(n.need > 0 && n.has > 0) || math.IsInf(n.share(), 0) {
			t.Errorf("%s: %v of %v", n.what, n.need, n.has)
		}
	}
	quiet := base()
	quiet.acts = 0
	if n := ofName(t, quiet, "disk for the audit log"); n.need != 0 {
		t.Errorf("an audit log of %v GB without acts", n.need)
	}
	// 0.2 * 150,000 acts a second * 93 bytes for 90 days, three times on 100 nodes.
	if n := ofName(t, base(), "disk for the audit log"); math.Abs(n.need-651) > 1 {
		t.Errorf("an audit log of %v GB, not 651", n.need)
	}
	// 1,500 requests a second on each node, at 9 * 100 µs.
	if n := ofName(t, base(), processor); math.Abs(n.need-1.35) > 0.001 {
		t.Errorf("%v cores, not 1.35", n.need)
	}
}

var sample = []results.Capacity{
	{Mix: "chat", Route: results.Random, Nodes: 9, Shards: 10, Busiest: 300, Ratio: 1},
	{Mix: "chat", Route: results.Hint, Nodes: 9, Shards: 36, Busiest: 100, Ratio: 3},
	{Mix: "chat", Route: results.Hint, Nodes: 3, Shards: 10, Busiest: 200, Ratio: 1.5},
	{Mix: "read", Route: results.Hint, Nodes: 12, Shards: 10, Busiest: 50, Ratio: 6},
}

func TestCapacitySummary(t *testing.T) {
	const want = `| capacity for a chat, relative to one server | 3 nodes | 9 nodes |
| --- | ---: | ---: |
| requests to random nodes |  | 1.0 with 10 shards |
| requests that follow the servers' hints | 1.5 with 10 shards | 3.0 with 36 shards |
`
	if got := capacitySummary(sample); got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestCluster_WithoutAMajority(t *testing.T) {
	c := found(6, 2, 3) // on 1, 2, 3 and on 4, 5, 6
	for _, g := range []struct{ a, b, want int }{{0, 1, 1}, {4, 5, 1}, {0, 5, 0}} {
		gone := slices.Clone(c.nodes[:0:0])
		gone = append(gone, c.nodes[g.a], c.nodes[g.b])
		if got := c.without(gone); got != g.want {
			t.Errorf("without %v: %d shards, want %d", gone, got, g.want)
		}
	}
	if often, shards := c.together(6, 10); often != 100 || shards != 2 {
		t.Errorf("without all: %v %%, %v shards", often, shards)
	}
}

func TestStorm_ServesInTurnAndMindsTheLimit(t *testing.T) {
	s := storm{nodes: 2, dead: 1, each: 10, limit: 20, groups: 1, resumes: 10}
	if o := s.run(); math.Abs(o.worst-1) > 1e-9 || o.queue != 10 || o.refused != 0 {
		t.Errorf("10 at once, 10 a second: %+v", o)
	}
	s.limit = 14
	if o := s.run(); math.Abs(o.worst-0.4) > 1e-9 || o.refused != 6 {
		t.Errorf("room for 4: %+v", o)
	}
	s.led, s.detect, s.failover = 1, 5, 5
	if o := s.run(); math.Abs(o.worst-5.4) > 1e-9 {
		t.Errorf("a leader after 5 s: %+v", o)
	}
	s = storm{nodes: 4, dead: 1, each: 30, limit: 1000, groups: 1, resumes: 10, unevenly: true}
	if o := s.run(); o.queue != 30 {
		t.Errorf("all to one node: %+v", o)
	}
}
