package expr

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Limits bounds one execution.
type Limits struct {
	Memory int64 // bytes that the statement may hold at a time
	String int   // bytes that one function call may return
}

// Frame is the state of one execution: registers, arguments, the first error, and the
// accounts of time and memory. It is used by one goroutine.
type Frame struct {
	// Regs holds the current value of every column and intermediate result.
	Regs []value.Value
	// Args holds the statement's parameters and literals. It must not be modified.
	Args []value.Value
	// State holds what closures and operators cache during the execution.
	State  []any
	Env    *result.Env
	Ctx    context.Context
	Limits Limits
	// IsMember tests the members of Env.Group. It is nil without a group, and in a forked frame.
	IsMember func(ident.UserID) (bool, error)
	// Execution is the *run.Execution that the frame belongs to, through which subqueries run.
	Execution any
	RowsRead  int64 // stored rows read so far
	// KeysRead counts the keys that were read without their rows, to choose a plan or to merge.
	KeysRead int64
	// Steps counts other work that takes about as long as reading a row, such as a seek.
	Steps int64
	// MaxRowsRead is the max_join_size of a MySQL session's query, or 0 for no limit.
	MaxRowsRead int64
	// ColdFetches counts the lookups by primary key that had to read a cold file.
	ColdFetches int
	// Warnings describes a query's first failed conversions, or what a write has rounded, each once.
	Warnings []string

	// Paused is set while operators return from a call of Next that has used up its work.
	Paused bool
	// LacksIndex is set if the plan had to do without an index, so that it is not worth caching.
	LacksIndex bool

	forked            bool
	failedConversions uint8
	fuel              int32 // ticks until the context is checked again
	err               error
	used              int64 // bytes held
	charged           int64 // bytes charged to Env.Memory; at least used
}

// Layout is the size of the frames that compiled code needs.
type Layout struct{ Regs, States int }

// Allocate gives f empty registers and state.
func (f *Frame) Allocate(l Layout) {
	f.Regs = make([]value.Value, l.Regs)
	if l.States > 0 {
		f.State = make([]any, l.States)
	}
}

// Fork returns a new frame for another goroutine of the same execution. It can evaluate
// expressions that read no columns other than those that the caller sets.
func (f *Frame) Fork() *Frame {
	fork := &Frame{Args: f.Args, Env: f.Env, Ctx: f.Ctx, Limits: f.Limits, forked: true}
	fork.Allocate(Layout{Regs: len(f.Regs), States: len(f.State)})
	return fork
}

// Fail records err, unless it is nil or an error is already recorded. It returns NULL.
func (f *Frame) Fail(err error) value.Value {
	if f.err == nil && err != nil {
		f.err, f.fuel = err, 0
	}
	return value.NullValue
}

// Failf is Fail with a new fault.Error.
func (f *Frame) Failf(code fault.Code, format string, args ...any) value.Value {
	if f.err != nil {
		return value.NullValue
	}
	return f.Fail(fault.New(code, format, args...))
}

// Check returns v if err is nil, and otherwise fails.
func (f *Frame) Check(v value.Value, err error) value.Value {
	if err != nil {
		return f.Fail(err)
	}
	return v
}

// Attempt calls work, which the execution can do without, and reports whether it succeeded.
// If it fails, the error is dropped. A cancellation is noticed again by the next Tick.
func (f *Frame) Attempt(work func()) bool {
	if f.err != nil {
		return false
	}
	work()
	succeeded := f.err == nil
	f.err = nil
	return succeeded
}

// Work returns the work so far, in rows read. It is the same in every run on the same data.
func (f *Frame) Work() int64 {
	const keysPerRow = 4
	return f.RowsRead + f.Steps + f.KeysRead/keysPerRow
}

// Used returns the bytes that the statement holds.
func (f *Frame) Used() int64 { return f.used }

// Err returns the first error of the execution.
func (f *Frame) Err() error { return f.err }

// ticksPerCheck is the number of ticks between two checks of the context.
const ticksPerCheck = 128

// Tick accounts for a small piece of work, such as one row, and reports whether the
// execution may continue. Every loop whose length depends on user input must call it.
func (f *Frame) Tick() bool {
	f.fuel--
	return f.fuel > 0 || f.Poll()
}

// bytesPerTick is how many bytes of a string count as one piece of work.
const bytesPerTick = 256

// TickBytes is Tick for work in proportion to n bytes.
func (f *Frame) TickBytes(n int) bool {
	f.fuel -= int32(min(n/bytesPerTick, ticksPerCheck))
	return f.fuel > 0 || f.Poll()
}

// Poll is like Tick, but checks the context at once and lets other users' statements run.
// It is for loops whose steps take microseconds or more.
func (f *Frame) Poll() bool {
	switch {
	case f.err != nil || f.Ctx == nil:
	case f.forked:
		f.Fail(f.Ctx.Err())
	default:
		f.CheckRowsRead()
		f.Fail(fair.Yield(f.Ctx))
	}
	if f.fuel = 0; f.err == nil {
		f.fuel = ticksPerCheck
	}
	return f.err == nil
}

// CheckRowsRead fails the execution if it has read more than MaxRowsRead rows. MySQL refuses such a
// query by an estimate, but there are no statistics here.
func (f *Frame) CheckRowsRead() {
	if f.MaxRowsRead > 0 && f.RowsRead > f.MaxRowsRead {
		f.Fail(fault.New(fault.ResultTooLarge, "the query reads more than %d rows (max_join_size); "+
			"narrow its WHERE clause, or run SET sql_big_selects = 1", f.MaxRowsRead))
	}
}

// chargeUnit is the granularity of charges to the server's memory budget.
const chargeUnit = 4 << 10

// Grow charges n bytes that the statement is about to hold, and reports whether it may.
// If not, the execution fails.
func (f *Frame) Grow(n int) bool {
	err := f.grow(int64(n))
	f.Fail(err)
	return err == nil
}

// TryGrow is Grow for memory that the statement can do without. It refuses earlier, and a
// refusal is not an error.
func (f *Frame) TryGrow(n int) bool {
	return f.used+int64(n) <= f.Limits.Memory/4 && f.grow(int64(n)) == nil
}

func (f *Frame) grow(n int64) error {
	used := f.used + n
	if used > f.Limits.Memory {
		return fault.New(fault.ResultTooLarge, "the statement needs more than %d bytes of memory "+
			"(limits.statement_memory); add a LIMIT or narrow the WHERE clause", f.Limits.Memory)
	}
	if used > f.charged {
		more := max(used-f.charged, min(f.charged/8, chargeUnit))
		if err := f.Env.Memory.Grow(more); err != nil {
			return err
		}
		f.charged += more
	}
	f.used = used
	return nil
}

// Shrink releases n bytes that Grow charged.
func (f *Frame) Shrink(n int) {
	f.used -= int64(n)
	if spare := f.charged - f.used; spare > 4*chargeUnit {
		f.Env.Memory.Shrink(spare)
		f.charged = f.used
	}
}

// Reserve charges for a buffer that is reused: if n is more than *peak, it charges the
// difference and sets *peak to n. It reports whether the execution may continue.
func (f *Frame) Reserve(peak *int, n int) bool {
	if n > *peak && f.Grow(n-*peak) {
		*peak = n
	}
	return f.err == nil
}

// Fits reports whether the named function may allocate a result of n bytes. If not, the
// execution fails.
func (f *Frame) Fits(name string, n int64) bool {
	if n > int64(f.Limits.String) {
		f.Failf(fault.ResultTooLarge, "%s would return more than %d bytes",
			strings.ToUpper(name), f.Limits.String)
	} else if n > chargeUnit && f.Grow(int(n)) {
		f.used -= n // the call's result is charged when it returns
	}
	return f.err == nil
}

// valueBytes is the size of a value.Value without its string.
const valueBytes = 32

// SizeOf returns the memory that a row of values takes.
func SizeOf(vals []value.Value) int {
	n := valueBytes * len(vals)
	for i := range vals {
		n += len(vals[i].Str())
	}
	return n
}
