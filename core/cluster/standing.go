package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/disk/durable"
)

// Raft is safe only while no node forgets an entry or a vote. A node on an older copy of its disk
// has forgotten both, and can't know it. So the other nodes remember for it.
//
// While its logs grow, a node takes increasing stamps. It makes each one durable before it sends it
// in a greeting, and every greeting also returns the receiver's highest stamp that the sender has
// seen. A stamp that is above the one found at startup, and below the first one of this run, was
// taken by a run that the directory has no record of. The node then rejects its own directory.
//
// Stamps are times, not counts, so that a stale node can't hide the gap by running on. The node
// itself compares them, because a peer could mistake a delayed greeting for a stale one. They have
// their own file, because older releases drop unknown fields when they rewrite the Record.

const (
	standingFile    = "STANDING" // in the cluster's folder; see docs/format/datadir.md
	standingVersion = 1
)

// The reasons for which a node rejects its data directory.
const (
	olderCopy     = "older_copy"
	secondCluster = "second_cluster"
	declaredLost  = "declared_lost"
)

// storedStanding is the content of standingFile.
type storedStanding struct {
	Format   int                    `json:"format"`
	Stamp    int64                  `json:"stamp,omitempty"`
	Seen     map[ident.NodeID]int64 `json:"seen,omitempty"`
	Rejected string                 `json:"rejected,omitempty"`
}

// standing tracks whether the data directory may take part in its cluster.
type standing struct {
	path    string
	resumed int64      // the stamp found at startup
	saving  sync.Mutex // orders the writes of the file

	mu sync.Mutex
	storedStanding
	first   int64 // the first stamp of this run; 0 before that
	unsaved bool  // Seen or Rejected has changed
}

func readStanding(dir string) (*standing, error) {
	s := &standing{path: filepath.Join(dir, folder, standingFile)}
	raw, err := os.ReadFile(s.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fault.Wrap(fault.Internal, err, "read %s", s.path)
	case json.Unmarshal(raw, &s.storedStanding) != nil || s.Format != standingVersion:
		return nil, fault.New(fault.Corruption, "%s is damaged or from a newer release; use that "+
			"release, or replace the node with CLUSTER REPLACE", s.path)
	}
	if s.Seen == nil {
		s.Seen = make(map[ident.NodeID]int64)
	}
	s.Format, s.resumed = standingVersion, s.Stamp
	return s, nil
}

// save writes the file if it has changed. Unless now is 0, it takes a new stamp.
func (s *standing) save(now int64) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	next, unsaved := s.storedStanding, s.unsaved
	next.Seen, s.unsaved = maps.Clone(s.Seen), false
	s.mu.Unlock()
	if now != 0 {
		next.Stamp = max(next.Stamp+1, now)
	} else if !unsaved {
		return nil
	}
	raw, err := json.Marshal(next)
	if err == nil {
		err = durable.MkdirAll(filepath.Dir(s.path), 0o700)
	}
	if err == nil {
		err = durable.WriteFile(s.path, append(raw, '\n'))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.unsaved = true
		return fault.Wrap(fault.Internal, err, "write %s", s.path)
	}
	if s.Stamp = next.Stamp; s.first == 0 && now != 0 {
		s.first = next.Stamp
	}
	return nil
}

// stampsFor returns the stamps of a greeting to a node.
func (s *standing) stampsFor(to ident.NodeID) (stamp, seen int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Stamp, s.Seen[to]
}

// observe records a member's stamp, and reports whether its greeting shows this node to be stale.
func (s *standing) observe(theirs *Greeting) (stale bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if theirs.Stamp > s.Seen[theirs.Node] {
		s.Seen[theirs.Node], s.unsaved = theirs.Stamp, true
	}
	return theirs.Seen > s.resumed && (s.first == 0 || theirs.Seen < s.first)
}

// SaveStamps stores the stamps of the other nodes. If advanced is true, because this node's logs
// have grown, it also takes a new stamp.
func (m *Member) SaveStamps(advanced bool) error {
	if !advanced {
		return m.standing.save(0)
	}
	return m.standing.save(m.setup.Now().UnixMilli())
}

// Stamped returns a Greet that also exchanges stamps and reports.
func (m *Member) Stamped(greet Greet) Greet {
	return func(ctx context.Context, to Node, mine Greeting) (Greeting, error) {
		mine.Stamp, mine.Seen = m.standing.stampsFor(to.ID)
		m.addReport(&mine, to.ID)
		theirs, err := greet(ctx, to, mine)
		if err == nil {
			m.checkStamps(&theirs)
			m.takeReport(&theirs)
		}
		return theirs, err
	}
}

func (m *Member) checkStamps(theirs *Greeting) {
	if theirs.Cluster != "" && theirs.Cluster == m.ID() && m.standing.observe(theirs) {
		m.RejectOlderCopy()
	}
}

// displacesFounder reports whether a greeting shows that this node has founded a cluster, or is
// about to, under the number and address of an existing cluster's member. A cluster that has other
// nodes is not stopped by a stray greeting, nor is a recovered one by the nodes that it has left.
func (m *Member) displacesFounder(theirs *Greeting) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := &m.record
	return m.founder() && theirs.Cluster != "" && theirs.Cluster != r.Cluster &&
		!slices.Contains(r.Was, theirs.Cluster) && (r.Cluster == "" || len(r.Peers) == 0)
}

// FromSnapshot reports whether a member has started without its stamp, which the operator deletes
// to restore all machines from snapshots.
func (m *Member) FromSnapshot() bool { return m.restored }

// RejectOlderCopy records that the data directory lacks entries that this node had acknowledged.
func (m *Member) RejectOlderCopy() { m.reject(olderCopy) }

func (m *Member) reject(reason string) {
	s := m.standing
	s.mu.Lock()
	known := s.Rejected != ""
	if !known {
		s.Rejected, s.unsaved = reason, true
	}
	s.mu.Unlock()
	if known {
		return
	}
	if err := s.save(0); err != nil {
		m.setup.Logger.Error("failed to mark the data directory as rejected; do not start this "+
			"node with it again", "error", err)
	}
	if m.setup.OnRejected != nil {
		m.setup.OnRejected(m.Rejected())
	}
}

// Rejected returns why this node must not use its data directory, or nil. A rejection is stored,
// and so holds after a restart.
func (m *Member) Rejected() error {
	m.standing.mu.Lock()
	reason := m.standing.Rejected
	m.standing.mu.Unlock()
	const replace = "Empty the directory, give this node a new number, list the other nodes in " +
		"cluster.nodes, set cluster.join = true, and run CLUSTER REPLACE %[2]d WITH " +
		"'NUMBER=HOST:PORT' on another node; the address may stay the same. "
	switch reason {
	case "":
		return nil
	case declaredLost:
		return fault.New(fault.InvalidParameter, "CLUSTER RECOVER has declared node %[2]d lost, so "+
			"the data directory %[1]s can't return to its cluster. To use this machine again, give "+
			"it an empty directory and a new number, set cluster.join = true, and run CLUSTER JOIN",
			m.setup.Dir, m.setup.Node)
	case secondCluster:
		return fault.New(fault.InUse, "a running cluster already has a node %[2]d at this address, "+
			"and the data directory %[1]s does not have its data. If that node's disk is not "+
			"mounted, mount it. Otherwise replace the node. "+replace+"To run a separate database "+
			"here instead, stop the other cluster's nodes and delete %[3]s",
			m.setup.Dir, m.setup.Node, m.standing.path)
	}
	return fault.New(fault.InvalidParameter, "the data directory %[1]s is an older copy: it lacks "+
		"writes that node %[2]d has acknowledged, so the node must be replaced. "+replace+
		"If you restored all nodes on purpose, stop them and delete %[3]s on each",
		m.setup.Dir, m.setup.Node, m.standing.path)
}
