package procedure

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlsummary"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// Limits of one procedure.
const (
	maxSteps  = 100
	maxOwners = 100      // that are named by a value
	maxText   = 64 << 10 // bytes
)

// Program is the compiled form of a procedure. It does not depend on the catalogue.
type Program struct {
	Params  []ast.ProcedureParam
	Steps   []Step        // each after those that compute its owners
	Owners  []*OwnerValue // by number
	Invoker bool          // the steps run with the caller's rights
	Writes  bool          // some step is not a SELECT or RAISE
	Comment string
}

// Step is a compiled step.
type Step struct {
	steps.Prepared
	Name      string // its number, from 1, if it has none
	Statement dialect.Statement
	// Raises is set for RAISE, whose Statement selects the message if the condition is true.
	Raises bool
	// Owner is set if Statement selects the id of an owner for a later step.
	Owner *OwnerValue
	// Offset is the position of the step in CREATE PROCEDURE.
	Offset int

	tables [][]string
}

// WritesAllOwners reports whether the step's target is ns.*.t.
func (s *Step) WritesAllOwners() bool {
	return s.Statement.Kind != dialect.Select &&
		plan.Summarize(s.SQL).Uses().Target.Owner == sqlsummary.All
}

// Compile compiles a stored definition.
func (d *Definition) Compile() (Program, error) {
	parsed, err := dialect.Parse(d.Statement(), dialect.Limits{})
	if err == nil {
		if n, ok := parsed[0].Node.(*ast.CreateProcedure); ok {
			return Compile(n, d.Namespace)
		}
	}
	return Program{}, fault.New(fault.Corruption, "the stored text of procedure %s is invalid (%v); "+
		"drop the procedure and create it again", d.FullName(), err)
}

// Compile compiles a procedure of a namespace.
func Compile(n *ast.CreateProcedure, ns ident.NamespaceID) (Program, error) {
	if len(n.Steps) > maxSteps || len(n.Definition) > maxText {
		return Program{}, fault.New(fault.PayloadTooLarge, "the procedure has %d steps and %d bytes, "+
			"but the limits are %d and %d; split it, and call the parts in one transaction",
			len(n.Steps), len(n.Definition), maxSteps, maxText)
	}
	p := Program{Params: n.Params, Invoker: n.Invoker}
	if n.Comment != nil {
		p.Comment = *n.Comment
	}
	for i := range n.Steps {
		name := cmp.Or(n.Steps[i].Name, strconv.Itoa(i+1))
		step, err := p.compileStep(&n.Steps[i], name, ns)
		if err != nil {
			e := fault.From(err)
			return Program{}, fault.New(e.Code, "step %s: %s", name, e.Message).At(0, n.Steps[i].Offset+1)
		}
		p.Steps = append(p.Steps, step)
		p.Writes = p.Writes || step.Statement.Kind != dialect.Select
	}
	return p, nil
}

// compileStep compiles the step that follows p.Steps.
func (p *Program) compileStep(n *ast.ProcedureStep, name string, ns ident.NamespaceID) (
	Step, error,
) {
	step := Step{Name: name, Raises: n.Raise != "", Offset: n.Offset}
	if p.hasStep(name) {
		return step, fault.New(fault.InvalidSQL, "an earlier step has the same name; rename one")
	}
	text := n.SQL
	if step.Raises {
		text = "SELECT (" + n.Raise + ") FROM DUAL WHERE (" + cmp.Or(n.When, "TRUE") + ")"
	}
	text, err := p.compileOwners(text, name, n.Offset, ns)
	if err != nil {
		return step, err
	}
	var params []string
	for _, param := range p.Params {
		params = append(params, param.Name)
	}
	scanned, err := dialect.ScanStep(text, params...)
	if err != nil {
		return step, err
	}
	if param := scanned.ShadowedParameter(); param != "" {
		return step, namedLikeColumn(param, "the step's own result or subquery")
	}
	step.tables = scanned.Tables
	if step.Prepared, err = p.resolver(ns).Prepare(scanned); err != nil {
		return step, err
	}
	for _, ref := range step.References {
		if ref.Of == steps.Prefix && !p.hasValue(ref.Of, ref.Path) {
			return step, fault.New(fault.InvalidSQL, "STEP.%s does not refer to a column of an earlier "+
				"step; use STEP.name.column", fault.Excerpt(strings.Join(ref.Path, "."), 128))
		}
	}
	parsed, err := dialect.Parse(step.SQL, dialect.Limits{})
	if err == nil {
		step.Statement = parsed[0]
	}
	return step, err
}

func (p *Program) resolver(ns ident.NamespaceID) *steps.Resolver {
	return &steps.Resolver{Prefixes: []string{steps.Prefix}, Namespace: ns, HasValue: p.hasValue,
		// This is asked only for a table in a namespace called step, which is named like a step.
		RelationHas: func(*steps.Relation, string) (bool, error) { return true, nil },
		Ambiguous: func(parts []string) error {
			return fault.New(fault.InvalidSQL, "%s can be a step's value or a table's column; rename "+
				"the step", fault.Excerpt(strings.Join(parts, "."), 128))
		}}
}

func (p *Program) hasValue(_ string, path []string) bool {
	return len(path) == 2 && p.hasStep(strings.ToLower(path[0]))
}

func (p *Program) hasStep(name string) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Name == name })
}

// CheckParams refuses a parameter that is named like a column of any table that a step uses. With
// both in sight, WHERE id = id would match every row. visible reports whether an error may name a
// table; others are left to fail when the step runs.
func (p *Program) CheckParams(
	c *catalog.Snapshot, ns ident.NamespaceID, visible func(*ddl.Table) bool,
) error {
	for i := range p.Steps {
		for _, parts := range p.Steps[i].tables {
			t, err := c.Table(steps.TableName(parts, ns))
			if err != nil || !visible(t) {
				continue // running the step reports it
			}
			for _, param := range p.Params {
				if t.Column(param.Name) >= 0 {
					return namedLikeColumn(param.Name, "table "+t.FullName())
				}
			}
		}
	}
	return nil
}

func namedLikeColumn(param, of string) error {
	return fault.New(fault.InvalidSQL, "parameter %s is named like a column of %s; rename the "+
		"parameter, for example to p_%[1]s", param, of)
}

// NamesNamespace reports whether a step qualifies a table with a namespace.
func (p *Program) NamesNamespace(ns ident.NamespaceID) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool {
		return slices.ContainsFunc(s.tables, func(parts []string) bool {
			return len(parts) > 1 && parts[0] == string(ns) && !p.hasAddedNamespace(parts)
		})
	})
}

// Signature returns the parameters with their types and defaults, such as "item TEXT, n INT".
func (p *Program) Signature() string {
	list := make([]string, len(p.Params))
	for i, param := range p.Params {
		list[i] = param.Name + " " + param.TypeText
		if param.Default != nil {
			list[i] += " DEFAULT " + fault.Excerpt(param.Default.SQL(), 64)
		}
	}
	return strings.Join(list, ", ")
}

// NoColumn returns the error for a reference to a column that its step does not return.
func NoColumn(ref steps.Reference) error {
	return fault.New(fault.ColumnNotFound, "step %s returns no column named %s; give one of its "+
		"columns that name with AS", strings.ToLower(ref.Path[0]), fault.Excerpt(ref.Column(), 64))
}
