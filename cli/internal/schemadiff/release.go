package schemadiff

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
)

// A release changes the schema under an app that keeps writing. It goes through intermediate
// schemas, and a direct comparison gives the statements from each one to the next:
//
//  1. Add: new tables and columns, which are nullable if they need a fill. A short lock lasts until
//     the rules protect them.
//  2. Build, unlocked: columns that are computed for each row, wider types, indexes, and the
//     constraints that the old app's rows must already meet.
//  3. Fill, locked: the handwritten statements, and then the constraints that depend on them. Each
//     of those has a statement that undoes it.
//  4. Switch, under the same lock: conversions, renames, rules, views, procedures and flows, and
//     last the columns that are dropped.
//  5. Drop tables. Only these stay locked, or a write that has waited would succeed and be lost.
//
// Until the switch, everything has its old name and the old app works, so package migrate can
// release the lock after a failure. The last comparison leads to the new schema from wherever the
// earlier ones have got. So they may leave anything to it, at the price of a longer lock.
//
// See docs/adr/0132-releases-in-phases.md.
type release struct {
	Plan
	paired *comparison // of the old schema with the new one
	fill   string
	now    *Schema // after the steps so far
	held   Locks   // after the steps so far
	err    error
}

// Compare returns the plan that turns one schema into another. It follows the renames in order,
// and ignores those that don't lead from a removed name to an added one.
func Compare(from, to *Schema, renames []Rename) (*Plan, error) {
	return CompareWithFill(from, to, renames, "")
}

// CompareWithFill is Compare for a plan with handwritten statements, which move values.
func CompareWithFill(from, to *Schema, renames []Rename, fill string) (*Plan, error) {
	paired := pair(from, to, renames)
	if paired.err != nil {
		return nil, paired.err
	}
	r := &release{Plan: paired.Plan, paired: paired, held: from.locks(),
		now: &Schema{objects: from.objects, byID: from.byID, file: to.file, lines: to.lines}}
	r.fill, r.Renames = r.withOldNames(fill), paired.directRenames()
	var beforeFill, afterFill []Step
	hasRows := from.all(kindTable) != nil || fill != ""
	if hasRows {
		r.add()
		beforeFill = r.build()
		afterFill = r.constrain()
	}
	last := compareDirectly(r.now, to, r.Renames)
	if err := cmp.Or(r.err, last.err); err != nil {
		return nil, err
	}
	r.Warnings = last.Warnings
	r.refuseUnsafe(last)
	r.refuseAmbiguous(fill)
	locks, middle := r.neededLocks(last), slices.Concat(beforeFill, afterFill)
	changed := r.changedTables(slices.Concat(r.Steps, middle, last.Steps))
	switch fillStep := r.fillStep(); {
	case !hasRows || len(changed) == 0 && fill == "":
		r.finish(last, locks, nil)
	case len(middle)+len(last.Steps) == 0 && fill == "": // kalam migrate locks what a fill names
		r.finish(last, locks, nil)
		r.Steps = append(r.Steps, fillStep)
	default:
		for _, t := range changed {
			locks.addChange(t)
		}
		r.finish(last, locks, slices.Concat(beforeFill, []Step{fillStep}, afterFill))
	}
	return &r.Plan, nil
}

// advance appends the steps to an intermediate schema, with a lock of their own if they need one.
func (r *release) advance(next *Schema) {
	c := compareDirectly(r.now, next, nil)
	r.err, r.now = cmp.Or(r.err, c.err), next
	r.Steps = append(r.Steps, c.phases[phaseNamespaces]...)
	r.lock(r.neededLocks(c))
	r.Steps = append(r.Steps, slices.Concat(c.phases[phaseNamespaces+1:]...)...)
	r.lock(r.from.locks())
}

// finish appends the last comparison. Its lock also covers the fill and the steps around that.
func (r *release) finish(last *comparison, locks Locks, fill []Step) {
	r.Steps = append(r.Steps, last.phases[phaseNamespaces]...)
	start := len(r.Steps)
	r.lock(locks)
	r.Steps = append(r.Steps, fill...)
	at := len(r.Steps)
	r.Steps = append(r.Steps, slices.Concat(last.phases[phaseNamespaces+1:phaseDrop]...)...)
	if fill != nil {
		r.Steps[start].heading = "Fill. The app's writes to the locked tables wait."
		if at < len(r.Steps) {
			r.Steps[at].heading = SwitchHeading
		}
	}
	dropped := make(Locks)
	for _, s := range last.phases[phaseDrop] {
		if s.id.kind == kindTable && slices.Contains(r.held[s.id.namespace], s.id.name) {
			dropped.Add(s.id.namespace, s.id.name)
		}
	}
	r.lock(dropped)
	r.Steps = append(r.Steps, last.phases[phaseDrop]...)
	maps.DeleteFunc(r.held, func(namespace string, _ []string) bool {
		return r.to.byID[parseID(kindNamespace, namespace)] == nil
	})
	r.lock(nil)
}

// lock appends the statements after which exactly the given tables are locked.
func (r *release) lock(locks Locks) {
	locked := sortedKeys(locks)
	for _, namespace := range append(locked, without(sortedKeys(r.held), locked)...) {
		if !slices.Equal(r.held[namespace], locks[namespace]) {
			r.Steps = append(r.Steps, Step{SQL: LockSQL(namespace, locks[namespace]),
				id: parseID(kindNamespace, namespace)})
		}
	}
	r.held = maps.Clone(locks)
}

// neededLocks returns the locks that a comparison needs, and those of an unfinished migration. It
// notes the locks with which the comparison creates namespaces.
func (r *release) neededLocks(c *comparison) Locks {
	locks := r.from.locks()
	for _, t := range c.changes {
		if t.needsLock {
			locks.addChange(t)
		}
	}
	for _, s := range c.phases[phaseNamespaces] {
		if s.id.kind == kindNamespace && mentions(s.SQL, migrationlock.Option) {
			r.held.Add(s.id.namespace, filesTable)
			locks.Add(s.id.namespace, filesTable)
		}
	}
	return locks
}

// changedTables returns the tables that the fill names, and those whose definitions the steps
// change in more than their rules.
func (r *release) changedTables(steps []Step) []*tableChange {
	return slices.DeleteFunc(slices.Clone(r.paired.changes), func(t *tableChange) bool {
		return !mentions(r.fill, t.oldID.name) && !slices.ContainsFunc(steps, func(s Step) bool {
			return (s.id == t.oldID || t.to != nil && s.id == t.to.id) && !ruleStatement.MatchString(s.SQL)
		})
	})
}

var ruleStatement = pattern(`(?:GRANT|REVOKE|(?:CREATE|CREATE OR REPLACE|DROP) POLICY) `)

// fillStep returns the step for the handwritten statements, with a note on the columns that need
// one.
func (r *release) fillStep() Step {
	s := Step{IsFill: true, SQL: r.fill}
	for _, t := range r.paired.changes {
		for _, col := range t.required {
			if old := r.now.table(t.oldID); old != nil && old.has(col.name) && !mentions(r.fill, col.name) {
				r.Unfilled = append(r.Unfilled, t.oldID.path()+"."+col.name)
				s.Note += fmt.Sprintf("if %s has rows, give %s a DEFAULT in the schema, or fill it here: "+
					"UPDATE %s SET %s = ...\n", t.oldID.path(), col.name, old.allRows(), col.label)
			}
		}
	}
	return s
}

// refuseUnsafe lists the changes that could fail in the middle of the switch, with no way back.
func (r *release) refuseUnsafe(last *comparison) {
	for _, t := range last.changes {
		for _, col := range t.required {
			r.Unsafe = append(r.Unsafe, fmt.Sprintf("the new column %s.%s is NOT NULL, but can't be "+
				"filled before its name is free; give it a DEFAULT, or make the rename in a migration of "+
				"its own first", t.to.id.path(), col.name))
		}
		if t.from == nil || t.to == nil || t.isNew {
			continue
		}
		for _, name := range t.retyped {
			old, next := t.from.column(name), t.to.column(name)
			if t.lacksKey && r.to.isReferenced(t.to.id, name) &&
				!parseType(next.typ).holds(parseType(old.typ)) {
				r.Unsafe = append(r.Unsafe, fmt.Sprintf("a foreign key refers to %s.%s, so that can't "+
					"change from %s to %s in one migration. Add a column of the new type to each of the "+
					"tables, fill them, and move the keys to them; or, if all values can be converted, "+
					"remove the foreign keys in one migration, change the types in the next, and add the "+
					"keys again in a third", t.to.id.path(), name, old.typ, next.typ))
			}
		}
	}
}

// refuseAmbiguous lists the names in a fill that mean one table or column before the renames, when
// it runs, and another in the new schema.
func (r *release) refuseAmbiguous(fill string) {
	refuse := func(path string) {
		r.Unsafe = append(r.Unsafe, fmt.Sprintf("the fill names %s, which could mean something else "+
			"before the rename, when it runs. Move fill.sql aside, make the rename in a migration of its "+
			"own, and then put it back for the next one", path))
	}
	// A fill that also has the old name of what takes a name's place is written for the old schema.
	isTaken := func(old, next string) bool { return mentions(fill, next) && !mentions(fill, old) }
	for _, t := range r.paired.changes {
		if t.from == nil || t.to == nil || !mentions(fill, t.oldID.name, t.to.id.name) {
			continue
		}
		if t.oldID != t.to.id && r.to.table(t.oldID) != nil && mentions(fill, t.oldID.name) {
			refuse(t.oldID.path())
		} else if t.oldID != t.to.id && r.from.table(t.to.id) != nil &&
			isTaken(t.oldID.name, t.to.id.name) {
			refuse(t.to.id.path())
		}
		for _, c := range t.renames {
			isReplaced := r.fill != fill && mentions(fill, c.To) && !r.from.table(t.oldID).has(c.To)
			switch {
			case t.to.has(c.From) && mentions(fill, c.From):
				refuse(t.oldID.path() + "." + c.From)
			case r.from.table(t.oldID).has(c.To) && isTaken(c.From, c.To),
				isReplaced && (mentions(fill, c.From) || r.isOtherColumn(t, c.From)):
				refuse(t.oldID.path() + "." + c.To)
			}
		}
	}
}

// isOtherColumn reports whether another table in the fill has a column of a name.
func (r *release) isOtherColumn(t *tableChange, name string) bool {
	return slices.ContainsFunc(slices.Concat(r.from.all(kindTable), r.to.all(kindTable)),
		func(o *object) bool {
			return o.id != t.oldID && o.id != t.to.id && mentions(r.fill, o.id.name) && o.table.has(name)
		})
}

// isReferenced reports whether a foreign key refers to a column.
func (s *Schema) isReferenced(table objectID, column string) bool {
	for _, o := range s.all(kindTable) {
		for _, k := range o.table.foreignKeys {
			if k.parent == table && mentions(k.parentColumns, column) {
				return true
			}
		}
	}
	return false
}

// withOldNames replaces the new names in a fill, which runs before the renames. A fill that was
// tried in kalam dev after a rename has those. It leaves a name that may mean something else.
func (r *release) withOldNames(fill string) string {
	old := make(map[string]string)
	for _, t := range r.paired.changes {
		if t.from == nil || t.to == nil || !mentions(fill, t.oldID.name, t.to.id.name) {
			continue
		}
		if t.oldID != t.to.id {
			old[t.to.id.name] = t.oldID.name
		}
		for _, c := range t.renames {
			old[c.To] = c.From
		}
	}
	for _, t := range r.paired.changes {
		if t.to != nil && mentions(fill, t.oldID.name, t.to.id.name) {
			for _, name := range t.to.columnNames() {
				if !slices.Contains(t.renames, Rename{old[name], name}) {
					delete(old, name)
				}
			}
		}
		if table := r.from.table(t.oldID); table != nil && mentions(fill, t.oldID.name) {
			for _, name := range append(table.columnNames(), t.oldID.name) {
				delete(old, name)
			}
		}
	}
	return sqltext.ReplaceNames(fill, old)
}
