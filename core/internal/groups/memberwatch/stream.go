package memberwatch

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

const (
	// maxPending bounds the changes that wait in a stream. Beyond it they become one Reset.
	maxPending = 4096
	// heartbeat is the longest silence of a stream, and so how soon its reader can leave it.
	heartbeat = time.Second
	// reconnectPause is the wait after a stream has failed.
	reconnectPause = 500 * time.Millisecond
)

// batch is one message of a stream; see docs/format/owners.md.
type batch struct {
	Reset   bool     `json:"reset,omitempty"` // any row of the shard may have changed
	Changes []change `json:"changes,omitempty"`
}

// stream holds the changes of a shard that another node has yet to receive. Watcher.mu guards it.
type stream struct {
	shard   ident.ShardID
	reset   bool
	pending map[change]struct{}
	ready   chan struct{}
}

// peers is a Watcher's connection to the other nodes.
type peers struct {
	changes *remote.Func[struct{}, batch]
	holds   func(ident.ShardID) bool // nil on a standalone server
	logger  *slog.Logger

	mu      sync.Mutex
	wake    map[ident.ShardID]chan struct{} // of each shard's goroutine; guarded by mu
	running sync.WaitGroup

	ctx     context.Context // of the goroutines
	cancel  context.CancelFunc
	serving context.Context // of the streams to other nodes
	leave   context.CancelFunc
}

func (p *peers) init(ctx context.Context) {
	p.ctx, p.cancel = context.WithCancel(ctx)
	p.serving, p.leave = context.WithCancel(p.ctx)
	p.wake = make(map[ident.ShardID]chan struct{})
}

// Connect gives the Watcher what does not exist yet when the log opens. holds reports whether this
// node has a shard; it is nil on a standalone server.
//
// REQUIRES: nodes answers no calls yet.
func (w *Watcher) Connect(
	c *catalog.Catalog, nodes *remote.Nodes, holds func(ident.ShardID) bool, logger *slog.Logger,
) {
	w.catalog, w.peers.holds, w.peers.logger = c, holds, logger
	w.peers.changes = remote.New(nodes, "profile changes", w.serve)
}

// Leave ends the streams that other nodes read here, and refuses further ones.
func (w *Watcher) Leave() { w.peers.leave() }

// Close ends all streams, and waits for the goroutines.
func (w *Watcher) Close() {
	w.peers.mu.Lock()
	w.peers.cancel() // none is started after this
	w.peers.mu.Unlock()
	w.peers.running.Wait()
}

// ShardReplaced must be called when this node loses a shard, or gets it from a snapshot: its
// changes are not published then. It does not block.
func (w *Watcher) ShardReplaced(s ident.ShardID) {
	w.notifyShard(s)
	w.peers.mu.Lock()
	defer w.peers.mu.Unlock()
	signal(w.peers.wake[s])
}

// LayoutChanged must be called when a split has added a shard. It does not block.
func (w *Watcher) LayoutChanged() {
	if w.listeners.Load() > 0 {
		w.followOtherNodes()
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// followOtherNodes opens the streams of the shards that this node lacks, unless they are open.
func (w *Watcher) followOtherNodes() {
	p := &w.peers
	if p.holds == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range w.db.Layout().Users() {
		if p.wake[s] == nil && p.ctx.Err() == nil {
			wake := make(chan struct{}, 1)
			p.wake[s] = wake
			p.running.Go(func() { w.follow(s, wake) })
		}
		signal(p.wake[s])
	}
}

var errNotNeeded = errors.New("memberwatch: the stream is no longer needed")

// follow reads the stream of a shard whenever it is needed, until the Watcher is closed.
func (w *Watcher) follow(s ident.ShardID, wake <-chan struct{}) {
	p := &w.peers
	for p.ctx.Err() == nil {
		if !w.needsStream(s) {
			select {
			case <-wake:
			case <-p.ctx.Done():
			}
			continue
		}
		err := p.changes.Each(p.ctx, []ident.ShardID{s}, struct{}{}, w.receive)
		if p.holds(s) { // the local replica may be ahead of the stream's last message
			w.notifyShard(s)
		}
		if !errors.Is(err, errNotNeeded) && retry.Sleep(p.ctx, reconnectPause) == nil {
			p.logger.Debug("reconnecting to the changes of profiles", "shard", s, "error", err)
		}
	}
}

func (w *Watcher) needsStream(s ident.ShardID) bool {
	if w.peers.holds(s) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.groups) > 0
}

func (w *Watcher) receive(s ident.ShardID, b batch) error {
	if b.Reset {
		w.notifyShard(s)
	}
	for _, c := range b.Changes {
		w.notify(c)
	}
	if !w.needsStream(s) {
		return errNotNeeded
	}
	return nil
}

// forward adds a change to the streams of its shard.
func (w *Watcher) forward(s ident.ShardID, c change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for st := range w.streams {
		if st.shard != s {
			continue
		}
		if st.pending[c] = struct{}{}; len(st.pending) > maxPending {
			st.reset = true
			clear(st.pending)
		}
		signal(st.ready)
	}
}

// serve streams the changes of a shard that this node leads, until the reader leaves.
func (w *Watcher) serve(
	ctx context.Context, s ident.ShardID, _ struct{}, emit func(batch) error,
) error {
	st := &stream{shard: s, reset: true, pending: make(map[change]struct{}),
		ready: make(chan struct{}, 1)}
	w.listeners.Add(1)
	w.mu.Lock()
	w.streams[st] = struct{}{}
	w.mu.Unlock()
	defer func() {
		w.listeners.Add(-1)
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.streams, st)
	}()
	var snapshot *catalog.Snapshot
	var tables []ident.TableID
	for w.peers.serving.Err() == nil {
		if w.peers.holds != nil && !w.peers.holds(s) {
			return fault.New(fault.NotLeader, "this node no longer gets the changes of shard %d", s)
		}
		w.mu.Lock()
		b := batch{Reset: st.reset, Changes: slices.Collect(maps.Keys(st.pending))}
		st.reset = false
		clear(st.pending)
		w.mu.Unlock()
		// Changes were skipped while this node's catalogue did not show a table's READERS yet.
		if now := w.catalog.Snapshot(); now != snapshot {
			before := tables
			snapshot, tables = now, profileTables(now)
			b.Reset = b.Reset || !slices.Equal(before, tables)
		}
		if err := emit(b); err != nil {
			return err
		}
		select {
		case <-st.ready:
		case <-time.After(heartbeat):
		case <-w.peers.serving.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return fault.New(fault.ShuttingDown, "the node is shutting down")
}

// profileTables returns the ordered ids of the tables that have the option READERS.
func profileTables(c *catalog.Snapshot) (ids []ident.TableID) {
	for _, t := range c.All() {
		if t.Readers != ddl.NoReaders {
			ids = append(ids, t.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
