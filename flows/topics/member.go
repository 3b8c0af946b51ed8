package topics

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// member is this node's copy of a consumer group. It is valid while the group's document has seq.
type member struct {
	users int           // requests that hold the turn or wait for it; guarded by partition.mu
	turn  chan struct{} // has a token while a request uses the fields below
	seq   clock.Seq
	group *group
}

// with lets f change a consumer group, and nobody else meanwhile. If f reports a change, the group
// is written, together with the other writes that f returns.
func (p *partition) with(ctx context.Context, name string,
	f func(g *group, exists bool) (changed bool, also []writeset.Write, err error),
) error {
	return p.withOnce(ctx, name, nil, f)
}

// withOnce is like with, but stores r in the same command as the change. If r is stored already, it
// changes nothing and sets r.repeat. r may be nil.
func (p *partition) withOnce(ctx context.Context, name string, r *record,
	f func(g *group, exists bool) (changed bool, also []writeset.Write, err error),
) error {
	m, unlock, err := p.lock(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	return system.Retry(ctx, func() error {
		if err := p.check(); err != nil {
			return err
		}
		if found, err := p.recall(r); found || err != nil {
			return err
		}
		if err := p.load(m, name); err != nil {
			return err
		}
		g := m.group
		m.group = nil // until it is known that this is what is stored
		moved := g.followClockBack(p.Now())
		changed, writes, err := f(g, m.seq > 0)
		if err != nil {
			return err
		}
		if changed || moved {
			g.updated = p.Now().UTC()
			w, err := catalog.KeptTopicGroups.Put(p.prefix()+name, g.doc(g.updated), m.seq)
			if err != nil {
				return err
			}
			// The outcome has the seq of the last write. The store may have a later one by now, from
			// another node.
			out, err := p.On(p.shard).Commit(ctx, r.request(), append(writes, w)...)
			if err != nil {
				return err
			}
			if out.Repeat {
				r.repeat, r.Result = true, out.Result
				return nil
			}
			m.seq = out.Seq
		} else if r != nil { // a repeat might find something to change
			out, err := p.On(p.shard).Commit(ctx, r.request())
			if err != nil {
				return err
			}
			if out.Repeat {
				r.repeat, r.Result = true, out.Result
			}
		}
		m.group = g
		return nil
	})
}

// lock waits until no other request uses a group.
func (p *partition) lock(ctx context.Context, name string) (m *member, unlock func(), err error) {
	m = p.join(name)
	select {
	case m.turn <- struct{}{}:
		return m, func() {
			<-m.turn
			p.leave(name, m)
		}, nil
	case <-ctx.Done():
		p.leave(name, m)
		return nil, nil, fault.From(ctx.Err())
	}
}

func (p *partition) join(name string) *member {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.members[name]
	if m == nil {
		m = &member{turn: make(chan struct{}, 1)}
		p.members[strings.Clone(name)] = m // the name is part of a request
	}
	m.users++
	return m
}

// leave keeps nothing of a group that does not exist: a request can name any.
func (p *partition) leave(name string, m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.users--; m.users == 0 && m.seq == 0 {
		delete(p.members, name)
	}
}

// dropCopies frees the copies of all groups that no request is using.
func (s *Service) dropCopies() {
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.partitions))
	s.mu.Unlock()
	for _, p := range all {
		p.mu.Lock()
		maps.DeleteFunc(p.members, func(_ string, m *member) bool { return m.users == 0 })
		p.mu.Unlock()
	}
}

// load reads a group, unless this node's copy is valid.
func (p *partition) load(m *member, name string) error {
	v := p.DB.View()
	defer v.Release()
	k := catalog.KeptTopicGroups.On(p.shard)
	seq, err := k.Seq(p.DB, v, p.prefix()+name)
	if err != nil || m.group != nil && seq == m.seq {
		return err
	}
	m.group = nil
	var d topicdoc.Group
	if m.seq, err = k.Get(p.DB, v, p.prefix()+name, &d); err != nil {
		return err
	}
	g := groupOf(&d)
	g.byOwner = p.byOwner
	lost := offsetsOf(g.items)
	err = p.visit(v, g.items, func(it *item, s *stored) {
		delete(lost, it.offset)
		it.key, it.size = s.orderKey(p.byOwner), len(s.Payload)
	})
	if err != nil {
		return err
	}
	for i := range g.items {
		if it := &g.items[i]; p.byOwner && it.letter && lost[it.offset] { // it outlived its message
			var l letterDoc
			_, err := catalog.KeptTopicLetters.On(p.shard).Get(p.DB, v, p.letter(it.offset, name), &l)
			if err != nil {
				return err
			}
			it.key = l.orderKey(true)
		}
	}
	// An item that was handed out stays: its offset may still be acknowledged, and covers others.
	g.remove(func(it *item) bool { return lost[it.offset] && it.claim == 0 && !it.letter })
	m.group = g
	return nil
}
