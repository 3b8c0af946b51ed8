package exec

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/request/dispatch"
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// This file opens a live call: a subscription whose SQL is a CALL. The arguments and all steps but
// the last run once, as in a plain CALL. The last step is compiled as a live query with the
// definer's rights, and with their values as its parameters. See ADR 0142.

// callIn returns the CALL that a statement subscribes to, or nil if query is not one. query is the
// statement's own text, or that after SUBSCRIBE TO or EXPLAIN LIVE.
func callIn(st *dialect.Statement, query string) (*dialect.Statement, error) {
	if st.Kind == dialect.Call {
		return st, nil
	}
	if word := dialect.Call.String(); !strings.EqualFold(query[:min(len(query), len(word))], word) {
		return nil, nil
	}
	parsed, err := dialect.Parse(query, dialect.Limits{})
	if err != nil {
		return nil, err
	}
	return &parsed[0], nil
}

// compileLiveCall is compileLive for a CALL.
func (r *run) compileLiveCall(ctx context.Context, st *dialect.Statement) (live.Spec, error) {
	n, ok := st.Node.(*ast.Call)
	switch {
	case !ok:
		return live.Spec{}, cannotLiveCall("can't subscribe to %s; use a SELECT or a CALL", st.Kind)
	case r.id.Caller == principal.Visitor:
		return live.Spec{}, fault.New(fault.PermissionDenied,
			"a visitor may not subscribe to a call; log in, for example as a guest")
	case r.id.Role == ident.RoleMonitor:
		return live.Spec{}, fault.New(fault.PermissionDenied, "role %s may not run CALL", r.id.Role)
	}
	if err := r.x.Deny.Check(r.id.Role, st.Kind, n); err != nil {
		return live.Spec{}, err
	}
	if r.id.ReadOnly {
		call := dispatch.Statement{ID: r.id, Request: r.req, Parsed: st, State: r.session}
		if err := call.CheckReadOnly(); err != nil {
			return live.Spec{}, err
		}
	}
	spec, err := r.openCall(ctx, n)
	if err == nil || replica.IsElsewhere(err) || fault.Is(err, fault.Raised) {
		return spec, err
	}
	// A running migration may be about to restore the procedure, so return its lock's error.
	if !r.x.Reader.Alone() && r.x.Reader.Follow() != nil {
		return spec, err
	}
	for _, tables := range []*catalog.Snapshot{r.plannedOn, r.x.Reader.Catalog.Snapshot()} {
		if tables == nil {
			continue
		}
		if lock := r.lockOn(tables, st, true); lock != nil {
			return spec, lock.Err()
		}
	}
	return spec, err
}

func cannotLiveCall(format string, args ...any) error {
	return fault.New(fault.LiveUnsupportedQuery, format, args...)
}

func (r *run) openCall(ctx context.Context, n *ast.Call) (live.Spec, error) {
	ns, err := r.call().In(n.Namespace)
	if err != nil {
		return live.Spec{}, err
	}
	arguments := r.nested()
	defer arguments.memory.Close()
	arguments.inLiveCall = true
	args, err := r.evaluateArgs(ctx, arguments, n)
	if err != nil {
		return live.Spec{}, err
	}
	key := procedure.Key(ns, n.Name)
	spec, err := r.planLiveCall(ctx, key, args, false)
	if replica.IsElsewhere(err) { // as in checkLiveAnywhere
		if _, err := r.planLiveCall(ctx, key, args, true); fault.Is(err, fault.LiveUnsupportedQuery) {
			return live.Spec{}, err
		}
	}
	return spec, err
}

// planLiveCall makes all checks of a CALL on a current snapshot, and compiles the last step. Unlike
// a CALL, it needs only the shard of the rows, and not the caller's.
func (r *run) planLiveCall(ctx context.Context, key string, args []argument, allowRemote bool) (
	spec live.Spec, _ error,
) {
	st := reading.Statement{Owner: r.id.Owner(), AllowRemote: allowRemote, Forwardable: true}
	audited := len(r.auditedUses)
	s, err := r.x.Reader.Read(ctx, &st, func(s *reading.State) error {
		r.auditedUses, r.plannedOn = r.auditedUses[:audited], s.Catalog
		shards := []ident.ShardID{ident.SystemShard}
		if r.id.Group != "" {
			shards = append(shards, s.View.Layout().Of(st.Owner))
		}
		if err := s.RequireOwner(st.Owner, shards...); err != nil {
			return err
		}
		c, err := r.authorizeCall(s.View, s.View, key)
		if err == nil {
			err = c.checkLiveShape(ctx)
		}
		if err != nil {
			return err
		}
		c.tx, c.live = commit.Begin(r.x.transactions.Limits.Size), new(liveCall)
		c.readsHidden = r.id.Acting() != "" || !access.Manages(r.id.Role)
		steps := c.procedure.Steps
		if _, err := c.runSteps(ctx, s, args, steps[:len(steps)-1]); err != nil {
			return err
		}
		last := &steps[len(steps)-1]
		if spec, err = c.compileLastStep(ctx, s, last); err != nil {
			return c.stepError(last, err)
		}
		return nil
	})
	if err != nil {
		return live.Spec{}, err
	}
	s.Release()
	r.warnings = nil // the query has them
	return spec, nil
}

// checkLiveShape refuses the procedures that can't be live, as far as their text shows it.
func (c *invocation) checkLiveShape(ctx context.Context) error {
	p := c.procedure
	switch {
	case p.Invoker:
		return cannotLiveCall("procedure %s can't be live, because it has SQL SECURITY INVOKER; "+
			"subscribe to its SELECT instead", p.FullName())
	case p.Writes:
		return cannotLiveCall("procedure %s can't be live, because it writes; move its SELECT "+
			"into a procedure of its own", p.FullName())
	case len(p.Steps) == 0 || p.Steps[len(p.Steps)-1].Raises:
		return cannotLiveCall("procedure %s can't be live, because its last step is not a SELECT; "+
			"put RAISE before the SELECT", p.FullName())
	case c.caller.x.Reader.Alone():
		return nil
	}
	return upgrade.Release06.Require(ctx, c.caller.x.Reader.Tables, "live calls")
}

func (c *invocation) compileLastStep(ctx context.Context, s *reading.State, step *procedure.Step) (
	live.Spec, error,
) {
	r := c.caller
	n, err := c.newStepRun(step)
	if err != nil {
		return live.Spec{}, err
	}
	defer n.memory.Close()
	q, owner, err := r.x.SQL.CompileLive(ctx, step.Statement.Text, n.liveEnv(s))
	c.noteTableUses(n.auditedUses)
	if err != nil {
		return live.Spec{}, err
	}
	// A live query follows one shard, so it would miss the end of a membership on another.
	if r.id.Group != "" && owner != r.id.Group.Owner() {
		return live.Spec{}, cannotLiveCall("a live call in group %s must read that group's rows; "+
			"subscribe without a group", r.id.Group)
	}
	c.describeResult(q, step, owner)
	call := c.newLiveCall(q, owner)
	rerun := &rerunner{x: r.x, id: c.id, st: step.Statement, stepOf: call.invocation,
		req: dispatch.Request{Namespace: n.req.Namespace, Params: cloneValues(n.req.Params)}}
	q.Rerun.Run, q.Rerun.Incremental.Run = rerun.runWhole, rerun.runPart
	return live.Spec{Owner: r.id.Caller, User: owner, Member: r.id.Acting(), Query: q,
		Call: call, May: call.checkRights, RunOwnQuery: true}, nil
}

// describeResult gives q the column names and the warnings of a plain CALL. It also adds to q.Text
// whatever else the rows depend on, since subscriptions with equal texts share their result.
func (c *invocation) describeResult(q *predicate.Query, step *procedure.Step, owner ident.UserID) {
	q.Columns, q.Key = slices.Clone(q.Columns), slices.Clone(q.Key)
	for i, name := range step.ColumnNames(columnLabels(q.Columns)) {
		if label := q.Columns[i].Name; strings.HasPrefix(label, "$") {
			if q.Columns[i].Name = name; slices.Contains(q.Key, label) {
				q.Key[slices.Index(q.Key, label)] = name
			}
		}
	}
	if c.readsHidden {
		q.Warnings = sqlwarn.Summaries(q.Warnings)
	}
	q.Warnings = slices.Concat(c.warnings, q.Warnings)

	caller := c.caller.id
	q.Text += fmt.Sprintf(" /* call %q of %d as %s; %t %t %t", c.procedure.FullName(),
		c.procedure.Defined, c.id.Role, access.BoundByRules(caller, ""), owner == caller.Caller,
		owner == caller.Acting())
	for _, o := range c.owners {
		q.Text += fmt.Sprintf(" %q", o.given)
	}
	q.Text += " */"
}

// cloneValues returns a copy of values that does not keep a request in memory.
func cloneValues(values []value.Value) []value.Value {
	values = slices.Clone(values)
	for i, v := range values {
		switch {
		case v.IsID():
			values[i] = value.NewID(strings.Clone(v.Str()))
		case v.Kind().Form() == value.FormString:
			values[i] = value.NewString(v.Kind(), strings.Clone(v.Str()))
		}
	}
	return values
}
