package migrate

import "slices"

// foreignKey is a key through which a write to its parent may change the rows of its child.
type foreignKey struct {
	name                string
	child               *trackedTable
	columns, referenced columnSet
	onDelete, onUpdate  string // the first word of the action, such as "cascade" or "set"
}

// storedKey is a foreign key that the database has before the pending statements run.
type storedKey struct {
	table      tableName
	definition tokens
}

// addKey notes the foreign key in the definition of a column or constraint, if there is one. It
// assumes that the key is enforced.
func (a *reachAnalysis) addKey(child *trackedTable, t tokens) {
	rest := t.after("references")
	if len(rest) == 0 || !a.pending { // those of applied statements are in storedKeys
		return
	}
	parent := a.table(nameOf(rest.path(), child.name.namespace))
	key := &foreignKey{child: child, referenced: columnSet{"*": true}}
	if rest.is(0, "(") {
		key.referenced = columnList(rest)
	}
	if name := t.after("constraint"); !name.is(0, "foreign") {
		key.name = name.word()
	}
	if key.columns = columnList(t.after("foreign")); len(key.columns) == 0 {
		t.skip("column", "if", "not", "exists")
		key.columns[t.word()] = true
	}
	onDelete, onUpdate := rest.after("delete"), rest.after("update")
	key.onDelete, key.onUpdate = onDelete.word(), onUpdate.word()
	parent.referrers = append(parent.referrers, key)
	child.keys = append(child.keys, key)
}

// columnList returns the names in the first parentheses.
func columnList(t tokens) columnSet {
	names := columnSet{}
	for _, item := range t.inParentheses().split(",") {
		names[item.word()] = true
	}
	return names
}

// tableColumn is a column of a table, or its whole rows if column is "".
type tableColumn struct {
	table  *trackedTable
	column string
}

// overwrite notes that a write changes a column for all owners, or deletes their rows if column is
// "", and follows the actions of foreign keys.
func (a *reachAnalysis) overwrite(t *trackedTable, column string) {
	seen := make(map[tableColumn]bool)
	for queue := []tableColumn{{t, column}}; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		if seen[at] {
			continue
		}
		seen[at] = true
		a.destroy(at.table, at.column, at.column == "")
		for _, key := range at.table.referrers {
			queue = append(queue, key.affected(at.column)...)
		}
	}
}

// affected returns the parts of the child that change with a column of the parent, or with the
// deletion of its rows if column is "".
func (k *foreignKey) affected(column string) (list []tableColumn) {
	switch {
	case !slices.Contains(k.child.keys, k): // it was dropped
	case column == "" && k.onDelete == "cascade":
		list = append(list, tableColumn{k.child, ""})
	case column == "" && k.onDelete == "set",
		column != "" && k.referenced.has(column) && (k.onUpdate == "cascade" || k.onUpdate == "set"):
		for name := range k.columns {
			list = append(list, tableColumn{k.child, name})
		}
	}
	return list
}
