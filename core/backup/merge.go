package backup

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
)

// A merge replaces the shipments of a series by one pack. It reads the shipments themselves and not
// the store, whose history may have lost a dropped table since, so it keeps every moment that they
// have. In a cluster only the ends of shipments can be restored, and the merge marks those.

const (
	mergeMany  = 2000     // shipments that are merged even before the interval is over
	mergeBytes = 32 << 20 // of changes that are collected before they are written
)

// merging is a merge that runs on its own goroutine.
type merging struct {
	stop  context.CancelFunc
	ended chan struct{}
}

// unmerged returns the shipments that end the chain of a tip.
func unmerged(tip *entry) (list []*entry) {
	for e := tip; e.kind == Log; e = e.prev {
		list = append(list, e)
	}
	slices.Reverse(list)
	return list
}

// deleteMerged deletes the shipments that a merge has made needless. It goes by a listing, to find
// those that a crash or an earlier leader has left too.
func (p *place) deleteMerged(ctx context.Context, merge *About) error {
	all, err := p.list(ctx)
	i := slices.IndexFunc(all, func(e *entry) bool { return e.name == packName(merge) })
	if err != nil || i < 0 || all[i].gap != nil {
		return err
	}
	root, needed := all[i].first, make(map[*entry]bool)
	for _, e := range all[i].path() {
		needed[e] = true
	}
	return p.deleteAll(ctx, namesOf(slices.DeleteFunc(all, func(e *entry) bool {
		return e.kind != Log || e.series != merge.Series || needed[e] || e.at.Before(root.at) ||
			e.at.After(merge.At) || e.at.Equal(merge.At) && e.id > merge.ID
	})))
}

// mergeDue reports whether it is time for a merge and more than least shipments wait for it.
func (s *series) mergeDue(interval time.Duration, least int) bool {
	if s.merging != nil {
		select {
		case <-s.merging.ended:
		default:
			return false
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	waited := time.Since(s.mergedAt)
	return len(s.unmerged) > least && waited >= interval ||
		len(s.unmerged) >= mergeMany && waited >= time.Minute
}

// endMerge stops the merge that runs, if any, and waits for it.
func (s *series) endMerge() {
	if s.merging != nil {
		s.merging.stop()
		<-s.merging.ended
	}
}

// startMerge begins to merge the shipments up to t, and reports whether it has taken over t. If the
// folder is busy, or the merge fails, the shipments wait for the next interval.
func (b *Backups) startMerge(s *series, t *taking) bool {
	s.mu.Lock()
	s.mergedAt = time.Now()
	list := slices.Clone(s.unmerged)
	s.mu.Unlock()
	if !t.to.turn.tryTake() {
		return false
	}
	t.releaseFiles()
	t.endReading()
	ctx, stop := context.WithCancel(s.life)
	m := &merging{stop, make(chan struct{})}
	started := b.ship.start(func() {
		defer close(m.ended)
		defer stop()
		defer t.to.turn.release()
		defer t.close()
		t.ctx, t.pace = ctx, incrementPace(b.Tier.Pace)
		err := s.merge(t, list)
		switch {
		case fault.Is(err, fault.Corruption): // the series has a gap, and must start anew
			err = b.recordTrial(ctx, s.id, nil, err)
		case fault.Is(err, fault.TransactionConflict): // lost, or merged by the last leader
			s.relist.Store(true)
			return
		}
		if err != nil && ctx.Err() == nil {
			b.Storages.Logger.Warn("could not merge the shipments of a continuous backup", "backup", s.id,
				"error", err)
		}
	})
	if !started {
		stop()
		t.to.turn.release()
		return false
	}
	s.merging = m
	return true
}

// merge replaces the shipments in list, the last of which is t, by one pack.
func (s *series) merge(t *taking, list []*entry) error {
	first, err := t.to.openEntry(t.ctx, list[0])
	if err != nil {
		return err
	}
	t.Kind, t.Base, t.From = Incremental, first.Base, first.From
	m := &merger{taking: t, changes: make(map[apply.Part]*mergedPart),
		changed: make(map[apply.Part]bool)}
	if _, err := t.writePack(packName(&t.About), func() error { return m.run(list) }); err != nil {
		return err
	}
	s.mu.Lock()
	s.unmerged = s.unmerged[len(list):]
	if s.tip.id == t.ID {
		s.tip = entryOf(&t.About)
	}
	s.mu.Unlock()
	if err := t.to.deleteMerged(t.ctx, &t.About); err != nil {
		return err
	}
	return t.to.pruneSaved(t.ctx, s.id, t.At)
}

// merger writes the frames of a merge. It groups the changes by table and owner, which compresses
// better than the shipments do and leaves a restore fewer frames to find.
type merger struct {
	*taking
	changes map[apply.Part]*mergedPart // not written yet
	bytes   int
	changed map[apply.Part]bool
	moments []byte
}

type mergedPart struct {
	frames   [][]byte
	shipment clock.Seq // that the last changes came with
}

func (m *merger) run(list []*entry) error {
	var before *backup
	for group := range slices.Chunk(list, requestsAtOnce) {
		packs, err := mapAll(m.ctx, group, func(e *entry) (*backup, error) {
			return m.to.openEntry(m.ctx, e)
		})
		if err != nil {
			return err
		}
		for _, b := range packs {
			if before != nil && !b.follows(before) {
				return b.damaged("it does not begin where " + before.name + " ends")
			}
			if err := m.add(b); err != nil {
				return err
			}
			before = b
		}
	}
	if err := m.flush(); err != nil {
		return err
	}
	if !m.Exact {
		if err := m.w.frame(spot{kind: frameShipments}, m.moments); err != nil {
			return err
		}
	}
	for p := range m.changed { // the view is that of the last shipment
		if def := m.defs[p.Table]; def != nil {
			if err := m.locate(def, def.ShardIn(m.view.Layout(), p.Owner)); err != nil {
				return err
			}
		}
	}
	return m.writeDigests(m.changed)
}

// add takes the frames of a shipment.
func (m *merger) add(b *backup) error {
	moment := slices.Max(b.To)
	m.moments = binary.AppendUvarint(m.moments, uint64(moment))
	frames := b.frames()
	for i, s := range b.spots {
		body, err := frames.frame(i)
		if err != nil {
			return err
		}
		switch s.kind {
		case frameChanges:
			m.collect(apply.Part{Table: s.table, Owner: ident.UserID(s.key)}, moment, body)
		case frameHoles:
			err = m.w.frame(s, body)
		case frameFiles:
			err = b.eachName(body, m.pool.inherit)
		}
		if err == nil && m.bytes >= mergeBytes {
			err = m.flush()
		}
		if err != nil {
			return err
		}
	}
	return m.ctx.Err()
}

func (m *merger) collect(of apply.Part, shipment clock.Seq, changes []byte) {
	p := m.changes[of]
	if p == nil {
		p = new(mergedPart)
		m.changes[of], m.changed[of] = p, true
	}
	if n := len(p.frames); n == 0 || len(p.frames[n-1]) >= frameBytes {
		p.frames, p.shipment = append(p.frames, nil), 0
	}
	frame := &p.frames[len(p.frames)-1]
	if !m.Exact && p.shipment != shipment {
		*frame = appendBytes(binary.AppendUvarint(append(*frame, changeShipment), uint64(shipment)), "")
	}
	*frame, p.shipment = append(*frame, changes...), shipment
	m.bytes += len(changes)
}

func (m *merger) flush() (err error) {
	for of, p := range m.changes {
		for _, frame := range p.frames {
			err = errors.Join(err, m.w.frame(spot{kind: frameChanges, table: of.Table,
				key: []byte(of.Owner)}, frame))
		}
		if err != nil {
			return err
		}
	}
	clear(m.changes)
	m.bytes = 0
	return nil
}
