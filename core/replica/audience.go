package replica

import (
	"context"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/store"
)

// Audience notifies those who depend on a log's committed batches: callers of Await
// and Changes, and live queries. For each batch, the log calls Hear before the
// commit and Tell after it, from one goroutine at a time.
type Audience struct {
	db      *store.DB
	publish func(ident.ShardID, clock.Seq, []live.Change)
	news    News
	counts  []changeCount   // by shard
	changed shardChanges    // row changes collected for the next Tell
	cuts    []ident.ShardID // shards that have lost rows to a split, for the next Tell
}

// NewAudience returns an Audience that passes row changes to publish, which must not block.
func NewAudience(
	db *store.DB, publish func(ident.ShardID, clock.Seq, []live.Change),
) *Audience {
	return &Audience{
		db: db, publish: publish,
		counts: make([]changeCount, store.MaxShards+2),
	}
}

// News broadcasts an event to the goroutines that wait for it. The zero value is ready to use.
type News struct {
	mu   sync.Mutex
	next chan struct{} // closed by the next Tell; nil if there are no waiters
}

// Wait returns a channel that the next Tell closes.
func (n *News) Wait() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next == nil {
		n.next = make(chan struct{})
	}
	return n.next
}

// Tell wakes all current waiters.
func (n *News) Tell() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next != nil {
		close(n.next)
		n.next = nil
	}
}

// Changes implements Log.Changes.
func (a *Audience) Changes(s ident.ShardID) uint64 { return a.counts[s].load(a.db, s) }

// Await waits until m has applied shard s up to seq. It returns ErrClosing once closing is closed.
func (a *Audience) Await(
	ctx context.Context, m *apply.Machine, s ident.ShardID, seq clock.Seq, closing <-chan struct{},
) error {
	part, err := m.Partition(s)
	if err != nil {
		return err
	}
	for {
		changed := a.news.Wait()
		v := a.db.View()
		applied, err := apply.AppliedSeq(v, part)
		v.Release()
		if err != nil || applied >= seq {
			return err
		}
		select {
		case <-changed:
		case <-closing:
			return ErrClosing
		case <-ctx.Done():
			return fault.From(ctx.Err())
		}
	}
}

// shardChanges groups a batch's row changes by shard, in the order of the batch.
type shardChanges struct {
	list []shardChange
	at   map[ident.ShardID]int // index into list
}

type shardChange struct {
	shard   ident.ShardID
	last    clock.Seq
	changes []live.Change
}

func (s *shardChanges) add(id ident.ShardID, last clock.Seq, changes []live.Change) {
	i, ok := s.at[id]
	if !ok {
		if s.at == nil {
			s.at = make(map[ident.ShardID]int)
		}
		i = len(s.list)
		s.at[id] = i
		s.list = append(s.list, shardChange{shard: id})
	}
	c := &s.list[i]
	c.changes, c.last = append(c.changes, changes...), last
}

func (s *shardChanges) reset() {
	clear(s.list)
	s.list = s.list[:0]
	clear(s.at)
}

// Hear collects the row changes of a batch's commands, in order, for Tell to publish. Call it
// before the batch is committed, or readers could see rows that Changes has not counted yet.
func (a *Audience) Hear(cs []*command.Command, outs []apply.Outcome) {
	a.announce(cs, outs)
	a.collect(cs, outs)
}

// announce warns each shard's change counter of a batch that is about to be committed, so that
// caches can't miss it. It may run concurrently with an earlier batch's Tell.
func (a *Audience) announce(cs []*command.Command, outs []apply.Outcome) {
	for i := range outs {
		if len(outs[i].Changes) > 0 {
			a.counts[cs[i].Shard].announce(outs[i].Seq)
		}
	}
}

func (a *Audience) collect(cs []*command.Command, outs []apply.Outcome) {
	for i, out := range outs {
		// A split has moved rows out of the shard. Such a command is the only one in its batch.
		if out.Cut {
			a.cuts = append(a.cuts, cs[i].Shard)
		}
		if len(out.Changes) > 0 {
			a.changed.add(cs[i].Shard, out.Seq, out.Changes)
		}
	}
}

// Replaced reports that all data of a shard was replaced, as by a snapshot. It
// advances the shard's Changes counter, and wakes the callers of Await.
func (a *Audience) Replaced(s ident.ShardID) {
	a.counts[s].reset()
	a.news.Tell()
}

// Tell wakes the callers of Await, and publishes the collected changes by shard. Call it once the
// batch is visible. A shard that lost rows to a split is first published with seq 0 and no changes.
func (a *Audience) Tell() {
	defer a.changed.reset()
	a.news.Tell()
	for _, s := range a.cuts {
		a.publish(s, 0, nil)
	}
	a.cuts = nil
	for _, c := range a.changed.list {
		a.counts[c.shard].advance(c.last)
		a.publish(c.shard, c.last, c.changes)
	}
}
