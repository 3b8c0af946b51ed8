package backup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// countersKey is the owner of the frames with AUTO_INCREMENT counters; see requestsKey.
const countersKey = "counters"

// writeCounters adds the counters of all owners whose rows or changes the pack has.
func (t *taking) writeCounters() error {
	f := &changeFrame{taking: t, owner: countersKey}
	prefix := table.CounterKey("")
	add := func(in shardOf, keys span) (err error) {
		it := t.view.Scan(t.parts[in], store.Range{Lo: keys.lo, Hi: keys.hi})
		for err == nil && it.Next() {
			if u := ident.UserID(it.Key()[len(prefix):]); !t.excludes(u) && !t.leaving(u) {
				key := appendBytes(binary.AppendUvarint(nil, uint64(in.table)), u)
				err = f.addValue(clock.SeqAt(t.At), key, it.Value())
			}
		}
		return errors.Join(err, it.Close())
	}
	var err error
	changed := make(map[shardOf]bool)
	for in := range t.parts {
		def := t.defs[in.table]
		if t.delta != nil {
			def = t.definition(in.table)
		}
		switch {
		case def == nil || def.Counter() < 0:
		case t.delta == nil || t.delta.shown[in.table]:
			err = cmp.Or(err, add(in, prefixed(prefix)))
		default:
			changed[in] = true
		}
	}
	if t.delta != nil {
		for p := range t.delta.parts {
			if in := (shardOf{p.Table, p.shard}); changed[in] && err == nil {
				err = add(in, span{table.CounterKey(p.Owner), append(table.CounterKey(p.Owner), 0)})
			}
		}
	}
	return cmp.Or(err, f.flush())
}

// restoreCounters raises each counter to its highest value in the chain. That may be from after the
// restored moment, which only skips more ids that were given out.
func (f *filling) restoreCounters() error {
	highest := make(map[apply.Part]uint64)
	err := f.eachFrame(0, func(s *spot) bool {
		return s.kind == frameChanges && s.table == 0 && string(s.key) == countersKey
	}, func(b *backup, _ *spot, body []byte) error {
		return b.eachChange(body, func(c *changed) error {
			r := fields{b: c.pk}
			p := apply.Part{Table: ident.TableID(r.uint()), Owner: ident.UserID(r.bytes())}
			if r.bad || len(c.rec.Payload) != 8 {
				return b.damaged("a counter can't be decoded")
			}
			if f.tables[p.Table] != nil && f.of(p.Owner) && !f.gone.at(c.seq)(p.Owner) {
				highest[p] = max(highest[p], binary.BigEndian.Uint64(c.rec.Payload))
			}
			if len(highest) < countersAtOnce {
				return nil
			}
			defer clear(highest)
			return f.raiseCounters(highest)
		})
	})
	return cmp.Or(err, f.raiseCounters(highest))
}

// keepCounters raises the counters of next to those of the table that it replaces.
//
// REQUIRES: writes to present are paused.
func (r *restoring) keepCounters(ctx context.Context, present, next *ddl.Table) error {
	if present.Counter() < 0 || next.Counter() < 0 || present.Kind != next.Kind {
		return nil
	}
	erased, err := r.Erasures.List(ctx)
	if err != nil {
		return err
	}
	shards := present.ShardsIn(r.DB.Layout())
	v, err := r.openView(ctx, shards...)
	if err != nil {
		return err
	}
	defer v.Release()
	f := r.filling(ctx, []*ddl.Table{present}, []*ddl.Table{next})
	keys, used := prefixed(table.CounterKey("")), make(map[apply.Part]uint64)
	for _, s := range shards {
		p, err := restoredPartition(v, present, s)
		if err != nil {
			return err
		}
		it := v.Scan(p, store.Range{Lo: keys.lo, Hi: keys.hi})
		for err == nil && it.Next() {
			if u := ident.UserID(it.Key()[len(keys.lo):]); len(it.Value()) != 8 {
				err = fault.New(fault.Corruption, "a counter of %s is damaged; drop the table first",
					present.FullName())
			} else if !erased.Since(u, r.Clock.Time()) {
				used[apply.Part{Table: present.ID, Owner: u}] = binary.BigEndian.Uint64(it.Value())
			}
			if len(used) == countersAtOnce {
				err = f.raiseCounters(used)
				clear(used)
			}
		}
		if err = errors.Join(err, it.Close()); err != nil {
			return err
		}
	}
	return cmp.Or(remoteshard.CheckLocal(v), f.raiseCounters(used))
}

const countersAtOnce = 5000

func (f *filling) raiseCounters(to map[apply.Part]uint64) error {
	byShard := make(map[ident.ShardID][]command.Write)
	for p, n := range to {
		t := f.tables[p.Table].is
		s := t.ShardIn(f.DB.Layout(), p.Owner)
		byShard[s] = append(byShard[s], command.RaiseCounter(t.ID, t.Version, p.Owner, n))
	}
	for s, writes := range byShard {
		out, err := f.propose(f.ctx, &command.Command{Shard: s, Clock: f.Clock.Now(), Writes: writes})
		if err := cmp.Or(err, out.Err); err != nil {
			return err
		}
	}
	return nil
}
