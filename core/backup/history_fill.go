package backup

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/redact"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/internal/records/restored"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// history restores deleted rows, change entries and old versions, once the live rows are in place.
// Each owner gets all changes from some seq on, as if the earlier ones had been trimmed.
type history struct {
	*placer
	restore *restoring
	starts  map[ident.TableID]restored.History // by the old ids
	removed map[sumKey]clock.Seq               // up to which an owner's rows went without changes
	rekeyed map[sumKey]clock.Seq               // see table.RekeyedNote
	named   map[ident.UserID]bool              // owners and authors since the last checkErasures
}

// keepHistory prepares an empty filling for restoreHistory, if the backup has a history. A copy
// under another name gets none.
func (r *restoring) keepHistory(f *filling) {
	if r.As == "" && r.links[0].version >= packVersion05 {
		f.history = &history{&placer{filling: f, ctx: f.ctx, open: make(map[shardOf]*batch)}, r,
			make(map[ident.TableID]restored.History), make(map[sumKey]clock.Seq),
			make(map[sumKey]clock.Seq), make(map[ident.UserID]bool)}
	}
}

// restoreHistory restores deleted rows, and the history and labels of tables with HISTORY.
//
// REQUIRES: the live rows don't change any more.
func (r *restoring) restoreHistory(f *filling) error {
	if h := f.history; h != nil {
		for _, step := range []func() error{
			h.findEarlierReuses, h.placeDeleted, h.placeRetained, f.beginHistories, h.restoreLabels,
			h.restoreFileNotes, h.checkErasures,
		} {
			if err := step(); err != nil {
				return err
			}
		}
	}
	var anew []string
	for _, t := range f.tables {
		if t.is.History > 0 && !f.hasHistory(t) {
			anew = append(anew, t.is.FullName())
		}
	}
	r.noteNames("the history of these tables starts at the restore, so earlier changes can't be "+
		"undone", anew)
	return nil
}

// hasHistory reports whether a table's history is restored. It would not fit the rows if files were
// left out, or if keys don't tell whether they hold an erased author.
func (f *filling) hasHistory(t *target) bool {
	folded := func(c ident.ColumnID) bool { return ignoresCase(t.was, c) }
	return f.history != nil && t.was.Kind != ddl.StreamTable && (f.lost == 0 || !t.is.ListsFiles()) &&
		!slices.ContainsFunc(f.authors.columns[t], folded)
}

// historyFrom returns the seq after which the backup has every change of a table.
func (f *filling) historyFrom(was *ddl.Table) clock.Seq {
	if !f.hasHistory(f.tables[was.ID]) {
		return min(f.until, slices.Max(f.last().To))
	}
	return f.history.start(was.ID).Removed
}

func (h *history) start(id ident.TableID) restored.History {
	if start, ok := h.starts[id]; ok {
		return start
	}
	return restored.History{Removed: slices.Max(h.links[0].To)}
}

// place calls do with the items of the wanted owners, and sends what it has put.
func (h *history) place(wanted func(*target, ident.UserID) bool,
	do func(*target, ident.UserID, *changed) error,
) error {
	if err := cmp.Or(h.checkErasures(), h.findAuthors()); err != nil {
		return err
	}
	err := h.eachFrame(0, func(s *spot) bool {
		t, u := h.tables[s.table], ident.UserID(s.key)
		return s.kind == frameChanges && t != nil && h.of(u) && h.hasHistory(t) && wanted(t, u)
	}, func(b *backup, s *spot, body []byte) error {
		t, u := h.tables[s.table], ident.UserID(s.key)
		void := max(h.gone.upTo(u), h.removed[sumKey{s.table, u}])
		return b.eachItem(body, func(c *changed) error {
			if c.seq <= void && c.flags != changeStart {
				return nil
			}
			return cmp.Or(do(t, u, c), h.ctx.Err())
		})
	})
	return cmp.Or(err, h.flush(), h.checkErasures())
}

// checkErasures brings h.gone up to date. A new erasure may have missed what was written since the
// last call, so the restore has to start again if that names the user.
func (h *history) checkErasures() error {
	_, err := h.restore.addNewErasures(h.ctx)
	for u := range h.named {
		if h.restore.gone.upTo(u) > h.gone.upTo(u) {
			return fault.New(fault.TransactionConflict,
				"a user was erased while their history was being restored; try again")
		}
	}
	h.gone = h.restore.gone
	clear(h.named)
	return err
}

// noteAuthor adds the AUTHOR of a group's record to h.named.
func (h *history) noteAuthor(t *target, u ident.UserID, rec row.Record) error {
	if _, isGroup := u.Group(); !isGroup || t.was.Author == 0 || len(rec.Payload) == 0 {
		return nil
	}
	_, err := redact.Record(t.was, &rec, func(c ident.ColumnID, v value.Value) value.Value {
		if c == t.was.Author && v.Kind() == value.Text {
			h.named[ident.UserID(strings.Clone(v.Str()))] = true
		}
		return v
	})
	return err
}

// putAt places pairs that belong to a change at seq.
func (h *history) putAt(t *target, u ident.UserID, seq clock.Seq, pairs ...command.Pair) error {
	h.named[u] = true
	b := h.placer.at(t, u)
	b.seq = max(b.seq, seq)
	for _, p := range pairs[1:] {
		b.put(p)
	}
	return h.put(t, u, pairs[0], 0, 0)
}

// placeDeleted places the deleted rows of all tables, and finds out where their histories start.
func (h *history) placeDeleted() error {
	v, err := h.openView(h.ctx, h.allShards()...)
	if err != nil {
		return err
	}
	defer v.Release()
	all := func(*target, ident.UserID) bool { return true }
	err = h.place(all, func(t *target, u ident.UserID, c *changed) error {
		id := t.was.ID
		switch {
		case c.flags == changeStart:
			start, err := restored.Parse(c.pk, true, nil)
			h.starts[id] = restored.History{Begun: max(start.Begun, h.starts[id].Begun),
				Removed: max(start.Removed, h.starts[id].Removed)}
			return err
		case c.flags == changeRekeyed && c.seq <= h.until:
			h.noteRekeyed(t, u, c.seq)
		}
		if c.flags&(changeHistory|changeErased) != 0 {
			return nil
		}
		rec, ok, err := c.at(h.until, t.was)
		if start := h.start(id); ok && c.flags&changeLogged == 0 {
			start.Removed = max(start.Removed, rec.Seq)
			h.starts[id] = start
		}
		if !ok || !rec.Deleted || rec.Schema > t.was.Version {
			return err
		}
		return h.placeTombstone(v, t, u, c.pk, rec)
	})
	return cmp.Or(err, remoteshard.CheckLocal(v))
}

func (h *history) noteRekeyed(t *target, u ident.UserID, seq clock.Seq) {
	k := sumKey{t.was.ID, u}
	h.rekeyed[k] = max(h.rekeyed[k], seq)
}

// placeTombstone places a deleted row, unless v has a live one with its key.
func (h *history) placeTombstone(
	v *store.View, t *target, u ident.UserID, oldPK []byte, rec row.Record,
) error {
	pk, _, err1 := h.replaceAuthors(t, u, oldPK, &rec)
	p, err2 := restoredPartition(v, t.is, t.is.ShardIn(v.Layout(), u))
	if err := cmp.Or(err1, err2, h.noteAuthor(t, u, rec)); err != nil {
		return err
	}
	_, live, err := table.Table{Part: p}.Peek(v, u, pk)
	pair := command.Pair{Key: row.Key(u, pk), Value: row.AppendRecord(nil, rec)}
	switch {
	case err != nil || live && bytes.Equal(pk, oldPK):
		return err
	case live: // an erasure has moved the row, so no later change has this version
		pair.Key = row.VersionKey(u, pk, rec.Seq)
		return h.putAt(t, u, rec.Seq, pair)
	}
	return h.putAt(t, u, rec.Seq, pair, command.Pair{Key: row.TombstoneKey(rec.Seq, u, pk)})
}

// placeRetained places the changes that the HISTORY of their tables still covers.
func (h *history) placeRetained() error {
	now := h.Clock.Time()
	expired := func(was *ddl.Table, _ ident.UserID) clock.Seq {
		if was.History == 0 {
			return clock.MaxSeq
		}
		return clock.SeqAt(h.Guard.RemovableBefore(now, was.History)) - 1
	}
	err := h.placeChanges(expired)
	for k, seq := range h.rekeyed {
		if key, val := table.RekeyedNote(k.owner, seq); err == nil {
			err = h.putAt(h.tables[k.table], k.owner, seq, command.Pair{Key: key, Value: val})
		}
	}
	for id, t := range h.tables {
		start := h.start(id)
		start.Begun = cmp.Or(start.Begun, t.was.Since, 1)
		start.Removed = max(start.Removed, expired(t.was, ""))
		for _, s := range h.shardsOf(t) {
			if err == nil && t.was.History > 0 && h.hasHistory(t) {
				b := newBatch(shardOf{t.is.ID, s})
				b.put(command.Pair{Key: row.MetaKey(restored.Counter), Value: start.Encode()})
				err = h.send(h.ctx, b)
			}
		}
	}
	return cmp.Or(err, h.flush())
}

// placeChanges places each owner's changes after a seq. Placing one again has no effect.
func (h *history) placeChanges(after func(was *ddl.Table, owner ident.UserID) clock.Seq) error {
	wanted := func(t *target, u ident.UserID) bool { return after(t.was, u) < h.until }
	return h.place(wanted, func(t *target, u ident.UserID, c *changed) error {
		if c.flags != changeEntry || c.seq > h.until ||
			c.seq <= max(after(t.was, u), h.start(t.was.ID).Removed) {
			return nil
		}
		return h.placeChange(t, u, c)
	})
}

func (h *history) placeChange(t *target, u ident.UserID, c *changed) error {
	e, err := row.ParseChange(c.pk)
	if err != nil {
		return err
	}
	pk, rekeyed, err1 := h.replaceAuthors(t, u, e.PK, &row.Record{Seq: c.seq})
	_, _, err2 := h.replaceAuthors(t, u, e.PK, &c.rec)
	if err := cmp.Or(err1, err2, h.noteAuthor(t, u, c.rec)); err != nil {
		return err
	}
	if e.PK = pk; rekeyed {
		h.noteRekeyed(t, u, c.seq)
	}
	var pairs []command.Pair
	if o := e.Origin; o != nil {
		h.named[o.Author] = true
		if left := h.departureOf(o.Author, c.seq); left != nil {
			e.Origin = &row.Origin{Author: ident.UserID(left.Author()), Kind: o.Kind}
		} else if o.Label != "" {
			pairs = append(pairs, command.Pair{Key: row.LabelKey(u, o.Label, c.seq)})
		}
	}
	if c.rec.Seq != 0 {
		pairs = append(pairs,
			command.Pair{Key: row.VersionKey(u, pk, e.Prev), Value: row.AppendRecord(nil, c.rec)})
	}
	if e.Op == row.Delete { // the deleted row stays for as long as this change does
		h.placer.at(t, u).remove(row.TombstoneKey(c.seq, u, pk))
	}
	entry := command.Pair{Key: row.ChangeKey(u, c.seq), Value: row.AppendChange(nil, e)}
	return h.putAt(t, u, c.seq, append(pairs, entry)...)
}

// findEarlierReuses finds the ids that were reused between the full backup and the restored moment.
// The increments have replaced those in live rows, but not in the history.
func (h *history) findEarlierReuses() error {
	h.authors.reusedEarlier = make(map[ident.UserID]*ddl.User)
	add := func(decode func(any) error) error {
		u := new(ddl.User)
		err := decode(u)
		if u.Reused != 0 && !u.Created.After(h.as) && !u.Created.Before(h.links[0].At) {
			h.authors.reusedEarlier[u.ID] = u
		}
		return err
	}
	docs, err := h.docs(catalog.KeptUsers)
	for _, rec := range docs {
		err = cmp.Or(err, add(func(doc any) error { return catalog.KeptUsers.Decode(rec, doc) }))
	}
	if err != nil || h.gone.reused == nil {
		return err
	}
	v := h.DB.View() // the backup of a namespace has no accounts
	defer v.Release()
	return catalog.KeptUsers.Each(h.DB, v, add)
}
