package engine

import (
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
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
// start at first. It keeps nothing of the environment but who the user is.
func (x *execution) newRowProgram(b *expr.Builder, first int) *rowProgram {
	p := &rowProgram{engine: x.engine, first: first, args: slices.Clone(x.Args),
		env: result.Env{Caller: textcache.Copy(x.Env.Caller), User: textcache.Copy(x.Env.User),
			Role: x.Env.Role, JSONParams: x.Env.JSONParams}}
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

// condition compiles a conjunction.
func (p *rowProgram) condition(conditions []*expr.Expr) func(row []value.Value) (bool, error) {
	p.read(conditions...)
	test, columns := p.compiler.Test(expr.And(conditions...)), slices.Clone(p.columns)
	return func(row []value.Value) (holds bool, err error) {
		f := p.begin()
		defer p.end(f, &err)
		p.load(f, row, columns)
		return test(&f.Frame), nil
	}
}

// projection compiles a list of expressions.
func (p *rowProgram) projection(
	exprs []*expr.Expr,
) func(dst, row []value.Value) ([]value.Value, error) {
	if !slices.ContainsFunc(exprs, func(e *expr.Expr) bool { return e.Op != expr.OpColumn }) {
		return func(dst, row []value.Value) ([]value.Value, error) {
			for _, e := range exprs {
				if e.Index-p.first >= len(row) {
					return nil, fault.New(fault.Internal, "a row has only %d values", len(row))
				}
				dst = append(dst, row[e.Index-p.first])
			}
			return dst, nil
		}
	}
	p.read(exprs...)
	evals, columns := p.compiler.CompileAll(exprs), slices.Clone(p.columns)
	return func(dst, row []value.Value) (_ []value.Value, err error) {
		f := p.begin()
		defer p.end(f, &err)
		p.load(f, row, columns)
		for _, eval := range evals {
			dst = append(dst, eval(&f.Frame))
		}
		return dst, nil
	}
}

// rowFrame is a frame that is its own context, with a time limit for each row.
type rowFrame struct {
	expr.Frame
	limit rowTimeLimit
}

func (p *rowProgram) begin() *rowFrame {
	f, ok := p.frames.Get().(*rowFrame)
	if !ok {
		f = &rowFrame{Frame: expr.Frame{Args: p.args, Env: &p.env, Limits: p.engine.limits}}
		f.Ctx = &f.limit
		f.Allocate(p.compiler.Layout)
	}
	f.limit.began = time.Time{}
	return f
}

func (p *rowProgram) load(f *rowFrame, row []value.Value, columns []int) {
	regs := f.Regs[p.first:]
	for _, i := range columns {
		regs[i] = row[i]
	}
}

// end must be deferred. It reports an error or a panic, and otherwise reuses the frame.
func (p *rowProgram) end(f *rowFrame, err *error) {
	switch cause := recover(); {
	case cause != nil:
		*err = p.engine.panicked(cause)
	case f.Err() != nil:
		*err = fault.From(f.Err())
	default:
		p.frames.Put(f)
	}
}

// maxRowTime bounds the evaluation of one row, which has no statement timeout.
const maxRowTime = 2 * time.Second

// rowTimeLimit is a context whose clock starts when it is first checked, which most evaluations
// never do.
type rowTimeLimit struct{ began time.Time }

func (*rowTimeLimit) Deadline() (time.Time, bool) { return time.Time{}, false }
func (*rowTimeLimit) Done() <-chan struct{}       { return nil }
func (*rowTimeLimit) Value(any) any               { return nil }

func (l *rowTimeLimit) Err() error {
	if l.began.IsZero() {
		l.began = time.Now()
	} else if time.Since(l.began) > maxRowTime {
		return fault.New(fault.StatementTimeout,
			"evaluating an expression for one row took longer than %s; simplify it", maxRowTime)
	}
	return nil
}
