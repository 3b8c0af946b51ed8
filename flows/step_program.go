package flows

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/flows/internal/httpcall"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// Definition describes a flow whose steps are written in Go; see [Register]. On, When
// and With hold the clauses of CREATE FLOW, without their keywords. When and With are
// optional.
//
//	flows.Definition{
//		Name: "shop.bill",
//		On:   "INSERT OF shop.orders",
//		When: "NEW.total > 100",
//		With: "retries = 3",
//	}
type Definition struct {
	Name string // "namespace.name"
	On   string
	When string
	With string
}

// Event is the change, scheduled time or action that triggered a run. New and Old hold
// the row after and before a change, and are nil if there is no such row. Columns are
// matched to the fields of Row by the rules of encoding/json.
type Event[Row any] struct {
	Action   string // INSERT, UPDATE, DELETE, SCHEDULE, RUN, or the name of a server action
	Owner    ident.UserID
	Time     time.Time
	New, Old *Row
	Undo     bool // the change was made by UNDO CHANGES
}

// Run is one run of a flow whose steps are written in Go.
//
// The flow's function is called again from the start after an error, a wait or a
// restart. [Step], [Query], [Run.SQL] and [Run.Wait] record their results by step name,
// and return the recorded result on later calls instead of repeating the work.
// Therefore:
//
//   - each step needs a name that is unique within the run;
//   - steps must not be nested or run concurrently;
//   - all other code in the function must be deterministic.
type Run struct {
	stream *stream
	run    *run
	busy   atomic.Bool // a step is at work
}

// ID returns the id of the run, which is the same in every attempt.
func (r *Run) ID() string { return r.run.originalID() }

// program is a flow's steps.
type program func(context.Context, *Run) error

// Register creates or replaces a flow whose steps are the function do. The flow is
// created by id, and its steps run with that user's rights. db must have been opened
// with [Open] as its Flows option.
//
// Call Register each time the program starts: unfinished runs wait until their flow is
// registered again. If do returns an error, it is retried according to the flow's
// options. If it panics, the run fails. See [Run] for the rules that do must follow.
func Register[Row any](ctx context.Context, db *engine.Engine, id engine.Identity, d Definition,
	do func(context.Context, *Run, Event[Row]) error,
) error {
	s, ok := db.Flows().(*Service)
	if !ok {
		return fault.New(fault.Unsupported,
			"flows are not enabled; open the database with engine.Options{Flows: flows.Open(...)}")
	}
	s.have(strings.ToLower(d.Name), func(ctx context.Context, r *Run) error {
		at := &r.run.Event
		e := Event[Row]{Action: at.Action, Owner: at.Owner, Time: at.Time, Undo: at.Undo}
		for _, row := range []struct {
			of record
			to **Row
		}{{at.New, &e.New}, {at.Old, &e.Old}} {
			if row.of == nil {
				continue
			}
			text, err := jsonObject(row.of)
			if err == nil {
				*row.to = new(Row)
				err = json.Unmarshal(text, *row.to)
			}
			if err != nil {
				return errStuck(fmt.Sprintf("can't decode the row into %T: %v", e.New, err))
			}
		}
		return do(ctx, r, e)
	})
	text := "CREATE OR REPLACE FLOW " + d.Name + " ON " + d.On
	if d.When != "" {
		text += " WHEN " + d.When
	}
	text += " DO (PROGRAM)"
	if d.With != "" {
		text += " WITH (" + d.With + ")"
	}
	_, err := db.Query(ctx, id, text)
	return err
}

// Step calls do, records its result under name and returns it. Use it for work outside
// the database, such as calling a service. T must survive a round trip through
// encoding/json, and its encoding is limited to 1 MiB.
//
// do runs at least once: it is called again if it fails, or if the process crashes
// before the result is recorded.
func Step[T any](ctx context.Context, r *Run, name string, do func(context.Context) (T, error)) (
	out T, err error,
) {
	err = r.step(ctx, name, nil, &out, func(ctx context.Context) (any, error) { return do(ctx) })
	return out, err
}

// Query runs a query as a step and records its rows under name, so every attempt of the
// run gets the same rows. Columns are matched to the fields of Row by the rules of
// encoding/json. The encoded rows are limited to 1 MiB.
func Query[Row any](ctx context.Context, r *Run, name, sql string, params ...any) (
	rows []Row, err error,
) {
	err = r.step(ctx, name, params, &rows, func(ctx context.Context) (any, error) {
		if r.run.lostInRestore(name) {
			return nil, errResultLost
		}
		all := []json.RawMessage{}
		err := r.execute(ctx, name, sql, params, func(res *exec.Result) error {
			if res.RowsDropped {
				return errStuck(lostRowsReason)
			}
			whole, err := res.Whole(ctx)
			if err != nil {
				return err
			}
			for _, vals := range whole.Rows {
				one := make(record, len(vals))
				for i := range vals {
					one[whole.Columns[i].Name] = flowrun.CellOf(vals[i])
				}
				text, err := jsonObject(one)
				if err != nil {
					return err
				}
				all = append(all, text)
			}
			return nil
		})
		return all, err
	})
	return rows, err
}

// SQL runs a statement as a step. It takes effect exactly once, even if the run is
// retried.
func (r *Run) SQL(ctx context.Context, name, sql string, params ...any) error {
	var none struct{}
	return r.step(ctx, name, params, &none, func(ctx context.Context) (any, error) {
		if r.run.wroteBeforeRestore(name) {
			return none, nil
		}
		return none, r.execute(ctx, name, sql, params, func(*exec.Result) error { return nil })
	})
}

// Wait pauses the run for d, across restarts if necessary. It does not block: until d
// has passed it returns an error, which the flow's function must return. The function
// is called again when the time is up.
func (r *Run) Wait(ctx context.Context, name string, d time.Duration) error {
	var none struct{}
	return r.step(ctx, name, []any{d.String()}, &none, func(context.Context) (any, error) {
		until := r.stream.waitStart(r.run).Add(d)
		if r.stream.Now().Before(until) {
			return nil, errWait{until}
		}
		return none, nil
	})
}

// valueColumn is the column of what a step of a program came to.
const valueColumn = "value"

// step does a step unless it was done, and has out be what it came to.
func (r *Run) step(ctx context.Context, name string, params []any, out any,
	do func(context.Context) (any, error),
) error {
	t, run := r.stream, r.run
	if !r.busy.CompareAndSwap(false, true) {
		return errStuck("step " + name +
			" started while another step was running; run steps one at a time")
	}
	defer r.busy.Store(false)
	t.mu.Lock()
	was, ok := run.Outputs[name]
	t.mu.Unlock()
	if ok {
		_, text, err := was[valueColumn].Decoded()
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(text), out)
	}
	if run.unsavedRead { // the program has ignored the error of an earlier step
		if err := t.record(run); err != nil {
			return err
		}
	}
	if err := t.pay(run); err != nil {
		return err
	}
	from := t.from(run)
	limited, cancel := run.limited(ctx)
	defer cancel()
	got, err := do(limited)
	if err != nil {
		return err
	}
	text, err := json.Marshal(got)
	if err != nil {
		return errStuck(fmt.Sprintf("encode result of step %s: %v", name, err))
	}
	if len(text) > httpcall.MaxResponseBytes {
		return errStuck(fmt.Sprintf("the result of step %s is %d bytes, over the limit of %d; "+
			"store it in a table and return its key", name, len(text), httpcall.MaxResponseBytes))
	}
	var input flowrun.StepInput
	for _, p := range params {
		kind := flowrun.TextInput
		if v, err := value.Infer(p); err == nil {
			kind = kindOfInput(v)
		}
		input.Add(fmt.Sprint(p), kind)
	}
	result := record{valueColumn: flowrun.TextCell(value.JSON, string(text))}
	if err := t.done(run, name, result, input, from); err != nil {
		return err
	}
	if err := t.record(run); err != nil {
		return err
	}
	return json.Unmarshal(text, out)
}

func (r *Run) execute(ctx context.Context, name, sql string, params []any, sink exec.Sink) error {
	values, err := value.InferAll(params)
	if err != nil {
		return err
	}
	id, err := r.stream.identity(r.run)
	if err != nil {
		return err
	}
	return r.stream.execute(ctx, r.run, id, name, sql, values, sink)
}

// have notes the steps of a flow, and lets runs go on that wait for them.
func (s *Service) have(name string, p program) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.programs[name] = p
	close(s.registered)
	s.registered = make(chan struct{})
}

// programOf returns the steps of a flow that this program has registered, or nil, and what is
// closed when that may have changed.
func (s *Service) programOf(name string) (program, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.programs[name], s.registered
}

// program does the steps of a flow that stand in this program, once it has registered them.
// A panic there fails the run.
func (t *stream) program(r *run) (err error) {
	defer func() {
		if p := recover(); p != nil {
			t.Logger.Error("a flow panicked", "flow", r.Name, "run", r.ID, "stack", string(debug.Stack()))
			err = errStuck(fmt.Sprint("the program panicked: ", p))
		}
	}()
	ctx := r.ctx
	for {
		do, changed := t.programOf(r.Name)
		if do != nil {
			return do(ctx, &Run{stream: t, run: r})
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// jsonObject returns a record as encoding/json reads it: numbers are numbers.
func jsonObject(r record) (json.RawMessage, error) {
	all := make(map[string]json.RawMessage, len(r))
	for name, c := range r {
		v, err := c.Value()
		if err != nil {
			return nil, err
		}
		switch v.Kind() {
		case value.Int64, value.Uint64, value.Decimal:
			all[name] = json.RawMessage(v.Text())
		default:
			if all[name], err = value.AppendJSON(nil, v); err != nil {
				return nil, err
			}
		}
	}
	return json.Marshal(all)
}
