package backup

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/restored"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Packs of version 4 have the deleted rows of all tables. For a table with HISTORY, or one that a
// flow or topic follows, they also have each change's entry with the version that it overwrote. See
// docs/adr/0119-history-in-backups.md.

// historyAfter returns the seq after which a table's changes are needed, or clock.MaxSeq.
func (t *taking) historyAfter(def *ddl.Table) (clock.Seq, error) {
	after := clock.MaxSeq
	switch {
	case !t.withHistory || def.Kind == ddl.SystemTable:
		return after, nil
	case t.From != nil && (t.defs[def.ID] == nil || def.HadHistory &&
		def.Changed.After(slices.Min(t.From).Time())):
		return 0, nil // a restore may stop before the table lost its flows or its HISTORY
	case def.History > 0:
		after = max(0, clock.SeqAt(t.Guard.RemovableBefore(t.At, def.History))-1)
	}
	for _, s := range t.shardsOf(def) {
		pending, err := t.pendingFrom(def, s)
		if err != nil {
			return 0, err
		}
		after = min(after, pending)
	}
	return after, nil
}

// writeDeleted adds the deleted rows of an owner to a full backup.
func (t *taking) writeDeleted(def *ddl.Table, p store.Partition, u ident.UserID) error {
	f := &changeFrame{taking: t, table: def.ID, owner: u}
	rows := table.Table{Part: p}.Headers(t.view, u, table.Span{})
	for f.err == nil && rows.Next() {
		if rec := rows.Record(); rec.Deleted {
			f.addItem(changeLogged, rec.Seq, rows.PK(), row.AppendRecord(nil, rec))
		}
	}
	return errors.Join(rows.Close(), f.flush())
}

// writeHistory adds the needed changes of a partition to a full backup.
func (t *taking) writeHistory(def *ddl.Table, p store.Partition) (err error) {
	after, err := t.historyAfter(def)
	if err != nil || after == clock.MaxSeq {
		return err
	}
	f := &changeFrame{taking: t, table: def.ID, def: def, from: table.Table{Part: p}}
	if err := f.addStart(after); err != nil {
		return err
	}
	skip := false
	err = eachEntry(t.view, p, func(u ident.UserID, e table.Entry) (err error) {
		if e.Seq > after && u != f.owner {
			if err := f.flush(); err != nil {
				return err
			}
			f.owner = u
			if skip, err = t.skips(p, u); !skip && err == nil {
				err = f.addRekeyed()
			}
		}
		if e.Seq <= after || skip || err != nil {
			return cmp.Or(err, t.ctx.Err())
		}
		return f.addEntry(e)
	})
	return cmp.Or(err, f.flush())
}

// eachEntry calls do with the change entries of all owners. Their keys are valid during the call.
func eachEntry(v *store.View, p store.Partition, do func(ident.UserID, table.Entry) error) (
	err error,
) {
	lo, hi := row.ChangeSpace()
	it := v.Scan(p, store.Range{Lo: lo, Hi: hi})
	for err == nil && it.Next() {
		u, seq, badKey := row.SplitChangeKey(it.Key())
		change, badValue := row.ParseChange(it.Value())
		if err = cmp.Or(badKey, badValue); err == nil {
			err = do(u, table.Entry{Seq: seq, Change: change})
		}
	}
	return errors.Join(err, it.Close())
}

// addStart records how far back the partition's changes after a seq are complete.
func (f *changeFrame) addStart(after clock.Seq) error {
	h, err1 := restored.Parse(f.view.Get(f.from.Part, row.MetaKey(restored.Counter)))
	begun, err2 := f.from.Begun(f.view)
	trimmed, err3 := f.from.Trimmed(f.view)
	h.Begun, h.Removed = cmp.Or(h.Begun, max(begun, f.def.Since)), max(h.Removed, trimmed, after)
	f.addItem(changeStart, 0, h.Encode(), nil)
	return cmp.Or(err1, err2, err3, f.err)
}

// addRekeyed adds the owner's table.RekeyedNote, if there is one.
func (f *changeFrame) addRekeyed() error {
	if f.def.Author == 0 {
		return nil
	}
	seq, err := f.from.Rekeyed(f.view, f.owner)
	if seq > 0 {
		f.addItem(changeRekeyed, seq, nil, nil)
	}
	return err
}

// addEntry adds the entry of a change, and the version that it overwrote.
func (f *changeFrame) addEntry(e table.Entry) (err error) {
	var old []byte // an append within a run leaves no version
	inRun := e.Op == row.Append && e.Prev == f.last.Seq && e.Piece.Column == f.last.Piece.Column
	if f.last = e; e.Prev != 0 && !inRun {
		if old, _, err = f.view.Get(f.from.Part, row.VersionKey(f.owner, e.PK, e.Prev)); err != nil {
			return err
		}
	}
	if len(old) > 0 && f.def.ListsFiles() && f.def.History > 0 {
		rec, err := row.ParseRecord(old)
		if err == nil {
			err = f.addContent(&rec)
		}
		if err != nil {
			return err
		}
	}
	f.addItem(changeEntry, e.Seq, row.AppendChange(nil, e.Change), old)
	return f.err
}

// addItem is add for what does not count as a row.
func (f *changeFrame) addItem(flags byte, seq clock.Seq, key, record []byte) {
	f.buf = binary.AppendUvarint(append(f.buf, flags), uint64(seq))
	if f.buf = appendBytes(appendBytes(f.buf, key), record); len(f.buf) >= frameBytes {
		f.err = f.flush()
	}
}
