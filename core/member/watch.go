package member

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
)

// Pace of a Watch.
const (
	watchEvery = 2 * time.Second
	answerTime = 2 * time.Second // after which a node counts as away
)

// Watch greets the other members again and again, and keeps what they answer. Its
// fields are required, except for Routes, and not changed. It has no goroutine of its own; its
// owner runs Serve. It is safe for concurrent use.
type Watch struct {
	*Book
	Mine   func() cluster.Greeting // of this node, now
	Greet  cluster.Greet
	Logger *slog.Logger // is told who goes away and comes back
	// Routes is the routing table, in which the Watch records who responds.
	Routes *routing.Table

	greetNow    chan struct{}       // has a token when a round should not wait for its time
	every       time.Duration       // between greetings; 0 means watchEvery
	beforeRound func()              // called by Serve, unless nil
	onMembers   func(others []Node) // called before greetings, unless nil

	mu    sync.Mutex
	heard map[ident.NodeID]Heard
}

// Heard is what was heard of a node.
type Heard struct {
	Err     error // why it gives no answer now; nil when it does, or was not asked yet
	Release string
	Reads   command.Version // newest format of commands
	Last    time.Time       // of its last answer; zero for none since the start
	// Ahead is how far its clock is ahead of this node's, as far as the way does not
	// account for it.
	Ahead time.Duration
}

// Serve greets until ctx ends. It greets each node on its own, so that a silent one does not delay
// the news from the others. A round that finds a greeting under way is made up for when that ends.
func (w *Watch) Serve(ctx context.Context) {
	tick := time.NewTicker(cmp.Or(w.every, watchEvery))
	defer tick.Stop()
	var wg sync.WaitGroup
	defer wg.Wait()
	var due sync.Map // for each node that is being greeted: its Node if it is due again, else nil
	for periodic := true; ; {
		if periodic && w.beforeRound != nil {
			w.beforeRound()
		}
		nodes, _ := w.others() // if the members can't be read, what was heard before stays
		for _, n := range nodes {
			if _, busy := due.Swap(n.ID, n); !busy {
				wg.Go(func() {
					for ctx.Err() == nil && !due.CompareAndDelete(n.ID, nil) {
						latest, _ := due.Swap(n.ID, nil)
						w.greet(ctx, latest.(Node))
					}
				})
			}
		}
		select {
		case <-tick.C:
			periodic = true
		case <-w.greetNow:
			periodic = false
		case <-ctx.Done():
			return
		}
	}
}

// startRound makes Serve greet all nodes now. It does not block.
func startRound(greetNow chan<- struct{}) {
	select {
	case greetNow <- struct{}{}:
	default:
	}
}

// Heard returns what was heard of a node; of this one what it says of itself.
func (w *Watch) Heard(n ident.NodeID) Heard {
	if mine := w.Mine(); mine.Node == n {
		return heardOf(&mine, w.Now())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.heard[n]
}

// Peers returns how many other nodes this one has greeted.
func (w *Watch) Peers() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.heard)
}

// Away returns how many members give no answer, or get no changes of the system tables.
func (w *Watch) Away() (away int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for n, h := range w.heard {
		if h.Err != nil || w.Routes != nil && w.Routes.Stalled(n, ident.SystemShard) {
			away++
		}
	}
	return away
}

// Apart returns how far the clock of another member is off at the most.
func (w *Watch) Apart() (most time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.heard {
		most = max(most, h.Ahead.Abs())
	}
	return most
}

// KnowsOlder reports whether another member, when it last answered, could not read a format of
// commands. It does not ask.
//
// Deprecated: use [Watch.Reads].
func (w *Watch) KnowsOlder(v command.Version) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.heard {
		if !h.Last.IsZero() && h.Reads < v {
			return true
		}
	}
	return false
}

// Reads returns the newest format of commands that all members read. It asks them, and
// fails when one is away.
func (w *Watch) Reads(ctx context.Context) (command.Version, error) {
	all, err := w.look(ctx)
	if err != nil {
		return 0, err
	}
	least := command.Version(w.Mine().Commands)
	for n, h := range all {
		if h.Err != nil {
			return 0, errAway(n, h.Err)
		}
		least = min(least, h.Reads)
	}
	return least, nil
}

// Answers fails when a node gives no answer now. It asks it.
func (w *Watch) Answers(ctx context.Context, id ident.NodeID) error {
	mine := w.Mine()
	if id == mine.Node {
		return nil
	}
	nodes, err := w.Nodes()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	for _, n := range nodes {
		if n.ID != id {
			continue
		}
		if h := w.ask(ctx, n, mine); h.Err != nil {
			return errAway(id, h.Err)
		}
		return nil
	}
	return fault.New(fault.NotFound, "the cluster has no node %d; see SHOW CLUSTER", id)
}

// MayLeave fails when a node can't leave now: more than half of the nodes that stay have to
// answer, or what they decide together ends with it.
func (w *Watch) MayLeave(ctx context.Context, id ident.NodeID) error {
	all, err := w.look(ctx)
	if err != nil {
		return err
	}
	nodes, err := w.Nodes()
	if err != nil {
		return err
	}
	stay := 0
	var away []ident.NodeID
	for _, n := range nodes {
		if n.State != Present || n.ID == id {
			continue
		}
		if stay++; all[n.ID].Err != nil {
			away = append(away, n.ID)
		}
	}
	if stay == 0 || 2*len(away) < stay {
		return nil
	}
	return fault.New(fault.InvalidParameter, "node %d cannot leave now: %d nodes would remain "+
		"and nodes %v are not responding, so there would be no majority; start or replace those "+
		"nodes first",
		id, stay, away)
}

func errAway(n ident.NodeID, why error) error {
	return fault.New(fault.ForwardFailed, "node %d is not responding (%v); start it, or replace "+
		"it with CLUSTER REPLACE, then try again", n, why)
}

// others returns the other members, and forgets the nodes that have left.
func (w *Watch) others() (others []Node, err error) {
	nodes, err := w.Nodes()
	self := w.Mine().Node
	w.mu.Lock()
	for _, n := range nodes {
		switch {
		case n.State == Gone:
			if delete(w.heard, n.ID); w.Routes != nil {
				w.Routes.Forget(n.ID)
			}
		case n.ID != self:
			others = append(others, n)
		}
	}
	w.mu.Unlock()
	if err == nil && len(nodes) > 0 && w.onMembers != nil {
		w.onMembers(others)
	}
	return others, err
}

// look greets all other members at once, and returns what is known of them then.
func (w *Watch) look(ctx context.Context) (map[ident.NodeID]Heard, error) {
	nodes, err := w.others()
	if err != nil {
		return nil, err
	}
	answers := make([]Heard, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { answers[i] = w.greet(ctx, n) })
	}
	wg.Wait()
	if ctx.Err() != nil {
		return nil, fault.From(ctx.Err())
	}
	all := make(map[ident.NodeID]Heard)
	for i, n := range nodes {
		all[n.ID] = answers[i]
	}
	return all, nil
}

// greet greets a node and records the outcome, unless ctx has ended.
func (w *Watch) greet(ctx context.Context, n Node) Heard {
	asking, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	h := w.ask(asking, n, w.Mine())
	if ctx.Err() != nil {
		return h
	}
	w.mu.Lock()
	was := w.heard[n.ID].Err
	if w.heard == nil {
		w.heard = make(map[ident.NodeID]Heard)
	}
	if w.heard[n.ID] = h; w.Routes != nil {
		w.Routes.SetAnswers(n.ID, h.Err == nil)
	}
	w.mu.Unlock()
	switch {
	case h.Err != nil && was == nil:
		w.Logger.Warn("a cluster node is not responding", "node", n.ID, "error", h.Err)
	case h.Err == nil && was != nil:
		w.Logger.Info("a cluster node is responding again", "node", n.ID)
		startRound(w.greetNow) // the others report a broken link until they hear of this
	}
	return h
}

func (w *Watch) ask(ctx context.Context, n Node, mine cluster.Greeting) Heard {
	before := w.Now()
	theirs, err := w.Greet(ctx, cluster.Node{ID: n.ID, Raft: n.Raft, API: n.API}, mine)
	if err != nil {
		h := w.Heard(n.ID)
		h.Err = err
		return h
	}
	now := w.Now()
	h := heardOf(&theirs, now)
	h.Ahead = cluster.Ahead(theirs.Clock, before, now)
	return h
}

func heardOf(g *cluster.Greeting, now time.Time) Heard {
	return Heard{Release: g.Release, Reads: command.Version(g.Commands), Last: now}
}
