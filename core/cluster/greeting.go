package cluster

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
)

// Greeting is what a node says of itself before it shares data with another. It is
// sent as JSON; see docs/format/cluster.md.
type Greeting struct {
	Cluster   string       `json:"cluster,omitempty"` // id; "" before it belongs to one
	Node      ident.NodeID `json:"node"`
	Directory string       `json:"directory"` // id of its data directory
	Shards    int          `json:"shards"`    // of users
	Release   string       `json:"release"`   // for messages
	Commands  int          `json:"commands"`  // newest version of commands that it reads
	// Barrier is the newest version of commands that may be in the log. Of a node that
	// belongs to no cluster yet it is the one that it would found a cluster with.
	Barrier int       `json:"barrier"`
	Clock   time.Time `json:"clock"` // when it was said
	// Stamp is the sender's latest stamp, and Seen the receiver's highest stamp that the sender
	// knows. They reveal an older copy of a data directory; 0 means none.
	Stamp int64 `json:"stamp,omitempty"`
	Seen  int64 `json:"seen,omitempty"`
	// Report is nil in the greetings of release 0.3.
	Report *Report `json:"report,omitempty"`
	// Lost is true if CLUSTER RECOVER has shut the receiver out.
	Lost bool `json:"lost,omitempty"`
	// Leads is set in an answer if commit times have ever led the clock.
	Leads *timeguard.Leads `json:"leads,omitempty"`
}

// Report is a node's contribution to the routing tables of the others.
type Report struct {
	Zone string `json:"zone,omitempty"`
	// Leaders has three uvarints for each replica on the node: the shard, its leader or 0, and the
	// term. As JSON objects, those of 4096 shards would not fit in a greeting.
	Leaders []byte `json:"leaders,omitempty"`
	// Silent has the members that don't respond to the node, and for how many milliseconds.
	Silent map[ident.NodeID]int64 `json:"silent,omitempty"`
	// URL is the node's cluster.advertise_url.
	URL string `json:"url,omitempty"`
	// Requests has two uvarints for each shard for which clients have recently sent the node
	// requests: the shard, and their number in ten seconds.
	Requests []byte `json:"requests,omitempty"`
}

// routingTable supplies and receives the reports in greetings; see routing.Table.
type routingTable interface {
	Report() *Report
	Observe(ident.NodeID, *Report)
	Lost(ident.NodeID) bool
}

// addReport completes a greeting to a node.
func (m *Member) addReport(mine *Greeting, to ident.NodeID) {
	if routes := m.setup.Routes; routes != nil {
		mine.Report, mine.Lost = routes.Report(), routes.Lost(to)
	}
}

// takeReport is the receiving side of addReport. It ignores the nodes of other clusters.
func (m *Member) takeReport(theirs *Greeting) {
	id := m.ID()
	if m.setup.Routes == nil || id != "" && theirs.Cluster != "" && theirs.Cluster != id {
		return
	}
	m.setup.Routes.Observe(theirs.Node, theirs.Report)
	if theirs.Lost && id != "" && theirs.Cluster == id {
		m.reject(declaredLost)
	}
}

// fits returns why a node can't share data with another, as the one that has no
// cluster yet, or else the first, is to be told.
func (mine *Greeting) fits(theirs *Greeting) error {
	switch {
	case theirs.Node == mine.Node:
		return inUse(mine.Node)
	case mine.Cluster != "" && theirs.Cluster != "" && mine.Cluster != theirs.Cluster:
		return fault.New(fault.InvalidParameter, "the data directory of node %d belongs to "+
			"another cluster (%s) than that of node %d (%s); start it with the nodes of its own "+
			"cluster, or with an empty data directory",
			mine.Node, mine.Cluster, theirs.Node, theirs.Cluster)
	case mine.Shards != theirs.Shards:
		return fault.New(fault.InvalidParameter, "node %d has %d shards but node %d has %d; set "+
			"storage.shards to the cluster's number on the new node, and start it with an empty "+
			"data directory",
			mine.Node, mine.Shards, theirs.Node, theirs.Shards)
	case mine.Commands < theirs.Barrier && theirs.binds(mine):
		return tooOld(mine, theirs)
	case theirs.Commands < mine.Barrier && mine.binds(theirs):
		return tooOld(theirs, mine)
	}
	return nil
}

// binds reports whether another node has to read what this one's barrier says: not when
// it has a cluster that this one has not heard of yet.
func (g *Greeting) binds(other *Greeting) bool { return g.Cluster != "" || other.Cluster == "" }

func clocksDiffer(theirs, mine ident.NodeID, by, limit time.Duration) error {
	if by = by.Abs().Round(time.Millisecond); by > 10*time.Second {
		by = by.Round(time.Second)
	}
	return fault.New(fault.InvalidParameter, "the clock of node %d differs by %s from that "+
		"of node %d, and cluster.max_clock_offset is %s; synchronize the clocks, for example "+
		"with NTP", theirs, by, mine, limit)
}

func inUse(node ident.NodeID) error {
	return fault.New(fault.InUse, "node number %d is in use by another data directory; numbers "+
		"cannot be reused, so give this node a new number and replace the old node with CLUSTER "+
		"REPLACE", node)
}

func tooOld(old, other *Greeting) error {
	return fault.New(fault.InvalidParameter, "node %d runs release %s, which reads commands up "+
		"to version %d, but the cluster of node %d uses version %d; upgrade it to release %s or "+
		"later",
		old.Node, old.Release, old.Commands, other.Node, other.Barrier, other.Release)
}

// Ahead returns how far a clock is ahead of mine that was read between two readings
// of mine, less what the way may account for.
func Ahead(theirs, before, after time.Time) time.Duration {
	switch {
	case theirs.Before(before):
		return theirs.Sub(before)
	case theirs.After(after):
		return theirs.Sub(after)
	}
	return 0
}
