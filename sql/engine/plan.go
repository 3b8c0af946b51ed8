package engine

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/bind"
	"github.com/kalamdb/kalamdb-go/sql/internal/dml"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/opt"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/run"
	"github.com/kalamdb/kalamdb-go/sql/internal/scan"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// plan is a compiled statement. It is immutable.
type plan struct {
	statement *rel.Statement
	guards    expr.Guards
	layout    expr.Layout
	indexes   []run.IndexUse
	bytes     int // see compiledBytes; 0 unless the plan is cached
	redacted  *run.RedactedPlan

	query   *run.Query
	outputs []expr.Eval
	write   *dml.Plan

	embedArgs  []expr.Eval // see rel.Statement.EmbedArgs
	embedTries []bool
	asOf       []expr.Eval // by the number of the table; nil for the present
}

// planKey identifies the statements that may share plans.
type planKey struct {
	shape      string
	namespace  ident.NamespaceID
	jsonParams bool
	idParams   string // see idParams
	part       partKind
	stored     bool   // a step of a procedure or flow
	dialect    int    // of such a step
	mysql      bool   // information_schema has other columns
	timeZone   string // of a MySQL session; "" for UTC
	collation  string // likewise; "" without mysql.exact
	ungrouped  bool   // sql_mode lacks ONLY_FULL_GROUP_BY
}

const (
	// maxVariants bounds the plans for one shape, which differ in their guards.
	maxVariants = 8
	// maxCachedPlan bounds the memory of a cached plan.
	maxCachedPlan = 512 << 10
	// maxCachedText bounds the length of a cached text.
	maxCachedText = 4 << 10
	// bytesPerToken estimates the memory for parsing.
	bytesPerToken = 200
)

// scan tokenizes the statement.
func (x *execution) scan(sql string) (err error) {
	var variables map[string]value.Value
	var collations map[string]string
	if x.Env.MySQL != nil {
		variables, collations = x.Env.MySQL.Variables, x.Env.MySQL.VariableCollations
	}
	if x.cachesText(sql) {
		x.text, err = x.engine.texts.Load(x.Env.Caller, sql, syntax.Scan)
	} else {
		x.text, err = syntax.ScanWithVariables(sql, variables, collations)
	}
	if err != nil {
		return err
	}
	x.Args, err = x.text.Args(asPlainText(x.Env.Params))
	return err
}

// cachesText reports whether scan uses the cache. Texts with parameters are sent again.
func (x *execution) cachesText(sql string) bool {
	return len(x.Env.Params) > 0 && len(sql) <= maxCachedText &&
		(x.Env.MySQL == nil || x.Env.MySQL.Variables == nil)
}

// asPlainText returns params with ids as ordinary text. The binder has put the difference into
// their types, and equal texts must be == at run time.
func asPlainText(params []value.Value) []value.Value {
	if !slices.ContainsFunc(params, value.Value.IsID) {
		return params
	}
	params = slices.Clone(params)
	for i, p := range params {
		if p.IsID() {
			params[i] = value.NewText(p.Str())
		}
	}
	return params
}

// idParams encodes which parameters are ids, for the keys of caches.
func idParams(params []value.Value) string {
	var indexes []byte
	for i, p := range params {
		if p.IsID() {
			indexes = binary.AppendUvarint(indexes, uint64(i))
		}
	}
	return string(indexes)
}

// prepare finds or makes the plan for a statement, and opens its tables.
func (x *execution) prepare(sql string) error {
	if err := x.scan(sql); err != nil {
		return err
	}
	e := x.engine
	key := planKey{x.text.Shape, x.Env.Namespace, x.Env.JSONParams, idParams(x.Env.Params),
		x.addPartArgs(), x.Env.InProcedure, x.Env.Dialect, x.Env.MySQL != nil, "", "", false}
	if x.Env.TemporaryRows != nil { // its names mean other tables than in other sessions
		e.misses.Add(1)
		_, err := x.compile(false)
		return err
	}
	if s := x.Env.MySQL; s != nil {
		key.timeZone, key.collation, key.ungrouped = s.TimeZone, s.Collation, s.AllowUngrouped
	}
	variants, _ := e.plans.Get(key)
	stale := func(p *plan) bool { return !isCurrent(p.statement, x.Env.Catalog) }
	for _, p := range variants {
		args, ok := withViewArgs(x.Args, p.statement)
		if e.opts.PlanAll || !ok || !p.guards.Hold(args) || stale(p) {
			continue
		}
		if err := x.openAll(p.statement); err != nil {
			return err
		}
		if x.hasIndexes(p.indexes) && !x.readsRemoteOwner() {
			x.plan, x.Args = p, args
			e.hits.Add(1)
			return nil
		}
	}
	e.misses.Add(1)
	if cacheable, err := x.compileForCache(sql); !cacheable {
		return err
	}
	variants = slices.DeleteFunc(slices.Clone(variants[:min(len(variants), maxVariants-1)]), stale)
	e.plans.Put(x.Env.Caller, key, slices.Insert(variants, 0, x.plan))
	return nil
}

// compileForCache makes a new plan that refers to nothing of the request, and reports whether it
// may be cached.
func (x *execution) compileForCache(sql string) (bool, error) {
	if len(sql) > maxCachedPlan {
		_, err := x.compile(false)
		return false, err
	}
	if !x.cachesText(sql) { // names in the plan point into the text
		if err := x.scan(strings.Clone(sql)); err != nil {
			return false, err
		}
		x.addPartArgs()
	}
	b, st, err := x.bind()
	if err != nil {
		return false, err
	}
	if x.compileBound(b, st, false); x.Err() != nil || x.LacksIndex || x.Used() > maxCachedPlan {
		return false, x.Err()
	}
	x.plan.bytes = x.compiledBytes(b, x.plan) + run.MaxRedactedPlan
	return x.plan.bytes <= maxCachedPlan, nil
}

func variantsBytes(variants []*plan) (bytes int) {
	for _, p := range variants {
		bytes += p.bytes
	}
	return bytes
}

// isCurrent reports whether the catalogue has the definitions that a statement was bound to.
func isCurrent(st *rel.Statement, snapshot *catalog.Snapshot) bool {
	for _, t := range st.Tables {
		def := t.Stored()
		if now, err := snapshot.Table(def.Namespace, string(def.Name)); err != nil || now != def {
			return false
		}
	}
	return !slices.ContainsFunc(st.Views, func(v *ddl.View) bool {
		return snapshot.View(v.Namespace, v.Name) != v
	})
}

// openAll checks the caller's rights to the tables of a statement that was bound earlier.
func (x *execution) openAll(st *rel.Statement) error {
	if err := x.checkLocking(st.Locks); err != nil {
		return err
	}
	for _, v := range st.Views {
		if err := x.Env.OpenView(v); err != nil {
			return err
		}
	}
	x.Sources = x.Sources[:0]
	for _, t := range st.Tables {
		if err := x.open(t); err != nil {
			return err
		}
	}
	return nil
}

var errNoTransaction = fault.New(fault.Unsupported,
	"SELECT ... FOR UPDATE requires a transaction; run BEGIN first")

var errReadOnlyLock = fault.New(fault.PermissionDenied,
	"SELECT ... FOR UPDATE is not allowed with read-only access; remove FOR UPDATE")

// checkLocking returns an error if the statement locks rows but may not.
func (x *execution) checkLocking(locks bool) error {
	switch {
	case locks && x.Env.ReadOnly:
		return errReadOnlyLock
	case locks && x.Env.Lock == nil:
		return errNoTransaction
	}
	return nil
}

func (x *execution) open(t *rel.Table) error {
	x.Sources = append(x.Sources, scan.Source{})
	source := &x.Sources[len(x.Sources)-1]
	if err := source.Open(x.Ctx, x.Env, t, x.Args); err != nil {
		return fault.From(err).At(0, x.text.Offset(t.Pos))
	}
	source.DeletedRuns = x.engine.deletedRuns
	return nil
}

// hasIndexes reports whether indexes are complete in the view, which may be older than the
// catalogue.
func (x *execution) hasIndexes(indexes []run.IndexUse) bool {
	for _, use := range indexes {
		complete, err := x.Sources[use.Table].IndexComplete(use.Index)
		if x.Fail(err); !complete {
			return false
		}
	}
	return true
}

// readsRemoteOwner reports whether a table's one owner is on another node. A cached plan may rely
// on an order that such rows don't have.
func (x *execution) readsRemoteOwner() bool {
	for i := range x.Sources {
		if x.Sources[i].Remote() {
			return true
		}
	}
	return false
}

// bind parses and binds the statement, and opens its tables.
func (x *execution) bind() (*expr.Builder, *rel.Statement, error) {
	if !x.Grow(bytesPerToken*x.text.NumTokens() + len(x.text.SQL)) {
		return nil, nil, x.Err()
	}
	tree, err := syntax.Parse(x.text)
	if err != nil {
		return nil, nil, err
	}
	x.Sources = x.Sources[:0]
	b := &expr.Builder{Frame: &x.Frame, Without: x.engine.without}
	st := bind.Statement(b, x.text, tree, x.open)
	x.blame().Name = st.Culprit
	if err := x.checkLocking(st.Locks); err != nil {
		return nil, nil, err
	}
	return b, st, x.Err()
}

// compile makes a new plan.
func (x *execution) compile(analyze bool) (*run.Compiler, error) {
	b, st, err := x.bind()
	if err != nil {
		return nil, err
	}
	c := x.compileBound(b, st, analyze)
	return c, x.Err()
}

// compileBound makes a new plan for a statement that b has bound, and reports errors to x.
func (x *execution) compileBound(b *expr.Builder, st *rel.Statement, analyze bool) *run.Compiler {
	for i := range x.Sources {
		if s := &x.Sources[i]; s.Remote() {
			s.Table.Remote, x.LacksIndex = true, true
		}
	}
	if x.Env.Part != nil {
		x.restrictToPart(b, st)
	}
	complete := make(map[run.IndexUse]bool)
	usable := func(t *rel.Table, index *ddl.Index) bool {
		use := run.IndexUse{Table: t.Number, Index: index}
		if _, known := complete[use]; !known {
			complete[use] = x.hasIndexes([]run.IndexUse{use})
			x.LacksIndex = x.LacksIndex || !complete[use]
		}
		return complete[use]
	}
	c := run.NewCompiler(b, run.Options{Analyze: analyze,
		Options: opt.Options{Usable: usable, Locks: st.Locks}})
	p := &plan{statement: st}
	if st.Write != nil {
		p.write = dml.Compile(c, st, x.engine.Violates, x.engine.openPolicy)
		p.write.Formulas = x.engine
		p.redacted = c.RedactedPlan(st, p.write.Query())
	} else {
		p.query, p.outputs = c.Query(st.Root, expr.FreeIn(st.Exprs()...)), c.CompileAll(st.Exprs())
		p.redacted = c.RedactedPlan(st, p.query)
	}
	p.embedArgs, p.embedTries = c.CompileAll(st.EmbedArgs), st.EmbedTries
	for _, t := range st.Tables {
		if t.AsOf != nil {
			p.asOf = append(append(p.asOf, make([]expr.Eval, t.Number-len(p.asOf))...), c.Compile(t.AsOf))
		}
	}
	st.HintWarnings = append(st.HintWarnings, c.Warnings()...)
	p.guards, p.layout, p.indexes = b.Guards, c.Layout, c.Indexes
	x.plan = p
	return c
}
