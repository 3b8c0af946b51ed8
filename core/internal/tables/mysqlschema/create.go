package mysqlschema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// CreateDatabase returns the text of SHOW CREATE DATABASE. CREATE DATABASE would give a namespace
// the defaults of MySQL, so one that lacks them is shown as CREATE NAMESPACE.
func CreateDatabase(n *ddl.Namespace, ifNotExists bool, q Quoting) string {
	name := q.name(string(n.Name))
	if ifNotExists {
		name = "/*!32312 IF NOT EXISTS*/ " + name
	}
	if n.Strict {
		name += " STRICT"
	}
	if !n.MySQL() {
		return "CREATE NAMESPACE " + name
	}
	collation := namespaceCollation(n)
	return fmt.Sprintf("CREATE DATABASE %s /*!40100 DEFAULT CHARACTER SET %s COLLATE %s */ "+
		"/*!80016 DEFAULT ENCRYPTION='N' */", name, ddl.Charset(collation), collation)
}

// CreateView returns the text of SHOW CREATE VIEW. With qualified, it names the view's namespace.
func CreateView(v *ddl.View, qualified bool, q Quoting) string {
	name := q.name(v.Shown())
	if qualified {
		name = q.name(string(v.Namespace)) + "." + name
	}
	if v.Listed {
		name += " (" + q.names(v.Columns) + ")"
	}
	return fmt.Sprintf("CREATE ALGORITHM=%s DEFINER=%s@%s SQL SECURITY INVOKER VIEW %s AS %s",
		cmp.Or(v.Algorithm, "UNDEFINED"), q.name(string(v.CreatedBy)), q.name("%"), name,
		q.statement(v.Query))
}

// CreateTable returns the text of SHOW CREATE TABLE.
//
// A dump replays it, so it must lose nothing. A table that MySQL could have is shown as MySQL
// shows it. Anything else, such as SHARED, AUTHOR or a policy, is shown in our own syntax: MySQL
// then refuses the dump, where leaving it out would restore a table without its protection.
func (l *Lister) CreateTable(t *ddl.Table, q Quoting) string {
	var lines []string
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.RowID && !c.ForIndex {
			lines = append(lines, q.column(t, l.withStoredPrecision(c)))
		}
	}
	for _, k := range keysOf(t) {
		lines = append(lines, q.key(t, k))
	}
	// MySQL lists both kinds of constraints by name.
	foreignKeys, checks := l.foreignKeys(t), t.VerifiedChecks()
	slices.SortFunc(foreignKeys, func(a, b foreignKey) int {
		return cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name))
	})
	slices.SortFunc(checks, func(a, b ddl.Check) int { return cmp.Compare(a.Name, b.Name) })
	for _, k := range foreignKeys {
		lines = append(lines, q.foreignKey(t, k))
	}
	for _, c := range checks {
		lines = append(lines, "CONSTRAINT "+q.name(c.Shown())+" CHECK ("+q.expression(t, c.Expr)+")")
	}
	kind := ""
	if t.Kind != ddl.UserTable {
		kind = string(t.Kind) + " "
	}
	return fmt.Sprintf("CREATE %sTABLE %s (\n  %s\n) %s", kind, q.name(t.Shown()),
		strings.Join(lines, ",\n  "), q.tableOptions(t))
}

// withStoredPrecision adds (6) to a time without a precision in a dump, whose values would
// otherwise be rounded when it is loaded. ORMs must see the type that they declared.
func (l *Lister) withStoredPrecision(c *ddl.Column) *ddl.Column {
	if l.Session != nil && l.Session.Dumping && LacksPrecision(*c) {
		c = new(*c)
		c.Type.Declared = c.Type.MySQL() + "(6)"
	}
	return c
}

// LacksPrecision reports whether c is a time that has microseconds although it did not ask for
// them. An explicit (6) is in Type.Declared.
func LacksPrecision(c ddl.Column) bool {
	k := c.Type.Kind
	return (k == value.Time || k == value.DateTime || k == value.Timestamp) &&
		c.Type.Coarse == 0 && c.Type.Declared == ""
}

func (q Quoting) tableOptions(t *ddl.Table) string {
	text := "ENGINE=" + engineName
	if t.CounterStart > 1 {
		text += fmt.Sprintf(" AUTO_INCREMENT=%d", t.CounterStart)
	}
	text += " DEFAULT CHARSET=" + ddl.Charset(t.CollationName()) + " COLLATE=" + t.CollationName()
	if t.Collated && !t.MySQL {
		text += " ENFORCED"
	}
	if t.Comment != "" {
		text += " COMMENT=" + stringLiteral(t.Comment)
	}
	options, rules := t.Extensions()
	if len(options) > 0 {
		text += " WITH (" + q.statement(strings.Join(options, ", ")) + ")"
	}
	for _, rule := range rules {
		text += "; " + q.statement(rule)
	}
	return text
}

func (q Quoting) column(t *ddl.Table, c *ddl.Column) string {
	typ := c.Type
	parts := []string{q.name(c.Shown()), lineBreaks.Replace(typ.MySQL())}
	if typ.File || typ.Kind == value.UUID || typ.Kind == value.Embedding {
		parts[1] = strings.ToLower(typ.SQL())
	}
	collation := typ.CollationName()
	ownCollation := collation != "" && collation != t.CollationName() && !typ.File
	// Outside a table that enforces collations, the column must ask for it.
	enforced := typ.Collated && !t.Collated && !typ.File
	if ownCollation && !enforced {
		parts = append(parts, "CHARACTER SET", ddl.Charset(collation), "COLLATE", collation)
	}
	if g := c.Generated; g != nil {
		parts = append(parts, "GENERATED ALWAYS AS ("+q.expression(t, g.Expr)+")", persistence(g))
	}
	if c.NotNull {
		parts = append(parts, "NOT NULL")
	} else if typ.Kind == value.Timestamp {
		parts = append(parts, "NULL")
	}
	if d := q.columnDefault(t, c); d != "" {
		parts = append(parts, "DEFAULT", d)
	}
	if c.OnUpdate {
		parts = append(parts, "ON UPDATE", currentTimestamp(typ))
	}
	if autoIncrements(t, c) {
		parts = append(parts, "AUTO_INCREMENT")
	}
	if c.Invisible {
		parts = append(parts, "/*!80023 INVISIBLE */")
	}
	if c.Comment != "" {
		parts = append(parts, "COMMENT", stringLiteral(c.Comment))
	}
	if c.Embed != nil {
		parts = append(parts, c.Embed.SQL())
	}
	if enforced { // last, where SQLAlchemy ignores words that it does not know
		parts = append(parts, "COLLATE", collation, "ENFORCED")
	}
	return strings.Join(parts, " ")
}

// columnDefault returns the text after DEFAULT, or "" to leave the clause out.
func (q Quoting) columnDefault(t *ddl.Table, c *ddl.Column) string {
	switch d := defaultOf(t, c); d.kind {
	case stringDefault:
		return stringLiteral(d.text)
	case expressionDefault:
		return "(" + q.statement(d.text) + ")"
	case bareDefault, nowDefault:
		return d.text
	}
	if c.NotNull || c.Generated != nil || isLarge(c.Type) || autoIncrements(t, c) {
		return ""
	}
	return "NULL"
}

func (q Quoting) key(t *ddl.Table, k key) string {
	columns := make([]string, len(k.columns))
	for i, position := range k.columns {
		c, part := &t.Columns[position], k.index.Part(i)
		if columns[i] = q.name(c.Shown()); c.ForIndex {
			columns[i] = "(" + q.expression(t, c.Generated.Expr) + ")"
		}
		if part.Prefix > 0 {
			columns[i] += fmt.Sprintf("(%d)", part.Prefix)
		}
		if part.Desc {
			columns[i] += " DESC"
		}
	}
	text := "KEY " + q.name(k.name)
	if k.name == primaryName {
		text = "PRIMARY KEY"
	} else if k.index.Unique {
		text = "UNIQUE " + text
	} else if !k.index.Ordinary() {
		text = k.index.Kind.SQL() + " " + text
	}
	text += " (" + strings.Join(columns, ",") + ")"
	if language := k.index.Language; language != "" && language != ddl.DefaultLanguage {
		text += " WITH (language = " + stringLiteral(language) + ")"
	}
	if k.index.Comment != "" {
		text += " COMMENT " + stringLiteral(k.index.Comment)
	}
	return text
}

func (q Quoting) foreignKey(t *ddl.Table, k foreignKey) string {
	var columns, referenced []string
	for i, position := range k.columns {
		columns = append(columns, q.name(t.Columns[position].Shown()))
		referenced = append(referenced, q.name(k.parentColumns[i]))
	}
	ns, _ := t.ParentOf(k.ForeignKey)
	parent := q.name(k.parentName)
	if ns != t.Namespace {
		parent = q.name(string(ns)) + "." + parent
	}
	text := fmt.Sprintf("CONSTRAINT %s FOREIGN KEY (%s) REFERENCES %s (%s)", q.name(k.Name),
		strings.Join(columns, ", "), parent, strings.Join(referenced, ", "))
	if rule := k.OnDelete.Rule(); rule != string(ddl.NoAction) {
		text += " ON DELETE " + rule
	}
	if rule := k.OnUpdate.Rule(); rule != string(ddl.NoAction) {
		text += " ON UPDATE " + rule
	}
	if !t.MySQL {
		text += " ENFORCED"
	}
	return text
}
