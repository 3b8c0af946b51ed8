package raft

import (
	"context"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
)

// Limits on the store views that are saved for Log.Digest. Each keeps deleted data on disk.
const (
	markLifetime = time.Minute
	maxMarkViews = 16 // beyond this, the oldest view is released
)

type markKey struct {
	shard ident.ShardID
	id    uint64
}

// marks holds a store view for each applied Log.Mark entry, until Log.Digest hashes it.
type marks struct {
	added replica.News // notified when a view is added

	mu     sync.Mutex
	views  []markView // oldest first
	closed bool
}

type markView struct {
	markKey
	view *store.View
	end  *time.Timer
}

// add saves the store view taken at a Log.Mark entry, and takes ownership of it.
func (m *marks) add(key markKey, v *store.View) {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		v.Release()
		return
	}
	m.views = append(m.views, markView{key, v, time.AfterFunc(markLifetime, func() { m.drop(key) })})
	oldest := m.views[0].markKey
	full := len(m.views) > maxMarkViews
	m.mu.Unlock()
	if full {
		m.drop(oldest)
	}
	m.added.Tell()
}

func (m *marks) drop(key markKey) {
	if v := m.remove(key); v != nil {
		v.Release()
	}
}

func (m *marks) remove(key markKey) *store.View {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, k := range m.views {
		if k.markKey == key {
			k.end.Stop()
			m.views = append(m.views[:i], m.views[i+1:]...)
			return k.view
		}
	}
	return nil
}

// take waits until a Log.Mark entry is applied, and returns its view for the caller to release.
func (m *marks) take(ctx context.Context, key markKey) (*store.View, error) {
	for {
		next := m.added.Wait()
		if v := m.remove(key); v != nil {
			return v, nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return nil, fault.New(fault.StatementTimeout, "the replica of shard %d did not reach "+
				"the log position to compare in time, because it is lagging or caught up from a "+
				"snapshot; try again", key.shard)
		}
	}
}

// close releases all views, including those that are added later.
func (m *marks) close() {
	m.mu.Lock()
	all := m.views
	m.views, m.closed = nil, true
	m.mu.Unlock()
	for _, k := range all {
		k.end.Stop()
		k.view.Release()
	}
}
