package flows

import (
	"cmp"
	"context"
	"errors"
	"io"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/flows/internal/httpcall"
	"github.com/kalamdb/kalamdb-go/flows/internal/literals"
	"github.com/kalamdb/kalamdb-go/flows/internal/textstream"
	"github.com/kalamdb/kalamdb-go/internal/identity/tokenclaim"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// steps does what is left of a run. It returns an errWait where that takes a while. A panic fails
// the run: it would otherwise end the server, and again when the run is resumed.
func (t *stream) steps(r *run) (err error) {
	defer func() {
		if p := recover(); p != nil {
			t.Logger.Error("a step panicked", "flow", r.Name, "run", r.ID, "panic", p,
				"stack", string(debug.Stack()))
			err = errStuck("internal error; see the server's log for details")
		}
	}()
	if err := t.checkErased(r); err != nil {
		return err
	}
	if err := t.checkNames(r); err != nil {
		return err
	}
	if r.isRound() {
		return t.advanceRound(r)
	}
	if err := t.awaitPrevious(r); err != nil {
		return err
	}
	for r.Step < len(r.of.Steps) {
		if err := r.ctx.Err(); err != nil {
			return err
		}
		if err := t.checkPaused(r); err != nil {
			return err
		}
		if err := t.checkUnlocked(r); err != nil {
			return err
		}
		if _, err := t.authorize(r); err != nil {
			return err
		}
		if err := t.loadPage(r); err != nil {
			return err
		}
		t.applyErasures(r)
		if t.passFinished(r) {
			continue
		}
		step := &r.of.Steps[r.Step]
		skipped, err := t.skip(r, step)
		if err == nil && !skipped {
			err = t.do(r, step)
		}
		if errors.Is(err, errSkipRound) {
			err = t.skipRound(r)
		}
		if err != nil {
			return err
		}
		t.mu.Lock()
		if (step.HTTP != nil || step.Generate != nil) && !skipped {
			t.countCall(r)
		}
		t.advance(r)
		t.mu.Unlock()
		// A statement is remembered by the shard of its effect. These are remembered by nothing else.
		if (callsService(step) || step.Until != "" || step.Run != nil) && !skipped &&
			r.Step < len(r.of.Steps) {
			if err := t.record(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// skip finishes a step without a result, unless its condition is true. The answer is a read like
// any other (see stream.do), and holds for all attempts of the step.
func (t *stream) skip(r *run, step *ast.FlowStep) (skipped bool, err error) {
	if step.When == "" || r.Passed {
		return false, nil
	}
	id, err := t.identity(r)
	if err == nil {
		err = t.pay(r)
	}
	if err != nil {
		return false, err
	}
	ctx, cancel := r.withTimeout(r.ctx)
	defer cancel()
	from := t.Now()
	out, err := t.sql(ctx, r, id, conditionQuery(step.When))
	if err != nil {
		return false, err
	}
	if len(out) == 0 {
		return true, t.done(r, step.Name, record{}, remark("skipped"), from)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r.Passed, r.unsavedRead, r.unchanged = true, true, false
	return false, nil
}

// conditionQuery returns a query that has a row if a condition is true.
func conditionQuery(condition string) string {
	return "SELECT 1 AS passed FROM DUAL WHERE (" + condition + ")"
}

// do executes one step, and adds its result to the run.
//
// After a crash, a run is repeated from its document, or from its change if it has none. Writes are
// safe to repeat, since their shard recognizes the request id. Reads are not: by then they would
// see the effects of later steps. So whatever was read, including that there was no row, is stored
// before the run's next effect, and before the owner's next run starts (see stream.attempt). A run
// that only writes is stored once, at its end.
func (t *stream) do(r *run, step *ast.FlowStep) error {
	if step.Program {
		return t.program(r)
	}
	if r.unsavedRead && hasEffect(step) {
		if err := t.record(r); err != nil {
			return err
		}
	}
	if step.Wait == 0 || r.Since.IsZero() { // the end of a wait is free
		if err := t.pay(r); err != nil {
			return err
		}
	}
	from := t.from(r)
	out, err := t.step(r, step)
	if err != nil {
		return err
	}
	return t.done(r, step.Name, out, t.input(r, step), from)
}

// hasEffect reports whether a step may change anything.
func hasEffect(s *ast.FlowStep) bool {
	return callsService(s) || s.Run != nil || s.SQL != "" && !literals.BeginsWith(s.SQL, "SELECT")
}

// callsService reports whether a step sends requests to another server.
func callsService(s *ast.FlowStep) bool {
	return s.HTTP != nil || s.Push != nil || s.Generate != nil
}

// textOf returns the statement that computes a step's values, without its condition. It is "" if
// the step has none.
func textOf(s *ast.FlowStep) string {
	list := s.UntilTime
	switch {
	case s.HTTP != nil:
		list = httpcall.AllValues(s.HTTP)
	case s.Push != nil:
		list = pushValues(s)
	case s.Run != nil:
		list = s.Run.Args
	case s.Loop != nil:
		return s.Loop.Query
	case s.Generate != nil:
		return s.Generate.Messages
	}
	if list != "" {
		return "SELECT " + list
	}
	return s.SQL + s.Until
}

// queriesOf returns the statements that a step runs: that of its condition first, and textOf last.
func queriesOf(s *ast.FlowStep) (queries []string) {
	if s.When != "" {
		queries = append(queries, conditionQuery(s.When))
	}
	if s.Generate != nil {
		queries = append(queries, textstream.TargetQuery(&s.Generate.Into))
		if parts := s.Generate.Into; s.Generate.Parts != "" {
			parts.Column = s.Generate.Parts
			queries = append(queries, textstream.TargetQuery(&parts))
		}
		if s.Generate.Label != "" {
			queries = append(queries, labelQuery(s.Generate.Label))
		}
	}
	if text := textOf(s); text != "" {
		queries = append(queries, text)
	}
	return queries
}

// from notes since when the next step is under way, and returns the time of this try.
func (t *stream) from(r *run) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.Now()
	if r.Since.IsZero() {
		r.Since, r.Restarted = now.UTC(), time.Time{}
	}
	return now
}

// done adds the result of a step to its run. out is nil for a step that never returns rows.
func (t *stream) done(r *run, name string, out record, input flowrun.StepInput, from time.Time,
) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if out == nil {
		out = record{}
	} else if err := t.grow(r, out.Size()); err != nil {
		return err
	} else {
		r.unsavedRead = true
	}
	if r.Outputs == nil {
		r.Outputs = make(map[string]record)
	}
	if earlier, repeated := r.Outputs[name]; repeated { // a loop keeps only its latest round
		t.resize(r, -earlier.Size())
		r.Steps = slices.DeleteFunc(r.Steps, func(d flowrun.FinishedStep) bool { return d.Name == name })
	}
	r.Outputs[name] = out
	if r.step().Generate != nil {
		t.dropOutput(r, flowrun.ConversationPrefix+r.stepKey())
		r.callPaid, r.Approval = false, nil
	}
	if input.Kinds == nil {
		input.Kinds = []flowrun.InputKind{}
	}
	now := t.Now()
	r.Steps = append(r.Steps, flowrun.FinishedStep{Name: name, StepInput: input, At: now.UTC(),
		Took: now.Sub(from).Milliseconds()})
	r.Attempts, r.refusals, r.Since, r.unchanged = 0, 0, time.Time{}, false
	r.Error, r.ErrorMarks = "", ""
	r.Passed, r.Until, r.Push, r.Child = false, time.Time{}, nil, ""
	r.Restarted = time.Time{}
	r.NotBefore = time.Time{} // a stopped step ends before it
	return nil
}

// step executes a step. The result is empty if it found no row, and nil if it never returns rows.
func (t *stream) step(r *run, step *ast.FlowStep) (record, error) {
	if step.Wait > 0 {
		if until := t.waitStart(r).Add(step.Wait); t.Now().Before(until) {
			return nil, errWait{until}
		}
		return nil, nil
	}
	ctx, cancel := r.limited(r.ctx)
	defer cancel()
	id, err := t.identity(r)
	if err != nil {
		return nil, err
	}
	switch {
	case step.Run != nil:
		return t.other(ctx, r, id, step.Run)
	case step.HTTP != nil:
		return t.call(ctx, r, id, step)
	case step.Push != nil:
		return t.push(ctx, r, id, step)
	case step.Generate != nil:
		out, err := t.generate(ctx, r, id, step.Generate)
		return out, t.cancelAbandonedTool(ctx, r, err)
	case step.Until != "":
		return t.waitForRow(ctx, r, id, step)
	case step.UntilTime != "":
		return t.waitForTime(ctx, r, id, step.UntilTime)
	case step.Loop != nil:
		return t.beginLoop(ctx, r, id, step.Loop.Query)
	case r.Restored != nil && r.lostInRestore(r.stepKey()):
		return lostResult(step.SQL), nil
	case r.atToolResult():
		return t.selectToolResult(ctx, r, id, step.SQL)
	case r.of.As == "" && altersGroup(step.SQL):
		id.As = "" // the row's owner may not be a member yet
	}
	if err := t.checkNamedUsers(r, step.SQL); err != nil {
		return nil, err
	}
	return t.sql(ctx, r, id, step.SQL)
}

// limited returns a context for one step.
func (r *run) limited(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.of.Timeout > 0 && !r.atCall() {
		return context.WithTimeout(ctx, r.of.Timeout)
	}
	return ctx, func() {}
}

// columnNames returns the names by which later steps read the columns of p's result.
func columnNames(res *exec.Result, p prepared) []string {
	labels := make([]string, len(res.Columns))
	for i := range res.Columns {
		labels[i] = res.Columns[i].Name
	}
	return p.ColumnNames(labels)
}

// firstOf returns the first row of p's result, or an empty record if there is none.
func firstOf(ctx context.Context, res *exec.Result, p prepared) (record, error) {
	first, names := make(record, len(res.Columns)), columnNames(res, p)
	for res.Rows != nil { // to the end, since a later row may fail the statement
		row, err := res.Rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		if len(first) == 0 {
			for i, name := range names {
				first[name] = flowrun.CellOf(res.Columns[i].AsParam(row[i]))
			}
		}
	}
	if len(first) == 0 && res.RowsDropped {
		for _, name := range names {
			first[name] = flowrun.DroppedCell(lostRowsReason)
		}
	}
	return first, nil
}

const lostRowsReason = "a write was repeated after a crash or an error, and its RETURNING rows " +
	"were over the 64 KiB that are saved with it; read large values with SELECT"

// sql runs a statement and returns its first row as firstOf does, or nil for a statement that never
// returns rows. The shard stores the request id with the effect, so a repeat gets the same answer.
func (t *stream) sql(ctx context.Context, r *run, id session.Identity, text string) (
	first record, err error,
) {
	p, params, err := t.bindStatement(r, text)
	if err != nil {
		return nil, err
	}
	err = t.execute(ctx, r, id, r.stepKey(), p.SQL, params, func(res *exec.Result) error {
		first, err = firstOf(ctx, res, p)
		return err
	})
	return first, err
}

// execute runs a statement of a step. sink gets a result that has rows, or that is a tool's.
func (t *stream) execute(ctx context.Context, r *run, id session.Identity, step, sql string,
	params []value.Value, sink exec.Sink,
) error {
	if res := r.restoredResult(step); res != nil {
		return sink(res)
	}
	req := exec.Request{SQL: sql, Params: params, Namespace: r.namespace(),
		RequestID: flowrun.RequestPrefix + r.ID + "/" + step, Depth: r.Event.Depth + 1, Label: r.label(),
		Dialect: r.of.Dialect}
	return t.Run(ctx, id, req, func(res *exec.Result) error {
		if t.unpaid.Add(res.Affected / rowsPerRequest); res.Rows == nil && !r.atToolResult() {
			return nil
		}
		return sink(res)
	})
}

func (r *run) namespace() ident.NamespaceID {
	ns, _, _ := strings.Cut(r.Name, ".")
	return ident.NamespaceID(ns)
}

// identity returns who runs the steps: whoever made the flow, with the rights that they have now,
// for the owner of the row or for AS USER. The steps of a group's row stay in that group.
func (s *Service) identity(r *run) (id session.Identity, err error) {
	if r.Tool != nil {
		id, refused, err := s.asker(r)
		return id, cmp.Or(err, refused)
	}
	by, err := s.authorize(r)
	if err != nil {
		return id, err
	}
	id = session.Identity{Caller: by.ID, Role: by.Role, Epoch: by.Epoch, ReadOnly: by.ReadOnly,
		ExemptFromRules: by.Role != ident.RoleUser}
	if !id.ExemptFromRules {
		id.Claims = string(tokenclaim.Deferred)
	}
	group, ofGroup := r.Event.Owner.Group()
	switch {
	case ofGroup:
		id.As, id.Group = r.of.As, group
	case r.of.As != "":
		id.As = r.of.As
	case r.Event.Owner != "" && r.Event.Owner != by.ID:
		id.As = r.Event.Owner
	}
	id.Payer, err = s.payer(r, by)
	return id, err
}

// altersGroup reports whether a statement is ALTER GROUP.
func altersGroup(sql string) bool {
	return literals.BeginsWith(sql, "ALTER") && plan.Summarize(sql).Is("ALTER", "GROUP")
}
