// Package outage draws long, partial and overlapping faults of the network between nodes, and
// checks how soon the cluster recovers. The caller provides the network, so the same faults and
// checks run against processes and in simulated time. Each function waits for its goroutines.
package outage

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Kind is a family of outages.
type Kind string

// The kinds of outages.
const (
	Forget    Kind = "forget"         // a firewall forgets the open connections between nodes
	Partition Kind = "long-partition" // a node is cut off from the others
	OneWay    Kind = "long-one-way"   // a node's packets are lost in one direction
	OneLink   Kind = "one-link"       // two nodes don't reach each other
	OnePort   Kind = "one-port"       // no node reaches one port of another
	Overlap   Kind = "overlap"        // a second fault begins before the first ends
)

// Kinds returns all kinds.
func Kinds() []Kind { return []Kind{Forget, Partition, OneWay, OneLink, OnePort, Overlap} }

// Link selects the packets from one node to another. Port is their destination, or 0 for all.
type Link struct{ From, To, Port int }

// Links is a set of links.
type Links []Link

// Has reports whether one of the links selects a packet.
func (l Links) Has(from, to, port int) bool {
	return slices.Contains(l, Link{from, to, 0}) || slices.Contains(l, Link{from, to, port})
}

// Between returns both directions of the links between a node and others.
func Between(node int, others ...int) (links Links) {
	for _, other := range others {
		links = append(links, Link{From: node, To: other}, Link{From: other, To: node})
	}
	return links
}

// Network drops packets without telling their sender.
type Network interface {
	// Cut drops the packets of these links, and heals all others.
	Cut(Links)
	// Forget drops all further packets of the connections that are open between nodes.
	Forget()
}

// Step is a state of the network during an outage.
type Step struct {
	Cut    Links
	Forget bool
	Lasts  time.Duration

	Serving []int // the nodes through which all shards must work meanwhile
	CutOff  []int // the nodes that must report that they are not ready
}

// Draw returns the steps of a random outage.
//
// REQUIRES: at least three nodes.
func (c *Cluster) Draw(kind Kind, length time.Duration, random *rand.Rand) []Step {
	if kind != Overlap {
		return []Step{c.drawStep(kind, length, random)}
	}
	draw := func(kinds ...Kind) Step {
		return c.drawStep(kinds[random.IntN(len(kinds))], length/3, random)
	}
	first := draw(Partition, OneWay, OneLink, OnePort)
	second := draw(Partition, OneWay, OneLink, OnePort, Forget)
	both := Step{Cut: slices.Concat(first.Cut, second.Cut), Forget: second.Forget, Lasts: length / 3}
	second.Forget = false
	return []Step{first, both, second}
}

func (c *Cluster) drawStep(kind Kind, length time.Duration, random *rand.Rand) Step {
	ids := c.ids()
	random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	victim, others, either := ids[0], ids[1:], random.IntN(2) == 0
	s := Step{Lasts: length, Serving: others}
	switch kind {
	case Forget:
		s = Step{Forget: true, Serving: ids}
	case Partition:
		s.Cut, s.CutOff = Between(victim, others...), ids[:1]
	case OneWay:
		s.CutOff = ids[:1]
		s.Cut = slices.DeleteFunc(Between(victim, others...), func(l Link) bool {
			return (l.From == victim) == either
		})
	case OneLink:
		s.Cut, s.Serving = Between(victim, others[0]), others[1:]
	case OnePort:
		port := c.Nodes[victim].Raft
		if either {
			port = c.Nodes[victim].API
		}
		for _, other := range others {
			s.Cut = append(s.Cut, Link{other, victim, port})
		}
	}
	return s
}
