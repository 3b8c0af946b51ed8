package schema

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/schemacheck"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Views, policies, procedures, flows and topics are stored as SQL text, and find their tables by
// name. To see what a change does to them, they are bound to the catalogue before it and to the one
// after it, and the results are compared. No rule is needed for each kind of change: whatever the
// binder requires, such as the index of a MATCH, is covered.
//
// A broken policy would block or expose rows, so that change is refused beforehand. All other
// effects are warnings, since a migration has to change the table before it can replace its users.
//
// Storing the dependencies was rejected: a step may name a table that does not exist yet, and a
// restore or a rename can give a name to another table.

// storedBinder is implemented by a Checks that reports what stored SQL uses.
type storedBinder interface {
	BindStored(context.Context, *catalog.Snapshot, ident.NamespaceID, string) dependant.Binding
	BindPolicy(context.Context, *catalog.Snapshot, *ddl.Table, *ddl.Policy) dependant.Binding
}

type changeFunc = func(context.Context, *statement.Call) (string, error)

// namingDependants makes a change warn of the objects that it affects.
func (s *Schema) namingDependants(change changeFunc) changeFunc {
	return func(ctx context.Context, c *statement.Call) (string, error) {
		before := s.Catalog.Snapshot()
		message, err := change(ctx, c)
		if after := s.Catalog.Snapshot(); err == nil && after != before {
			// A rewrite may have outlasted the statement's time.
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
			defer cancel()
			s.warnOfDependants(ctx, c, before, after, "")
		}
		return message, err
	}
}

func (s *Schema) warnOfDependants(
	ctx context.Context, c *statement.Call, before, after *catalog.Snapshot, droppedModel string,
) {
	was, err := s.bindDependants(ctx, c.ID, before, "")
	now, failed := s.bindDependants(ctx, c.ID, after, droppedModel)
	if err = cmp.Or(err, failed, ctx.Err()); err != nil {
		warn(c, "the change was made, but the views, procedures, flows and topics that use it could "+
			"not be checked: "+fault.From(err).Message)
		return
	}
	effects := compareBindings(was, now)
	for _, e := range effects[:min(len(effects), dependant.MaxWarnings)] {
		warn(c, e.warning())
	}
	if more := len(effects) - dependant.MaxWarnings; more > 0 {
		warn(c, fmt.Sprintf("%d more warnings of this kind are not shown", more))
	}
}

// bindDependants binds all objects that a caller may see to a catalogue. droppedModel, if not
// empty, is a model that they can't use.
func (s *Schema) bindDependants(
	ctx context.Context, id session.Identity, tables *catalog.Snapshot, droppedModel string,
) (boundCatalog, error) {
	bound := s.bindPolicies(ctx, tables)
	binder, ok := s.Checks.(storedBinder)
	if !ok {
		return bound, nil
	}
	bind := func(ns ident.NamespaceID, sql string) dependant.Binding {
		if droppedModel != "" && embedsWith(sql, droppedModel) {
			return dependant.Binding{Err: modelIsGone(droppedModel)}
		}
		return binder.BindStored(ctx, tables, ns, sql)
	}
	var flows any
	if s.Rewriter != nil {
		flows = s.Rewriter.Followers()
	}
	parts, err := schemacheck.BindStoredSQL(ctx, s.Tables.DB, id, tables, flows, bind)
	if bound.parts = append(bound.parts, parts...); err != nil {
		return bound, err
	}
	webhooks, err := s.bindWebhooks(bound.parts)
	bound.parts = append(bound.parts, webhooks...)
	return bound, err
}

func (s *Schema) bindPolicies(ctx context.Context, tables *catalog.Snapshot) boundCatalog {
	bound := boundCatalog{tables: tables}
	binder, ok := s.Checks.(storedBinder)
	for _, t := range tables.All() {
		if !ok || t.State != ddl.Ready {
			continue
		}
		for _, p := range t.Policies() {
			bound.parts = append(bound.parts, dependant.Part{
				Object: policyObject(t, &p), Remedy: "replace or drop that policy first",
				Binding: binder.BindPolicy(ctx, tables, t, &p)})
		}
	}
	return bound
}

// brokenPolicies describes the policies of tables that can't be evaluated, each with the reason.
func (s *Schema) brokenPolicies(ctx context.Context, tables []*ddl.Table) (broken []string) {
	binder, ok := s.Checks.(storedBinder)
	if !ok {
		return nil
	}
	now := s.Catalog.Snapshot()
	for _, t := range tables {
		for _, p := range t.Policies() {
			if err := binder.BindPolicy(ctx, now, t, &p).Err; err != nil && ctx.Err() == nil {
				broken = append(broken, fmt.Sprintf("%s (%s)", policyObject(t, &p), fault.From(err).Message))
			}
		}
	}
	return broken
}

func policyObject(t *ddl.Table, p *ddl.Policy) string {
	return "policy " + p.Name + " of table " + t.FullName()
}

// keepPolicies refuses to replace tables by next, or to drop them if next is nil, if a policy could
// no longer be evaluated or one of its names would mean another column.
func (s *steps) keepPolicies(ctx context.Context, next *ddl.Table, replaced ...*ddl.Table) error {
	if next == nil {
		return s.keepPoliciesOf(ctx, nil, replaced)
	}
	return s.keepPoliciesOf(ctx, []*ddl.Table{next}, replaced)
}

// keepPoliciesOf is keepPolicies for any number of new definitions. next[i] replaces replaced[i].
func (s *steps) keepPoliciesOf(ctx context.Context, next, replaced []*ddl.Table) error {
	before := s.Catalog.Snapshot()
	was := s.bindPolicies(ctx, before)
	if len(was.parts) == 0 {
		return nil
	}
	renamed := make(map[string]string) // policies follow their table
	for i, t := range next {
		for _, p := range t.Policies() {
			renamed[policyObject(replaced[i], &p)] = policyObject(t, &p)
		}
	}
	was.parts = slices.DeleteFunc(was.parts, func(p dependant.Part) bool {
		return p.Err != nil // the change may be the repair
	})
	for i := range was.parts {
		was.parts[i].Object = cmp.Or(renamed[was.parts[i].Object], was.parts[i].Object)
	}
	tables := slices.DeleteFunc(before.All(), func(t *ddl.Table) bool {
		return t.State != ddl.Ready ||
			slices.ContainsFunc(replaced, func(other *ddl.Table) bool { return other.ID == t.ID })
	})
	namespaces := slices.DeleteFunc(before.Namespaces(), func(n *ddl.Namespace) bool {
		return n.Name == system.Namespace
	})
	now := s.bindPolicies(ctx, catalog.NewSnapshot(namespaces, append(tables, next...)))
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, e := range compareBindings(was, now) {
		switch e.kind {
		case broken:
			return fault.New(fault.InUse, "the change would break %s: %s; %s", e.Object, e.detail, e.Remedy)
		case redirected:
			return fault.New(fault.InUse, "the change would make a name in %s refer to another column; "+
				"qualify the name, as in NEW.column, or drop the policy first", e.Object)
		}
	}
	return nil
}
