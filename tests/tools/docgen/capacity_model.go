package main

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/tests/bench/results"
)

// load is what a cluster is to hold and how it is set.
type load struct {
	users, subscribers, nodes, shards, replicas float64
	writes, reads                               float64 // a second, at the busiest
	average                                     float64 // of the busiest, over a day
	years                                       float64 // that rows are kept
	shared                                      float64 // writes of shared tables a second
	acts                                        float64 // share of requests for another user
	auditDays                                   float64
	connections                                 float64 // limits.connections
	minRows                                     float64 // flush.min_rows
}

// base is the task, with the defaults of the settings.
func base() load {
	return load{users: 10e6, subscribers: 1e6, nodes: 100, shards: 1000, replicas: 3,
		writes: 50_000, reads: 100_000, average: 0.2, years: 1, shared: 1000,
		acts: 1, auditDays: 90, connections: 10_000, minRows: 1000}
}

// need is a resource: what is asked of it on the node that is asked most.
type need struct {
	what      string
	need, has float64
	unit      string
}

const processor = "CPU for requests and deliveries"

func (n need) share() float64 { return n.need / n.has }

// perNode is a rate of the cluster's on one node.
func (l load) perNode(rate float64) float64 { return rate / l.nodes }

// elsewhere is the share of live queries whose socket is on a node without their shard.
func (l load) elsewhere() float64 { return 1 - min(1, l.replicas/l.nodes) }

// auditCommands is how many commands a second bring audit entries to all shards: each node that has
// a shard writes once a second what it has counted.
func (l load) auditCommands() float64 {
	return min(l.replicas*l.shards, (l.writes+l.reads)*l.acts)
}

// groups is the number of replicas of a node; two groups are on every node.
func (l load) groups() float64 { return l.shards*l.replicas/l.nodes + 2 }

// rows are all that are kept.
func (l load) rows() float64 { return l.writes * l.average * 365 * 86400 * l.years }

// needs returns the needs of the busiest node, the scarcest first. They include its processor if
// the chat mix, which has this load's ratio of writes to reads, has been measured with hints.
func (l load) needs(measured []results.Capacity, bench results.Summary) []need {
	hot := min(l.rows(), l.users*l.minRows/2)
	disk := l.perNode((l.rows()*keyDisk.value + hot*rowDisk.value) * l.replicas)
	acts := l.perNode((l.writes + l.reads) * l.average * l.acts * l.replicas)
	ram := (busyNode.value+l.groups()*groupMemory.value)*1e6 +
		l.perNode(l.subscribers)*(1+l.elsewhere())*bench.SubscriberBytes +
		l.perNode(l.users*l.replicas)*bench.UserBytes
	syncs := l.perNode((l.writes+l.auditCommands())*l.replicas) + l.shared
	list := []need{
		{"connections after one node fails", l.subscribers / (l.nodes - 1), l.connections, "sockets"},
		{"disk for hot rows and cold keys", disk / 1e9, node.disk / 1e9, "GB"},
		{"disk for the audit log", acts * l.auditDays * 86400 * actBytes.value / 1e9,
			node.disk / 1e9, "GB"},
		{"syncing the log, unbatched", syncs * sync.value / 1e3, 1, "s/s"},
		{"traffic from the shared tables' leader",
			l.shared * writeBytes.value / 2 * (l.nodes - 1) / 1e6, node.network / 1e6, "MB/s"},
		{"memory", ram / 1e9, node.memory / 1e9, "GB"},
	}
	if chats := chatsByNodes(measured, results.Hint); len(chats) > 0 {
		largest := chats[len(chats)-1]
		µs := largest.Busiest * float64(largest.Nodes) // as if all nodes were as busy
		list = append(list, need{processor, l.perNode(l.writes+l.reads) * µs / 1e6, node.cores, "cores"})
	}
	slices.SortStableFunc(list, func(a, b need) int { return cmp.Compare(b.share(), a.share()) })
	return list
}

// chatsByNodes returns a route's measurements of the chat mix by the number of nodes.
func chatsByNodes(measured []results.Capacity, route string) []results.Capacity {
	list := slices.DeleteFunc(slices.Clone(measured), func(m results.Capacity) bool {
		return m.Mix != "chat" || m.Route != route
	})
	slices.SortFunc(list, func(a, b results.Capacity) int { return cmp.Compare(a.Nodes, b.Nodes) })
	return list
}
