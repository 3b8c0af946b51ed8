package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

// figureBlocks returns the measured and computed figures of each page, by its path under root.
func figureBlocks(root string) (map[string][]block, error) {
	measured, err := results.ReadCapacity(filepath.Join(root, results.CapacityFile))
	if err != nil {
		return nil, err
	}
	run, err := results.Read(filepath.Join(root, results.File))
	if err != nil {
		return nil, err
	}
	bench, err := run.Summarize()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", results.File, err)
	}
	retrieval, err := retrievalTable(root)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", results.RetrievalFile, err)
	}
	history, err := historyTable(root)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", results.HistoryFile, err)
	}
	apps, err := appsTable(root)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", results.AppsFile, err)
	}
	appTimes, err := appsSummary(root)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", results.AppsFile, err)
	}
	plans, err := plansTable(root)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", results.PlansFile, err)
	}
	recovery, err := recoveryTable(root)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", results.RecoveryFile, err)
	}
	large, err := requestTable(filepath.Join(root, results.LargeFile))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", results.LargeFile, err)
	}
	small, err := requestTable(filepath.Join(root, results.SmallFile))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", results.SmallFile, err)
	}
	return map[string][]block{
		"docs/operate/capacity.md": {
			{"capacity", capacityTable(measured)}, {"needs", needTable(measured, bench)},
			{"shards", shardTable()}, {"together", togetherTable()}, {"resumes", resumeTable(bench)},
			{"costs", costTable(bench)},
		},
		"docs/reference/benchmarks.md": {
			{"run", runDescription(run)}, {"comparisons", comparisonTable(bench.Comparisons)},
			{"measurements", measurementTable(bench.Measurements)}, {"retrieval", retrieval},
			{"history", history}, {"apps", apps}, {"plans", plans}, {"recovery", recovery},
			{"large", large}, {"small", small},
		},
		"docs/reference/benchmarks.svg": {{wholeFile, chart(bench.Comparisons)}},
		"README.md": {
			{"apps", appTimes}, {"figures", bullets(bench.Headlines)},
			{"capacity", capacitySummary(measured)},
		},
	}, nil
}

// rows writes a table whose columns behind the first `left` are numbers.
func rows(left int, head string, lines ...string) string {
	var b strings.Builder
	names := strings.Split(head, "|")
	fmt.Fprintf(&b, "| %s |\n|", strings.Join(names, " | "))
	for i := range names {
		if i < left {
			b.WriteString(" --- |")
		} else {
			b.WriteString(" ---: |")
		}
	}
	b.WriteByte('\n')
	for _, l := range lines {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(strings.Split(l, "|"), " | "))
	}
	return b.String()
}

// number has three figures at most, and no exponent.
func number(f float64) string {
	switch {
	case f >= 100:
		return fmt.Sprintf("%.0f", f)
	case f >= 10:
		return fmt.Sprintf("%.1f", f)
	default:
		return fmt.Sprintf("%.2f", f)
	}
}

func percent(share float64) string {
	if share < 0.01 {
		return "<1%"
	}
	return fmt.Sprintf("%.0f%%", 100*share)
}

// costTable has a row for each source.
func costTable(bench results.Summary) string {
	var lines []string
	var source string
	for _, c := range allCosts(bench) {
		text := c.what + ": " + results.Number(c.value) + " " + c.unit
		if ifChanged(c.source, &source) != "" {
			lines = append(lines, source+"|"+text)
		} else {
			lines[len(lines)-1] += "; " + text
		}
	}
	return rows(2, "source|costs", lines...)
}

func capacityTable(measured []results.Capacity) string {
	var lines []string
	for _, m := range measured {
		lines = append(lines, fmt.Sprintf("%s|%s|%d|%d|%d|%.0f|%.0f|%.0f|**%.1f** (%.1f–%.1f)", m.Mix,
			m.Route, m.Nodes, m.Shards, m.Rate, m.Single, m.All, m.Busiest, m.Ratio, m.Low, m.High))
	}
	return rows(2, "mix|route|nodes|shards|operations/s|one server (µs)|all nodes (µs)|"+
		"busiest node (µs)|capacity (range)", lines...)
}

// capacitySummary returns a table of the chat mix's ratios, or "" if there are none.
func capacitySummary(measured []results.Capacity) string {
	var sizes []int
	for _, m := range measured {
		if m.Mix == "chat" && !slices.Contains(sizes, m.Nodes) {
			sizes = append(sizes, m.Nodes)
		}
	}
	if len(sizes) == 0 {
		return ""
	}
	slices.Sort(sizes)
	head, lines := "capacity for a chat, relative to one server", []string{
		"requests to random nodes", "requests that follow the servers' hints",
	}
	for _, nodes := range sizes {
		head += fmt.Sprintf("|%d nodes", nodes)
		for i, route := range []string{results.Random, results.Hint} {
			lines[i] += "|"
			for _, m := range chatsByNodes(measured, route) {
				if m.Nodes == nodes {
					lines[i] += fmt.Sprintf("%.1f with %d shards", m.Ratio, m.Shards)
				}
			}
		}
	}
	return rows(1, head, lines...)
}

func needTable(measured []results.Capacity, bench results.Summary) string {
	var lines []string
	for _, n := range base().needs(measured, bench) {
		lines = append(lines, fmt.Sprintf("%s|%s|%s|%s", n.what,
			strings.TrimSpace(number(n.need)+" "+n.unit), number(n.has), percent(n.share())))
	}
	return rows(1, "resource on the busiest node|needed|available|used", lines...)
}

func togetherTable() string {
	list := []*cluster{found(100, 1000, 3), scattered(100, 1000, 3), found(100, 1000, 5)}
	var lines []string
	for _, k := range []int{2, 3, 5} {
		line := fmt.Sprint(k)
		for _, c := range list {
			often, shards := c.together(k, 500)
			line += fmt.Sprintf("|%.1f%% (%.1f)", often, shards)
		}
		lines = append(lines, line)
	}
	return rows(0, "failed nodes|3 replicas, initial|3 replicas, random|5 replicas, initial", lines...)
}

func resumeTable(bench results.Summary) string {
	l := base()
	each := int(l.perNode(l.subscribers))
	one := storm{nodes: int(l.nodes), dead: 1, each: each, limit: 2 * each,
		proxied: int(float64(each) * l.elsewhere()), groups: int(l.shards),
		led: int(l.perNode(l.shards)), spread: 1,
		resumes: bench.ResumesPerSecond, detect: 0.8, failover: failover.value}
	list := []struct {
		what string
		do   func(*storm)
	}{
		{"1 node", func(*storm) {}},
		{"1 node, whose clients all choose the same replacement", func(s *storm) { s.unevenly = true }},
		{"33 nodes", func(s *storm) { s.dead = 33 }},
	}
	var lines []string
	for _, c := range list {
		s := one
		c.do(&s)
		o := s.run()
		lines = append(lines, fmt.Sprintf("%s|%.2f|%.2f|%d", c.what, o.p50, o.p99, o.queue))
	}
	return rows(1, "failure|p50 (s)|p99 (s)|longest queue", lines...)
}

func shardTable() string {
	var lines []string
	for _, shards := range []float64{100, 1000, 3000} {
		l := base()
		l.shards = shards
		lines = append(lines, fmt.Sprintf("%.0f|%.0f|%s|%s", shards, l.groups(),
			number(l.writes/shards), number(l.rows()/shards/snapshot.value/60)))
	}
	return rows(0, "shards|replicas per node|writes/s per shard|"+
		"minutes to copy a year of a shard's keys", lines...)
}
