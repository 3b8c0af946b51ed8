// Package dml runs INSERT, UPDATE and DELETE. It converts values, fills in defaults, checks
// constraints, and returns the changes as a write set, which the caller commits.
//
// A statement reads the state before its own writes, so its query never sees a row twice. Only
// policies and the checks for duplicate keys also look at what the statement has written so far.
// Those checks decide what an upsert does, and report most duplicates early; the commit checks
// again.
package dml

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/run"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Checker returns the first CHECK constraint that a row violates, or nil.
type Checker func(ctx context.Context, t *ddl.Table, vals []value.Value) (*ddl.Check, error)

// Plan is a compiled write. It is immutable.
type Plan struct {
	*rel.Write
	Formulas   Formulas // must be set before the plan runs
	check      Checker
	openPolicy OpenPolicy
	query      *run.Query // nil for INSERT ... VALUES
	outputs    []expr.Eval
	rows       [][]expr.Eval // nil stands for DEFAULT
	targets    []*target

	where             expr.Test // of ON CONFLICT DO UPDATE
	returning         []expr.Eval
	appendKey, pieces []expr.Eval
	// blind is set for an INSERT that reads nothing, and so need not look up its keys.
	blind bool
	// oneKey is set for an UPDATE or DELETE that reads nothing but one primary key.
	oneKey bool
	// limited is set for an UPDATE or DELETE with LIMIT.
	limited bool
	// constants are the terms of their WHERE that read no column.
	constants []expr.Test

	idPositions []int // see idPositions
}

// target is a compiled [rel.Target].
type target struct {
	*rel.Target
	def     *ddl.Table
	values  []expr.Eval // of Set; nil stands for DEFAULT
	author  int         // position of the AUTHOR column, or -1
	counter int         // position of the column that counts, or -1
	// stamped lists the columns with ON UPDATE CURRENT_TIMESTAMP that are not assigned.
	stamped []int
	// movesKeys is set if the assignments may change the primary key or a unique key.
	movesKeys bool
	generates bool // the table has generated columns
	embeds    bool // the table has columns with EMBED
}

// Compile compiles a statement that writes.
func Compile(c *run.Compiler, st *rel.Statement, check Checker, openPolicy OpenPolicy) *Plan {
	w := st.Write
	p := &Plan{Write: w, check: check, openPolicy: openPolicy, outputs: c.CompileAll(st.Exprs())}
	p.blind = w.Kind == rel.Insert && w.Conflict.Action == rel.Fail && len(st.Tables) == 1
	p.idPositions = idPositions(st)
	if st.Root != nil {
		if p.limited = hasLimit(st.Root); w.Kind != rel.Insert {
			p.constants = constantConditions(c, st.Root)
		}
		p.query = c.Query(st.Root, expr.FreeIn(st.Exprs()...).Union(expr.SetOf(w.Carry...)))
		p.oneKey = len(st.Tables) == 1 && readsOneKey(p.query.Node)
	}
	for _, values := range w.Rows {
		p.rows = append(p.rows, compileValues(c, values))
	}
	for _, t := range w.Targets {
		p.targets = append(p.targets, compileTarget(c, t))
	}
	if w.Conflict.Where != nil {
		p.where = c.Test(w.Conflict.Where)
	}
	for _, out := range w.Returning {
		p.returning = append(p.returning, c.Compile(out.Expr))
	}
	if w.Append != nil {
		p.appendKey, p.pieces = c.CompileAll(w.Append.Key), c.CompileAll(w.Append.Pieces)
	}
	return p
}

// Query returns the query that finds the rows to write, or nil for INSERT ... VALUES.
func (p *Plan) Query() *run.Query { return p.query }

func compileValues(c *run.Compiler, list []*expr.Expr) []expr.Eval {
	evals := make([]expr.Eval, len(list))
	for i, e := range list {
		if e != nil {
			evals[i] = c.Compile(e)
		}
	}
	return evals
}

func compileTarget(c *run.Compiler, t *rel.Target) *target {
	def := t.Table.Def
	out := &target{Target: t, def: def, author: def.AuthorColumn(), counter: def.Counter(),
		generates: def.HasGenerated(), embeds: def.HasEmbed()}
	var values []*expr.Expr
	for _, a := range t.Set {
		values = append(values, a.Value)
	}
	out.values = compileValues(c, values)
	for i := range def.Columns {
		assigned := slices.ContainsFunc(t.Set, func(a rel.Assignment) bool { return a.Column == i })
		if !assigned && def.Columns[i].OnUpdate {
			out.stamped = append(out.stamped, i)
		} else if !assigned && def.Columns[i].Generated == nil {
			continue
		}
		out.movesKeys = out.movesKeys || def.IsKey(i) ||
			slices.ContainsFunc(def.Indexes, func(x ddl.Index) bool {
				return x.Unique && slices.Contains(x.Columns, def.Columns[i].ID)
			})
	}
	return out
}

// statement is the state of one write.
type statement struct {
	*Plan
	x       *run.Execution
	res     *result.Result
	set     writeset.Set
	merged  *writeset.Set // nil until earlierWrites needs it
	culprit *syntax.Culprit
	changed []*changedRow // for RETURNING
	// checksUpdates is set if a policy needs the stored row of an UPDATE with one target.
	checksUpdates bool
	keys          *keyState // nil until a row of a table with foreign keys is written
}

// Run plans the writes of a statement into res. cells are the rows of INSERT ... VALUES, if they
// are simple. After an error, culprit says which part of the statement it is about.
func (p *Plan) Run(
	x *run.Execution, cells []syntax.Cell, res *result.Result, culprit *syntax.Culprit,
) error {
	s := &statement{Plan: p, x: x, res: res, culprit: culprit}
	res.Writes, res.Resolves = &s.set, p.Conflict.Action != rel.Fail
	// Assumptions are checked at commit, which a transaction does not reach until its end.
	// Rows of temporary tables never reach it.
	assumes := !x.Env.Verify && x.Env.Pending == nil && x.Env.TemporaryRows == nil
	err := s.checkOwners()
	if err == nil {
		err = s.checkGrants()
	}
	if err == nil {
		err = s.markSources()
	}
	if err == nil {
		err = s.checkSafeUpdate()
	}
	switch {
	case err != nil:
	case p.Owners != nil:
		err = s.insertForOwners(cells)
	case p.Kind == rel.Insert:
		res.Assumed = assumes && p.blind
		err = s.insert(cells)
	case p.Append == nil || !assumes || s.checksUpdates || !s.appendText():
		err = s.change()
	}
	if s.keys != nil && err == nil && x.Err() == nil {
		err = s.enforceKeys()
	}
	// The frame's error comes first: after it, expressions have evaluated to NULL.
	if err = cmp.Or(x.Err(), err); err != nil || p.Returning == nil {
		return s.concealValues(err)
	}
	return s.finishReturning()
}

// appendText plans an append, which assumes that the row exists. It returns false if the
// statement has to read the row instead.
func (s *statement) appendText() bool {
	t, f := s.targets[0], &s.x.Frame
	var pk, text []byte
	for i, eval := range s.appendKey {
		v, ok := scan.KeyValue(&t.def.Columns[t.def.PrimaryKey[i]].Type, eval(f))
		if !ok {
			return false
		}
		pk = value.AppendKey(pk, v)
	}
	if indexesAtOnce(t.def, pk) {
		return false
	}
	for _, eval := range s.pieces {
		if text = append(text, eval(f).Str()...); len(text) > f.Limits.String {
			return false
		}
	}
	s.set.Add(writeset.Write{Table: t.def, User: s.x.Sources[t.Table.Number].Owner, Op: row.Append,
		PK: pk, Payload: text, Tail: s.Append.Tail, Entries: s.Append.Entries})
	s.res.Assumed, s.res.Affected = true, 1
	if len(text) == 0 {
		s.res.Counts.Unchanged = 1
	}
	f.Grow(len(text))
	return true
}

// blame records the column that an error is about.
func (s *statement) blame(column string, err error) error {
	if err != nil && s.culprit.Name == "" {
		s.culprit.Name = column
	}
	return err
}

// maxExcerpt is the most bytes of user input that a message quotes.
const maxExcerpt = 64
