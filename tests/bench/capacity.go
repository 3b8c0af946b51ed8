package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

// capacityOptions are the flags that only the part capacity uses.
type capacityOptions struct {
	record              string
	mixes, routes       []string
	shards, users       int
	rate, burst, rounds int
}

func (o *capacityOptions) register(flags *flag.FlagSet) {
	o.mixes, o.routes = []string{"chat"}, []string{results.Random, results.Hint}
	names := slices.Sorted(maps.Keys(mixes))
	flags.Func("mix", "capacity: any of "+strings.Join(names, ",")+" (default chat)",
		choicesFlag(&o.mixes, names))
	flags.Func("route", "capacity: random sends requests and live queries to any node, and hint "+
		"to the one that their owner's last response named (default random,hint)",
		choicesFlag(&o.routes, o.routes))
	flags.StringVar(&o.record, "record-capacity", "", "capacity: file to add the results to")
	flags.IntVar(&o.shards, "shards", 0, "capacity: number of user shards (default: the server's)")
	flags.IntVar(&o.users, "users", 400, "capacity: number of users, in rooms of four")
	flags.IntVar(&o.rate, "rate", 2000, "capacity: operations per second")
	flags.IntVar(&o.burst, "burst", 768, "capacity: operations that are sent at once")
	flags.IntVar(&o.rounds, "rounds", 3, "capacity: number of rounds")
}

// capacity measures how much more a cluster can serve than one server. It needs Linux.
//
// It compares processor time, so all nodes may share one machine. A node's cost is its time under a
// fixed rate of requests, less its idle time, divided by the operations of the whole cluster. One
// server's cost divided by the busiest node's is the capacity on separate machines. The server and
// the cluster take turns, and the result is the median of the rounds.
//
// Requests are sent in bursts, each after the previous one has been answered. That fixes how much
// can be batched, which a queue on a busy machine would otherwise decide. If the rate reached is
// far below -rate, idle time is a large part of what was measured, and the figures are rough.
//
// Any wrong answer or missing delivery ends the run with an error.
func (b *bench) capacity(ctx context.Context) (err error) {
	o := b.capacityOptions
	var singles []*site // of this release, and perhaps of the former one
	defer func() {
		for _, s := range singles {
			err = errors.Join(err, s.close())
		}
	}()
	for _, binary := range slices.DeleteFunc([]string{b.binary, b.former}, isEmpty) {
		s, err := b.startSite(ctx, binary, 1, results.Random)
		if singles = append(singles, s); err != nil {
			return err
		}
	}
	for _, route := range o.routes {
		for _, nodes := range b.nodes {
			cluster, err := b.startSite(ctx, b.binary, nodes, route)
			if err == nil {
				err = b.compareSites(ctx, append([]*site{cluster}, singles...))
			}
			if err := errors.Join(err, cluster.close()); err != nil {
				return err
			}
		}
	}
	return nil
}

func isEmpty(s string) bool { return s == "" }

// compareSites measures all mixes on a cluster, a single server, and perhaps the former one.
func (b *bench) compareSites(ctx context.Context, sites []*site) error {
	o := b.capacityOptions
	idle, err := b.idleShares(ctx, sites)
	if err != nil {
		return err
	}
	for _, mix := range o.mixes {
		var rate float64
		rounds := make([][][]float64, o.rounds)
		for r := range rounds {
			for i, s := range sites {
				s.closeIdle()
				u, count, err := s.load(ctx, mixes[mix], b.duration)
				if err != nil {
					return err
				}
				if rounds[r] = append(rounds[r], u.costs(idle[i], count)); i == 0 {
					rate += float64(count) / u.elapsed.Seconds() / float64(o.rounds)
				}
			}
		}
		m := summarize(rounds)
		m.Mix, m.Route, m.Rate = mix, sites[0].route, o.rate
		m.Nodes, m.Shards = len(sites[0].nodes), sites[0].shards
		variants := []variant{
			{"", "times one server", m.Ratio},
			{"_low", "times one server", m.Low}, {"_high", "times one server", m.High},
			{"_cpu_single", "µs each", m.Single},
			{"_cpu_all", "µs each", m.All}, {"_cpu_busiest", "µs each", m.Busiest},
			{"_rate", "per second", rate},
			{"_idle_single", "% of a core", 100 * idle[1][0]},
			{"_idle_node", "% of a core", 100 * slices.Max(idle[0])},
		}
		if b.former != "" {
			variants = append(variants, variant{"_former", "times the former server", m.FormerRatio})
		}
		err := b.reportVariants(Figure{Name: "capacity_" + mix, Durability: "sync", Clients: o.burst,
			Conditions: fmt.Sprintf("%d nodes, %d shards, route %s", m.Nodes, m.Shards, m.Route),
		}, variants)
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
func (b *bench) idleShares(ctx context.Context, sites []*site) ([][]float64, error) {
	shares := make([][]float64, len(sites))
	rest := func() error { return retry.Sleep(ctx, min(b.duration, 2*time.Second)) }
	return shares, together(len(sites), func(i int) (err error) {
		rests := make([]nodeUsage, 3)
		for r := range rests {
			if rests[r], err = observe(sites[i].nodes, rest); err != nil {
				return err
			}
		}
		for n := range sites[i].nodes {
			shares[i] = append(shares[i], median(rests, func(u nodeUsage) float64 {
				return u.nodes[n].Seconds() / u.elapsed.Seconds()
			}))
		}
		return nil
	})
}

// costs returns each node's microseconds for one of count operations. It is at least 1, because a
// node without work may use less than it did when it was idle.
func (u nodeUsage) costs(idle []float64, count int) (list []float64) {
	for i, used := range u.nodes {
		list = append(list, max(1, (used.Seconds()-idle[i]*u.elapsed.Seconds())*1e6/float64(count)))
	}
	return list
}

// summarize takes costs by round, site and node. The sites are those of compareSites. The busiest
// node is the same for all rounds, or else noise would count as load.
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
