package migrate

import (
	"maps"
	"slices"
)

// call analyzes the steps of a procedure as if they stood in place of the CALL.
func (a *reachAnalysis) call(name tableName) {
	if _, known := a.procedures[name]; !known {
		a.procedures[name] = a.findProcedure(name)
	}
	for _, step := range stepsOf(a.procedures[name]) {
		a.write(step, name.namespace)
	}
}

// runFlow analyzes the steps of a flow as if they stood in place of the RUN FLOW.
func (a *reachAnalysis) runFlow(name tableName) {
	if slices.Contains(a.running, name) {
		return
	}
	if _, known := a.flows[name]; !known {
		a.flows[name] = a.findFlow(name)
	}
	a.running = append(a.running, name)
	var queries tokens
	for _, step := range stepsOf(a.flows[name]) {
		a.statement(step, name.namespace)
		if step.is(0, "select", "with") {
			queries = append(append(queries, step...), tokenize("UNION")...)
		} else if verb, target := step.write(); verb != "" {
			a.noteQueries(queries, verb, a.table(nameOf(target, name.namespace)), name.namespace)
		}
	}
	a.running = a.running[:len(a.running)-1]
}

// noteQueries treats the earlier queries of a flow as sources of a write, which may use their rows
// as STEP.name.column or EACH.name.column.
func (a *reachAnalysis) noteQueries(
	queries tokens, verb string, target *trackedTable, namespace string,
) {
	reads := columnSet{}
	for _, use := range a.uses(queries, namespace, reads) {
		w := &partialWrite{location: a.location, verb: verb, flow: a.running[0].String(),
			table: use.name, target: target.name, targets: []*trackedTable{target},
			reads: maps.Clone(reads)}
		use.writes = append(use.writes, w)
		a.report(use.trackedTable, w, nil)
	}
}

// stepsOf returns the statements after the DO of a procedure, flow or loop, without their names and
// conditions.
func stepsOf(definition tokens) (list []tokens) {
	body := definition.after("do")
	if body.is(0, "(") {
		body = body.inParentheses()
	}
	for _, step := range body.split(";") {
		if step.accept("step") {
			step.word()
		}
		for {
			step = step[min(step.index(writeVerbs...), step.index("with", "select", "raise", "execute",
				"call", "run", "for", "http", "wait", "alter", "drop", "truncate")):]
			if !step.is(1, ".", "(") || step.is(0, "select", "raise") {
				break
			}
			step = step[1:] // RUN.id or REPLACE(...) in a condition
		}
		if step.is(0, "for") {
			list = append(append(list, step.inParentheses()), stepsOf(step)...)
		} else {
			list = append(list, step)
		}
	}
	return list
}
