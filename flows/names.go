package flows

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// A step names the values of its run as NEW.x, OLD.x, EVENT.x, RUN.id, STEP.name.x and
// EACH.name.x. A table or alias can have the same names; see steps.Resolver. CREATE FLOW refuses an
// ambiguous name. Tables can change, and earlier releases stored such flows, so every run checks
// again and fails instead of guessing.

// Names of values beside those of the event.
const (
	runRow  = "run"        // RUN.id
	stepRow = steps.Prefix // STEP.name.column
	eachRow = steps.Each   // EACH.name.column
)

// nameResolver resolves the qualified names in the steps of one version of a flow.
type nameResolver struct {
	service   *Service // nil for a WHEN condition, which can't read tables
	version   *Version
	namespace ident.NamespaceID
	step      int                      // index of the step that has the text
	inSource  func(column string) bool // reports whether NEW and OLD have a column
	// skipMissing treats tables that don't exist as having no columns. An earlier step, or a later
	// statement of a schema file, may create them.
	skipMissing bool
	tables      *catalog.Snapshot // nil for the current catalogue
}

// resolverOf returns the resolver for the next step of a run.
func (s *Service) resolverOf(r *run) *nameResolver {
	return &nameResolver{service: s, version: r.of, namespace: r.namespace(), step: r.Step,
		inSource: func(column string) bool {
			_, ok := s.storedName(r, column)
			return ok
		}}
}

// rewrite replaces the flow's values in a text of SQL with the results of replace. Its arguments
// for STEP.a.b are "step" and {"a", "b"}.
func (n *nameResolver) rewrite(text string, replace func(of string, path []string) (string, error),
) (string, error) {
	scanned, err := dialect.ScanStep(text)
	if err != nil {
		return "", err
	}
	return n.resolver().Rewrite(scanned, replace)
}

var valuePrefixes = []string{newRow, oldRow, eventRow, runRow, stepRow, eachRow}

func (n *nameResolver) resolver() *steps.Resolver {
	return &steps.Resolver{Prefixes: valuePrefixes, Namespace: n.namespace, HasValue: n.flowHas,
		RelationHas: n.relationHas, Ambiguous: ambiguous}
}

func ambiguous(parts []string) error {
	for i := range parts {
		parts[i] = fault.Excerpt(parts[i], 64)
	}
	rest := strings.Join(parts[1:], ".")
	return fault.New(fault.InvalidSQL, "%s.%s is ambiguous: it can be a value of the flow or a "+
		"column of %s; for the column write %s.%[2]s, and for the flow's value give the table "+
		"another alias, then define the flow again with CREATE OR REPLACE FLOW", parts[0], rest,
		strings.ToLower(strings.Join(parts[:len(parts)-1], ".")),
		dialect.QuoteIdent(strings.ToLower(parts[0])))
}

// flowHas reports whether the flow can have a value.
func (n *nameResolver) flowHas(of string, path []string) bool {
	name := strings.ToLower(path[0])
	switch of {
	case runRow:
		return name == "id"
	case stepRow:
		return len(path) == 2 && slices.ContainsFunc(n.version.Steps[:n.step],
			func(s ast.FlowStep) bool { return s.Name == name })
	case eachRow:
		return n.loopNamed(name) >= 0
	case eventRow:
		_, always := eventRecord(new(event))[name]
		always = always && !isOriginColumn(name)
		if tool := n.version.Signature; tool != nil {
			return always || slices.ContainsFunc(tool.Params,
				func(p ast.ProcedureParam) bool { return p.Name == name })
		}
		return always || n.version.Run || n.version.Cron != "" // RUN FLOW can pass any name
	}
	return n.inSource(name)
}

// sees reports whether all loops around an earlier step are also around this one.
func (n *nameResolver) sees(step string) bool {
	all := n.version.Steps
	at := slices.IndexFunc(all, func(s ast.FlowStep) bool { return s.Name == step })
	loops := enclosingLoops(all, at)
	return len(loops) == 0 || slices.Contains(enclosingLoops(all, n.step), loops[len(loops)-1])
}

// loopNamed returns the index of the enclosing FOR EACH step whose row has a name, or -1.
func (n *nameResolver) loopNamed(name string) int {
	for _, i := range enclosingLoops(n.version.Steps, n.step) {
		if n.version.Steps[i].Loop.Name == name {
			return i
		}
	}
	return -1
}

// relationHas reports whether a relation can have a column. A table that the flow's creator may not
// know of counts as missing.
func (n *nameResolver) relationHas(r *steps.Relation, column string) (bool, error) {
	if n.service == nil {
		return false, fault.New(fault.Unsupported,
			"a WHEN condition can't read tables; put the subquery in a step")
	}
	if r.Table == nil {
		return r.MayHave(column), nil
	}
	by, _, err := n.service.Accounts.Account(n.version.By)
	if err != nil {
		return false, err
	}
	rights := access.Rights{ID: session.Identity{Caller: n.version.By, Role: ident.RoleUser},
		Catalog: cmp.Or(n.tables, n.service.Catalog.Snapshot())}
	if by != nil {
		rights.ID.Role = by.Role
	}
	ns, name := steps.TableName(r.Table, n.namespace)
	t, err := rights.Catalog.Table(ns, name)
	if err == nil && !rights.MaySee(t) {
		err = rights.Catalog.Missing(ns, name)
	}
	switch {
	case err == nil:
		return t.Column(column) >= 0, nil
	case n.skipMissing:
		return false, nil
	}
	return false, err
}

// hasColumn returns a nameResolver.inSource for a flow's table, which may be nil.
func hasColumn(t *ddl.Table) func(string) bool {
	return func(column string) bool { return t != nil && t.Column(column) >= 0 }
}

// checkNames fails a run with an ambiguous name in any step before its first step has an effect, so
// that the corrected flow can replay the change.
func (s *Service) checkNames(r *run) error {
	if r.Step > 0 || len(r.of.Steps) == 1 { // bind checks each step when it runs
		return nil
	}
	n := s.resolverOf(r)
	n.skipMissing = true
	for n.step = range r.of.Steps {
		for _, query := range queriesOf(&r.of.Steps[n.step]) {
			_, err := n.rewrite(query, func(string, []string) (string, error) { return "", nil })
			if fault.Is(err, fault.InvalidSQL) {
				return err
			}
		}
	}
	return nil
}

// prepared is a text with parameters in place of the flow's values.
type prepared = steps.Prepared

func (n *nameResolver) prepare(text string) (prepared, error) {
	scanned, err := dialect.ScanStep(text)
	if err != nil {
		return prepared{}, err
	}
	return n.resolver().Prepare(scanned)
}

// bind prepares a text of a run's next step, and returns the run's values for its parameters.
func (s *Service) bind(r *run, text string) (prepared, []value.Value, error) {
	p, err := s.resolverOf(r).prepare(text)
	if err != nil {
		return p, nil, err
	}
	var params []value.Value
	for _, ref := range p.References {
		c, err := r.lookup(ref.Of, s.storedPath(r, ref))
		if err != nil {
			return p, nil, err
		}
		v, err := c.Value()
		if err != nil {
			return p, nil, err
		}
		params = append(params, v)
	}
	return p, params, nil
}
