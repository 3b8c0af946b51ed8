// Package groupwatch supplies the rows of live queries on system.group_members and system.groups,
// and notices when they change. Both are re-evaluated queries of package live.
//
// A group's members are stored on one shard, so that query follows their documents like rows of
// the group, with the same cursors and the same end for a removed member.
//
// A user's groups are spread over all shards, which the node may not hold. While a node has such
// subscribers, it polls each shard's leader for the groups that have changed (see feed.go), marks
// them in the lists of the users who belong to them, and wakes only those users' queries. These
// fetch the marked groups and keep the rest. Their seqs come from a counter of this node, so they
// resume with a new snapshot. Copying names to the members' shards instead would make a rename
// cost one write per member, online or not, and need a repair after a crash.
//
// A Watcher owns one goroutine per shard while there are subscribers. Close waits for them.
package groupwatch

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/routing"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
)

// maxStale bounds the groups that are marked in one list. Beyond it, the whole list is reloaded.
const maxStale = 1000

// groupBytes is the memory of one group in a list, apart from its strings.
const groupBytes = 500

// Options holds the dependencies of a Watcher. All but Memory are required.
type Options struct {
	Groups *group.Groups
	Hub    *live.Hub
	Memory *memory.Budget
	Logger *slog.Logger
}

// Watcher maintains the lists of groups for this node's subscribers. It is safe for concurrent use.
type Watcher struct {
	db    *store.DB
	opts  Options
	feeds routing.PerShard[feed]
	polls *remote.Func[cursor, page]

	ctx     context.Context // of the pollers
	cancel  context.CancelFunc
	pollers sync.WaitGroup

	publishing sync.Mutex   // orders the calls of Hub.Publish, which does not block
	position   atomic.Int64 // the applied seq of VirtualShard

	mu      sync.Mutex
	lists   map[ident.UserID]*List
	byGroup map[ident.GroupID]map[*List]struct{}
	polling map[ident.ShardID]bool
}

// New returns a Watcher, whose Source and Publish can be used at once. Call Start before Watch.
func New(db *store.DB) *Watcher {
	return &Watcher{
		db: db, polling: make(map[ident.ShardID]bool),
		lists: make(map[ident.UserID]*List), byGroup: make(map[ident.GroupID]map[*List]struct{}),
	}
}

// Start completes the Watcher, which works until ctx ends or Close is called.
// REQUIRES: o.Groups.Nodes answers no calls yet.
func (w *Watcher) Start(ctx context.Context, o Options) {
	w.opts = o
	w.ctx, w.cancel = context.WithCancel(ctx)
	w.polls = remote.New(o.Groups.Nodes, "changed groups", w.pollHere)
	w.position.Store(int64(o.Groups.Clock.Now()))
}

// Close stops the goroutines and waits for them.
func (w *Watcher) Close() {
	if w.cancel == nil {
		return
	}
	w.mu.Lock()
	w.cancel() // under mu, so that Watch starts no poller afterwards
	w.mu.Unlock()
	w.pollers.Wait()
}

// List is one user's groups, shared by the user's subscriptions on this node.
type List struct {
	watcher *Watcher
	user    ident.UserID
	memory  memory.Account

	loading chan struct{}                  // held while Rows runs
	groups  map[ident.GroupID]group.Listed // guarded by loading

	// Guarded by watcher.mu.
	refs    int
	watched map[ident.GroupID]struct{} // under which it is in watcher.byGroup
	stale   map[ident.GroupID]struct{}
	reload  bool // all groups are stale, and some may be missing
}

// Watch returns a user's list. Call release, once or more, when the subscription has ended.
func (w *Watcher) Watch(u ident.UserID, payer memory.Payer) (l *List, release func(), err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil {
		return nil, nil, fault.New(fault.ShuttingDown, "the server is shutting down; reconnect later")
	}
	if l = w.lists[u]; l == nil {
		l = &List{watcher: w, user: u, reload: true, loading: make(chan struct{}, 1),
			watched: make(map[ident.GroupID]struct{})}
		l.memory.OpenLive(w.opts.Memory, payer)
		w.lists[u] = l
	}
	l.refs++
	w.startPollersLocked()
	return l, sync.OnceFunc(l.release), nil
}

// LayoutChanged must be called when a split has added a shard. It does not block.
func (w *Watcher) LayoutChanged() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lists) > 0 && w.ctx.Err() == nil {
		w.startPollersLocked()
	}
}

func (w *Watcher) startPollersLocked() {
	for _, s := range w.db.Layout().Users() {
		if !w.polling[s] {
			w.polling[s] = true
			w.pollers.Go(func() { w.pollShard(s) })
		}
	}
}

// keepPolling reports whether a shard's poller is still needed. If not, it must return.
func (w *Watcher) keepPolling(s ident.ShardID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.polling[s] = len(w.lists) > 0 && w.ctx.Err() == nil
	return w.polling[s]
}

func (l *List) release() {
	w := l.watcher
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.refs--; l.refs > 0 {
		return
	}
	for g := range l.watched {
		l.unwatchLocked(g)
	}
	delete(w.lists, l.user)
	l.memory.Close()
}

func (l *List) unwatchLocked(g ident.GroupID) {
	delete(l.watched, g)
	lists := l.watcher.byGroup[g]
	if delete(lists, l); len(lists) == 0 {
		delete(l.watcher.byGroup, g)
	}
}

// Rows returns the user's current rows of system.groups.
func (l *List) Rows(ctx context.Context) ([][]value.Value, error) {
	fair.Pause(ctx) // waiting for other nodes is not running time
	select {
	case l.loading <- struct{}{}:
		defer func() { <-l.loading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if err := l.refresh(ctx); err != nil {
		l.watcher.mu.Lock()
		defer l.watcher.mu.Unlock()
		l.groups, l.reload = nil, true
		return nil, err
	}
	rows := make([][]value.Value, 0, len(l.groups))
	for _, id := range slices.Sorted(maps.Keys(l.groups)) {
		g := l.groups[id]
		rows = append(rows, g.Row())
	}
	return rows, fair.Yield(ctx)
}

// refresh fetches the stale groups. It watches each before it reads it, so no change is missed.
func (l *List) refresh(ctx context.Context) (err error) {
	w := l.watcher
	w.mu.Lock()
	ids, reload := slices.Collect(maps.Keys(l.stale)), l.reload
	l.stale, l.reload = nil, false
	w.mu.Unlock()
	if reload {
		l.groups = make(map[ident.GroupID]group.Listed)
		if ids, err = w.opts.Groups.Candidates(ctx, l.user); err != nil {
			return err
		}
	} else if len(ids) == 0 {
		return nil
	}
	if err := l.watch(ids); err != nil {
		return err
	}
	found, err := w.opts.Groups.ListOf(ctx, l.user, ids)
	if err != nil {
		return err
	}
	for _, id := range ids {
		delete(l.groups, id)
	}
	maps.Copy(l.groups, found)
	return l.trim()
}

func (l *List) watch(ids []ident.GroupID) error {
	w := l.watcher
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.refs == 0 {
		return nil
	}
	if err := l.memory.Grow(groupBytes * int64(len(ids))); err != nil {
		return err
	}
	for _, g := range ids {
		if w.byGroup[g] == nil {
			w.byGroup[g] = make(map[*List]struct{})
		}
		w.byGroup[g][l], l.watched[g] = struct{}{}, struct{}{}
	}
	return nil
}

// trim stops watching the groups that the user does not belong to, and charges for the others.
func (l *List) trim() error {
	size := 0
	for _, g := range l.groups {
		size += groupBytes + len(g.ID) + len(g.Name) + len(g.CreatedBy) + len(g.Peer)
	}
	l.watcher.mu.Lock()
	defer l.watcher.mu.Unlock()
	if l.refs == 0 {
		return nil
	}
	for g := range l.watched {
		if _, ok := l.groups[g]; !ok {
			l.unwatchLocked(g)
		}
	}
	return l.memory.Resize(int64(size))
}

// apply marks what a page of changes makes stale, and wakes the queries that it affects.
func (w *Watcher) apply(p *page) {
	affected := w.markStale(p)
	if len(affected) == 0 {
		return
	}
	var changes []live.Change
	for u, beyondCounts := range affected {
		changes = append(changes, live.Change{Table: groupsWithCounts.ID, User: u})
		if beyondCounts {
			changes = append(changes, live.Change{Table: groupsWithoutCounts.ID, User: u})
		}
	}
	w.publishing.Lock()
	defer w.publishing.Unlock()
	applied := w.opts.Groups.Clock.Now() // higher than any before
	w.position.Store(int64(applied))
	w.opts.Hub.Publish(VirtualShard, applied, changes)
}

// markStale returns the affected users, and for each whether more than counts has changed.
func (w *Watcher) markStale(p *page) map[ident.UserID]bool {
	affected := make(map[ident.UserID]bool)
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.Reset {
		for u, l := range w.lists {
			l.stale, l.reload, affected[u] = nil, true, true
		}
		return affected
	}
	for _, e := range p.Events {
		if e.Member == "" {
			for l := range w.byGroup[e.Group] {
				l.markLocked(e.Group)
				affected[l.user] = affected[l.user] || !e.OnlyCounts
			}
		} else if l := w.lists[e.Member]; l != nil {
			l.markLocked(e.Group)
			affected[l.user] = true
		}
	}
	return affected
}

func (l *List) markLocked(g ident.GroupID) {
	switch {
	case l.reload:
	case len(l.stale) >= maxStale:
		l.stale, l.reload = nil, true
	case l.stale == nil:
		l.stale = map[ident.GroupID]struct{}{g: {}}
	default:
		l.stale[g] = struct{}{}
	}
}
