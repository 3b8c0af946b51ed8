package engine

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/internal/bind"
	"github.com/kalamdb/kalamdb-go/sql/internal/dml"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/opt"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
	"github.com/kalamdb/kalamdb-go/sql/internal/run"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A policy is compiled by itself, not into the plans of the statements that it checks. Plans are
// shared by all callers, while the policies that apply depend on the caller's role; and a policy
// reads tables with rights that the statement must not get.

// policyPlan is a compiled policy. It is immutable.
type policyPlan struct {
	*bind.Policy
	text    *syntax.Text
	args    []value.Value
	test    expr.Test
	layout  expr.Layout
	indexes []run.IndexUse
	bytes   int
}

// policyExecution evaluates one policy for the rows of one statement.
type policyExecution struct {
	execution
	env      result.Env
	table    *ddl.Table
	policy   *ddl.Policy
	compiled *policyPlan
}

// unrestricted lets a policy read tables that its caller may not. CompilePolicy has checked the
// rights of its creator.
type unrestricted struct{}

func (unrestricted) CheckTable(*ddl.Table, ident.UserID, bool) error { return nil }

// openPolicy implements dml.OpenPolicy.
func (e *Engine) openPolicy(
	f *expr.Frame, t *ddl.Table, policy *ddl.Policy, owner ident.UserID, grantee ddl.Grantee,
) (dml.Policy, error) {
	x := &policyExecution{env: *f.Env, table: t, policy: policy}
	x.env.Rights, x.env.Namespace = unrestricted{}, t.Namespace
	x.env.Params, x.env.JSONParams = nil, false
	x.env.Group, x.env.GroupRole, x.env.Lock = "", "", nil
	x.env.AwaitKey, x.env.ValidatesReads = nil, x.env.Validated != nil
	x.env.MySQL, x.env.LockRow, x.env.NamedLocks = nil, nil, nil // a session must not affect a policy
	x.env.TemporaryRows = nil
	if group, ok := owner.Group(); ok {
		x.env.Group, x.env.GroupRole = group, ident.MemberRole(grantee)
	}
	x.engine, x.Ctx, x.Env, x.Limits, x.Sources = e, f.Ctx, &x.env, e.limits, x.firstSource[:0]
	if err := x.prepare(); err != nil {
		return nil, x.explain(err)
	}
	if err := x.openGroup(x.compiled.Statement); err != nil {
		return nil, x.explain(err)
	}
	x.Start(x.compiled.layout)
	return x, nil
}

// prepare finds or compiles the policy, and opens the tables of its subqueries.
func (x *policyExecution) prepare() error {
	// Each version of a definition has its own policies, so the address identifies it.
	if p, ok := x.engine.policies.Get(x.policy); ok && isCurrent(p.Statement, x.env.Catalog) {
		x.compiled, x.text, x.Args = p, p.text, p.args
		if err := x.openAll(p.Statement); err != nil || x.hasIndexes(p.indexes) {
			return err
		}
		x.Sources = x.Sources[:0]
	}
	b, bound, err := x.bindPolicy(x.table, x.policy, x.open)
	if err != nil {
		return err
	}
	usable := func(t *rel.Table, index *ddl.Index) bool {
		complete := x.hasIndexes([]run.IndexUse{{Table: t.Number, Index: index}})
		x.LacksIndex = x.LacksIndex || !complete
		return complete
	}
	c := run.NewCompiler(b, run.Options{Options: opt.Options{Usable: usable}})
	test := c.Test(bound.Condition)
	x.compiled = &policyPlan{bound, x.text, x.Args, test, c.Layout, c.Indexes, 0}
	if x.Err() == nil && !x.LacksIndex {
		x.compiled.bytes = x.compiledBytes(b, x.compiled)
		x.engine.policies.Put("", x.policy, x.compiled)
	}
	return x.Err()
}

func (x *execution) bindPolicy(t *ddl.Table, policy *ddl.Policy, open bind.Open) (
	*expr.Builder, *bind.Policy, error,
) {
	x.text = nil
	if err := x.scan("SELECT 1 FROM DUAL WHERE (" + policy.Expr + ")"); err != nil {
		return nil, nil, err
	}
	tree, err := syntax.Parse(x.text)
	if err != nil {
		return nil, nil, err
	}
	b := &expr.Builder{Frame: &x.Frame}
	bound := bind.PolicyOf(b, x.text, tree, t, policy, func(read *rel.Table) error {
		if read.Owner != syntax.DefaultOwner || read.Def.Kind == ddl.SystemTable {
			return fault.New(fault.Unsupported, "a subquery can read only SHARED tables and the "+
				"rows of the written row's owner; refer to tables as namespace.table")
		}
		return open(read)
	})
	if bound.Locks {
		x.Failf(fault.Unsupported, "FOR UPDATE is not supported in a policy; remove it")
	}
	return b, bound, x.Err()
}

// Allows implements dml.Policy.
func (x *policyExecution) Allows(stored, written []value.Value) (bool, error) {
	p, n := x.compiled, len(x.table.Columns)
	clear(x.Regs[p.New:p.Row])
	copy(x.Regs[p.New:p.Old], written)
	copy(x.Regs[p.Old:p.Row], stored)
	if written == nil {
		written = stored
	}
	copy(x.Regs[p.Row:p.Row+n], written)
	holds := p.test(&x.Frame)
	return holds, x.explain(x.Err())
}

// ReadsTables implements dml.Policy.
func (x *policyExecution) ReadsTables() bool { return len(x.Sources) > 0 }

// Reads implements dml.Policy.
func (x *policyExecution) Reads(id ident.TableID) bool {
	return slices.ContainsFunc(x.compiled.Tables, func(t *rel.Table) bool { return t.Def.ID == id })
}

// See implements dml.Policy.
func (x *policyExecution) See(pending *writeset.Set) error {
	err := x.Close()
	x.env.Pending = pending
	x.Start(x.compiled.layout)
	return err
}

// Close implements dml.Policy.
func (x *policyExecution) Close() error {
	x.Shrink(int(x.Used()))
	return x.Execution.Close()
}

func (x *policyExecution) explain(err error) error { return policyError(x.table, x.policy, err) }

// policyError names the policy in an error, and removes a position that points into its text.
func policyError(t *ddl.Table, policy *ddl.Policy, err error) error {
	if err == nil {
		return nil
	}
	named := *fault.From(err)
	named.Position = 0
	named.Message = "policy " + policy.Name + " of table " + t.FullName() + ": " + named.Message
	return &named
}

// CompilePolicy returns a *fault.Error if a policy of t can't be evaluated with env.Catalog, or
// reads a table that env.Rights does not allow. It uses nothing else of env. columns identifies the
// columns that the policy's names refer to, for comparison with another catalogue.
func (e *Engine) CompilePolicy(
	ctx context.Context, t *ddl.Table, policy *ddl.Policy, env *result.Env,
) (columns []string, err error) {
	b := e.checkPolicy(ctx, t, policy, env)
	for _, c := range b.Columns {
		columns = append(columns, c.Identity)
	}
	return columns, policyError(t, policy, b.Err)
}

// BindPolicy is [Engine.BindStored] for a policy of t.
func (e *Engine) BindPolicy(
	ctx context.Context, tables *catalog.Snapshot, t *ddl.Table, policy *ddl.Policy,
) dependant.Binding {
	return e.checkPolicy(ctx, t, policy, &result.Env{Catalog: tables})
}

func (e *Engine) checkPolicy(
	ctx context.Context, t *ddl.Table, policy *ddl.Policy, env *result.Env,
) (b dependant.Binding) {
	rights := cmp.Or[result.Rights](env.Rights, unrestricted{})
	x := e.newExecution(ctx, &result.Env{Catalog: env.Catalog, Namespace: t.Namespace, Rights: rights})
	b.Err = x.guard(func() error {
		builder, bound, err := x.bindPolicy(t, policy, func(read *rel.Table) error {
			if read.Def.PerUser() {
				return nil
			}
			return rights.CheckTable(read.Def, "", false)
		})
		if err != nil {
			return err
		}
		b.Columns, b.Warnings, b.Doubts = bound.Columns, builder.Advice, builder.Doubts
		return checkRowsExist(policy, bound)
	})
	return b
}

// checkRowsExist refuses a policy that refers to a row which none of its writes has.
func checkRowsExist(policy *ddl.Policy, bound *bind.Policy) error {
	uses := func(from, to int) bool {
		return slices.ContainsFunc(bound.Condition.Free, func(r int) bool { return from <= r && r < to })
	}
	only := func(event ddl.Privilege) bool { return slices.Equal(policy.For, []ddl.Privilege{event}) }
	switch {
	case only(ddl.InsertPrivilege) && uses(bound.Old, bound.Row):
		return fault.New(fault.InvalidSQL, "an INSERT has no OLD row; use NEW")
	case only(ddl.DeletePrivilege) && uses(bound.New, bound.Old):
		return fault.New(fault.InvalidSQL, "a DELETE has no NEW row; use OLD")
	}
	return nil
}
