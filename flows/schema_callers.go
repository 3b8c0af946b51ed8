package flows

import (
	"cmp"
	"slices"

	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/flows/internal/literals"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/dependant"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Callers returns the steps that call a procedure, in the flows that id may see. The engine calls
// this when the procedure is dropped or replaced.
func (s *Service) Callers(id session.Identity, procedure string) (calls []dependant.Call) {
	for _, f := range s.list() {
		if !sees(id, f) {
			continue
		}
		for i := range f.Steps {
			if g := f.Steps[i].Generate; g != nil && slices.ContainsFunc(g.Tools,
				func(tool ast.ProcedureRef) bool {
					return !isFlowTool(g, tool) && toolName(f.Namespace, tool) == procedure
				}) {
				calls = append(calls, dependant.Call{Flow: f.FullName(), Step: f.Steps[i].Name, ByName: true})
			}
			n := s.callOf(f, i)
			if n != nil && string(cmp.Or(n.Namespace, f.Namespace))+"."+n.Name == procedure {
				calls = append(calls, dependant.Call{Flow: f.FullName(), Step: f.Steps[i].Name,
					Args: len(n.Args), ByName: n.ByName})
			}
		}
	}
	return calls
}

// GenerateSteps returns the GENERATE steps that use a model, in the flows that id may see. The
// engine calls this when the model is dropped.
func (s *Service) GenerateSteps(id session.Identity, model string) (calls []dependant.Call) {
	for _, f := range s.list() {
		for i := range f.Steps {
			if g := f.Steps[i].Generate; g != nil && g.Model == model && sees(id, f) {
				calls = append(calls, dependant.Call{Flow: f.FullName(), Step: f.Steps[i].Name})
			}
		}
	}
	return calls
}

// callOf returns the statement of a step if it is a valid CALL.
func (s *Service) callOf(f *Flow, step int) *ast.Call {
	sql := f.Steps[step].SQL
	if !literals.BeginsWith(sql, "CALL") && !literals.BeginsWith(sql, "EXECUTE") {
		return nil
	}
	b := flowBinder{service: s, flow: f, tables: s.Catalog.Snapshot()}
	p, err := b.resolver(step).prepare(sql)
	if err != nil {
		return nil
	}
	parsed, _, err := literals.ParseWithStandIns(p)
	if err != nil || len(parsed) != 1 {
		return nil
	}
	n, _ := parsed[0].Node.(*ast.Call)
	return n
}

// childNames returns the full names of the flows that a step runs or offers as tools.
func (f *Flow) childNames(step int) (names []string) {
	if n := f.Steps[step].Run; n != nil {
		return []string{string(cmp.Or(n.Namespace, f.Namespace)) + "." + n.Flow}
	}
	if g := f.Steps[step].Generate; g != nil {
		for _, tool := range g.Tools {
			if isFlowTool(g, tool) {
				names = append(names, toolName(f.Namespace, tool))
			}
		}
	}
	return names
}

// warnOfRunners names the steps that run a dropped flow, in the flows that the caller may see.
func (s *Service) warnOfRunners(c *statement.Call, dropped string) {
	var calls []dependant.Call
	for f := range s.defs.Load().find(indexKey{kind: byChild, name: dropped}) {
		for i := range f.Steps {
			if sees(c.ID, f) && slices.Contains(f.childNames(i), dropped) {
				calls = append(calls, dependant.Call{Flow: f.FullName(), Step: f.Steps[i].Name})
			}
		}
	}
	c.Warnings = new(dependant.BrokenCalls(calls, "flow "+dropped+" does not exist"))
}
