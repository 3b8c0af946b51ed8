package migrate

import (
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
)

// A write with a plain table name reaches only the caller's rows, but DROP and TRUNCATE reach those
// of all owners. A migration that moves values and then removes their source would therefore lose
// everybody else's values. This file finds such pairs of statements, and guard.go asks the server
// whether anybody else has rows.
//
// The analysis reads all files, including the applied ones, and stores nothing. So it gives the
// same answer in every run and in a dry run, and it covers files that an earlier release applied.
// It works on tokens, because the server could not bind a statement whose tables have changed since
// or don't exist yet. Any word of a write counts as a column that it reads, which errs on the side
// of stopping. See docs/adr/0061-safe-migrations.md.

// tableName is a name with its namespace.
type tableName struct{ namespace, name string }

func (n tableName) String() string { return n.namespace + "." + n.name }

func (n tableName) forAllOwners() string {
	return sqltext.IdentIfNeeded(n.namespace) + ".*." + sqltext.IdentIfNeeded(n.name)
}

// trackedTable is a table across its renames.
type trackedTable struct {
	name tableName
	// stored is where its rows are before the pending statements run. It is zero if it has none.
	stored tableName
	// filledFrom has the stored tables from which pending statements copy all owners' rows to it.
	filledFrom []tableName
	// storedColumns has the present names of the columns that pending statements rename.
	storedColumns map[string]string
	writes        []*partialWrite
	// keys are its foreign keys, and referrers are those that refer to it.
	keys, referrers []*foreignKey
}

// location is the place of a statement.
type location struct {
	file string
	line int
}

// partialWrite is a write's use of a table that leaves out the other owners.
type partialWrite struct {
	location
	table, target tableName // as they were called then
	verb          string
	targets       []*trackedTable
	// gathers is set if all owners' rows are read, but written to the caller's rows of targets[0].
	gathers bool
	// flow is set if the write is a step of that flow. A run may be late or fail, so it never counts
	// as having reached all owners.
	flow     string
	assigned columnSet
	copied   columnSet // the part of reads that is in the SET clause of an UPDATE
	reads    columnSet // nil for the target of an INSERT
	// repeated has the columns that later writes for all owners have read for the same purpose. It
	// is nil until there is such a write.
	repeated columnSet
	loss     *loss // the first one
}

// columnSet is a set of names, in which "*" stands for all.
type columnSet map[string]bool

func (s columnSet) has(name string) bool { return s[name] || s["*"] }

// needs reports whether the other owners' values of a column have yet to be moved. "" stands for
// whole rows.
func (w *partialWrite) needs(t *trackedTable, column string) bool {
	if column == "" {
		return w.repeated == nil
	}
	inPlace := len(w.targets) == 1 && w.targets[0] == t && len(w.assigned) == 1 && w.assigned[column]
	return w.reads.has(column) && !w.repeated.has(column) && !inPlace
}

// loss is a statement that destroys values which a partialWrite has not reached.
type loss struct {
	location
	what string // such as "column name of app.people"
}

// hazard is a finding about a step. It matters only if other owners have rows in table, and
// userTable is a USER table too.
type hazard struct {
	table, userTable tableName
	write            *partialWrite
	loss             *loss // set if the step is the loss, and nil if it is the write
}

// reachAnalysis follows the statements of a project in order.
type reachAnalysis struct {
	dryRun bool
	// findProcedure returns the definition of a procedure that no file has created, or nil.
	findProcedure func(tableName) tokens
	// findFlow does the same for a flow, and findType returns the present type of a column.
	findFlow                 func(tableName) tokens
	findType                 func(table tableName, column string) tokens
	views, procedures, flows map[tableName]tokens
	tables                   map[tableName]*trackedTable
	hazards                  map[*step][]hazard
	storedKeys               []storedKey // until the first pending statement

	// The current statement.
	location
	step    *step
	pending bool
	running []tableName // the flows whose steps are being analyzed, outermost first
}

// addFile analyzes a file whose first steps are done.
func (a *reachAnalysis) addFile(f *File, done int) {
	for i := range f.steps {
		if a.step, a.pending = &f.steps[i], i >= done; a.step.rolledBack {
			continue
		}
		if a.pending { // the tables now have the names that the server knows
			for _, key := range a.storedKeys {
				a.addKey(a.table(key.table), key.definition)
			}
			a.storedKeys = nil
		}
		namespace := a.step.namespace
		for _, st := range a.step.statements {
			a.location = location{f.Name, st.Line}
			if t := tokenize(st.Text); t.accept("use") {
				t.skip("namespace")
				namespace = t.word()
			} else {
				a.statement(t, namespace)
			}
		}
	}
}

func nameOf(path []string, namespace string) tableName {
	if len(path) == 0 {
		return tableName{}
	}
	if len(path) > 1 {
		namespace = path[0]
	}
	return tableName{namespace, path[len(path)-1]}
}

func (a *reachAnalysis) table(name tableName) *trackedTable {
	if a.tables[name] == nil {
		a.tables[name] = &trackedTable{name: name, stored: name}
	}
	return a.tables[name]
}

// report records a hazard, with the names that its tables have when the server is asked.
func (a *reachAnalysis) report(t *trackedTable, w *partialWrite, l *loss) {
	userTable := t
	if w.gathers {
		userTable = w.targets[0]
	}
	h := hazard{t.name, userTable.name, w, l}
	if a.dryRun {
		h.table, h.userTable = t.stored, userTable.stored
		for _, source := range t.filledFrom {
			if !w.gathers {
				a.hazards[a.step] = append(a.hazards[a.step], hazard{source, source, w, l})
			}
		}
	}
	a.hazards[a.step] = append(a.hazards[a.step], h)
}

// tableUse is a table in a write.
type tableUse struct {
	*trackedTable
	plain, allOwners bool // neither is set if an owner is named
}

// uses returns the tables of a statement, with views replaced by their tables, and adds the
// columns that it may read to reads. open has the views that are being expanded.
func (a *reachAnalysis) uses(t tokens, namespace string, reads columnSet, open ...tableName) (
	list []tableUse,
) {
	t = expandTableQueries(t)
	for i := range t {
		if t.isName(i) && t[i].Value != "*" || t.is(i, "*") && t.is(i-1, "select", "distinct", ",", ".") {
			reads[t[i].Value] = true
		}
	}
	for _, path := range steps.Scan("", t, nil).Tables {
		name := nameOf(path, namespace)
		if query := a.views[name]; query != nil && !slices.Contains(open, name) {
			list = append(list, a.uses(query, name.namespace, reads, append(open, name)...)...)
		} else {
			list = append(list, tableUse{a.table(name), len(path) < 3, isAllOwners(path)})
		}
	}
	return list
}

// expandTableQueries replaces TABLE t by SELECT * FROM t.
func expandTableQueries(t tokens) tokens {
	for i := len(t) - 2; i >= 0; i-- {
		if t.is(i, "table") && !t.is(i-1, ".") && t.isName(i+1) {
			t = slices.Concat(t[:i], tokenize("SELECT * FROM"), t[i+1:])
		}
	}
	return t
}

// listsOwners reports whether a statement has a condition such as _owner = 'ana'.
func listsOwners(t tokens) bool {
	for i := range t {
		if t[i].Kind == steps.String && (t.is(i-2, "_owner") && t.is(i-1, "=") ||
			t.is(i-3, "_owner") && t.is(i-2, "in")) {
			return true
		}
	}
	return false
}

// cutAssigned returns the columns that are set after a keyword, and the statement with these names
// blanked.
func cutAssigned(t tokens, keyword string) (columnSet, tokens) {
	assigned := columnSet{}
	t = slices.Clone(t)
	list := t.after(keyword)
	for _, assignment := range list[:list.index("where", "returning")].split(",") {
		if i := assignment.index("=") - 1; assignment.isName(i) {
			assigned[assignment[i].Value], assignment[i] = true, steps.Token{}
		}
	}
	return assigned, t
}

// write analyzes a statement if it writes rows.
func (a *reachAnalysis) write(t tokens, namespace string) {
	verb, path := t.write()
	if verb == "" {
		return
	}
	target := a.table(nameOf(path, namespace))
	w := partialWrite{location: a.location, verb: verb, reads: columnSet{}, target: target.name,
		targets: []*trackedTable{target}}
	if len(a.running) > 0 {
		w.flow = a.running[0].String()
	}
	if verb == "update" {
		w.assigned, t = cutAssigned(t, "set")
		values := t.after("set")
		w.copied = columnSet{}
		a.uses(values[:values.index("where")], namespace, w.copied)
		for _, joined := range a.uses(t[:t.index("set")], namespace, columnSet{}) {
			if joined.trackedTable != target {
				w.targets = append(w.targets, joined.trackedTable)
			}
		}
	}
	uses := a.uses(t, namespace, w.reads)
	if verb == "insert" { // it does not read its target, unless that is named again or updated
		i := slices.Index(uses, tableUse{target, len(path) < 3, isAllOwners(path)})
		if i >= 0 && t.index("update") == len(t) {
			if uses = slices.Delete(uses, i, i+1); len(path) < 3 && w.flow == "" {
				a.report(target, &partialWrite{location: a.location, table: target.name, verb: verb}, nil)
			}
		}
	}
	for _, use := range uses {
		if use.allOwners && w.flow == "" && !listsOwners(t.after("where")) {
			use.noteRepeat(&w)
		}
		if use.allOwners && isAllOwners(path) && verb == "insert" && a.pending {
			target.noteFill(use.trackedTable)
		}
		if use.plain || use.allOwners && len(path) < 3 || w.flow != "" {
			own := w
			own.table, own.gathers = use.name, use.allOwners && w.flow == ""
			own.copied = maps.Clone(w.copied)
			own.reads, own.assigned = maps.Clone(w.reads), maps.Clone(w.assigned)
			use.writes = append(use.writes, &own)
			a.report(use.trackedTable, &own, nil)
		}
	}
	if isAllOwners(path) {
		a.noteOverwrites(t, &w)
	}
}

// noteOverwrites notes the values that a write for all owners replaces or deletes.
func (a *reachAnalysis) noteOverwrites(t tokens, w *partialWrite) {
	assigned := w.assigned
	if w.verb == "insert" { // an upsert ends in UPDATE a = 1, or in UPDATE SET a = 1
		assigned, _ = cutAssigned(t, "update")
	}
	for _, column := range slices.Sorted(maps.Keys(assigned)) {
		a.overwrite(w.targets[0], column)
	}
	if t.is(t.index(writeVerbs...), "delete", "replace") {
		a.overwrite(w.targets[0], "")
	}
}

// noteFill notes that t gets rows for the owners who have some in source.
func (t *trackedTable) noteFill(source *trackedTable) {
	for _, name := range append([]tableName{source.stored}, source.filledFrom...) {
		if !slices.Contains(t.filledFrom, name) {
			t.filledFrom = append(t.filledFrom, name)
		}
	}
}

// noteRepeat marks the writes that a write which reads all owners' rows of t makes up for.
func (t *trackedTable) noteRepeat(repeat *partialWrite) {
	for _, w := range t.writes {
		same := w.verb == repeat.verb && slices.Contains(w.targets, repeat.targets[0])
		for column := range w.assigned {
			same = same && repeat.assigned[column]
		}
		if !same {
			continue
		}
		if w.repeated == nil {
			w.repeated = columnSet{}
		}
		for column := range repeat.reads {
			if !w.copied[column] || repeat.copied.has(column) { // a condition on it moves no values
				w.repeated[column] = true
			}
		}
	}
}

// destroy notes that all owners lose the values of a column, or rows if column is "". With
// copiesOnly, only writes to other tables count.
func (a *reachAnalysis) destroy(t *trackedTable, column string, copiesOnly bool) {
	l := &loss{a.location, "rows of " + t.name.String()}
	if column != "" {
		l.what = "values of column " + column + " of " + t.name.String()
	}
	for _, w := range t.writes {
		if !w.needs(t, column) || copiesOnly && w.targets[0] == t {
			continue
		}
		if w.flow != "" && w.location == a.location && w.targets[0] == t && w.assigned[column] {
			continue // the step itself sets the column
		}
		if a.report(t, w, l); w.loss == nil {
			w.loss = l
		}
		delete(w.reads, column) // a later column of that name has other values
	}
}
