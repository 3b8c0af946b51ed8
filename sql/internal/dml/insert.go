package dml

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// inserter adds the rows of an INSERT, one after another.
type inserter struct {
	*writer
	// The next row, in the order of Write.Columns.
	given     []value.Value
	byDefault []bool
	cells     []syntax.Cell // nil unless the row is simple
	// The same row in the order of the table.
	vals   []value.Value
	filled []bool
	// updated has the keys that ON CONFLICT DO UPDATE has written.
	updated map[string]bool
}

func (s *statement) insert(cells []syntax.Cell) error {
	return s.withWriter(s.targets[0], func(w *writer) error {
		given, all := len(s.Columns), len(w.def.Columns)
		values, flags := make([]value.Value, given+all), make([]bool, given+all)
		in := inserter{writer: w, given: values[:given], vals: values[given:],
			byDefault: flags[:given], filled: flags[given:]}
		switch {
		case s.query != nil && w.counter >= 0:
			return in.insertCountedQuery()
		case s.query != nil:
			return in.insertQuery()
		case s.rows != nil:
			w.block.rows = len(s.rows)
			return in.insertRows()
		}
		w.block.rows = len(cells) / max(given, 1)
		return in.insertCells(cells)
	})
}

func (in *inserter) insertQuery() error {
	rows := in.query.New(in.x)
	for rows.Open(); rows.Next(); {
		for i, eval := range in.outputs {
			in.given[i] = eval(&in.x.Frame)
		}
		if err := in.insertGiven(); err != nil {
			return err
		}
	}
	return nil
}

func (in *inserter) insertRows() error {
	for n, evals := range in.rows {
		for i := range in.given {
			if in.byDefault[i] = len(evals) == 0 || evals[i] == nil; !in.byDefault[i] {
				in.given[i] = evals[i](&in.x.Frame)
			}
		}
		if err := in.insertGiven(); err != nil {
			in.culprit.Row = n + 1
			return err
		}
	}
	return nil
}

func (in *inserter) insertCells(cells []syntax.Cell) (err error) {
	width := len(in.given)
	for at := 0; at < len(cells); at += width {
		in.cells = cells[at : at+width]
		for i, cell := range in.cells {
			if in.byDefault[i] = cell.Default; err == nil {
				in.given[i], err = in.cellValue(cell, in.def.Columns[in.Columns[i]].Type.Kind)
			}
		}
		if err == nil {
			err = in.insertGiven()
		}
		if err != nil {
			in.culprit.Row = at/width + 1
			return err
		}
	}
	return nil
}

func (s *statement) cellValue(cell syntax.Cell, kind value.Kind) (value.Value, error) {
	switch {
	case cell.Param > 0:
		return s.x.Env.ParamFor(kind, s.x.Args[cell.Param-1])
	case cell.Value.Kind() == value.Bytes && (expr.Type{Kind: kind}).IsNumber():
		return expr.HexNumber(cell.Value), nil
	}
	return cell.Value, nil
}

// insertGiven completes the given values to a row, and inserts it.
func (in *inserter) insertGiven() (err error) {
	if err := in.x.Err(); err != nil {
		return err
	}
	clear(in.filled)
	for i, c := range in.Columns {
		ownAuthor := c == in.author && in.Owners == nil // a copy for all owners keeps its authors
		if in.byDefault[i] || ownAuthor && in.given[i].IsNull() ||
			c == in.counter && in.asksForCount(in.given[i]) {
			continue
		}
		if in.vals[c], err = in.assign(c, in.given[i]); err == nil && ownAuthor {
			err = in.checkAuthor(in.vals[c])
		}
		if in.filled[c] = true; err != nil {
			return err
		}
	}
	for c := range in.vals {
		if !in.filled[c] {
			if in.vals[c], err = in.defaultOf(c); err != nil {
				return err
			}
		}
	}
	in.block.rows--
	if err := in.generate(nil, in.vals); err != nil {
		return err
	}
	if err := in.checkRow(in.vals); err != nil {
		return err
	}
	return in.insertOrResolve(in.def.KeyOf(in.vals))
}

func (in *inserter) insertOrResolve(pk []byte) error {
	before := in.set.Len()
	conflicts, err := in.conflicts(pk)
	if err == nil {
		err = in.checkSameIDs(conflicts)
	}
	if err == nil {
		err = in.resolve(pk, conflicts)
	}
	if err != nil || !in.res.Resolves {
		return err
	}
	return in.checkResolved(pk, conflicts, before)
}

func (in *inserter) resolve(pk []byte, conflicts []*storedRow) error {
	switch action := in.Conflict.Action; {
	case action == rel.Replace:
		return in.replace(pk, conflicts)
	case len(conflicts) == 0:
		if err := in.checkPolicies(ddl.InsertPrivilege, nil, in.vals); err != nil {
			return err
		}
		in.res.Affected++
		in.markUpdated(pk)
		in.noteInsertID(in.vals, true)
		in.noteWritten(pk, in.vals)
		return in.insertNew(pk, in.vals)
	case action == rel.DoNothing:
		in.x.Tick()
		return nil
	case in.updated[string(conflicts[0].pk)]:
		return fault.New(fault.DuplicateKey, "the statement contains the row with %s twice; "+
			"ON CONFLICT DO UPDATE can change each row only once", in.keyText(conflicts[0].vals))
	}
	in.markUpdated(conflicts[0].pk)
	return in.upsert(conflicts[0])
}

func (in *inserter) markUpdated(pk []byte) {
	if in.Conflict.Action != rel.DoUpdate {
		return
	}
	if in.updated == nil {
		in.updated = make(map[string]bool)
	}
	in.updated[string(pk)] = true
	in.x.Grow(len(pk) + entryOverhead)
}

// conflicts returns the rows that the new one conflicts with: by its primary key, and then by
// the unique indexes in their order. Only REPLACE needs more than the first.
func (in *inserter) conflicts(pk []byte) (rows []*storedRow, err error) {
	c := &in.Conflict
	add := func(pk []byte) error {
		if pk == nil || slices.ContainsFunc(rows, func(r *storedRow) bool {
			return bytes.Equal(r.pk, pk)
		}) {
			return nil
		}
		old, err := in.current(pk, c.Action != rel.DoNothing)
		if old == nil || err != nil {
			return err
		}
		rows = append(rows, old)
		return in.awaitRow(pk)
	}
	if c.Action == rel.Fail {
		return nil, nil
	}
	if c.Index == nil {
		if err := add(pk); err != nil || c.KeyOnly {
			return rows, err
		}
	}
	entries, err := in.uniqueEntries(in.vals)
	for _, e := range entries {
		if err != nil || len(rows) > 0 && c.Action != rel.Replace {
			break
		}
		if c.Index == nil || c.Index.ID == e.Index {
			known := len(rows)
			if pk, err = in.holder(e); err == nil {
				err = add(pk)
			}
			if err == nil && len(rows) > known {
				err = in.checkSamePrefixes(in.def.IndexByID(e.Index), pk)
			}
		}
	}
	return rows, err
}

// checkSamePrefixes refuses to resolve a conflict that exists only because an index counts a letter
// such as ß as two. The statement would drop one of two rows that are not duplicates.
func (in *inserter) checkSamePrefixes(x *ddl.Index, pk []byte) error {
	for i, part := range x.Parts {
		c := in.def.Positions(x)[i]
		column := &in.def.Columns[c]
		if part.Prefix == 0 || !column.Type.Folded() {
			continue
		}
		old, err := in.current(pk, true)
		if old == nil || err != nil {
			return err
		}
		key := func(text []rune) string {
			return string(ddl.IndexPart{}.AppendKey(nil, &column.Type, value.NewText(string(text))))
		}
		a, b := []rune(in.vals[c].Str()), []rune(old.vals[c].Str())
		if key(a) != key(b) && key(a[:min(len(a), part.Prefix)]) != key(b[:min(len(b), part.Prefix)]) {
			return fault.New(fault.DuplicateKey, "index %s can't tell this value of column %s from a "+
				"different one, because its prefix counts some characters as several; use a longer "+
				"prefix, or UNIQUE ((LEFT(%[2]s, %d)))", x.Name, column.Name, part.Prefix)
		}
	}
	return nil
}

// replace writes the new row in place of those that it conflicts with.
func (in *inserter) replace(pk []byte, conflicts []*storedRow) error {
	if err := in.checkReplace(conflicts); err != nil {
		return err
	}
	in.res.Affected++
	in.noteInsertID(in.vals, true)
	if in.embeds && len(conflicts) > 0 {
		in.def.KeepEmbeddings(in.def, conflicts[0].vals, in.vals)
	}
	in.countReplaced(conflicts)
	var same *storedRow
	for _, old := range conflicts {
		if bytes.Equal(old.pk, pk) {
			same = old
			continue
		}
		if err := in.remove(old); err != nil {
			return err
		}
		in.forget(old.pk)
	}
	if in.noteWritten(pk, in.vals); same == nil {
		return in.insertNew(pk, in.vals)
	}
	return in.add(row.Update, pk, in.vals, same)
}

// upsert updates the row that the new one conflicts with. As in MySQL, ON DUPLICATE KEY UPDATE
// counts that as two rows, and leaves a row alone that would stay the same.
func (in *inserter) upsert(old *storedRow) error {
	f := &in.x.Frame
	copy(f.Regs[in.Conflict.NewRow:], in.vals)
	if copy(f.Regs[in.Table.First():], old.vals); in.where != nil && !in.where(f) {
		return f.Err()
	}
	next, err := in.assigned(old)
	if err != nil {
		return err
	}
	if in.Conflict.Action == rel.UpdateOnDuplicate {
		if slices.Equal(next, old.vals[:len(next)]) {
			in.res.Counts.Unchanged++
			in.noteStored(old)
			f.Tick()
			return in.lockUnchanged(old)
		}
		in.res.Affected++
	}
	in.res.Affected++
	in.noteInsertID(next, false)
	pk := in.def.KeyOf(next)
	if in.noteWritten(pk, next); !bytes.Equal(pk, old.pk) {
		old.movedTo = next
		if err := in.remove(old); err != nil {
			return err
		}
		return in.insertNew(pk, next)
	}
	if in.movesKeys {
		if err := in.checkUnique(pk, next); err != nil {
			return err
		}
	}
	return in.add(row.Update, pk, next, old)
}

// lockUnchanged locks a row that an upsert leaves alone. Programs use ON DUPLICATE KEY UPDATE
// id = id to create a row if it is missing, and to lock it either way.
func (in *inserter) lockUnchanged(old *storedRow) error {
	lock := in.x.Env.LockRow
	if lock == nil || in.written(old.pk) != nil || in.source.Pending(old.pk) != nil {
		return nil
	}
	_, err := lock(in.def, in.source.Owner, old.pk, old.seq)
	return err
}
