package main

import (
	"math/rand/v2"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/placement"
)

// cluster is which nodes live and where the shards of users are, by the cluster's own
// placement.
type cluster struct {
	nodes  []ident.NodeID
	shards []placement.Shard
}

// found places shards on nodes that have none.
func found(nodes, shards, copies int) *cluster {
	c := new(cluster)
	for n := range nodes {
		c.nodes = append(c.nodes, ident.NodeID(n+1))
	}
	for s := range shards {
		c.shards = append(c.shards, placement.Shard{ID: ident.ShardID(s + 1)})
	}
	c.shards = placement.Plan(c.nodes, copies, c.shards)
	return c
}

// scattered has each shard on nodes that were drawn, to compare with.
func scattered(nodes, shards, copies int) *cluster {
	c := found(nodes, shards, copies)
	r := rand.New(rand.NewPCG(1, 1))
	for i := range c.shards {
		for j, n := range r.Perm(nodes)[:copies] {
			c.shards[i].Replicas[j] = c.nodes[n]
		}
	}
	return c
}

// without counts the shards that have no majority when these nodes are gone at once.
func (c *cluster) without(gone []ident.NodeID) (count int) {
	for _, s := range c.shards {
		left := 0
		for _, n := range s.Replicas {
			if !slices.Contains(gone, n) {
				left++
			}
		}
		if left <= len(s.Replicas)/2 {
			count++
		}
	}
	return count
}

// together is what happens when k random nodes are gone at once: how often some shard
// has no majority, in percent, and how many have none then, on average.
func (c *cluster) together(k, times int) (percent, shards float64) {
	r := rand.New(rand.NewPCG(2, uint64(k)))
	some, sum := 0, 0
	gone := make([]ident.NodeID, k)
	for range times {
		for i, n := range r.Perm(len(c.nodes))[:k] {
			gone[i] = c.nodes[n]
		}
		if n := c.without(gone); n > 0 {
			some++
			sum += n
		}
	}
	return 100 * float64(some) / float64(times), float64(sum) / float64(max(some, 1))
}
