package backup

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// delta is what has happened in a scope between the base of an increment and its view.
type delta struct {
	dropped map[ident.TableID]droppedTable // tables that were dropped or truncated
	shown   map[ident.TableID]bool         // tables that became visible, maybe with restored rows
	parts   map[shardPart]partState        // the owners' rows to look at

	tableSum uint64 // by which About.TableSum has changed

	unsaved time.Time // see record.Unsaved
	holes   []hole
	changed map[apply.Part]bool // the parts that have changes in the pack
}

type droppedTable struct {
	def *ddl.Table
	at  clock.Seq
}

type shardPart struct {
	apply.Part
	shard ident.ShardID
}

// partState is what the journal has about an owner's rows in a table. It is accurate to four
// seconds, so either may have happened just before the base.
type partState struct{ written, erased bool }

// journalPage is how many names one look at the journal reads at least.
const journalPage = 1 << 14

// surveyChanges fills t.delta. It is CURSOR_TOO_OLD if the history does not go back to the base.
func (t *taking) surveyChanges() error {
	t.delta = &delta{dropped: make(map[ident.TableID]droppedTable),
		shown: make(map[ident.TableID]bool), parts: make(map[shardPart]partState),
		changed: make(map[apply.Part]bool)}
	if len(t.From) > len(t.To) || len(t.From) <= int(t.view.Layout().Shared()) {
		return fault.New(fault.CursorTooOld, "the base backup has a different number of shards")
	}
	if err := t.surveyTables(); err != nil {
		return err
	}
	if err := t.surveyShards(); err != nil {
		return err
	}
	return t.surveyShown()
}

// surveyTables finds the tables that came and went, in the history of the catalogue.
func (t *taking) surveyTables() (err error) {
	def := catalog.KeptTables.Table()
	if err := t.locate(def, ident.SystemShard); err != nil {
		return err
	}
	tb := table.Table{Part: t.parts[shardOf{def.ID, ident.SystemShard}]}
	if err := t.checkHistory(tb, ident.SystemShard); err != nil {
		return err
	}
	changes := tb.Changes(t.ctx, t.view, "", t.From[ident.SystemShard])
	defer func() { err = errors.Join(err, changes.Close()) }()
	for changes.Next() {
		change, err := t.tableChange(changes)
		if err != nil {
			return err
		}
		was, is := change.was, change.is
		if was != nil && t.has(was) {
			t.delta.dropped[was.ID] = droppedTable{was, changes.Entry().Seq}
			t.delta.tableSum -= uint64(was.ID)
		}
		if is != nil && t.has(is) {
			t.delta.tableSum += uint64(is.ID)
			if _, renamed := t.delta.dropped[is.ID]; renamed {
				delete(t.delta.dropped, is.ID)
			} else if was == nil || is.Rewrite != nil || is.CreatedAs != nil { // it may have rows
				t.delta.shown[is.ID] = true
			}
		}
	}
	return changes.Err()
}

// tableChange is a change of the catalogue: the table that stopped being ready, and the one that
// became so. TRUNCATE has both, and most changes have neither.
type tableChange struct{ was, is *ddl.Table }

// tableChangesCached is enough for a day of changes, which each drop reads once for each backup.
const tableChangesCached = 1 << 14

// tableChange decodes the present change of the catalogue.
func (b *Backups) tableChange(changes *table.Changes) (c tableChange, err error) {
	if c, ok := b.tableChanges.Get(changes.Entry().Seq); ok {
		return c, nil
	}
	before, after, err := changes.Images()
	if fault.Is(err, fault.Corruption) { // an erasure has removed a version that named the user
		if _, err := changes.After(); err != nil {
			return c, errErasedHistory
		}
		return c, nil // the change that took the name out
	}
	if err == nil {
		c.was, err = readyTable(before)
	}
	if err == nil {
		c.is, err = readyTable(after)
	}
	if err != nil {
		return c, err
	}
	if c.was != nil && c.is != nil && c.was.ID == c.is.ID {
		c = tableChange{}
	}
	b.tableChanges.Add(changes.Entry().Seq, c)
	return c, nil
}

// readyTable decodes a row of the catalogue, and returns nil unless its table is ready.
func readyTable(rec *row.Record) (*ddl.Table, error) {
	if rec == nil || rec.Deleted {
		return nil, nil
	}
	def := new(ddl.Table)
	if err := catalog.KeptTables.Decode(*rec, def); err != nil || def.State != ddl.Ready {
		return nil, err
	}
	return def, nil
}

// checkHistory refuses a partition whose history is trimmed past the base. The journal is trimmed
// after the tables, so it may still seem to cover that time.
func (t *taking) checkHistory(tb table.Table, s ident.ShardID) error {
	trimmed, err := tb.Trimmed(t.view)
	if err == nil && trimmed > t.from(s) {
		err = fault.New(fault.CursorTooOld, "the history of %s does not go back to the base backup",
			tb.Part.Name)
	}
	return err
}

// definition returns a table whose changes belong to the increment, or nil.
func (t *taking) definition(id ident.TableID) *ddl.Table {
	if def := t.defs[id]; def != nil && t.has(def) {
		return def
	}
	if d, ok := t.delta.dropped[id]; ok {
		return d.def
	}
	if slices.ContainsFunc(storedstate.InTable(id), t.backsUp) {
		return catalog.KeptByID(id).Table()
	}
	return nil
}

// surveyShards adds the parts that the shards' journals name since the base.
func (t *taking) surveyShards() error {
	shards := t.view.Layout().All()
	journals, err := readAll(t, shards, t.readJournal)
	if err != nil {
		return err
	}
	for i, s := range shards {
		for p, state := range journals[i] {
			def := t.definition(p.Table)
			if def == nil || t.excludes(p.Owner) || !t.concerns(p) {
				continue
			}
			t.delta.parts[shardPart{p, s}] = state
			if err := t.locate(def, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// readJournal returns the parts that a shard's journal names since the base.
func (t *taking) readJournal(s ident.ShardID) (map[apply.Part]partState, error) {
	j, err := t.Machine.Journal(s)
	if err != nil {
		return nil, err
	}
	named := make(map[apply.Part]partState)
	for from := t.from(s); ; {
		// The journal's own filter would drop the names of dropped tables.
		page, err := j.ReadOf(t.ctx, t.view, from, journalPage, func(p apply.Part) bool {
			named[p] = partState{true, named[p].erased}
			return false
		})
		if err != nil {
			return nil, err
		}
		for _, p := range page.Erased {
			named[p] = partState{named[p].written, true}
		}
		if page.Next <= from || page.Next >= t.To[s] {
			return named, nil
		}
		from = page.Next
	}
}

// surveyShown adds the owners of the tables that became visible. A restore fills those without
// changes.
func (t *taking) surveyShown() error {
	places, err := t.locateShown()
	if err != nil {
		return err
	}
	owners, err := readAll(t, places, t.ownersIn)
	if err != nil {
		return err
	}
	for i, in := range places {
		for _, u := range owners[i] {
			key := shardPart{apply.Part{Table: in.table, Owner: u}, in.shard}
			t.delta.parts[key] = partState{true, t.delta.parts[key].erased}
		}
	}
	return nil
}

// locateShown returns the partitions of the tables that became visible. For a saved pack, it
// forgets those that the drop does not affect.
func (t *taking) locateShown() (places []shardOf, err error) {
	owner := t.dropping.Owner
	for id := range t.delta.shown {
		def := t.definition(id)
		wanted := t.concerns(apply.Part{Table: id, Owner: owner})
		if !wanted || owner != "" && t.defs[id] == nil {
			delete(t.delta.shown, id)
		}
		if def == nil || !wanted {
			continue
		}
		shards := t.shardsOf(def)
		if owner != "" {
			shards = []ident.ShardID{def.ShardIn(t.view.Layout(), owner)}
		}
		for _, s := range shards {
			if err := t.locate(def, s); err != nil {
				return nil, err
			}
			if _, ok := t.parts[shardOf{id, s}]; ok {
				places = append(places, shardOf{id, s})
			}
		}
	}
	return places, nil
}

// ownersIn returns those who have records in a partition, and belong in the pack.
func (t *taking) ownersIn(in shardOf) (list []ident.UserID, err error) {
	if u := t.dropping.Owner; u != "" && t.Owner == "" {
		keys := prefixed(row.UserPrefix(u, 0))
		it := t.view.Scan(t.parts[in], store.Range{Lo: keys.lo, Hi: keys.hi})
		if it.Next() {
			list = append(list, u)
		}
		return list, it.Close()
	}
	err = t.owners(t.parts[in], func(u ident.UserID) error {
		list = append(list, u)
		return nil
	})
	return list, err
}

// hasChanges reports whether an increment would have anything.
func (t *taking) hasChanges() (bool, error) {
	if len(t.delta.dropped)+len(t.delta.shown) > 0 {
		return true, nil
	}
	for key := range t.delta.parts {
		p, ok := t.parts[shardOf{key.Table, key.shard}]
		if !ok {
			continue
		}
		tb := table.Table{Part: p}
		changes := tb.Changes(t.ctx, t.view, key.Owner, t.from(key.shard))
		found := changes.Next()
		gone, err := tb.ErasedUpTo(t.view, key.Owner)
		if err = errors.Join(err, changes.Close()); err != nil || found || gone > t.from(key.shard) {
			return true, err
		}
	}
	return false, nil
}

// writeChanges writes what has changed since the base.
func (t *taking) writeChanges() error {
	saved, err := t.copyDropped()
	if err != nil {
		return err
	}
	if err := t.writeParts(saved); err != nil || t.Kind == Log {
		return err // digests cost a look at all rows of an owner, so a merge adds them
	}
	return t.writeDigests(t.delta.changed)
}

// writeParts writes the changes that are in the view, and the holes where they are not. saved has
// the tables and owners whose last changes are in the pack already.
func (t *taking) writeParts(saved map[apply.Part]bool) error {
	for id := range t.delta.shown { // the journal has no names of restored rows
		// The saved pack of an owner has located only one shard.
		if d, ok := t.delta.dropped[id]; ok && !saved[apply.Part{Table: id}] && t.dropping.Owner == "" {
			for _, s := range t.shardsOf(d.def) {
				if _, ok := t.parts[shardOf{id, s}]; !ok {
					t.addHole(apply.Part{Table: id, Owner: t.Owner}, d.at)
				}
			}
		}
	}
	err := readEach(t, slices.Collect(maps.Keys(t.delta.parts)), func(key shardPart) (err error) {
		if t.leaving(key.Owner) || saved[apply.Part{Table: key.Table}] {
			return nil
		}
		_, there := t.parts[shardOf{key.Table, key.shard}]
		if there {
			err = t.writePart(key, t.delta.parts[key], saved[apply.Part{Owner: key.Owner}])
		}
		// The files of a dropped table are deleted before its partitions.
		if d, ok := t.delta.dropped[key.Table]; ok && (!there || fault.Is(err, fault.NotFound) ||
			fault.Is(err, fault.Corruption)) {
			t.addHole(key.Part, d.at)
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	return t.writeHoles()
}

// writePart writes the changes of an owner's rows in a table. saved is true if the pack has those
// from before the owner was dropped.
func (t *taking) writePart(key shardPart, state partState, saved bool) error {
	def, from := t.definition(key.Table), t.from(key.shard)
	tb := t.rowsIn(t.view, t.parts[shardOf{key.Table, key.shard}])
	if err := t.checkHistory(tb, key.shard); err != nil {
		return err
	}
	f := &changeFrame{taking: t, table: def.ID, owner: key.Owner, def: def, from: tb}
	gone, err := tb.ErasedUpTo(t.view, key.Owner)
	if err != nil {
		return err
	}
	// One seq bounds the removal of an owner from all tables, so it may be from before the base
	// although the base still has the rows of this table.
	if gone > from || gone > 0 && state.erased {
		f.add(changeErased, gone, nil, row.Record{}, nil)
	}
	if gone > from && (state.written || t.delta.shown[def.ID]) &&
		(!saved || t.delta.unsaved.After(from.Time())) {
		t.addHole(key.Part, gone)
	}
	needed, err := t.historyAfter(def)
	if f.logged = needed < clock.MaxSeq; f.logged && err == nil {
		err = f.addRekeyed()
	}
	if t.delta.shown[def.ID] && err == nil {
		from, err = 0, f.restoredRows(gone)
	}
	if err != nil {
		return err
	}
	if err := f.changesAfter(max(from, gone)); err != nil {
		return err
	}
	if f.added {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.delta.changed[key.Part] = true
	}
	return nil
}

func (f *changeFrame) changesAfter(from clock.Seq) (err error) {
	changes := f.from.Changes(f.ctx, f.view, f.owner, from)
	defer func() { err = errors.Join(err, changes.Close()) }()
	for changes.Next() {
		if err := f.change(changes); err != nil {
			return err
		}
	}
	if err := errors.Join(changes.Err(), f.endRuns()); err != nil {
		return err
	}
	return f.flush()
}

// restoredRows adds the rows that a table had when it became visible: the versions that are older
// than the owner's first change, but for those up to gone.
func (f *changeFrame) restoredRows(gone clock.Seq) (err error) {
	if f.logged {
		if err := f.addStart(0); err != nil {
			return err
		}
	}
	first := clock.MaxSeq
	changes := f.from.Changes(f.ctx, f.view, f.owner, gone)
	defer func() { err = errors.Join(err, changes.Close()) }()
	for changes.Next() {
		e := changes.Entry()
		if first = min(first, e.Seq); e.Op == row.Insert || e.Prev >= first {
			continue
		}
		before, _, err := changes.Images()
		if err == nil && e.Op == row.Append {
			*before, err = f.beforeAppend(e, *before)
		}
		if err == nil {
			err = f.version(e.PK, before)
		}
		if err != nil {
			return err
		}
	}
	if skip, err := f.skips(f.from.Part, f.owner); skip || err != nil {
		return err
	}
	rows := f.from.Scan(f.ctx, f.view, f.owner, table.Span{})
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		if rec := rows.Record(); (!rec.Deleted || f.withHistory) && rec.Seq < first {
			if err := f.version(rows.PK(), &rec); err != nil {
				return err
			}
		}
	}
	return errors.Join(changes.Err(), rows.Err())
}

// beforeAppend returns the record that an append has extended, given its image. A restored history
// may begin within a run, where that record is not stored.
func (f *changeFrame) beforeAppend(e table.Entry, image row.Record) (row.Record, error) {
	raw, found, err := f.view.Get(f.from.Part, row.VersionKey(f.owner, e.PK, e.Prev))
	switch {
	case err != nil:
		return image, err
	case found:
		return row.ParseRecord(raw)
	}
	return storable(f.def, image)
}
