package dml

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// givenRow is a row of an INSERT, in the order of its list of columns.
type givenRow struct {
	values    []value.Value
	byDefault []bool
}

// insertForOwners runs one step of an INSERT into ns.*.t. Before the job starts, it only checks the
// owners in VALUES.
func (s *statement) insertForOwners(cells []syntax.Cell) error {
	t, env, at := s.targets[0], s.x.Env, s.Owners.Position
	shard, inserts, err := s.x.Sources[t.Table.Number].OpenInsert(s.Owners, s.x.Sources)
	if err != nil || !inserts && s.query != nil {
		return err
	}
	byOwner := make(map[ident.UserID][]givenRow)
	err = s.eachGivenRow(cells, func(r givenRow) (err error) {
		id := env.Target
		if !s.Owners.ByOwner {
			if r.byDefault[at] || r.values[at].IsNull() {
				return fault.New(fault.NotNullViolation, "_owner must be the id of a user or group, not NULL")
			}
			if id, err = ident.ParseUserID(r.values[at].Text()); err != nil {
				return s.blame(system.ColOwner, err)
			}
		}
		if inserts && t.def.ShardIn(env.Layout(), id) == shard {
			byOwner[id] = append(byOwner[id], givenRow{slices.Concat(r.values[:at], r.values[at+1:]),
				slices.Concat(r.byDefault[:at], r.byDefault[at+1:])})
			s.x.Grow(expr.SizeOf(r.values) + entryOverhead)
		}
		return s.x.Err()
	})
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(byOwner)) {
		if err := s.insertForOwner(id, byOwner[id]); err != nil {
			if s.Owners.ByOwner { // the job names the owner
				return err
			}
			return fault.New(fault.CodeOf(err), "owner %s: %s", id, detail.MessageOf(err))
		}
	}
	return nil
}

// eachGivenRow calls visit with the rows of the statement, including _owner. It reuses the slices.
func (s *statement) eachGivenRow(cells []syntax.Cell, visit func(givenRow) error) (err error) {
	width := len(s.Columns) + 1
	r := givenRow{make([]value.Value, width), make([]bool, width)}
	evaluate := func(evals []expr.Eval) error {
		for i := range width {
			if r.byDefault[i] = len(evals) == 0 || evals[i] == nil; !r.byDefault[i] {
				r.values[i] = evals[i](&s.x.Frame)
			}
		}
		return visit(r)
	}
	if s.query != nil {
		rows := s.query.New(s.x)
		for rows.Open(); err == nil && rows.Next(); {
			err = evaluate(s.outputs)
		}
		return err
	}
	for _, evals := range s.rows {
		if err := evaluate(evals); err != nil {
			return err
		}
	}
	var kinds []value.Kind
	for _, c := range s.Columns {
		kinds = append(kinds, s.targets[0].def.Columns[c].Type.Kind)
	}
	kinds = slices.Insert(kinds, s.Owners.Position, value.Text)
	for row := range slices.Chunk(cells, width) {
		for i, cell := range row {
			if r.values[i], err = s.cellValue(cell, kinds[i]); err != nil {
				return err
			}
			r.byDefault[i] = cell.Default
		}
		if err := visit(r); err != nil {
			return err
		}
	}
	return nil
}

func (s *statement) insertForOwner(owner ident.UserID, rows []givenRow) (err error) {
	t := s.targets[0]
	if !s.Owners.ByOwner { // the id means the same as in ns."id".t
		if owner, err = s.x.Env.Open(t.def, owner, true); err != nil {
			return err
		}
	}
	if err := s.checkOwner(t, owner); err != nil {
		return err
	}
	if err := s.x.Sources[t.Table.Number].SetOwner(owner); err != nil {
		return err
	}
	return s.withWriter(t, func(w *writer) error {
		all := len(w.def.Columns)
		in := inserter{writer: w, vals: make([]value.Value, all), filled: make([]bool, all)}
		w.block.rows = len(rows)
		for _, r := range rows {
			in.given, in.byDefault = r.values, r.byDefault
			if err := in.insertGiven(); err != nil {
				return cmp.Or(s.x.Err(), err)
			}
		}
		return nil
	})
}

// ownerAsAuthor returns the author of a row that an INSERT into ns.*.t gives none. The caller would
// be wrong, because a group's writers could then no longer change their rows.
func (w *writer) ownerAsAuthor() (value.Value, error) {
	if _, isGroup := w.source.Owner.Group(); isGroup {
		return value.NullValue, fault.New(fault.NotNullViolation, "a group's row needs a value for "+
			"the AUTHOR column %s; add it to the INSERT", w.def.Columns[w.author].Name)
	}
	return w.assign(w.author, value.NewText(string(w.source.Owner)))
}
