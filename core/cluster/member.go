package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
)

// meetEvery is how often a node that may not begin yet greets the others again.
const meetEvery = 500 * time.Millisecond

// greetTime bounds one greeting.
const greetTime = 2 * time.Second

// Greet sends a greeting to a node and returns its answer; a refusal is an error
// that Refused knows.
type Greet func(ctx context.Context, to Node, mine Greeting) (Greeting, error)

// Refusal is an error of Greet: the other node was there and said no.
type Refusal struct{ Err error }

// Error implements error.
func (r *Refusal) Error() string { return r.Err.Error() }

// Unwrap returns what the other node said.
func (r *Refusal) Unwrap() error { return r.Err }

// Setup is a Member to be.
type Setup struct {
	Dir       string // the data directory
	Directory string // its id
	// Used says that the data directory holds data of a server without a cluster
	// when it has no record.
	Used     bool
	Node     ident.NodeID
	Nodes    []Node // as they are configured, this one among them
	Join     bool   // it is no founder
	Shards   int
	Release  string
	Commands int // newest version of commands that this program reads
	// Barrier returns the newest version that may be in the log, 0 when that can't be
	// read. It is not asked before the node belongs to a cluster.
	Barrier        func() int
	MaxClockOffset time.Duration
	Now            func() time.Time
	NewID          func() string // of a cluster that this node founds
	Logger         *slog.Logger

	// MeetEvery is the delay between the rounds of greetings in Meet; 0 means 500 ms.
	MeetEvery time.Duration
	// ListenFirst is how long a node that lists only itself waits before it founds a cluster. If it
	// has lost its disk, the members of its cluster greet it meanwhile.
	ListenFirst time.Duration
	// OnRejected, if not nil, is called once when [Member.Rejected] begins to return an error.
	OnRejected func(error)
	// Routes, if not nil, is the routing table that greetings keep current.
	Routes routingTable
	// Guard, if not nil, supplies the leads in answers.
	Guard *timeguard.Guard
}

// Member is this node's belonging to a cluster. It is safe for concurrent use.
//
// The founder is the first of the configured nodes by number. It gives the
// cluster its id once it has heard more than half of the nodes, none of which
// belongs to a cluster: so a founder that lost its data directory can't found a
// second cluster beside the first. The others wait until they hear of an id. A
// number stays with the data directory that it was met with first.
type Member struct {
	setup    Setup
	standing *standing
	restored bool // see FromSnapshot

	mu     sync.Mutex
	record Record
}

// NewMember reads what the data directory remembers.
func NewMember(s Setup) (*Member, error) {
	record, err := ReadRecord(s.Dir)
	if err != nil {
		return nil, err
	}
	switch {
	case record.Node != 0 && record.Node != s.Node:
		return nil, otherNode(s.Dir, record.Node, s.Node)
	case record.Recovery == Begun:
		return nil, errBegun(s.Dir)
	case record.Recovery == Alone && (s.Join || len(s.Nodes) > 1):
		return nil, fault.New(fault.InvalidParameter,
			"the data directory %s was removed from its cluster and must start a new one as its "+
				"only node; list only node %d in cluster.nodes, unset cluster.join, and join the "+
				"other nodes afterwards",
			s.Dir, s.Node)
	}
	m := &Member{setup: s, record: record.clone()}
	if record.Cluster == "" && s.Used && !m.founder() {
		return nil, fault.New(fault.InvalidParameter,
			"the data directory %s already contains data, which only the first node of a new "+
				"cluster may have; start node %d with it, and this node with an empty data "+
				"directory",
			s.Dir, s.Nodes[0].ID)
	}
	if m.standing, err = readStanding(s.Dir); err != nil {
		return nil, err
	}
	if err := m.Rejected(); err != nil {
		return nil, err
	}
	m.record.Node, m.restored = s.Node, record.Cluster != "" && m.standing.resumed == 0
	return m, nil
}

func otherNode(dir string, is, named ident.NodeID) error {
	return fault.New(fault.InvalidParameter,
		"the data directory %s belongs to node %d, not %d; set cluster.node to %d or use another "+
			"data directory", dir, is, named, is)
}

func (m *Member) founder() bool { return !m.setup.Join && m.setup.Nodes[0].ID == m.setup.Node }

// Founder reports whether this node has founded the cluster or is to do so.
func (m *Member) Founder() bool { return m.founder() }

// ID returns the id of the cluster, "" before it is known.
func (m *Member) ID() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.record.Cluster
}

// Greeting returns what this node says of itself now.
func (m *Member) Greeting() Greeting {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.greetingLocked()
}

func (m *Member) greetingLocked() Greeting {
	s := &m.setup
	barrier := s.Commands
	if m.record.Cluster != "" {
		barrier = s.Barrier()
	}
	return Greeting{
		Cluster: m.record.Cluster, Node: s.Node, Directory: s.Directory, Shards: s.Shards,
		Release: s.Release, Commands: s.Commands, Barrier: barrier, Clock: s.Now(),
	}
}

// Answer takes the greeting of another node and returns this one's, or why it may
// not take part. A node that has no directory yet only asks for the number of shards.
func (m *Member) Answer(theirs Greeting) (Greeting, error) {
	if theirs.Directory == "" && theirs.Cluster == "" && m.Rejected() == nil {
		return m.Greeting(), nil
	}
	stamp, seen := m.standing.stampsFor(theirs.Node)
	m.checkStamps(&theirs)
	m.takeReport(&theirs)
	if m.displacesFounder(&theirs) {
		m.reject(secondCluster)
	}
	if m.Rejected() != nil {
		return m.Greeting(), fault.New(fault.StorageUnavailable,
			"node %d has lost data and is stopping; replace it with CLUSTER REPLACE", m.setup.Node)
	}
	mine := m.Greeting()
	mine.Stamp, mine.Seen = stamp, seen
	m.addReport(&mine, theirs.Node)
	if leads := m.setup.Guard.Leads(); len(leads) > 0 {
		mine.Leads = &leads
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := mine.fits(&theirs); err != nil {
		return mine, err
	}
	return mine, m.rememberLocked(&theirs)
}

// rememberLocked ties the number of a node to its data directory.
func (m *Member) rememberLocked(theirs *Greeting) error {
	switch m.record.Peers[theirs.Node] {
	case theirs.Directory:
		return nil
	case "":
		m.record.Peers[theirs.Node] = theirs.Directory
		return m.record.write(m.setup.Dir)
	}
	return inUse(theirs.Node)
}

// Meet greets the other nodes until this one may take part, and returns an error
// when it may not, or when ctx ends before that is known. A node that belongs to
// the cluster already starts whoever answers.
func (m *Member) Meet(ctx context.Context, greet Greet) error {
	if err := m.listenFirst(ctx); err != nil {
		return err
	}
	for {
		heard, missing, err := m.round(ctx, m.Stamped(greet))
		if err := cmp.Or(m.Rejected(), err); err != nil {
			return err
		}
		if done, err := m.decide(heard); done || err != nil {
			return err
		}
		m.setup.Logger.Info("waiting for the other nodes of the cluster", "node", m.setup.Node,
			"heard", heard.count, "missing", strings.Join(missing, "; "))
		if retry.Sleep(ctx, cmp.Or(m.setup.MeetEvery, meetEvery)) != nil {
			return fault.New(fault.NoQuorum, "too few nodes are responding to start the cluster: "+
				"%s; start them, or increase cluster.start_timeout", strings.Join(missing, "; "))
		}
	}
}

// listenFirst waits for Setup.ListenFirst if this node could found a cluster without asking anyone.
// It leaves half of a short start timeout for the rest of the start.
func (m *Member) listenFirst(ctx context.Context) error {
	if !m.founder() || len(m.setup.Nodes) > 1 || m.ID() != "" {
		return nil
	}
	wait := m.setup.ListenFirst
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	m.setup.Logger.Info("listening for an existing cluster before founding one", "wait", wait.String())
	if err := retry.Sleep(ctx, wait); err != nil {
		return fault.From(err)
	}
	return nil
}

// heard is who answered a round of greetings.
type heard struct {
	count   int
	cluster string // id of theirs, "" for none
}

// round greets all others at once. The error is a refusal, by them or by this node.
//
// A new node does not count the nodes whose clocks differ from its own, and gives up once they
// leave it no majority. The clock of a member is judged by all stored members instead.
func (m *Member) round(ctx context.Context, greet Greet) (h heard, missing []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, greetTime)
	defer cancel()
	type answer struct {
		node          Node
		theirs        Greeting
		before, after time.Time
		err           error
	}
	answers := make(chan answer, len(m.setup.Nodes))
	asked := 0
	for _, n := range m.setup.Nodes {
		if n.ID == m.setup.Node {
			continue
		}
		asked++
		go func() { // ends with ctx; all are received below
			a := answer{node: n, before: m.setup.Now()}
			a.theirs, a.err = greet(ctx, n, m.Greeting())
			a.after = m.setup.Now()
			answers <- a
		}()
	}
	var otherClocks []error
	for range asked {
		a := <-answers
		var refused *Refusal
		switch {
		case errors.As(a.err, &refused) && !fault.Is(refused.Err, fault.StorageUnavailable):
			err = errors.Join(err, fault.New(fault.CodeOf(refused.Err),
				"node %d rejected this node: %v", a.node.ID, message(refused.Err)))
			continue
		case a.err != nil:
			missing = append(missing, fmt.Sprintf("node %d at %s: %v", a.node.ID, a.node.API,
				message(a.err)))
			continue
		}
		limit := m.setup.MaxClockOffset
		if by := Ahead(a.theirs.Clock, a.before, a.after); m.ID() == "" && by.Abs() > limit {
			differ := clocksDiffer(a.node.ID, m.setup.Node, by, limit)
			otherClocks, missing = append(otherClocks, differ), append(missing, message(differ))
			continue
		}
		if bad := m.take(a.node, &a.theirs); bad != nil {
			err = errors.Join(err, bad)
			continue
		}
		h.count++
		if a.theirs.Cluster != "" {
			h.cluster = a.theirs.Cluster
		}
	}
	if n := len(otherClocks); n > 0 && 2*n >= len(m.setup.Nodes) {
		err = errors.Join(err, otherClocks[0])
	}
	return h, missing, first(err)
}

// first returns the first of joined errors, so that it keeps its code.
func first(err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return first(joined.Unwrap()[0])
	}
	return err
}

func message(err error) string {
	var f *fault.Error
	if errors.As(err, &f) {
		return f.Message
	}
	return err.Error()
}

func (m *Member) take(n Node, theirs *Greeting) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	mine := m.greetingLocked()
	if theirs.Node != n.ID {
		return fault.New(fault.InvalidParameter,
			"the node at %s is node %d, not node %d; correct cluster.nodes",
			n.API, theirs.Node, n.ID)
	}
	if err := upgrade.CheckNode(n.ID, theirs.Release, command.Version(theirs.Commands)); err != nil {
		return err
	}
	if err := mine.fits(theirs); err != nil {
		return err
	}
	return m.rememberLocked(theirs)
}

// decide reports whether the node may begin with those who were heard.
func (m *Member) decide(h heard) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.record.Recovery == Alone:
		m.record.Recovery = "" // it is a member again
	case m.record.Cluster != "":
		return true, nil
	case h.cluster != "" && m.setup.Used:
		return false, fault.New(fault.InvalidParameter, "the other nodes belong to cluster %s, "+
			"but the data directory %s contains unrelated data; use an empty data directory",
			h.cluster, m.setup.Dir)
	case h.cluster != "":
		m.record.Cluster = h.cluster
	case m.founder() && 2*(h.count+1) > len(m.setup.Nodes):
		m.record.Cluster = m.setup.NewID()
	default:
		return false, nil
	}
	return true, m.record.write(m.setup.Dir)
}
