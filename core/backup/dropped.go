package backup

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// DROP TABLE, TRUNCATE and DROP GROUP destroy rows together with their history. The moment just
// before is the one that operators most want back, and an increment that comes later can't read
// the changes that led to it. So the job that removes the rows first saves those changes next to
// every backup that an increment could still build on, and that increment copies them.
//
//  1. Rows are removed only after their changes are saved, or saving has failed for good.
//  2. An increment whose view is before the removal reads the changes from the store. One whose
//     view is after it finds the saved pack, or records a hole, which a restore then refuses.
//     One whose view is before the save ignores the pack, so the removal waits for it.
//  3. Replaying changes that the base already has is harmless, so a saved pack may begin early.
//
// Keeping the rows until the next increment was rejected: a DROP would free no space for a day, and
// every erasure would have to visit dropped tables. So was taking a whole increment before each
// drop: chat apps drop groups all day, and a restore without UNTIL would include the mistake.

const (
	droppedFolder = "dropped/"
	droppedSuffix = ".changes"

	// readerPatience is how long a stalled increment can delay the removal of dropped rows.
	readerPatience = time.Minute
)

// lineage names the backups that build on each other: a continuous one, or the others of a scope.
func lineage(series string, scope Scope) string {
	if series != "" {
		return series
	}
	return fmt.Sprintf("%016x", xxhash.Sum64String(string(scope.Namespace)+"\x00"+string(scope.Owner)))
}

// openLineage is a lineage that an increment can still extend.
type openLineage struct {
	*record                    // its newest
	earliest, latest time.Time // of the moments that the increment may begin at
}

// openLineages returns the lineages that the history still reaches back to.
func (b *Backups) openLineages() ([]*openLineage, error) {
	all, err := b.records()
	if err != nil || len(all) == 0 {
		return nil, err
	}
	j, err := b.Machine.Journal(ident.SystemShard)
	if err != nil {
		return nil, err
	}
	v := b.DB.View()
	defer v.Release()
	begun, err := j.Earliest(v)
	if fault.Is(err, fault.Unsupported) { // no journal, so no increments
		return nil, nil
	}
	type key struct {
		location
		lineage string
	}
	found, complete, shipping := make(map[key]*openLineage), make(map[key]bool), current(all)
	for _, r := range slices.Backward(all) {
		k, at := key{r.location(), r.lineage()}, b.lastStored(r).At
		if r.Dropping || complete[k] || at.IsZero() && !b.running(r) ||
			!at.IsZero() && r.Continuous && !slices.Contains(shipping, r) {
			continue
		}
		if complete[k] = !at.IsZero(); at.IsZero() {
			at = r.Asked
		}
		if found[k] == nil {
			found[k] = &openLineage{r, at, slices.MaxFunc([]time.Time{at, r.Tip.At}, time.Time.Compare)}
		}
		if at.Before(found[k].earliest) {
			found[k].earliest = at
		}
	}
	var list []*openLineage
	for _, l := range found {
		if l.At.IsZero() || !l.latest.Add(time.Minute).Before(begun.Time()) {
			list = append(list, l)
		}
	}
	return list, err
}

// lineagesOf returns the open lineages that have the rows of a table, or for nil those of an owner.
func (b *Backups) lineagesOf(t *ddl.Table, owner ident.UserID) ([]*openLineage, error) {
	all, err := b.openLineages()
	return slices.DeleteFunc(all, func(l *openLineage) bool {
		if t == nil {
			return l.Owner != "" && l.Owner != owner
		}
		return !l.has(&ddl.Table{State: ddl.Ready, Kind: t.Kind, Namespace: t.Namespace})
	}), err
}

// Covers reports whether an increment may yet need the last changes of a table, so that SaveDropped
// has to come before the removal of its rows.
func (b *Backups) Covers(t *ddl.Table) (bool, error) {
	all, err := b.lineagesOf(t, "")
	return len(all) > 0 && t.State != ddl.Creating, err
}

// Unsaved returns the seq from which an increment may yet have to read the rows of a table, or
// clock.MaxSeq. A flush converts rows to the present schema, so it must leave those alone.
func (b *Backups) Unsaved(t *ddl.Table) (clock.Seq, error) {
	all, err := b.lineagesOf(t, "")
	from := clock.MaxSeq
	for _, l := range all {
		from = min(from, clock.SeqAt(l.earliest))
	}
	n, ok := b.Catalog.Snapshot().Namespace(t.Namespace)
	if (ok && n.Restore != "" || t.Restore != "" || t.CopiedAt != 0) && t.Since >= from {
		from = 0 // restored and copied rows keep their old seqs
	}
	return from, err
}

// SaveDropped saves the last changes of a dropped table, or for nil those of a dropped owner, for
// the increments that need them. If last is set, the rows will be removed even if it fails.
func (b *Backups) SaveDropped(ctx context.Context, t *ddl.Table, owner ident.UserID,
	last bool,
) error {
	all, err := b.lineagesOf(t, owner)
	if err != nil || len(all) == 0 {
		return err
	}
	dropped := apply.Part{Owner: owner}
	if t != nil {
		dropped.Table = t.ID
	}
	errs := make(chan error, len(all))
	err = spread(ctx, giveAll(all), func(ctx context.Context, l *openLineage) error {
		err := b.saveDropped(ctx, l, dropped)
		if err == nil || fault.Is(err, fault.CursorTooOld) || b.Storages.Exists(l.Storage) != nil {
			return nil // or there will be no increment
		}
		errs <- fault.Wrap(fault.CodeOf(err), err, "save the last changes for backup %s", l.ID)
		if !last {
			return nil
		}
		return b.change(ctx, l.ID, func(r *record) { r.Unsaved = b.Clock.Time() })
	})
	for close(errs); len(errs) > 0; {
		err = errors.Join(err, <-errs)
	}
	return errors.Join(err, b.readers.wait(ctx, readerPatience))
}

func (b *Backups) saveDropped(ctx context.Context, l *openLineage, dropped apply.Part) error {
	probe, err := b.probe(ctx, l.Scope, dropped, func(v *store.View) ([]clock.Seq, error) {
		return b.cursorsAt(v, l.earliest)
	})
	if err != nil {
		return err
	}
	// An owner is saved even without changes. The id may be used again, and the increment can't tell
	// the changes of the new owner in the journal from lost ones of the old.
	_, isDropped := probe.delta.dropped[dropped.Table]
	needed := dropped.Table == 0 ||
		isDropped && (len(probe.delta.parts) > 0 || probe.delta.shown[dropped.Table])
	if probe.view.Release(); !needed {
		return nil
	}
	at, err := b.at(ctx, l.Storage, l.Folder, false)
	if err != nil {
		return err
	}
	witness, err := b.witness(ctx, l.ID)
	if err != nil {
		return err
	}
	t, err := b.beginFor(ctx, at, About{ID: b.Gen.ULID(), Kind: Log, Scope: l.Scope},
		&About{To: probe.From, FlowPositions: true}, dropped)
	if err != nil {
		return err
	}
	defer t.close()
	name := droppedFolder + l.lineage() + "-" + t.At.Format(nameTime) + "-" + t.ID + droppedSuffix
	_, err = t.writePack(name, func() error {
		what := spot{kind: frameDropped, table: dropped.Table, key: []byte(dropped.Owner)}
		if err := t.w.frame(what, binary.AppendUvarint(nil, uint64(witness))); err != nil {
			return err
		}
		return errors.Join(t.writeParts(nil), t.writeCounters())
	})
	return err
}

// witness changes the record of a backup, and returns the seq of the change, for a saved pack.
//
// A database whose history has that change has the same drop, with the same changes before it. One
// that was started on an older copy of the data directory does not, and must ignore the pack. On a
// full disk the result is 0, which every database accepts: that is when tables are dropped most.
func (b *Backups) witness(ctx context.Context, id string) (clock.Seq, error) {
	err := b.change(ctx, id, func(*record) {})
	if fault.Is(err, fault.StorageFull) {
		return 0, nil
	}
	seq, failed := b.Get(catalog.KeptBackups, id, new(record))
	return seq, errors.Join(err, failed)
}

// hasWitness reports whether the history in the view has the change that witness made.
func (t *taking) hasWitness(seq clock.Seq) (bool, error) {
	p, ok := t.DB.Partition(catalog.KeptBackups.Table().Partition(ident.SystemShard))
	if !ok || seq == 0 {
		return ok, nil
	}
	_, found, err := t.view.Get(p, row.ChangeKey("", seq))
	return found, err
}

// cursorsAt returns for each shard a seq from just before a time, or where its journal begins.
func (b *Backups) cursorsAt(v *store.View, at time.Time) (from []clock.Seq, err error) {
	for _, s := range v.Layout().All() {
		j, err := b.Machine.Journal(s)
		p, failed := b.Machine.Partition(s)
		if err = errors.Join(err, failed); err != nil {
			return nil, err
		}
		begun, err := j.Earliest(v)
		if err != nil {
			return nil, err
		}
		seq, err := apply.Settled(v, p, max(clock.SeqAt(at)-1, begun))
		if err != nil {
			return nil, err
		}
		from = append(from, seq)
	}
	return from, nil
}

// concerns reports whether an owner's changes in a table belong in the pack. A saved pack has only
// those of what was dropped.
func (t *taking) concerns(p apply.Part) bool {
	if t.dropping.Table == 0 {
		return t.dropping.Owner == "" || p.Owner == t.dropping.Owner
	}
	_, isDropped := t.delta.dropped[p.Table]
	return isDropped && p.Table == t.dropping.Table
}

// savedPack is a pack in the folder of dropped tables and owners.
type savedPack struct {
	name string
	at   time.Time
}

// saved lists the saved packs of a lineage, or of all for "", oldest first.
func (p *place) saved(ctx context.Context, lineage string) (list []savedPack, err error) {
	for info, err := range p.List(ctx, p.Folder+droppedFolder+lineage) {
		if err != nil {
			return nil, err
		}
		name := info.Path[len(p.Folder):]
		if parts := strings.Split(name, "-"); len(parts) == 3 && strings.HasSuffix(name, droppedSuffix) {
			if at, err := time.Parse(nameTime, parts[1]); err == nil {
				list = append(list, savedPack{name, at})
			}
		}
	}
	slices.SortFunc(list, func(a, b savedPack) int { return strings.Compare(a.name, b.name) })
	return list, nil
}

// pruneSaved deletes the saved packs of a lineage from before a time, or all for the zero time.
func (p *place) pruneSaved(ctx context.Context, lineage string, before time.Time) error {
	list, err := p.saved(ctx, lineage)
	if err != nil {
		return err
	}
	var names []string
	for _, s := range list {
		if before.IsZero() || s.at.Before(before) {
			names = append(names, s.name)
		}
	}
	return p.deleteAll(ctx, names)
}

// copyDropped copies the changes that were saved during the increment's period, and returns the
// tables and owners that they are of. A pack that is damaged or missing leaves a hole.
func (t *taking) copyDropped() (map[apply.Part]bool, error) {
	needed := len(t.delta.dropped) > 0
	for _, state := range t.delta.parts {
		needed = needed || state.erased
	}
	if !needed {
		return nil, nil
	}
	list, err := t.to.saved(t.ctx, lineage(t.Series, t.Scope))
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(s savedPack) bool {
		return s.at.Before(slices.Min(t.From).Time()) || s.at.After(t.through())
	})
	saved := make(map[apply.Part]bool)
	for group := range slices.Chunk(list, requestsAtOnce) {
		packs, err := mapAll(t.ctx, group, t.openSaved)
		if err != nil {
			return nil, err
		}
		for _, b := range packs {
			if b == nil {
				continue
			}
			if err := t.copySaved(b, saved); err != nil {
				return nil, err
			}
		}
	}
	return saved, nil
}

// openSaved returns a saved pack, or nil if it is unusable, was saved after the view, or belongs
// to another history.
func (t *taking) openSaved(s savedPack) (*backup, error) {
	b, err := t.to.open(t.ctx, s.name)
	if err == nil {
		err = b.check()
	}
	switch {
	case fault.Is(err, fault.Corruption) || fault.Is(err, fault.NotFound) || isKeyError(err):
		return nil, nil
	case err != nil:
		return nil, err
	case len(b.spots) < 2 || b.spots[1].kind != frameDropped ||
		b.To[ident.SystemShard] > t.To[ident.SystemShard]:
		return nil, nil
	}
	if own, err := t.isOwn(&b.About); err != nil || !own {
		return nil, err
	}
	body, err := b.frames().frame(1)
	if err != nil {
		return nil, err
	}
	witness := clock.Seq((&fields{b: body}).uint())
	if found, err := t.hasWitness(witness); err != nil || !found {
		return nil, err
	}
	return b, nil
}

func (t *taking) copySaved(b *backup, saved map[apply.Part]bool) error {
	dropped := apply.Part{Table: b.spots[1].table, Owner: ident.UserID(b.spots[1].key)}
	if saved[dropped] && dropped.Table != 0 {
		return nil // the job was resumed, and saved what was left
	}
	frames := b.frames()
	for i, s := range b.spots {
		body, err := frames.frame(i)
		if err != nil {
			return err
		}
		var holes []hole
		switch u := ident.UserID(s.key); {
		case s.kind == frameChanges && !t.leaving(u):
			err = t.w.frame(s, body)
			t.delta.changed[apply.Part{Table: s.table, Owner: u}] = true
		case s.kind == frameHoles:
			holes, err = b.parseHoles(body)
		case s.kind == frameFiles:
			err = b.eachName(body, t.pool.inherit)
		}
		if err != nil {
			return err
		}
		for _, h := range holes {
			if !saved[apply.Part{Owner: h.Owner}] && !saved[apply.Part{Table: h.Table}] {
				t.addHole(h.Part, h.to)
			}
		}
	}
	saved[dropped] = true
	return nil
}
