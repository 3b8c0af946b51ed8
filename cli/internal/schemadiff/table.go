package schemadiff

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
)

const (
	eventsTable = "webhook_events"
	streamKind  = "STREAM"
)

// table is SHOW CREATE TABLE, split into the parts that can change separately.
type table struct {
	id          objectID
	kind        string // USER, SHARED or STREAM; "" for user_files, which the server creates
	name        string // as SQL, with its capitals
	columns     []column
	primaryKey  string
	indexes     map[string]index
	checks      map[string]string // whole clauses, by name
	foreignKeys map[string]foreignKey
	counter     string              // " AUTO_INCREMENT = n"
	collation   string              // " COLLATE name ENFORCED"
	options     map[string]string   // without those that have their default
	grants      map[privilege]grant // likewise
	policies    map[string]string   // from FOR on
}

type column struct {
	name  string // in lower case
	label string // as SQL
	typ   string
	rest  string
}

func (c column) sql() string { return c.label + " " + c.typ + c.rest }

// formula returns the clause that computes a generated or embedding column, or "".
func (c column) formula() string {
	rest := strings.TrimPrefix(c.rest, c.collation())
	if before, expression, _ := sqltext.CutParentheses(rest); before == " GENERATED ALWAYS AS " {
		return expression
	}
	return embedClause.FindString(rest)
}

// needsValue reports whether existing rows would have no valid value for a new column.
func (c column) needsValue() bool {
	return c.formula() == "" && mentions(c.rest, "not") &&
		!mentions(c.rest, "default", "auto_increment")
}

func (c column) nullable() column {
	c.rest = strings.Replace(c.rest, " NOT NULL", "", 1)
	return c
}

// hasExpression reports whether the column's default may use other columns.
func (c column) hasExpression() bool { return strings.Contains(c.rest, " DEFAULT (") }

// differsPerRow reports whether adding the column computes its default for each existing row.
func (c column) differsPerRow() bool {
	return c.hasExpression() || mentions(c.rest, "uuid_v7", "ulid", "snowflake_id")
}

func (c column) collation() string { return collateClause.FindString(c.rest) }

type index struct{ kind, parts string }

func (x index) sql(name string) string { return x.kind + "INDEX " + sqltext.Ident(name) + x.parts }

type foreignKey struct {
	parent                          objectID
	columns, parentColumns, actions string
}

func (k foreignKey) sql(name string) string {
	return fmt.Sprintf("CONSTRAINT %s FOREIGN KEY (%s) REFERENCES %s (%s)%s", sqltext.Ident(name),
		k.columns, k.parent.sql(), k.parentColumns, k.actions)
}

// tableDefaults has the values that reset table options, unless the empty string does.
var tableDefaults = map[string]string{"OWNERS": "'both'", "STORAGE": "'local'", "CODEC": "'row'",
	"USE_USER_STORAGE": "false", "FLUSH_POLICY": "'default'", "DELETED_RETENTION": "'default'",
	"RETAIN": "'none'", "HISTORY": "'none'"}

// pattern compiles a regular expression for the start of a text, in which @ is a quoted name.
func pattern(expr string) *regexp.Regexp {
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(expr, "@", "(?:"+sqltext.QuotedName+")"))
}

var (
	tableHead     = pattern(`CREATE (\w+) TABLE (@\.@) $`)
	tableTail     = pattern(`( AUTO_INCREMENT = \d+)?( COLLATE \w+ ENFORCED)?(?: WITH \((.*)\))?$`)
	columnClause  = pattern(`(@) (\w+(?:\((?:'(?:[^'\\]|\\.)*'|[^')])*\))?(?: UNSIGNED)?)(.*)`)
	collateClause = pattern(` COLLATE \w+ ENFORCED`)
	embedClause   = pattern(` EMBED (@) USING (@)`)
	indexClause   = pattern(`(\w+ )?INDEX (@)(.*)`)
	checkClause   = pattern(`CONSTRAINT (@) CHECK `)
	keyClause     = pattern(`CONSTRAINT (@) FOREIGN KEY \(((?:@|, )+)\) ` +
		`REFERENCES (?:(@)\.)?(@) \(((?:@|, )+)\)(.*)`)
	grantRule  = pattern(`(GRANT|REVOKE) (\w+)(?: \((.*)\))? ON @\.@ \w+ (\w+)$`)
	policyRule = pattern(`CREATE POLICY (@) ON @\.@ (.*)`)
)

func lowerName(quoted string) string { return strings.ToLower(sqltext.Unquote(quoted)) }

func emptyTable(id objectID) *table {
	return &table{id: id, name: id.sql(), indexes: map[string]index{}, checks: map[string]string{},
		foreignKeys: map[string]foreignKey{}, options: map[string]string{},
		grants: map[privilege]grant{}, policies: map[string]string{}}
}

func parseTable(id objectID, sql string) (*table, error) {
	statements := sqltext.Split(sqltext.EscapeLineEnds(sql), ";")
	before, body, after := sqltext.CutParentheses(statements[0])
	head, tail := tableHead.FindStringSubmatch(before), tableTail.FindStringSubmatch(after)
	if head == nil || tail == nil {
		return nil, errFormat(sql)
	}
	t := emptyTable(id)
	t.kind, t.name, t.counter, t.collation = head[1], head[2], tail[1], tail[2]
	for _, option := range sqltext.Split(tail[3], ",") {
		if name, value, _ := strings.Cut(option, " = "); value != tableDefaults[name] {
			t.options[name] = value
		}
	}
	for _, part := range append(sqltext.Split(body, ","), statements[1:]...) {
		if !t.addPart(part) {
			return nil, errFormat(part)
		}
	}
	if id.name == filesTable && t.has("sha256") && t.has("uploaded") {
		t.removeBuiltInParts()
	}
	return t, nil
}

func (t *table) addPart(part string) (known bool) {
	var m []string
	is := func(re *regexp.Regexp) bool {
		m = re.FindStringSubmatch(part)
		return m != nil
	}
	switch {
	case is(columnClause):
		t.columns = append(t.columns, column{lowerName(m[1]), m[1], m[2], m[3]})
	case strings.HasPrefix(part, "PRIMARY KEY "):
		t.primaryKey = part
	case is(indexClause):
		t.indexes[sqltext.Unquote(m[2])] = index{m[1], m[3]}
	case is(checkClause):
		t.checks[lowerName(m[1])] = part
	case is(keyClause):
		parent := objectID{kindTable, cmp.Or(lowerName(m[3]), t.id.namespace), lowerName(m[4])}
		t.foreignKeys[sqltext.Unquote(m[1])] = foreignKey{parent, m[2], m[5], m[6]}
	case is(grantRule):
		except := slices.Sorted(slices.Values(sqltext.NamesIn(m[3])))
		t.grants[privilege{m[2], m[4]}] = grant{(m[1] == "GRANT") == (m[3] == ""), except}
	case is(policyRule):
		t.policies[lowerName(m[1])] = m[2]
	default:
		return false
	}
	return true
}

func (t *table) clone() *table {
	c := *t
	c.columns, c.indexes, c.checks = slices.Clone(t.columns), maps.Clone(t.indexes),
		maps.Clone(t.checks)
	c.foreignKeys, c.options = maps.Clone(t.foreignKeys), maps.Clone(t.options)
	c.grants, c.policies = maps.Clone(t.grants), maps.Clone(t.policies)
	return &c
}

func (t *table) position(name string) int {
	return slices.IndexFunc(t.columns, func(c column) bool { return c.name == name })
}

func (t *table) has(name string) bool { return t.position(name) >= 0 }

// column returns the zero value for an unknown name.
func (t *table) column(name string) column {
	if i := t.position(name); i >= 0 {
		return t.columns[i]
	}
	return column{}
}

func (t *table) columnNames() (names []string) {
	for _, c := range t.columns {
		names = append(names, c.name)
	}
	return names
}

func (t *table) hasOwners() bool {
	return t.kind != "SHARED" && t.options["SCOPE"] != "'namespace'"
}

func (t *table) policyText() string {
	return strings.Join(slices.Sorted(maps.Values(t.policies)), "\n")
}

// createSQL returns CREATE TABLE, without the rules.
func (t *table) createSQL() string {
	var parts []string
	for _, c := range t.columns {
		parts = append(parts, c.sql())
	}
	if t.primaryKey != "" {
		parts = append(parts, t.primaryKey)
	}
	for _, name := range sortedKeys(t.indexes) {
		parts = append(parts, t.indexes[name].sql(name))
	}
	for _, name := range sortedKeys(t.checks) {
		parts = append(parts, t.checks[name])
	}
	for _, name := range sortedKeys(t.foreignKeys) {
		parts = append(parts, t.foreignKeys[name].sql(name))
	}
	options := changedOptions(nil, t.options)
	if t.hasOwners() && t.options["OWNERS"] == "" { // a STRICT namespace has another default
		options = append(options, "OWNERS = 'both'")
	}
	return fmt.Sprintf("CREATE %s TABLE %s (\n  %s\n)%s", t.kind, t.name, strings.Join(parts, ",\n  "),
		t.counter+t.collation+with(options))
}
