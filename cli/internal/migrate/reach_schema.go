package migrate

import (
	"cmp"
	"maps"
	"slices"
)

// statement analyzes one statement. This file follows its changes of the schema.
func (a *reachAnalysis) statement(t tokens, namespace string) {
	if t.is(0, "execute") { // it names its owner on purpose, but a change of the schema ignores that
		t = t.inParentheses()
		verb, target := t.write()
		if len(a.running) == 0 && (verb != "" && !isAllOwners(target) || t.is(0, "call")) {
			return
		}
	}
	switch {
	case t.accept("create"):
		a.create(t, namespace)
	case t.accept("alter"):
		if t.skip("user", "shared", "stream"); t.accept("table") {
			t.skip("if", "exists")
			table := a.table(nameOf(t.path(), namespace))
			a.alter(table, t.split(","))
		} else {
			a.create(t, namespace) // ALTER VIEW
		}
	case t.accept("drop"):
		a.drop(t, namespace)
	case t.accept("truncate"):
		t.skip("table")
		table := a.table(nameOf(t.path(), namespace))
		a.destroy(table, "", false)
		if table.writes = nil; a.pending {
			table.stored, table.filledFrom = tableName{}, nil
		}
	case t.accept("rename"):
		t.accept("table", "tables")
		for _, pair := range t.split(",") {
			table := a.table(nameOf(pair.path(), namespace))
			pair.accept("to")
			a.rename(table, pair.path())
		}
	case t.accept("call"):
		a.call(nameOf(t.path(), namespace))
	case t.is(0, "run") && t.is(1, "flow"):
		t = t[2:]
		a.runFlow(nameOf(t.path(), namespace))
	default:
		a.write(t, namespace)
	}
}

func (a *reachAnalysis) create(t tokens, namespace string) {
	t = t[t.index("table", "view", "procedure", "flow", "index", "policy", "topic"):]
	kind := t.word()
	t.skip("if", "not", "exists")
	switch name := nameOf(t.path(), namespace); kind {
	case "table":
		delete(a.views, name)
		for _, definition := range t.inParentheses().split(",") {
			a.addKey(a.table(name), definition)
		}
	case "view":
		a.views[name] = t.after("as")
	case "procedure":
		a.procedures[name] = t
	case "flow":
		a.flows[name] = t
	}
}

func (a *reachAnalysis) alter(table *trackedTable, actions []tokens) {
	renamed := make(map[string]string)
	for _, t := range actions {
		verb := t.word()
		a.addKey(table, t)
		if verb == "drop" && t.is(0, "foreign", "constraint") {
			name := t[len(t)-1].Value
			table.keys = slices.DeleteFunc(table.keys, func(k *foreignKey) bool { return k.name == name })
		}
		if len(t) > 1 && t.is(0, "index", "key", "primary", "foreign", "check", "constraint") {
			continue
		}
		if verb == "rename" && !t.is(0, "column") && !t.is(1, "to") {
			t.skip("to", "as")
			a.rename(table, t.path())
			continue
		}
		if verb == "set" && setsRetention(t) {
			a.overwrite(table, "")
		}
		t.skip("column", "if", "exists")
		switch column := t.word(); verb {
		case "drop":
			a.destroy(table, column, false)
			for from, to := range renamed {
				if to == column {
					a.destroy(table, from, false)
				}
			}
		case "rename", "change":
			t.accept("to")
			renamed[column] = t.word()
			a.redefine(table, column, t)
		case "modify":
			a.redefine(table, column, t)
		}
	}
	if a.pending {
		stored := make(map[string]string)
		maps.Copy(stored, table.storedColumns)
		for from, to := range renamed {
			stored[to] = cmp.Or(table.storedColumns[from], from)
		}
		table.storedColumns = stored
	}
	for _, key := range table.keys {
		key.columns.rename(renamed)
	}
	for _, key := range table.referrers {
		key.referenced.rename(renamed)
	}
	for _, w := range table.writes {
		w.reads.rename(renamed)
		w.copied.rename(renamed)
		if w.repeated.rename(renamed); w.targets[0] == table {
			w.assigned.rename(renamed)
		}
	}
}

// setsRetention reports whether a list of table options turns RETAIN on.
func setsRetention(options tokens) bool {
	for i := range options {
		if options.is(i, "retain") {
			value := options[i+1:]
			value.accept("=")
			return !value.is(0, "none", "'none'", "''")
		}
	}
	return false
}

// rename replaces names all at once, since columns may exchange theirs.
func (s columnSet) rename(names map[string]string) {
	moved := columnSet{}
	for from, to := range names {
		if s[from] {
			moved[to] = true
		}
		delete(s, from)
	}
	maps.Copy(s, moved)
}

func (a *reachAnalysis) rename(t *trackedTable, to []string) {
	a.vacate(t.name)
	if t.name = nameOf(to, t.name.namespace); !a.pending {
		t.stored = t.name
	}
	a.tables[t.name] = t
	delete(a.views, t.name)
}

func (a *reachAnalysis) drop(t tokens, namespace string) {
	t.skip("user", "shared", "stream")
	kind := t.word()
	t.skip("if", "exists")
	for _, item := range t.split(",") {
		switch name := nameOf(item.path(), namespace); kind {
		case "table", "tables":
			a.dropTable(name)
		case "view":
			delete(a.views, name)
		case "namespace", "database", "schema":
			for table := range a.tables {
				if table.namespace == name.name {
					a.dropTable(table)
				}
			}
		}
	}
}

func (a *reachAnalysis) dropTable(name tableName) {
	a.destroy(a.table(name), "", false)
	a.table(name).keys = nil
	a.vacate(name)
}

// vacate makes a name stand for a new, empty table.
func (a *reachAnalysis) vacate(name tableName) {
	a.tables[name] = &trackedTable{name: name}
	if !a.pending {
		a.tables[name].stored = name
	}
}
