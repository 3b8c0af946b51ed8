package engine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
	"github.com/kalamdb/kalamdb-go/internal/textcache"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// rowProgram evaluates expressions on single rows, outside of any statement: for
// CHECK constraints, flow conditions and live queries. It is safe for concurrent use.
type rowProgram struct {
	engine   *Engine
	first    int           // the register of a row's first value
	compiler expr.Compiler // not used after the first evaluation
	columns  []int         // positions of the columns that the expressions read
	args     []value.Value
	env      result.Env
	frames   sync.Pool
}

// newRowProgram returns a program for expressions that b has built, and for rows whose registers
// start at first. It keeps nothing of the environment but the user and the group.
func (x *execution) newRowProgram(b *expr.Builder, first int) *rowProgram {
	p := &rowProgram{engine: x.engine, first: first, args: slices.Clone(x.Args),
		env: result.Env{Caller: textcache.Copy(x.Env.Caller), User: textcache.Copy(x.Env.User),
			Group: textcache.Copy(x.Env.Group), Role: x.Env.Role, JSONParams: x.Env.JSONParams}}
	b.Track(&p.compiler)
	p.compiler.Layout.Regs = b.NumRegs()
	return p
}

func (p *rowProgram) read(exprs ...*expr.Expr) {
	for _, reg := range expr.FreeIn(exprs...) {
		if i := reg - p.first; !slices.Contains(p.columns, i) {
			p.columns = append(p.columns, i)
		}
	}
}

// rowTest and rowValues evaluate expressions for a row, in a scope that may be nil.
type (
	rowTest   func(s *rowScope, row []value.Value) (bool, error)
	rowValues func(s *rowScope, dst, row []value.Value) ([]value.Value, error)
)

// in returns t for one scope, or nil if t is nil.
func (t rowTest) in(s *rowScope) func(row []value.Value) (bool, error) {
	if t == nil {
		return nil
	}
	return func(row []value.Value) (bool, error) { return t(s, row) }
}

// in returns v for one scope, or nil if v is nil.
func (v rowValues) in(s *rowScope) func(dst, row []value.Value) ([]value.Value, error) {
	if v == nil {
		return nil
	}
	return func(dst, row []value.Value) ([]value.Value, error) { return v(s, dst, row) }
}

// condition compiles a conjunction.
func (p *rowProgram) condition(conditions []*expr.Expr) rowTest {
	p.read(conditions...)
	test, columns := p.compiler.Test(expr.And(conditions...)), slices.Clone(p.columns)
	return func(s *rowScope, row []value.Value) (holds bool, err error) {
		f := p.begin(s)
		defer p.end(s, f, &err)
		p.load(f, row, columns)
		return test(&f.Frame), nil
	}
}

// projection compiles a list of expressions.
func (p *rowProgram) projection(exprs []*expr.Expr) rowValues {
	if !slices.ContainsFunc(exprs, func(e *expr.Expr) bool { return e.Op != expr.OpColumn }) {
		positions := make([]int, len(exprs))
		for i, e := range exprs {
			positions[i] = e.Index - p.first
		}
		return func(_ *rowScope, dst, row []value.Value) ([]value.Value, error) {
			for _, i := range positions {
				if i >= len(row) {
					return nil, fault.New(fault.Internal, "a row has only %d values", len(row))
				}
				dst = append(dst, row[i])
			}
			return dst, nil
		}
	}
	p.read(exprs...)
	evals, columns := p.compiler.CompileAll(exprs), slices.Clone(p.columns)
	return func(s *rowScope, dst, row []value.Value) (_ []value.Value, err error) {
		f := p.begin(s)
		defer p.end(s, f, &err)
		p.load(f, row, columns)
		for _, eval := range evals {
			dst = append(dst, eval(&f.Frame))
		}
		return dst, nil
	}
}

// constant evaluates an expression that reads no columns. It reports false if that fails, or needs
// a string of more than maxBytes.
func (p *rowProgram) constant(
	ctx context.Context, e *expr.Expr, maxBytes int, warnings *sqlwarn.Set,
) (value.Value, bool) {
	switch e.Op {
	case expr.OpConst:
		return e.Value, true
	case expr.OpArg:
		return p.args[e.Index], true
	}
	c := expr.Compiler{}
	e.Walk(func(e *expr.Expr) bool {
		if e.Op == expr.OpLet {
			c.Layout.Regs = max(c.Layout.Regs, e.Index+1)
		}
		return true
	})
	eval := c.Compile(e)
	f := &expr.Frame{Args: p.args, Env: &p.env, Ctx: ctx,
		Limits: expr.Limits{Memory: 4 * int64(maxBytes), String: min(maxBytes, p.engine.limits.String)}}
	f.Allocate(c.Layout)
	v := eval(f)
	warnings.Add(f.Warnings...)
	return v, f.Err() == nil
}

// rowScope makes evaluations take turns and end with a context, and charges their memory. It is
// used by one goroutine. Without a scope, they are limited only by maxRowTime and the engine's
// limits for a statement, and their warnings are dropped.
//
// A scope that has only warnings is safe for concurrent use, and limits nothing.
type rowScope struct {
	ctx      context.Context
	memory   *memory.Account
	warnings *sqlwarn.Set
	frames   map[*rowProgram]*rowFrame
}

// release drops the frames, with the values in their registers. The account stays charged.
func (s *rowScope) release() { *s = rowScope{} }

// rowFrame is a frame that is its own context, with a time limit for each row.
type rowFrame struct {
	expr.Frame
	limit rowTimeLimit
	scope *rowScope // nil for a frame of the program's pool
}

func (p *rowProgram) begin(s *rowScope) (f *rowFrame) {
	if s == nil || s.ctx == nil {
		s = nil
		f, _ = p.frames.Get().(*rowFrame)
	} else {
		f = s.frames[p]
	}
	if f == nil {
		f = p.newFrame(s)
	}
	f.limit.began = time.Time{}
	return f
}

func (p *rowProgram) newFrame(s *rowScope) *rowFrame {
	f := &rowFrame{Frame: expr.Frame{Args: p.args, Env: &p.env, Limits: p.engine.limits}, scope: s}
	f.Ctx = &f.limit
	f.Allocate(p.compiler.Layout)
	if s != nil {
		f.Env = new(p.env)
		f.Env.Memory, f.limit.parent = s.memory, s.ctx
		if s.frames == nil {
			s.frames = make(map[*rowProgram]*rowFrame)
		}
		s.frames[p] = f
	}
	return f
}

func (p *rowProgram) load(f *rowFrame, row []value.Value, columns []int) {
	regs := f.Regs[p.first:]
	for _, i := range columns {
		regs[i] = row[i]
	}
}

// end must be deferred. It reports warnings, and an error or a panic. Without those two, it reuses
// the frame.
func (p *rowProgram) end(s *rowScope, f *rowFrame, err *error) {
	if warnings := f.TakeWarnings(); warnings != nil && s != nil {
		s.warnings.Add(warnings...)
	}
	switch cause := recover(); {
	case cause != nil:
		*err = p.engine.panicked(cause)
	case f.Err() != nil:
		*err = fault.From(f.Err())
	case f.scope != nil:
		return
	default:
		for _, i := range p.columns { // the pool must not keep the row in memory
			f.Regs[p.first+i] = value.NullValue
		}
		p.frames.Put(f)
		return
	}
	if f.scope != nil {
		f.Shrink(int(f.Used()))
		delete(f.scope.frames, p)
	}
}

// maxRowTime bounds the evaluation of one row, which has no statement timeout.
const maxRowTime = 2 * time.Second

// rowTimeLimit is a context whose clock starts when it is first checked, which most evaluations
// never do.
type rowTimeLimit struct {
	began time.Time
	// parent, if not nil, has the task that takes turns. Its waits don't count.
	parent context.Context
}

func (*rowTimeLimit) Deadline() (time.Time, bool) { return time.Time{}, false }
func (*rowTimeLimit) Done() <-chan struct{}       { return nil }
func (*rowTimeLimit) Value(any) any               { return nil }

func (l *rowTimeLimit) Err() error {
	now := time.Now()
	if l.began.IsZero() {
		l.began = now
	} else if now.Sub(l.began) > maxRowTime {
		return fault.New(fault.StatementTimeout,
			"evaluating an expression for one row took longer than %s; simplify it", maxRowTime)
	}
	if l.parent == nil {
		return nil
	}
	err := fair.Yield(l.parent)
	l.began = l.began.Add(time.Since(now))
	return err
}
