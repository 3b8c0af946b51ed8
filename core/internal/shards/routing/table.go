// Package routing keeps a node's routing table: which nodes have each shard, which one leads it,
// and which nodes respond.
//
// The replicas come from the documents of core/member, cached until they change. Liveness comes
// from the greetings that members exchange, and so do the leaders of the shards that this node does
// not hold. All of that is a hint: a node checks for itself whether it may serve a request, so a
// stale table costs time but never gives a wrong result.
// See docs/adr/0072-routing-and-healing.md. The greetings also carry each node's URL and the rates
// of its requests.
//
// The package owns no goroutines.
package routing

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/transport/contact"
)

// Placement is the stored part of the table. It is not changed once it has been loaded.
type Placement struct {
	Shards map[ident.ShardID]Shard
	// Lost has the nodes that CLUSTER RECOVER has shut out.
	Lost map[ident.NodeID]bool
}

// Shard is the placement of one shard.
type Shard struct {
	Voters   []cluster.Node // the wanted leader first
	Recovery replica.Recovery
}

// Log has this node's replicas.
type Log interface {
	Leader(ident.ShardID) (node ident.NodeID, term uint64)
	Holds(ident.ShardID) bool
}

// Options are the dependencies of a Table.
type Options struct {
	Self      ident.NodeID
	Zone      string
	LastShard func() ident.ShardID
	// MaxClockOffset is the least silence after which a node can be dead. By then, all clocks have
	// passed the seqs that it has assigned.
	MaxClockOffset time.Duration
	// Configured are the nodes that count as a shard's voters until these are stored.
	Configured []cluster.Node
	// Load reads the stored placement.
	Load func() (Placement, error)
	// URL is where clients can reach this node, or "".
	URL string
	// LoadWindow is the least time over which the rates of requests are measured.
	LoadWindow time.Duration
}

// Table is a routing table. It is safe for concurrent use.
type Table struct {
	opts    Options
	root    context.Context     // of the peers; it never ends
	log     atomic.Pointer[Log] // nil while the node starts
	version atomic.Uint64       // of the stored placement
	cached  atomic.Pointer[cachedPlacement]
	meter   requestMeter

	mu    sync.RWMutex
	peers map[ident.NodeID]*peer
	// The numbers of consecutive checks with these findings; see liveness.go.
	leaderlessChecks map[ident.ShardID]int
	stalledChecks    map[ident.ShardID]int // those of them during which another replica had a leader
	linkChecks       map[contact.Link]int
	isolatedChecks   int
}

type cachedPlacement struct {
	Placement
	version uint64
}

// New returns a table in which all nodes count as responding.
func New(ctx context.Context, o Options) *Table {
	t := &Table{opts: o, root: context.WithoutCancel(ctx), peers: make(map[ident.NodeID]*peer)}
	t.meter.since = time.Now()
	t.version.Store(1)
	t.cached.Store(new(cachedPlacement))
	return t
}

// UseLog gives the table this node's replicas, once they have been started.
func (t *Table) UseLog(log Log) { t.log.Store(&log) }

// Invalidate makes the table load the placement again. It does not block.
func (t *Table) Invalidate() { t.version.Add(1) }

func (t *Table) placement() *Placement {
	version, old := t.version.Load(), t.cached.Load()
	if old.version == version {
		return &old.Placement
	}
	p, err := t.opts.Load()
	if err != nil || len(p.Shards) < len(old.Shards) {
		// A snapshot of the system shard is half installed. The next call tries again.
		return &old.Placement
	}
	t.cached.CompareAndSwap(old, &cachedPlacement{p, version})
	return &p
}

// Lost reports whether CLUSTER RECOVER has shut a node out.
func (t *Table) Lost(n ident.NodeID) bool { return t.placement().Lost[n] }

// Recovery returns the state of a shard's latest recovery.
func (t *Table) Recovery(s ident.ShardID) replica.Recovery {
	return t.placement().Shards[s].Recovery
}

func (t *Table) voters(s ident.ShardID) []cluster.Node {
	if voters := t.placement().Shards[s].Voters; len(voters) > 0 {
		return voters
	}
	return t.opts.Configured
}

// Leader returns a shard's leader, or 0 if none is known, and the highest known term. The term is 0
// if no replica has reported one, which nodes of release 0.3 never do.
func (t *Table) Leader(s ident.ShardID) (leader ident.NodeID, term uint64) {
	if log := t.log.Load(); log != nil {
		if leader, term := (*log).Leader(s); leader != 0 || (*log).Holds(s) {
			return leader, term
		}
	}
	voters := t.voters(s)
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, n := range voters {
		p := t.peers[n.ID]
		if p == nil {
			continue
		}
		seen := p.leaders[s]
		if seen.term > term {
			leader, term = 0, seen.term
		}
		// Only this node's own log can say that it leads.
		if seen.term == term && seen.node != 0 && seen.node != t.opts.Self && p.answers() {
			leader = seen.node
		}
	}
	return leader, term
}

// Hint returns a shard's leader and the URL that it advertises. The node is 0 if the leader is
// unknown or does not respond.
func (t *Table) Hint(s ident.ShardID) (node ident.NodeID, url string) {
	if node, _ = t.Leader(s); node == t.opts.Self {
		return node, t.opts.URL
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	switch p := t.peers[node]; {
	case !p.answers():
		return 0, ""
	case p != nil && p.report != nil:
		return node, p.report.URL
	}
	return node, ""
}

// MajorityAnswers reports whether more than half of the nodes respond.
func (t *Table) MajorityAnswers(nodes []ident.NodeID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	count := 0
	for _, n := range nodes {
		if t.peers[n].answers() {
			count++
		}
	}
	return 2*count > len(nodes)
}

// HasMajority reports whether most voters of a shard respond.
func (t *Table) HasMajority(s ident.ShardID) bool {
	var nodes []ident.NodeID
	for _, n := range t.voters(s) {
		nodes = append(nodes, n.ID)
	}
	return t.MajorityAnswers(nodes)
}

// Holders returns the voters of a shard: the leader first, and those that don't respond last.
func (t *Table) Holders(s ident.ShardID) []cluster.Node {
	leader, _ := t.Leader(s)
	nodes := slices.Clone(t.voters(s))
	t.mu.RLock()
	defer t.mu.RUnlock()
	rank := func(n cluster.Node) int {
		switch {
		case !t.peers[n.ID].answers():
			return 3
		case n.ID != leader && t.peers[n.ID].lostLeader(s):
			return 2
		case n.ID != leader:
			return 1
		}
		return 0
	}
	slices.SortStableFunc(nodes, func(a, b cluster.Node) int { return cmp.Compare(rank(a), rank(b)) })
	return nodes
}

// Candidates is Holders without the nodes that are not worth trying. A node that does not respond
// is left out, unless it still leads the shard or none of the voters responds.
func (t *Table) Candidates(s ident.ShardID) []cluster.Node {
	nodes := t.Holders(s)
	if len(nodes) == 0 || !t.Answers(nodes[0].ID) {
		return nodes
	}
	leader, _ := t.Leader(s)
	return append(nodes[:1], slices.DeleteFunc(nodes[1:], func(n cluster.Node) bool {
		return n.ID != leader && !t.Answers(n.ID)
	})...)
}

// onSilence calls f in its own goroutine when a node that responds now stops responding, as
// context.AfterFunc does.
func (t *Table) onSilence(n ident.NodeID, f func()) (stop func() bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.peers[n]; p != nil && p.answers() {
		return context.AfterFunc(p.responding, f)
	}
	return func() bool { return true }
}
