package dml

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/history"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/run"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Restorer plans the writes of UNDO CHANGES. They meet the caller's grants and policies, and all
// constraints, like those of other statements. There are three differences:
//
//   - A row gets back its AUTHOR and its ON UPDATE columns.
//   - Foreign keys are checked but never cascade, since that would change rows outside the label.
//   - Policies see the tables as if the rows were first deleted, and then written table by table,
//     parents first. A policy that asks for a row's parent therefore finds the restored one.
type Restorer struct {
	Check      Checker
	OpenPolicy OpenPolicy
	Formulas   Formulas
}

// Obstacle is a row that can't be restored because of a unique or foreign key.
type Obstacle struct {
	Row *history.Reversal
	Err error
}

// restoration is the state of one Restorer.Plan.
type restoration struct {
	*statement
	rows      map[restoredKey]*history.Reversal
	obstacles []Obstacle
	// cascading has the keys of deleted rows whose children a DELETE would delete too.
	cascading map[childrenKey]bool
	// childOf has the keys by which a deletion has reached each row of another author.
	childOf map[*history.Reversal][]*ddl.Link
}

type childrenKey struct {
	relatedTable
	constraint, key string
}

type restoredKey struct {
	relatedTable
	pk string
}

// Plan returns the writes that restore rows, of which those of one table and owner stand together.
// The writes are valid only if there is no obstacle.
func (r Restorer) Plan(x *run.Execution, rows []*history.Reversal) (
	_ *writeset.Set, _ []Obstacle, err error,
) {
	plan := &Plan{Write: &rel.Write{Kind: rel.Update}, Formulas: r.Formulas, check: r.Check,
		openPolicy: r.OpenPolicy}
	s := &restoration{rows: make(map[restoredKey]*history.Reversal, len(rows)),
		cascading: make(map[childrenKey]bool),
		statement: &statement{Plan: plan, x: x, res: new(result.Result), culprit: new(syntax.Culprit)}}
	for _, one := range rows {
		s.rows[restoredKey{relatedTable{one.Table.ID, one.Owner}, string(one.PK)}] = one
	}
	s.findRestoredCascades(rows)
	if err := s.writeAll(byTable(x.Env.Catalog, rows)); err != nil {
		return nil, nil, cmp.Or(x.Err(), err)
	}
	if s.keys != nil {
		err = s.findOrphans()
	}
	return &s.set, s.obstacles, cmp.Or(x.Err(), err)
}

// byTable splits rows by table and owner, and puts parent tables first.
func byTable(tables *catalog.Snapshot, rows []*history.Reversal) (groups [][]*history.Reversal) {
	for i, one := range rows {
		if i == 0 || one.Table != rows[i-1].Table || one.Owner != rows[i-1].Owner {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], one)
	}
	slices.Reverse(groups) // the table that was changed last is restored first
	depths := make(map[ident.TableID]int)
	slices.SortStableFunc(groups, func(a, b []*history.Reversal) int {
		return cmp.Compare(depthOf(tables, a[0].Table.ID, depths), depthOf(tables, b[0].Table.ID, depths))
	})
	return groups
}

// depthOf returns the length of a table's longest chain of parents. A cycle ends the chain.
func depthOf(tables *catalog.Snapshot, id ident.TableID, known map[ident.TableID]int) int {
	depth, ok := known[id]
	if links := tables.Links(id); !ok && links != nil {
		known[id] = 0
		for _, l := range links.Parents {
			if l.Parent != nil && l.Parent.ID != id {
				depth = max(depth, 1+depthOf(tables, l.Parent.ID, known))
			}
		}
		known[id] = depth
	}
	return depth
}

func (s *restoration) writeAll(groups [][]*history.Reversal) error {
	env := s.x.Env
	pending := env.Pending
	defer func() { env.Pending = pending }()
	s.x.Sources = make([]scan.Source, len(groups))
	targets := make([]*target, len(groups))
	for i, rows := range groups {
		def := rows[0].Table
		ref := &rel.Table{Def: def, Number: i, Write: true,
			Columns: make([]*expr.Expr, len(def.Columns)+len(ddl.SystemColumns()))}
		if err := s.x.Sources[i].OpenOwner(env, ref, rows[0].Owner); err != nil {
			return err
		}
		targets[i] = compileTarget(nil, &rel.Target{Table: ref})
	}
	for _, deletions := range []bool{true, false} {
		for i, rows := range groups {
			if !deletions && len(targets[i].def.Policies()) > 0 {
				env.Pending = overlay(pending, &s.set)
				s.x.TickBytes(env.Pending.Bytes())
				// The table then passes through states that its policies have allowed.
				rows = slices.SortedStableFunc(slices.Values(rows), history.NewestFirst)
			}
			err := s.withWriter(targets[i], func(w *writer) error { return s.write(w, rows, deletions) })
			if env.Pending = pending; err != nil {
				return err
			}
		}
	}
	for i, rows := range groups {
		err := s.withWriter(targets[i], func(w *writer) error { return s.findDuplicates(w, rows) })
		if err != nil {
			return err
		}
	}
	return nil
}

// overlay returns the writes of a transaction, which may be nil, followed by others.
func overlay(pending, more *writeset.Set) *writeset.Set {
	if pending == nil {
		return more.Clone()
	}
	both := pending.Clone()
	both.Merge(more)
	return both
}

// write adds either the deletions among rows, or the other writes.
func (s *restoration) write(w *writer, rows []*history.Reversal, deletions bool) error {
	w.undoesMoves = rows[0].AmongMoves
	for _, r := range rows {
		if deletions != (r.Before == nil) {
			continue
		}
		old, err := w.current(r.PK, true)
		switch {
		case err != nil, old == nil && deletions:
		case deletions:
			w.cascades = s.noteDeletion(w, old.vals)
			err = w.restoreAbsence(old)
		default:
			w.cascades = s.reversesCascade(w, r, old)
			err = w.restoreRow(r.PK, old, slices.Clone(r.Before))
		}
		w.cascades = false
		if fault.Is(err, fault.DuplicateKey) {
			s.obstacles = append(s.obstacles, Obstacle{r, err})
		} else if err != nil {
			return err
		}
	}
	return nil
}

// noteDeletion reports whether a row would go with a parent that the undo has deleted. Like a
// cascade, the undo may then delete it although somebody else is its author.
func (s *restoration) noteDeletion(w *writer, vals []value.Value) (cascaded bool) {
	if w.links == nil {
		return false
	}
	keyOf := func(l *ddl.Link, key []byte) childrenKey {
		return childrenKey{relatedTable{l.Child.ID, w.source.Owner}, l.Key.Name, string(key)}
	}
	for _, l := range w.links.Parents {
		cascaded = cascaded || s.cascading[keyOf(l, l.ChildKey(vals))]
	}
	for _, l := range w.links.Children {
		c := keyChange{link: l, key: l.ParentKey(vals)}
		if c.key != nil && !l.ChildOnly && c.action() == ddl.Cascade {
			s.cascading[keyOf(l, c.key)] = true
		}
	}
	return cascaded
}

func (w *writer) restoreAbsence(old *storedRow) error {
	if err := w.def.RequireOwner(w.source.Owner); err != nil {
		return err
	}
	if w.grantee != "" {
		if err := w.def.Require(w.grantee, ddl.DeletePrivilege); err != nil {
			return err
		}
	}
	if err := w.checkPolicies(ddl.DeletePrivilege, old.vals, nil); err != nil {
		return err
	}
	return w.remove(old)
}

// restoreRow gives a row the values next. old is nil if the row has been deleted.
func (w *writer) restoreRow(pk []byte, old *storedRow, next []value.Value) (err error) {
	op, privilege := row.Insert, ddl.InsertPrivilege
	var before []value.Value
	if old == nil {
		old = new(storedRow)
	} else {
		op, privilege, before = row.Update, ddl.UpdatePrivilege, old.vals[:len(next)]
	}
	for i := range next { // the definition may have become stricter
		if c := &w.def.Columns[i]; c.Generated == nil && c.Embed == nil {
			if next[i], err = c.Assign(next[i]); err != nil {
				return err
			}
		}
	}
	if err := w.generate(before, next); err != nil || slices.Equal(before, next) {
		return err
	}
	if err := w.def.RequireOwner(w.source.Owner); err != nil {
		return err
	}
	if w.grantee != "" {
		if err := w.def.Require(w.grantee, privilege, w.restoredColumns(before, next)...); err != nil {
			return err
		}
	}
	if err := w.checkPolicies(privilege, old.vals, next); err != nil {
		return err
	}
	if err := w.checkRow(next); err != nil {
		return err
	}
	return w.add(op, pk, next, old)
}

// restoredColumns returns the columns that an INSERT or UPDATE would have to name to write next.
func (w *writer) restoredColumns(before, next []value.Value) (named []int) {
	for i, v := range next {
		switch c := &w.def.Columns[i]; {
		case c.Generated != nil, c.Embed != nil, c.RowID, i == w.author:
		case before != nil && (c.OnUpdate || v == before[i]):
		case before == nil && isConstantDefault(c, v):
		default:
			named = append(named, i)
		}
	}
	return named
}

func isConstantDefault(c *ddl.Column, v value.Value) bool {
	if c.Default == nil || c.Default.Null {
		return v.IsNull()
	}
	if c.Default.Func != "" {
		return false
	}
	given, err := c.Type.Parse(c.Default.Text)
	if err == nil {
		given, err = c.Assign(given)
	}
	return err == nil && given == v
}

// findDuplicates finds the rows whose unique values another row has taken meanwhile.
func (s *restoration) findDuplicates(w *writer, rows []*history.Reversal) error {
	for _, r := range rows {
		write := w.written(r.PK)
		if write == nil || !s.x.Tick() {
			continue
		}
		err := w.checkEntries(r.PK, write.Entries, w.unchangedHolder)
		if fault.Is(err, fault.DuplicateKey) {
			s.obstacles = append(s.obstacles, Obstacle{r, err})
		} else if err != nil {
			return err
		}
	}
	return nil
}

// findOrphans finds the rows whose parents are gone, and those that have got children meanwhile.
func (s *restoration) findOrphans() (err error) {
	defer func() {
		for _, w := range s.keys.related {
			err = cmp.Or(err, w.finder.Close())
		}
	}()
	for _, released := range []bool{true, false} {
		changes := s.keys.gained
		if released {
			changes = s.keys.released
		}
		for i := range changes {
			c, err := s.firstOrphan(changes[i:i+1], released)
			if err != nil {
				return err
			}
			if c == nil {
				continue
			}
			def, vals := c.link.Child, c.next
			if released {
				def, vals = c.link.Parent, c.old
			}
			key := restoredKey{relatedTable{def.ID, c.owner}, string(def.KeyOf(vals))}
			s.obstacles = append(s.obstacles, Obstacle{s.rows[key], s.keyError(c, nil, released)})
		}
	}
	return nil
}
