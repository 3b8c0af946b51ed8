package dml

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// change runs an UPDATE or DELETE. It first collects what its query finds, and then reads the
// whole rows by key, so that the query can use indexes and need not decode other columns.
func (s *statement) change() error {
	if !s.oneKey {
		if err := s.requireCurrent(); err != nil {
			return err
		}
	}
	f := &s.x.Frame
	var found []value.Value // the registers of Carry, row after row
	for _, t := range s.targets {
		s.x.Sources[t.Table.Number].Changed = true
	}
	rows := s.query.New(s.x)
	for rows.Open(); rows.Next(); {
		for _, reg := range s.Carry {
			found = append(found, f.Regs[reg])
		}
		f.Grow(2 * expr.SizeOf(found[len(found)-len(s.Carry):]))
	}
	for _, t := range s.targets {
		if f.Err() != nil || len(found) == 0 {
			break
		}
		if err := s.checkOwner(t, s.x.Sources[t.Table.Number].Owner); err != nil {
			return err
		}
		if err := s.withWriter(t, func(w *writer) error { return w.changeAll(found) }); err != nil {
			return err
		}
	}
	return nil
}

// loadRows is how many rows are read at once, so that cold ones are fetched together.
const loadRows = 256

func (w *writer) changeAll(found []value.Value) error {
	var moved [][]value.Value // rows that get another primary key
	for chunk := range slices.Chunk(found, loadRows*len(w.Carry)) {
		if err := w.changeChunk(chunk, &moved); err != nil {
			return err
		}
	}
	for _, vals := range moved { // now that all old keys are free
		if err := w.insertNew(w.def.KeyOf(vals), vals); err != nil {
			return err
		}
	}
	if w.movesKeys && len(w.def.Indexes) > 0 {
		return w.checkAllUnique()
	}
	return nil
}

// keyOf returns the primary key in a row of the query, or nil if an outer join left it out.
func (w *writer) keyOf(carried []value.Value) (pk []byte) {
	for _, c := range w.def.PrimaryKey {
		v := carried[slices.Index(w.Carry, w.Table.First()+c)]
		if v.IsNull() {
			return nil
		}
		pk = w.def.Columns[c].Type.AppendKey(pk, v)
	}
	return pk
}

func (w *writer) changeChunk(chunk []value.Value, moved *[][]value.Value) (err error) {
	f, width := &w.x.Frame, len(w.Carry)
	keys := make([][]byte, len(chunk)/width)
	stored := make([][]byte, 0, len(keys))
	for i := range keys {
		if keys[i] = w.keyOf(chunk[i*width:]); keys[i] != nil && w.source.Pending(keys[i]) == nil {
			stored = append(stored, keys[i])
		}
	}
	records := w.source.Store.RowsByKey(f.Ctx, f.Env.View, w.source.Owner, stored,
		table.Need{Rows: len(stored)})
	defer func() { err = cmp.Or(err, records.Close()) }()
	for i, pk := range keys {
		if pk == nil || !f.Tick() {
			continue
		}
		var rec row.Record
		if pending := w.source.Pending(pk); pending != nil {
			rec = scan.RecordOf(pending)
		} else if !records.Next() {
			return records.Err()
		} else {
			rec = records.Record()
		}
		if w.Joined && w.written(pk) != nil { // the first row of the join counts
			continue
		}
		for j, reg := range w.Carry {
			f.Regs[reg] = chunk[i*width+j]
		}
		if err := w.changeRow(pk, rec, moved); err != nil {
			return err
		}
	}
	return f.Err()
}

func (w *writer) changeRow(pk []byte, rec row.Record, moved *[][]value.Value) error {
	old, err := w.decode(pk, rec)
	if err != nil {
		return err
	}
	if w.res.Affected++; w.Kind == rel.Delete {
		if err := w.checkPolicies(ddl.DeletePrivilege, old.vals, nil); err != nil {
			return err
		}
		w.noteStored(old)
		return w.remove(old)
	}
	copy(w.x.Regs[w.Table.First():], old.vals)
	next, err := w.assigned(old)
	if err != nil {
		return err
	}
	if w.x.Env.MySQL != nil && slices.Equal(next, old.vals[:len(next)]) {
		w.res.Counts.Unchanged++
	}
	if w.movesKeys {
		if newPK := w.def.KeyOf(next); !bytes.Equal(newPK, pk) {
			w.noteWritten(newPK, next)
			old.movedTo = next
			if err := w.remove(old); err != nil {
				return err
			}
			if slices.ContainsFunc(w.policies, w.readsWrites) { // they must not miss the row
				return w.insertNew(newPK, next)
			}
			*moved = append(*moved, next)
			w.x.Grow(expr.SizeOf(next))
			return w.x.Err()
		}
	}
	w.noteWritten(pk, next)
	return w.add(row.Update, pk, next, old)
}

// assigned returns a row after the assignments. The row must be in the table's registers.
func (w *writer) assigned(old *storedRow) (_ []value.Value, err error) {
	f, before := &w.x.Frame, old.vals[:len(w.def.Columns)]
	next := slices.Clone(before)
	for i, a := range w.Set {
		if eval := w.values[i]; eval == nil {
			next[a.Column], err = w.defaultOf(a.Column)
		} else if v := eval(f); f.Err() == nil {
			next[a.Column], err = w.assign(a.Column, v)
		}
		if err = cmp.Or(f.Err(), err); err != nil {
			return nil, err
		}
		if w.InOrder {
			f.Regs[w.Table.First()+a.Column] = next[a.Column]
		}
	}
	if w.replacesAuthor() {
		return next, nil
	}
	if err := w.generate(before, next); err != nil {
		return nil, err
	}
	if len(w.stamped) > 0 && !slices.Equal(next, before) {
		for _, i := range w.stamped {
			next[i], err = w.assignAutomatic(i, value.NewTimestamp(f.Env.Now), ddl.UpdatePrivilege)
			if err != nil {
				return nil, err
			}
		}
		if err := w.generate(before, next); err != nil {
			return nil, err
		}
	}
	if err := w.checkSameAuthor(before, next); err != nil {
		return nil, err
	}
	if err := w.checkPolicies(ddl.UpdatePrivilege, old.vals, next); err != nil {
		return nil, err
	}
	return next, w.checkRow(next)
}

// replacesAuthor reports whether the server is replacing the id of an erased user. That is not an
// edit: no other column changes, and no CHECK, policy or foreign key may prevent it.
func (w *writer) replacesAuthor() bool {
	return w.x.Env.KeepsAuthors() && len(w.Set) == 1 && w.Set[0].Column == w.author
}
