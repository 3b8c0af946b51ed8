package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

const heading = "nodes shards route  mix       one server  all nodes  busiest  ratio (range)" +
	"        to former    rate  idle: one server, a node\n"

func measure(ctx context.Context, o *options, out io.Writer) (err error) {
	var singles []*site // of this release, and perhaps of the former one
	defer func() {
		for _, s := range singles {
			err = errors.Join(err, s.close())
		}
	}()
	for _, binary := range slices.DeleteFunc([]string{o.binary, o.former}, isEmpty) {
		s, err := startSite(ctx, o, binary, 1, results.Random)
		if singles = append(singles, s); err != nil {
			return err
		}
	}
	if _, err := io.WriteString(out, heading); err != nil {
		return err
	}
	for _, route := range o.routes {
		for _, nodes := range o.nodes {
			cluster, err := startSite(ctx, o, o.binary, nodes, route)
			if err == nil {
				err = compare(ctx, o, append([]*site{cluster}, singles...), out)
			}
			if err := errors.Join(err, cluster.close()); err != nil {
				return err
			}
		}
	}
	return nil
}

func isEmpty(s string) bool { return s == "" }

// compare measures all mixes on sites: a cluster, a single server, and perhaps the former one.
func compare(ctx context.Context, o *options, sites []*site, out io.Writer) error {
	idle, err := idleShares(ctx, o, sites)
	if err != nil {
		return err
	}
	for _, mix := range o.mixes {
		var rate float64
		rounds := make([][][]float64, o.rounds)
		for r := range rounds {
			for i, s := range sites {
				s.closeIdle()
				u, count, err := s.load(ctx, mixes[mix], o.duration)
				if err != nil {
					return err
				}
				if rounds[r] = append(rounds[r], u.costs(idle[i], count)); i == 0 {
					rate += float64(count) / u.elapsed.Seconds() / float64(o.rounds)
				}
			}
		}
		m := summarize(rounds)
		m.Mix, m.Route, m.Nodes, m.Shards = mix, sites[0].route, len(sites[0].nodes), o.shards
		former := "-"
		if o.former != "" {
			former = fmt.Sprintf("%.2f", m.FormerRatio)
		}
		_, err := fmt.Fprintf(out, "%5d %6d %-6s %-9s %7.0f µs %7.0f µs %5.0f µs  "+
			"%.2f (%.2f to %.2f) %10s %5.0f/s  %.1f %%, %.1f %%\n", m.Nodes, m.Shards, m.Route, m.Mix,
			m.Single, m.All, m.Busiest, m.Ratio, m.Low, m.High, former, rate,
			100*idle[1][0], 100*slices.Max(idle[0]))
		if err == nil && o.record != "" {
			err = results.RecordCapacity(o.record, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// idleShares returns the share of a core that each node of each site uses without requests.
func idleShares(ctx context.Context, o *options, sites []*site) ([][]float64, error) {
	shares, errs := make([][]float64, len(sites)), make([]error, len(sites))
	var wg sync.WaitGroup
	for i, s := range sites {
		wg.Go(func() {
			rests := make([]usage, 3)
			for r := 0; r < len(rests) && errs[i] == nil; r++ {
				rests[r], errs[i] = s.observe(func() error {
					return retry.Sleep(ctx, min(o.duration, 2*time.Second))
				})
			}
			for n := 0; n < len(s.nodes) && errs[i] == nil; n++ {
				shares[i] = append(shares[i], median(rests, func(u usage) float64 {
					return u.nodes[n].Seconds() / u.elapsed.Seconds()
				}))
			}
		})
	}
	wg.Wait()
	return shares, errors.Join(errs...)
}

// costs returns each node's microseconds for one of count operations. It is at least 1, because a
// node without work may use less than it did when it was idle.
func (u usage) costs(idle []float64, count int) (list []float64) {
	for i, used := range u.nodes {
		list = append(list, max(1, (used.Seconds()-idle[i]*u.elapsed.Seconds())*1e6/float64(count)))
	}
	return list
}

// summarize takes costs by round, site and node. The sites are those of compare. The busiest node
// is the same for all rounds, or else noise would count as load.
func summarize(rounds [][][]float64) (m results.Capacity) {
	totals := make([]float64, len(rounds[0][0]))
	for _, r := range rounds {
		for n, cost := range r[0] {
			totals[n] += cost
		}
	}
	busiest := slices.Index(totals, slices.Max(totals))
	ratio := func(r [][]float64) float64 { return math.Round(100*r[1][0]/r[0][busiest]) / 100 }
	m.Single = math.Round(median(rounds, func(r [][]float64) float64 { return r[1][0] }))
	m.Busiest = math.Round(median(rounds, func(r [][]float64) float64 { return r[0][busiest] }))
	m.All = math.Round(median(rounds, func(r [][]float64) (sum float64) {
		for _, cost := range r[0] {
			sum += cost
		}
		return sum
	}))
	m.Ratio, m.Low = median(rounds, ratio), math.Inf(1)
	for _, r := range rounds {
		m.Low, m.High = min(m.Low, ratio(r)), max(m.High, ratio(r))
	}
	if len(rounds[0]) > 2 {
		m.FormerRatio = median(rounds, func(r [][]float64) float64 {
			return math.Round(100*r[2][0]/r[0][busiest]) / 100
		})
	}
	return m
}

func median[T any](list []T, value func(T) float64) float64 {
	values := make([]float64, len(list))
	for i, item := range list {
		values[i] = value(item)
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
