package schemadiff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
)

// change edits a table of the current schema, and returns the statements for that. If there is
// only one, and the opposite change is one too, that is its Undo.
func (r *release) change(t *tableChange, edit func(now *table)) []Step {
	edited := t.current(r.now)
	before := fmt.Sprint(*edited)
	if edit(edited); fmt.Sprint(*edited) == before {
		return nil
	}
	next := r.now.with(&object{id: t.oldID, table: edited})
	forward, backward := compareDirectly(r.now, next, nil), compareDirectly(next, r.now, nil)
	r.err, r.now = cmp.Or(r.err, forward.err), next
	if len(forward.Steps) == 1 && len(backward.Steps) == 1 {
		forward.Steps[0].Undo = strings.ReplaceAll(backward.Steps[0].SQL, "\n  ", " ")
	}
	return forward.Steps
}

func withoutUndo(steps []Step) []Step {
	for i := range steps {
		steps[i].Undo = ""
	}
	return steps
}

// build appends the second phase of a release. It returns the steps of the first two that need the
// lock: those that widen a column which the new rules restrict, and see countsColumns.
func (r *release) build() (locked []Step) {
	var unlocked []Step
	for _, t := range r.existingTables() {
		unlocked = append(unlocked, r.widen(t, func(name string) bool { return !t.restricts(name) })...)
		unlocked = append(unlocked, r.addIndexes(t, func(x index) bool { return !x.isUnique() })...)
	}
	// kalam migrate runs the first pass of a repeatable fill here.
	for _, t := range r.existingTables() {
		unlocked = append(unlocked, r.addIndexes(t, func(x index) bool {
			return !r.dependsOnFill(t, x.parts, true)
		})...)
	}
	for _, t := range r.existingTables() {
		unlocked = append(unlocked, r.addConstraints(t, func(clause string, parent objectID) bool {
			return !r.dependsOnFill(t, clause, false) && !r.replacesWriter(t) &&
				(parent.name == "" || r.from.byID[parent] != nil && !mentions(r.fill, parent.name))
		})...)
	}
	r.Steps = append(r.Steps, withoutUndo(unlocked)...)
	for _, t := range r.existingTables() {
		if r.countsColumns(t) {
			locked = append(locked, withoutUndo(r.change(t, func(now *table) {
				*now = *t.current(r.addColumns(r.now, t, true))
			}))...)
		}
		locked = append(locked, withoutUndo(r.widen(t, func(string) bool { return true }))...)
	}
	return locked
}

// restricts reports whether new rules may limit who writes a column, or which values.
func (t *tableChange) restricts(column string) bool {
	for p, g := range t.to.grants {
		if !g.allows(column) && t.from.grant(p).allows(column) {
			return true
		}
	}
	return t.from.policyText() != t.to.policyText() && mentions(t.to.policyText(), column)
}

// constrain returns the steps between the fill and the switch. Those that can't be undone come
// last, but before all renames, because they may fail for a value.
func (r *release) constrain() (steps []Step) {
	for _, t := range r.existingTables() {
		steps = append(steps, r.restrictColumns(t, false)...)
	}
	for _, t := range r.existingTables() {
		steps = append(steps, r.addIndexes(t, func(index) bool { return true })...)
	}
	tables := r.existingTables()
	for _, t := range r.paired.changes {
		if t.from == nil && r.canCreateEarly(t) {
			tables = append(tables, &tableChange{oldID: t.to.id, from: t.to, to: t.to})
		}
	}
	for _, t := range tables {
		steps = append(steps, r.addConstraints(t, func(string, objectID) bool { return true })...)
	}
	for _, t := range r.existingTables() {
		steps = append(steps, withoutUndo(r.restrictColumns(t, true))...)
	}
	return steps
}

func (x index) isUnique() bool { return x.kind == "UNIQUE " }

// dependsOnFill reports whether a constraint could refuse rows that the fill repairs, or that the
// old app leaves incomplete. A unique index accepts any number of NULLs.
func (r *release) dependsOnFill(t *tableChange, clause string, unique bool) bool {
	return slices.ContainsFunc(t.to.columns, func(col column) bool {
		old := t.from.column(col.name)
		if old.name == "" && unique && (!mentions(col.rest, "default") || col.differsPerRow()) {
			return false
		}
		return mentions(clause, col.name) &&
			(old.name == "" || old.rest != col.rest || mentions(r.fill, t.oldName(col.name)))
	})
}

// replacesWriter reports whether a procedure or flow that may write to a table is replaced. Its old
// version need not meet a new constraint.
func (r *release) replacesWriter(t *tableChange) bool {
	return slices.ContainsFunc(r.from.objects, func(o *object) bool {
		return (o.id.kind == kindProcedure || o.id.kind == kindFlow) && r.changes(o.id) &&
			mentions(o.text, t.oldID.name)
	})
}

// eachFreeColumn calls edit for the columns whose definitions nothing else depends on, with their
// current and their final definitions.
func (r *release) eachFreeColumn(t *tableChange, now *table, edit func(old *column, next column)) {
	for _, next := range t.to.columns {
		at := now.position(t.oldName(next.name))
		if at < 0 || !t.from.has(next.name) && slices.Contains(t.removed, next.name) {
			continue
		}
		old := &now.columns[at]
		if old.formula()+next.formula() == "" && !next.hasExpression() &&
			old.collation() == next.collation() && !mentions(old.rest+next.rest, "auto_increment") {
			next.name, next.label = old.name, old.label
			edit(old, next)
		}
	}
}

// canRetype reports whether no key, formula or obsolete constraint depends on a column's type.
func (r *release) canRetype(t *tableChange, now *table, column string, widens bool) bool {
	users := now.primaryKey
	for _, col := range now.columns {
		users += " " + col.formula()
	}
	for _, k := range now.foreignKeys {
		users += " " + k.columns
	}
	if !widens {
		for name, x := range now.indexes {
			if t.to.indexes[name] != x {
				users += " " + x.parts
			}
		}
		for name, check := range now.checks {
			if t.to.checks[name] != check {
				users += " " + check
			}
		}
		for _, option := range columnOptions {
			users += " " + strings.Trim(now.options[option], "'")
		}
	}
	return !mentions(users, column) && !r.now.isReferenced(t.oldID, column)
}

// widen gives columns room for the values of both schemas, so that the fill can store either.
func (r *release) widen(t *tableChange, selected func(column string) bool) []Step {
	return r.change(t, func(now *table) {
		r.eachFreeColumn(t, now, func(old *column, next column) {
			if old.typ == next.typ || !r.canRetype(t, now, old.name, true) ||
				!selected(t.newName(old.name)) {
				return
			}
			from, to := parseType(old.typ), parseType(next.typ)
			if from.family == "ENUM" && to.family == "ENUM" {
				for _, label := range without(to.labels, from.labels) {
					old.typ = strings.TrimSuffix(old.typ, ")") + ", " + sqltext.Line(label) + ")"
				}
			} else if to.holds(from) {
				old.typ = next.typ
			} else if precision := from.digits() + to.scale; to.family == "DECIMAL" &&
				precision <= maxPrecision && to.scale > from.scale &&
				(from.isInteger() || from.family == to.family) {
				old.typ = fmt.Sprintf("DECIMAL(%d, %d)", precision, to.scale)
			}
		})
	})
}

const maxPrecision = 65 // of a DECIMAL

func (t *tableChange) newName(column string) string {
	for _, r := range t.renames {
		if r.From == column {
			return r.To
		}
	}
	return column
}

// restrictColumns applies NOT NULL and narrower types. Conversions, which may change a value
// instead of refusing it, are applied only if convert is set.
func (r *release) restrictColumns(t *tableChange, convert bool) []Step {
	return r.change(t, func(now *table) {
		r.eachFreeColumn(t, now, func(old *column, next column) {
			from, to := parseType(old.typ), parseType(next.typ)
			exact := to.family == from.family && to.scale == from.scale &&
				slices.Contains([]string{"INT", "INT UNSIGNED", "TEXT", "BYTES", "DECIMAL", "ENUM"}, to.family)
			switch {
			case old.typ != next.typ && (exact || convert) && r.canRetype(t, now, old.name, false):
				*old = next
			case !mentions(next.rest, "not") || mentions(old.rest, "not"):
			case old.typ == next.typ:
				*old = next
			case !mentions(old.rest, "default"):
				old.rest = old.collation() + " NOT NULL" + strings.TrimPrefix(old.rest, old.collation())
			}
		})
	})
}

// inOldNames rewrites a list of columns for the table as it is now. It reports false if one of them
// is missing, or has yet to get its final type.
func (t *tableChange) inOldNames(now *table, clause string) (string, bool) {
	var pairs []string
	for _, next := range t.to.columns {
		if !mentions(clause, next.name) {
			continue
		}
		old := now.column(t.oldName(next.name))
		if old.typ != next.typ || old.collation() != next.collation() ||
			old.formula() != next.formula() ||
			!t.from.has(next.name) && slices.Contains(t.removed, next.name) {
			return "", false
		}
		pairs = append(pairs, sqltext.Ident(next.name), sqltext.Ident(old.name))
	}
	return strings.NewReplacer(pairs...).Replace(clause), true
}

func (t *tableChange) usesNewName(clause string) bool {
	return slices.ContainsFunc(t.renames, func(r Rename) bool { return mentions(clause, r.To) })
}

// addIndexes builds the selected new indexes. One whose name is still taken gets a spare name, and
// the switch renames it.
func (r *release) addIndexes(t *tableChange, selected func(index) bool) (steps []Step) {
	for _, name := range sortedKeys(t.to.indexes) {
		final := t.to.indexes[name]
		steps = append(steps, r.change(t, func(now *table) {
			parts, ready := t.inOldNames(now, final.parts)
			x := index{final.kind, parts}
			if !ready || t.from.indexes[name] == final || !selected(final) ||
				t.from.primaryKey != t.to.primaryKey || final.hasExpression() && t.usesNewName(final.parts) {
				return
			}
			for other, existing := range now.indexes {
				obsolete := t.from.indexes[other] != t.to.indexes[other]
				searches := x.kind == "FULLTEXT " || x.kind == "VECTOR "
				if existing == x || obsolete && searches && existing.kind == x.kind {
					return
				}
			}
			spare := name
			for n := 1; now.indexes[spare] != (index{}); n++ {
				spare = fmt.Sprint("kalam_new_", n)
			}
			now.indexes[spare] = x
		})...)
	}
	return steps
}

// addConstraints adds the selected new checks, and then the foreign keys.
func (r *release) addConstraints(t *tableChange, selected func(clause string, parent objectID) bool,
) []Step {
	checks := r.change(t, func(now *table) {
		for name, check := range t.to.checks {
			_, ready := t.inOldNames(now, check)
			if ready && !t.usesNewName(check) && now.checks[name] == "" && t.from.checks[name] == "" &&
				selected(check, objectID{}) {
				now.checks[name] = check
			}
		}
	})
	return append(checks, r.change(t, func(now *table) {
		for name, k := range t.to.foreignKeys {
			_, exists := now.foreignKeys[name]
			if !exists && !t.vanishes() && r.hasFinalKeys(r.now, t.oldID, k.columns) &&
				r.hasFinalKeys(r.now, k.parent, k.parentColumns) && selected(k.columns, k.parent) {
				now.foreignKeys[name] = k
			}
		}
	})...)
}
