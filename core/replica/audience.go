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

// Audience is who hears of a batch that has become visible: those who wait for a
// seq, and live queries. One goroutine of a log tells it.
type Audience struct {
	db      *store.DB
	publish func(ident.ShardID, clock.Seq, []live.Change)
	news    News
	counts  []changeCount   // by shard
	changed shardChanges    // used by who tells only
	cuts    []ident.ShardID // likewise
}

// NewAudience returns the audience of a store's log. publish must not block.
func NewAudience(
	db *store.DB, publish func(ident.ShardID, clock.Seq, []live.Change),
) *Audience {
	return &Audience{
		db: db, publish: publish,
		counts: make([]changeCount, store.MaxShards+2),
	}
}

// News tells those who wait that something has happened. The zero value is ready.
type News struct {
	mu   sync.Mutex
	next chan struct{} // closed by the next Tell; nil when nobody waits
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

// Tell lets go of all who wait.
func (n *News) Tell() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next != nil {
		close(n.next)
		n.next = nil
	}
}

// Changes is that of Log.
func (a *Audience) Changes(s ident.ShardID) uint64 { return a.counts[s].load(a.db, s) }

// Await is that of Log, over the Machine that applies the commands. It also ends when
// closing is closed.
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

// shardChanges gathers what a batch changed, by shard in the batch's order.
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

// Hear collects the changes of the batch's commands, in order. Call it before the batch is
// committed, or Changes lags behind the views until Tell.
func (a *Audience) Hear(cs []*command.Command, outs []apply.Outcome) {
	a.announce(cs, outs)
	a.collect(cs, outs)
}

// announce is the part of Hear that precedes the commit. It may run during an earlier batch's Tell.
func (a *Audience) announce(cs []*command.Command, outs []apply.Outcome) {
	for i := range outs {
		if len(outs[i].Changes) > 0 {
			a.counts[cs[i].Shard].announce(outs[i].Seq)
		}
	}
}

func (a *Audience) collect(cs []*command.Command, outs []apply.Outcome) {
	for i, out := range outs {
		if out.Cut { // it has a batch of its own
			a.cuts = append(a.cuts, cs[i].Shard)
		}
		if len(out.Changes) > 0 {
			a.changed.add(cs[i].Shard, out.Seq, out.Changes)
		}
	}
}

// Replaced is told that all of a shard has become another.
func (a *Audience) Replaced(s ident.ShardID) {
	a.counts[s].reset()
	a.news.Tell()
}

// Tell reports the collected changes by shard, after the batch has become visible. A shard that has
// given owners away is first published without any change.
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
