package retention

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A partition stores its changes by owner, so only a scan of all owners finds the oldest ones. A
// trimQueue saves the result of that scan for the following trims.
//
// Invariant: every owner with a change below the horizon is in the queue, with a seq that is not
// above that of their oldest change. Writes can't break it, because the horizon is the seq of a
// stored change and later ones get higher seqs. Nor can erasures or the trims of another leader,
// which only remove changes. A split moves owners, so a queue is valid for one layout.
//
// The next scan is needed when the retention reaches the horizon. By then all owners in the queue
// have been due, so the scans cost a constant factor of the removals. See ADR 0111.
type trimQueue struct {
	owners  []oldestChange // oldest first
	horizon clock.Seq
	scanned int // the number of owners that the scan found
	builtAt time.Time
}

type oldestChange struct {
	owner ident.UserID
	seq   clock.Seq
}

const (
	// A queue has the oldest 1/queueShare of the owners, and at least minQueue of them.
	queueShare = 16
	minQueue   = 256
	// maxQueueAge ends the queues of dropped tables, and of shards that another node now leads.
	maxQueueAge = 24 * time.Hour
	// stepsPerSeek is the number of keys that cost about as much to step over as one seek.
	stepsPerSeek = 8
)

// scanOwners builds the queue of a partition.
func scanOwners(ctx context.Context, db *store.DB, part store.Partition) (*trimQueue, error) {
	v := db.View()
	defer v.Release()
	keys := v.Cursor(part, nil)
	defer keys.Close()
	lo, hi := row.ChangeSpace()
	keys.Seek(store.Range{Lo: lo, Hi: hi})
	q := &trimQueue{horizon: clock.MaxSeq}
	var prefix []byte // of the current owner's keys
	for steps := 0; ctx.Err() == nil && keys.Next(); {
		key := keys.Key()
		if prefix != nil && bytes.HasPrefix(key, prefix) {
			if steps++; steps == stepsPerSeek {
				keys.Seek(store.Range{Lo: row.PrefixEnd(prefix), Hi: hi})
			}
			continue
		}
		owner, seq, err := row.SplitChangeKey(key)
		if err != nil {
			return nil, err
		}
		const seqBytes = 8
		prefix, steps = append(prefix[:0], key[:len(key)-seqBytes]...), 0
		if q.scanned++; seq < q.horizon {
			q.owners = append(q.owners, oldestChange{owner, seq})
		}
		if len(q.owners) >= 2*q.capacity() {
			q.truncate()
		}
	}
	q.truncate()
	return q, cmp.Or(keys.Err(), ctx.Err())
}

func (q *trimQueue) capacity() int { return max(minQueue, q.scanned/queueShare) }

// truncate keeps the oldest owners, and lowers the horizon to the last of them.
func (q *trimQueue) truncate() {
	q.sort()
	q.owners, q.horizon = q.owners[:min(len(q.owners), q.capacity())], 0
	if n := len(q.owners); n > 0 {
		q.horizon = q.owners[n-1].seq
	}
}

func (q *trimQueue) sort() {
	slices.SortFunc(q.owners, func(a, b oldestChange) int { return cmp.Compare(a.seq, b.seq) })
}

// due returns the owners who may have changes below a seq. The caller may raise their seqs, and
// must then call sort.
func (q *trimQueue) due(below clock.Seq) []oldestChange {
	n, _ := slices.BinarySearchFunc(q.owners, below, func(o oldestChange, seq clock.Seq) int {
		return cmp.Compare(o.seq, seq)
	})
	return q.owners[:n]
}

// trimQueues holds the queues between trims. A trim takes its queue out, so a concurrent trim of
// the same partition builds its own, and a failed trim leaves none.
type trimQueues struct {
	mu     sync.Mutex
	queues map[queueKey]*trimQueue
}

type queueKey struct {
	partition store.PartitionID
	layout    keyspace.Layout
}

// take returns nil if there is no queue.
func (c *trimQueues) take(key queueKey) *trimQueue {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := c.queues[key]
	delete(c.queues, key)
	return q
}

func (c *trimQueues) put(key queueKey, q *trimQueue) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.queues == nil {
		c.queues = make(map[queueKey]*trimQueue)
	}
	c.queues[key] = q
}

func (c *trimQueues) expire(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.queues, func(_ queueKey, q *trimQueue) bool {
		return now.Sub(q.builtAt) > maxQueueAge
	})
}
