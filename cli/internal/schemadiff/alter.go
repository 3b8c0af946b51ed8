package schemadiff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
)

// tableChange is a table in both schemas.
type tableChange struct {
	oldID objectID
	// from is nil for a new table. It is a copy that already has the new names, and loses the keys
	// and policies that are dropped early. to is nil for a dropped table.
	from, to *table
	renames  []Rename // of columns

	actions, losses         []string // of the main ALTER TABLE, which is atomic
	addIndexes, dropIndexes []string // actions for after it
	removed, added, retyped []string // columns; a renamed one is both removed and added
	required                []column // added as nullable, and made NOT NULL afterwards
	droppedLast             []string // columns that stay until everything else has changed

	copies    bool // the server has to copy the rows
	dropsKey  bool // the main statement drops an index or the primary key
	recreated bool // it has another kind, or is a stream that can't be altered
	displaced bool // it is dropped, and another table takes its name
	lacksKey  bool // a write to it could break a detached foreign key
	isNew     bool // from is the result of CREATE TABLE
	needsLock bool // between two steps, it allows writes that neither schema does
}

// vanishes reports whether the old table ceases to exist under its name.
func (t *tableChange) vanishes() bool {
	return t.oldID.name != "" && (t.to == nil || t.recreated || t.to.id != t.oldID)
}

func (t *tableChange) act(actions ...string) { t.actions = append(t.actions, actions...) }

func (t *tableChange) lose(format string, args ...any) {
	t.losses = append(t.losses, fmt.Sprintf(format, args...))
}

func (c *comparison) emitAlter(p phase, id objectID, actions []string, losses ...string) {
	if len(actions) == 1 {
		c.emit(p, id, "ALTER "+id.typed()+" "+actions[0], losses...)
	} else if len(actions) > 1 {
		c.emit(p, id, "ALTER "+id.typed()+"\n  "+strings.Join(actions, ",\n  "), losses...)
	}
}

// alterTable computes the actions for columns, indexes, checks and options.
func (c *comparison) alterTable(t *tableChange) {
	from, to := t.from, t.to
	if from == nil || to == nil {
		return
	}
	if from.kind == "" {
		c.raiseFileHistory(from)
	}
	rebuilt := from.kind != to.kind || from.collation != to.collation
	if rebuilt && from.kind == to.kind && from.kind != streamKind {
		c.refuse(to.id, "the default collation of %s can't be changed; add a table with "+
			"another name, copy the rows in a migration of your own, and then remove this one", to.id)
	}
	t.removeColumns(c.to)
	t.defineColumns(c.from.likeMySQL(to.id.namespace))
	var first []string // actions that release the columns
	if from.primaryKey != to.primaryKey {
		t.copies, t.dropsKey = true, true
		if from.primaryKey != "" {
			first = append(first, "DROP PRIMARY KEY")
			delete(from.indexes, "primary_prefix") // it is dropped with the key
		}
		if to.primaryKey != "" {
			t.act("ADD " + to.primaryKey)
		}
	}
	first = append(first, t.alterIndexes()...)
	sameCheck := func(name string) bool {
		return from.checks[name] == to.checks[name] && !mentions(from.checks[name], t.removed...)
	}
	for _, name := range slices.DeleteFunc(sortedKeys(from.checks), sameCheck) {
		first = append(first, "DROP CHECK "+sqltext.Ident(name))
	}
	for _, name := range slices.DeleteFunc(sortedKeys(to.checks), sameCheck) {
		t.act("ADD " + to.checks[name])
	}
	if author := from.options["AUTHOR"]; author != "" && !to.has(strings.Trim(author, "'")) {
		first = append(first, "SET (AUTHOR = '')")
	}
	if set := changedOptions(from.options, to.options); set != nil {
		t.act("SET (" + commas(set) + ")")
	}
	if from.counter != to.counter {
		t.act(cmp.Or(strings.TrimSpace(to.counter), "AUTO_INCREMENT = 1"))
	}
	t.actions = append(first, t.actions...)
	t.markShorterPeriods()
	t.recreated = from.kind != to.kind || from.kind == streamKind && (rebuilt || t.copies ||
		from.options["TTL"] != to.options["TTL"] || from.options["SCOPE"] != to.options["SCOPE"])
}

// removeColumns drops and renames columns, after releasing them from those computed from them.
func (t *tableChange) removeColumns(target *Schema) {
	dropped := without(t.from.columnNames(), t.to.columnNames())
	t.removed = slices.Clone(dropped)
	for i, name := range dropped {
		if name, ok := strings.CutPrefix(name, displacedPrefix); ok {
			dropped[i], t.removed = name, append(t.removed, name)
		}
	}
	for _, r := range t.renames {
		t.removed, t.added = append(t.removed, r.From), append(t.added, r.To)
	}
	for i, col := range t.from.columns {
		if !mentions(col.formula(), t.removed...) {
			continue
		}
		name := strings.TrimPrefix(col.name, displacedPrefix)
		if at := slices.Index(t.added, col.name); at >= 0 {
			name = t.renames[at].From
		}
		t.act("MODIFY COLUMN " + sqltext.Ident(name) + " " + col.typ + col.collation())
		t.from.columns[i].rest += " " // so that it is defined again
	}
	for _, name := range dropped {
		if t.canDropLast(name, target) {
			t.droppedLast = append(t.droppedLast, name)
			continue
		}
		t.act("DROP COLUMN " + sqltext.Ident(name))
		t.lose("%s", t.columnLoss(name))
	}
	for _, r := range t.renames {
		t.act("RENAME COLUMN " + sqltext.Ident(r.From) + " TO " + t.to.column(r.To).label)
	}
}

func (t *tableChange) columnLoss(name string) string {
	return fmt.Sprintf("drops column %s.%s with its values", t.oldID.path(), name)
}

// canDropLast reports whether no other change needs a dropped column to be gone.
func (t *tableChange) canDropLast(name string, target *Schema) bool {
	col := t.from.column(name)
	if t.to.has(name) || col.name == "" || col.formula() != "" || col.typ == "FILE" ||
		col.hasExpression() || mentions(t.from.primaryKey, name) ||
		mentions(col.rest, "auto_increment") {
		return false
	}
	return !slices.ContainsFunc(target.objects, func(o *object) bool { // the name may be ambiguous
		text := o.text
		if o.table != nil {
			text = o.table.policyText()
		}
		return (o.table != nil || o.id.kind == kindView) && mentions(text, name) &&
			(o.id == t.to.id || mentions(text, t.to.id.name))
	})
}

// defineColumns adds, changes and moves columns. Under MySQL's rules, every type has a default.
func (t *tableChange) defineColumns(likeMySQL bool) {
	unplaced := slices.DeleteFunc(t.from.columnNames(),
		func(name string) bool { return !t.to.has(name) })
	for i, col := range t.to.columns {
		old, position := t.from.column(col.name), ""
		switch {
		case len(unplaced) > 0 && unplaced[0] == col.name:
		case len(unplaced) == 0 && t.to.primaryKey != "": // otherwise my_row_id has to stay last
		case i > 0:
			position = " AFTER " + t.to.columns[i-1].label
		case t.to.kind == "":
			position = " AFTER metadata"
		default:
			position = " FIRST"
		}
		if unplaced = without(unplaced, []string{col.name}); old == col && position == "" {
			continue
		}
		computed := col.formula() != "" && col.formula() != old.formula()
		t.copies = t.copies || computed && !embedClause.MatchString(col.rest) ||
			mentions(col.rest, "auto_increment") && !mentions(old.rest, "auto_increment")
		switch old.label {
		case "":
			if !likeMySQL && col.needsValue() && !mentions(t.to.primaryKey, col.name) {
				t.required = append(t.required, col)
				col = col.nullable()
			}
			t.act("ADD COLUMN " + col.sql() + position)
			t.added = append(t.added, col.name)
			t.copies = t.copies || col.differsPerRow()
			continue
		case col.label:
			t.act("MODIFY COLUMN " + col.sql() + position)
		default:
			t.act("CHANGE COLUMN " + old.label + " " + col.sql() + position)
		}
		if computed && (old.formula() == "" || embedClause.MatchString(col.rest)) {
			t.lose("replaces the values of column %s.%s with computed ones", t.oldID.path(), col.name)
		}
		if old.typ != col.typ || old.collation() != col.collation() {
			t.retype(old, col)
		}
	}
}

func (x index) hasExpression() bool {
	return strings.HasPrefix(x.parts, " ((") || strings.Contains(x.parts, ", (")
}

// alterIndexes returns the actions that must precede those for columns. Where it can, it builds new
// indexes in a separate statement, which copies no rows, and drops the old ones afterwards.
func (t *tableChange) alterIndexes() (first []string) {
	from, to := t.from.indexes, t.to.indexes
	same := func(name string) bool { return from[name] == to[name] }
	added := slices.DeleteFunc(sortedKeys(to), same)
	var renames, obsolete []string
	rename := func(old, name string) string {
		return "RENAME INDEX " + sqltext.Ident(old) + " TO " + sqltext.Ident(name)
	}
	together := t.copies
	for _, name := range slices.DeleteFunc(sortedKeys(from), same) {
		x := from[name]
		at := slices.IndexFunc(added, func(name string) bool { return to[name] == x })
		if at < 0 && (x.kind == "FULLTEXT " || x.kind == "VECTOR ") {
			first, t.dropsKey = append(first, "DROP INDEX "+sqltext.Ident(name)), true
			continue
		}
		if _, reused := to[name]; reused {
			spare := fmt.Sprint("kalam_old_", len(first))
			for from[spare] != (index{}) {
				spare += "_"
			}
			first, name = append(first, rename(name, spare)), spare
		}
		if at >= 0 {
			renames, added = append(renames, rename(name, added[at])), slices.Delete(added, at, at+1)
			continue
		}
		obsolete = append(obsolete, name)
		together = together || mentions(x.parts, slices.Concat(t.removed, t.retyped)...)
	}
	for _, name := range added {
		t.addIndexes = append(t.addIndexes, "ADD "+to[name].sql(name))
		t.copies = t.copies || together || to[name].hasExpression()
	}
	for _, name := range obsolete {
		if at := slices.IndexFunc(first, func(action string) bool {
			return strings.HasSuffix(action, " TO "+sqltext.Ident(name))
		}); together && at >= 0 { // it needs no spare name
			name, first = sqltext.NamesIn(first[at])[0], slices.Delete(first, at, at+1)
		}
		t.dropIndexes = append(t.dropIndexes, "DROP INDEX "+sqltext.Ident(name))
	}
	if together {
		t.act(t.addIndexes...)
		first, t.dropsKey = append(t.dropIndexes, first...), t.dropsKey || obsolete != nil
		t.addIndexes, t.dropIndexes = nil, nil
	}
	return append(first, renames...)
}
