package topics

import (
	"cmp"
	"context"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// taking asks for messages.
type taking struct {
	Group string        `json:"group,omitempty"`
	From  int64         `json:"from"`
	Limit int           `json:"limit"`
	Wait  time.Duration `json:"wait,omitempty"`
	Alone bool          `json:"alone,omitempty"` // see ast.Consume

	Visibility time.Duration `json:"visibility,omitempty"` // 0 for the default
}

// acking says that messages have been worked off.
type acking struct {
	Group  string `json:"group"`
	Offset int64  `json:"offset"`
}

// retried asks for dead letters to be delivered again, all for the offset -1.
type retried struct {
	Group  string `json:"group"`
	Offset int64  `json:"offset"`
}

// Bounds of what a consumer gets, and of what a group may have open. One message may be larger.
const (
	answerBytes = 4 << 20
	mostOpen    = 10_000
)

// take returns messages, and waits for some if it is to.
func (p *partition) take(ctx context.Context, t *taking) (*topics.Batch, error) {
	until := time.Now().Add(t.Wait)
	if t.Group == "" && t.From == ast.TopicLatest {
		end, err := p.end()
		if err != nil {
			return nil, err
		}
		now := *t
		now.From, t = end, &now
	}
	for {
		news := p.listen()
		if err := p.check(); err != nil {
			return nil, err
		}
		if err := topics.CheckConsumer(ctx); err != nil {
			return nil, err
		}
		var b *topics.Batch
		var again time.Time // others' messages may be free then
		var err error
		if t.Group == "" {
			b, err = p.read(t)
		} else {
			b, again, err = p.give(ctx, t)
		}
		left := time.Until(until)
		if err != nil || len(b.Messages) > 0 || left <= 0 {
			return b, err
		}
		if left = min(left, lookAgain); !again.IsZero() {
			left = min(left, max(again.Sub(p.Now()), time.Millisecond))
		}
		timer := time.NewTimer(left)
		select {
		case <-news:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return nil, fault.From(ctx.Err())
		}
	}
}

// read returns messages without a group.
func (p *partition) read(t *taking) (*topics.Batch, error) {
	end, err := p.end()
	if err != nil {
		return nil, err
	}
	if err := within(t.From, end); err != nil {
		return nil, err
	}
	v := p.DB.View()
	defer v.Release()
	b, size := &topics.Batch{Next: max(t.From, 0)}, 0
	err = p.each(p.DB, v, catalog.KeptTopicMessages.On(p.shard), b.Next,
		func(offset int64, m *stored) bool {
			if len(b.Messages) == t.Limit || size > answerBytes {
				b.More = true
				return false
			}
			size += len(m.Payload)
			b.Messages = append(b.Messages, m.message(offset))
			b.Next = offset + 1
			return true
		})
	return b, err
}

// within refuses an offset that no message will have next.
func within(from, end int64) error {
	if from > end {
		return fault.New(fault.OffsetOutOfRange,
			"offset %d is out of range; the next offset in this partition is %d", from, end)
	}
	return nil
}

// orderKey is equal for messages that must be delivered in order: those of one row or, with
// byOwner, those of one owner. The rows of shared tables have no owner.
func (m *stored) orderKey(byOwner bool) uint64 {
	if byOwner && m.Owner != "" {
		return xxhash.Sum64String(string(m.Owner))
	}
	return xxhash.Sum64String(m.Source + "\x00" + string(m.Owner) + "\x00" + m.Key)
}

// give returns messages for a consumer of a group. If there are none, again is when the next claim
// of another consumer ends.
func (p *partition) give(ctx context.Context, t *taking) (
	b *topics.Batch, again time.Time, err error,
) {
	for shorten := false; ; {
		var r turn
		err = p.with(ctx, t.Group, func(g *group, exists bool) (_ bool, _ []writeset.Write, err error) {
			r, err = p.plan(g, exists, t, shorten)
			return r.changed, r.letters, err
		})
		// A message may fit in a command while its dead letter does not. That must not block the group.
		if shorten = !shorten && r.buried && fault.Is(err, fault.PayloadTooLarge); shorten {
			continue
		}
		if err == nil {
			p.counters.delivered.Add(int64(len(r.Messages)))
			p.counters.failed.Add(int64(r.timeouts))
			p.counters.givenUp.Add(int64(len(r.letters)))
		}
		if err != nil || len(r.Messages) > 0 || !r.buried {
			return &r.Batch, r.again, err
		}
	}
}

// turn is what one command does for a consumer.
type turn struct {
	topics.Batch
	again    time.Time
	changed  bool // the group is to be written
	buried   bool // messages were given up; there may be more than fit in the command
	letters  []writeset.Write
	timeouts int // deliveries that were found to have timed out
}

// plan claims messages of a group for a consumer. shorten is passed to bury.
func (p *partition) plan(g *group, exists bool, t *taking, shorten bool) (r turn, err error) {
	end, err := p.end()
	if err != nil {
		return r, err
	}
	if r.changed = !exists; !exists {
		if err := p.startAt(g, t.From); err != nil {
			return r, err
		}
		r.NewGroup = true
	}
	now := p.Now()
	if t.Alone {
		if c := g.heldEndingAt(t.From, now); c != nil {
			r.Next, r.again = t.From, c.Until
			return r, nil
		}
	}
	until := now.Add(cmp.Or(t.Visibility, p.opts.Visibility))
	for ahead := t.Limit; ; {
		given, dead := g.give(now, until, t.From, t.Limit, p.opts.Deliveries)
		r.timeouts += countTimeouts(given) + countTimeouts(dead)
		r.changed, r.buried = r.changed || len(given)+len(dead) > 0, len(dead) > 0
		if r.letters, err = p.bury(t.Group, dead, shorten); err != nil {
			return r, err
		}
		if r.Messages, err = p.fill(g, t.Group, given); err != nil {
			return r, err
		}
		switch {
		case len(r.Messages) > 0:
			r.Next = r.Messages[len(r.Messages)-1].Offset + 1
			r.More = g.next < end || len(g.items) > 0 && g.items[len(g.items)-1].claim == 0
			return r, nil
		case r.buried:
			return r, nil
		case len(given) > 0: // they are all gone
			continue
		case g.next >= end || len(g.items) >= mostOpen:
			r.Next, r.again = g.resting(t.From), g.expires(now)
			return r, nil
		}
		found, err := p.look(g, min(ahead, mostOpen-len(g.items)))
		if err != nil {
			return r, err
		}
		if !found { // the rest was erased, or is older than the retention
			g.next, r.changed = end, true
		}
		ahead = min(2*ahead, mostOpen) // each round costs as much as the group has open
	}
}

// resting returns where a consumer goes on who got nothing: at the end of what it has, or where no
// claim ends.
func (g *group) resting(from int64) int64 {
	if g.endingAt(from) != 0 {
		return from
	}
	return g.acked() + 1
}

// look adds up to count further messages to a group, and reports whether it found any.
func (p *partition) look(g *group, count int) (found bool, err error) {
	v := p.DB.View()
	defer v.Release()
	err = p.each(p.DB, v, catalog.KeptTopicMessages.On(p.shard), g.next,
		func(offset int64, m *stored) bool {
			g.look(offset, m.orderKey(p.byOwner), len(m.Payload))
			count, found = count-1, true
			return count > 0
		})
	return found, err
}

// visit calls f with those items, sorted by offset, whose messages are still there. It decodes each
// batch once, and skips what lies between items that are far apart.
func (p *partition) visit(v *store.View, items []item, f func(*item, *stored)) error {
	for far := len(items) > 0; far; {
		far = false
		err := p.each(p.DB, v, catalog.KeptTopicMessages.On(p.shard), items[0].offset,
			func(offset int64, m *stored) bool {
				for ; len(items) > 0 && items[0].offset <= offset; items = items[1:] {
					if items[0].offset == offset {
						f(&items[0], m)
					}
				}
				far = len(items) > 0 && items[0].offset > offset+batchMessages
				return len(items) > 0 && !far
			})
		if err != nil {
			return err
		}
	}
	return nil
}

// fill returns the messages of items. Those that were erased, or are older than the retention, are
// removed from the group.
func (p *partition) fill(g *group, name string, given []item) (list []topics.Message, err error) {
	v := p.DB.View()
	defer v.Release()
	lost := offsetsOf(given)
	err = p.visit(v, given, func(it *item, m *stored) {
		delete(lost, it.offset)
		list = append(list, m.message(it.offset))
	})
	if err != nil {
		return nil, err
	}
	for i := range given {
		if it := &given[i]; it.letter && lost[it.offset] {
			var l letterDoc
			seq, err := catalog.KeptTopicLetters.On(p.shard).Get(p.DB, v, p.letter(it.offset, name), &l)
			if err != nil {
				return nil, err
			}
			if seq > 0 {
				delete(lost, it.offset)
				list = append(list, l.message(it.offset))
			}
		}
	}
	if len(lost) > 0 {
		g.remove(func(it *item) bool { return lost[it.offset] })
	}
	return list, nil
}

// ack notes that messages have been worked off.
func (p *partition) ack(ctx context.Context, a *acking, r *record) error {
	acked := 0
	err := p.withOnce(ctx, a.Group, r, func(g *group, exists bool) (bool, []writeset.Write, error) {
		done, ok := g.ack(a.Offset)
		if !exists || !ok {
			return false, nil, notDelivered(a.Group, a.Offset)
		}
		acked = len(done)
		var gone []writeset.Write
		for i := range done {
			if !done[i].letter {
				continue
			}
			v := p.DB.View()
			name := p.letter(done[i].offset, a.Group)
			seq, err := catalog.KeptTopicLetters.On(p.shard).Seq(p.DB, v, name)
			v.Release()
			if err != nil {
				return false, nil, err
			}
			if seq > 0 {
				gone = append(gone, catalog.KeptTopicLetters.Delete(name, seq))
			}
		}
		return len(done) > 0, gone, nil
	})
	if err == nil {
		p.counters.acked.Add(int64(acked))
		p.tell() // what follows of the same rows is free
	}
	return err
}
