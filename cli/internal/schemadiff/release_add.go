package schemadiff

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
)

// add appends the first phase of a release, and the columns of the second.
func (r *release) add() {
	next := r.now
	for _, o := range r.to.objects {
		if o.id.kind == kindNamespace || o.id.kind == kindModel && next.byID[o.id] == nil {
			next = next.with(o)
		}
	}
	unlocked := slices.DeleteFunc(r.existingTables(), r.countsColumns)
	for _, t := range unlocked {
		next = r.addColumns(next, t, false)
	}
	for _, t := range r.paired.changes {
		if r.canCreateEarly(t) {
			next = next.with(&object{id: t.to.id, table: r.earlyTable(next, t.to)})
		}
	}
	for _, o := range next.all(kindTable) {
		if o.table.kind == "" { // a new FILE column may raise its HISTORY
			files := o.table.clone()
			(&comparison{Plan: Plan{from: r.now, to: next}}).raiseFileHistory(files)
			next = next.with(&object{id: o.id, table: files})
		}
	}
	if next != r.now {
		next.normalizeFiles()
	}
	r.advance(next)
	for _, t := range unlocked {
		r.advance(r.addColumns(r.now, t, true))
	}
}

var (
	positionalInsert = regexp.MustCompile(
		`(?i)\b(?:INSERT|REPLACE|IGNORE|INTO)\s+(\S+)\s+(?:VALUES?|SELECT|WITH)\b`)
	selectsAll = regexp.MustCompile(`(?is)\b(?:INSERT|REPLACE|UNION)\b[^;]*(?:SELECT|[.,])\s*\*[^.]`)
)

// countsColumns reports whether a procedure or flow that is replaced may depend on the number of a
// table's columns. Those are then added under the lock.
func (r *release) countsColumns(t *tableChange) bool {
	return slices.ContainsFunc(r.from.objects, func(o *object) bool {
		if o.id.kind != kindProcedure && o.id.kind != kindFlow || !r.changes(o.id) {
			return false
		}
		return selectsAll.MatchString(o.text) && mentions(o.text, t.oldID.name) || slices.ContainsFunc(
			positionalInsert.FindAllStringSubmatch(o.text, -1),
			func(m []string) bool { return mentions(m[1], t.oldID.name) })
	})
}

// existingTables returns the tables whose rows are kept.
func (r *release) existingTables() []*tableChange {
	return slices.DeleteFunc(slices.Clone(r.paired.changes), func(t *tableChange) bool {
		return t.from == nil || t.to == nil || t.recreated ||
			r.from.byID[parseID(kindNamespace, t.to.id.namespace)] == nil
	})
}

// current returns a copy of a table as it is in s, under its old name.
func (t *tableChange) current(s *Schema) *table {
	if now := s.table(t.oldID); now != nil {
		return now.clone()
	}
	return emptyTable(t.oldID) // a plain user_files
}

// addColumns returns s with the new columns of a table. Those for which the server copies the rows
// are added only if slow is set, unless they need the lock for their rules.
func (r *release) addColumns(s *Schema, t *tableChange, slow bool) *Schema {
	now := t.current(s)
	count := len(now.columns)
	for i, col := range t.to.columns {
		if t.from.has(col.name) || now.has(col.name) || !r.canAddEarly(t, col) {
			continue
		}
		protected := r.protect(now, t, col.name)
		if !slow && !protected && (col.differsPerRow() || col.formula() != "") {
			continue
		}
		if col.needsValue() {
			col = col.nullable()
		}
		at := 0
		for _, before := range t.to.columns[:i] {
			if t.from.has(before.name) || !slices.Contains(t.removed, before.name) {
				at = max(at, now.position(t.oldName(before.name))+1)
			}
		}
		if i == len(t.to.columns)-1 {
			at = len(now.columns)
		}
		now.columns = slices.Insert(now.columns, at, col)
	}
	if len(now.columns) == count {
		return s
	}
	return s.with(&object{id: t.oldID, table: now})
}

func (t *tableChange) oldName(column string) string {
	for _, r := range t.renames {
		if r.To == column {
			return r.From
		}
	}
	return column
}

// canAddEarly reports whether a new column depends on nothing that changes later, and lets the old
// app insert rows.
func (r *release) canAddEarly(t *tableChange, col column) bool {
	switch {
	case embedClause.MatchString(col.rest), mentions(col.rest, "auto_increment"):
		return false
	case col.formula() != "" || col.hasExpression(): // a fill may also change its sources
		sources := slices.DeleteFunc(t.to.columnNames(), func(name string) bool {
			return !mentions(col.rest, name)
		})
		return !mentions(r.fill, sources...) && !slices.ContainsFunc(sources, func(name string) bool {
			return t.to.column(name) != t.from.column(name) || slices.Contains(t.added, name)
		})
	case col.needsValue() && r.from.likeMySQL(t.oldID.namespace): // the switch gives it 0 or ''
		return mentions(r.fill, col.name)
	}
	return true
}

// protect keeps users from writing a new column until the switch, if the new rules restrict it. It
// reports whether that takes a statement.
func (r *release) protect(now *table, t *tableChange, column string) (revoked bool) {
	if t.to.column(column).formula() != "" {
		return false
	}
	inRule := t.to.options["AUTHOR"] == sqltext.String(column) ||
		slices.ContainsFunc(r.to.all(kindTable), func(o *object) bool {
			text := o.table.policyText()
			return mentions(text, column) && (o.id == t.to.id || mentions(text, t.to.id.name))
		})
	for _, grantee := range allGrantees {
		for _, action := range []string{"INSERT", "UPDATE"} {
			p := privilege{action, grantee}
			if g := now.grant(p); g.allowed && (inRule || !t.to.grant(p).allows(column)) {
				g.except = append(slices.Clone(g.except), column)
				slices.Sort(g.except)
				now.grants[p], revoked = g, true
			}
		}
	}
	return revoked
}

// canCreateEarly reports whether t is a new table whose name is free.
func (r *release) canCreateEarly(t *tableChange) bool {
	if t.to == nil || r.from.byID[t.to.id] != nil || r.from.byID[t.to.id.as(kindView)] != nil {
		return false
	}
	if t.from != nil { // user_files is new only with its namespace
		return r.from.byID[parseID(kindNamespace, t.to.id.namespace)] == nil
	}
	return !slices.ContainsFunc(t.to.columns, func(col column) bool {
		m := embedClause.FindStringSubmatch(col.rest)
		return m != nil && r.changes(objectID{kindModel, "", lowerName(m[2])})
	})
}

// changes reports whether an existing definition is replaced or dropped.
func (r *release) changes(id objectID) bool {
	old, next := r.from.byID[id], r.to.byID[id]
	return old != nil && (next == nil || old.fingerprint() != next.fingerprint())
}

// earlyTable returns a new table as it can be created in s. If its keys, policies or listeners have
// to wait for the switch, users can't write to it until then.
func (r *release) earlyTable(s *Schema, target *table) *table {
	early := target.clone()
	maps.DeleteFunc(early.foreignKeys, func(_ string, k foreignKey) bool {
		// With rows from a fill, the key could refuse the old app's deletes, so it needs an undo.
		filled := mentions(r.fill, target.id.name)
		return filled || k.parent != target.id && !r.hasFinalKeys(s, k.parent, k.parentColumns)
	})
	maps.DeleteFunc(early.policies, func(_, text string) bool {
		_, condition, _ := sqltext.CutParentheses(text)
		return slices.ContainsFunc(r.to.objects, func(o *object) bool {
			before := s.byID[o.id]
			return (o.table != nil || o.id.kind == kindView) && o.id != target.id &&
				mentions(condition, o.id.name) &&
				(before == nil || o.table == nil || before.fingerprint() != o.fingerprint())
		})
	})
	if len(early.foreignKeys) == len(target.foreignKeys) &&
		len(early.policies) == len(target.policies) && !r.to.hasListener(target.id) {
		return early
	}
	for _, grantee := range allGrantees {
		for _, action := range []string{"INSERT", "UPDATE", "DELETE"} {
			if p := (privilege{action, grantee}); target.hasOwners() {
				early.grants[p] = grant{}
			}
		}
	}
	return early
}

// hasFinalKeys reports whether a table in s has its final name and primary key, and some columns
// have their final types and indexes. A foreign key on them can then be added before the switch.
func (r *release) hasFinalKeys(s *Schema, id objectID, columns string) bool {
	now, final, names := s.table(id), r.to.table(id), sqltext.NamesIn(strings.ToLower(columns))
	if now == nil || now.primaryKey != final.primaryKey ||
		now.options["OWNERS"] != final.options["OWNERS"] {
		return false
	}
	for _, name := range append(sortedKeys(now.indexes), sortedKeys(final.indexes)...) {
		if a, b := now.indexes[name], final.indexes[name]; a != b && mentions(a.parts+b.parts, names...) {
			return false
		}
	}
	for _, t := range r.paired.changes {
		if t.oldID == id && (t.vanishes() || mentions(columns, t.removed...)) {
			return false
		}
	}
	return !slices.ContainsFunc(names, func(name string) bool {
		a, b := now.column(name), final.column(name)
		return a.typ != b.typ || a.collation() != b.collation()
	})
}
