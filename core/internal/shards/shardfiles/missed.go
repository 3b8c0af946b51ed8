package shardfiles

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// commitDelay is the time that a writer gets to commit the record of a file that it has sent. A
// file that is committed later is found by the periodic check.
const commitDelay = 3 * time.Second

type replicaOf struct {
	shard ident.ShardID
	node  ident.NodeID
}

// Misses remembers the replicas to which this node has failed to send a file. The zero value is
// ready, and safe for concurrent use.
type Misses struct {
	mu   sync.Mutex
	last map[replicaOf]time.Time
}

// Add notes that a node has missed a file of a shard.
func (m *Misses) Add(s ident.ShardID, node ident.NodeID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.last == nil {
		m.last = make(map[replicaOf]time.Time)
	}
	m.last[replicaOf{s, node}] = time.Now()
}

func (m *Misses) replicas() []replicaOf {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.last))
}

// forget removes a replica unless it has missed a file since the given time.
func (m *Misses) forget(r replicaOf, since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.last[r].Before(since) {
		delete(m.last, r)
	}
}

// fillMissed has the replicas that missed a file check their shard once they respond. A node that
// was only cut off would otherwise count as complete until its next periodic check.
func (m *Manager) fillMissed(ctx context.Context) (first error) {
	for _, r := range m.Store.Misses.replicas() {
		voting, _, err := m.Cluster.Replicas(r.shard)
		if err != nil {
			return err
		}
		committed := time.Now().Add(-commitDelay)
		if slices.Contains(voting, r.node) {
			if !m.Cluster.Answers(r.node) {
				continue
			}
			_, err = m.checkOn(ctx, r.node, checkRequest{Shard: r.shard})
		}
		switch {
		case err == nil:
			m.Store.Misses.forget(r, committed)
		case !fault.CodeOf(err).Info().Retryable: // as opposed to a node that is still starting
			first = cmp.Or(first, err)
		}
	}
	return first
}
