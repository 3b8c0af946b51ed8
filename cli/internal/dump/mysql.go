package dump

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/internal/tablescan"
)

// mysql writes a script for MySQL 8.4. A per-user table gets the column _owner, with which all of
// its keys start. Types are wide enough for every value that KalamDB's admit.
type mysql struct {
	*dumper
	owner   mysqlColumn
	columns map[*table][]mysqlColumn // in the order of table.Columns
}

// Limits of InnoDB, in bytes. The one of a row leaves room for the columns that are not strings.
const (
	maxKeyBytes    = 3072
	maxRowBytes    = 50_000
	maxScalarBytes = 32 // of a number, a time or an ENUM
	bytesPerChar   = 4
	binaryCollate  = "utf8mb4_0900_bin"
)

// mysqlColumn is a column as MySQL gets it.
type mysqlColumn struct {
	name, typ  string
	collation  string
	attributes string
	unit       int // bytes for each unit of a string's length; 0 for other types
	length     int // of a string; 0 for a TEXT or BLOB type
	counts     bool
}

func (c *mysqlColumn) sql() string {
	text := sqltext.Ident(c.name) + " " + c.typ
	if c.collation != "" {
		text += " COLLATE " + c.collation
	}
	return text + c.attributes
}

// keyBytes returns how much of a key the whole column takes.
func (c *mysqlColumn) keyBytes() int {
	if c.unit == 0 {
		return maxScalarBytes
	}
	return cmp.Or(c.length*c.unit, maxKeyBytes+1)
}

func (m *mysql) begin(ctx context.Context) error {
	m.note("Left out for MySQL: grants, policies, table options, comments, CHECK constraints, and " +
		"the expressions of generated columns, whose values are plain. TIMESTAMP becomes DATETIME " +
		"in UTC.")
	if len(m.views) > 0 {
		m.note("Left out: the views %s.", strings.Join(m.views, ", "))
	}
	longest := 64
	for _, t := range m.tables {
		for _, o := range t.owners {
			longest = max(longest, utf8.RuneCountInString(o.id))
		}
	}
	m.owner = mysqlColumn{name: "_owner", typ: fmt.Sprintf("VARCHAR(%d)", longest),
		collation: binaryCollate, attributes: " NOT NULL", unit: bytesPerChar, length: longest}
	m.printf("\nSET NAMES utf8mb4;\nSET time_zone = '+00:00', foreign_key_checks = 0, "+
		"sql_mode = 'STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO';\n"+
		"CREATE DATABASE %s CHARACTER SET utf8mb4;\nUSE %[1]s;\n", sqltext.Ident(m.Namespace))
	m.columns = make(map[*table][]mysqlColumn)
	for _, t := range m.tables {
		if err := m.readColumns(ctx, t); err != nil {
			return err
		}
	}
	if err := m.keepEmojiDistinct(ctx); err != nil {
		return err
	}
	for _, t := range m.tables {
		if err := m.createTable(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

func (m *mysql) readColumns(ctx context.Context, t *table) error {
	shown, err := m.Client.Query(ctx, "SHOW FULL COLUMNS FROM "+m.qualified("", t.name))
	if err != nil {
		return err
	}
	free := maxRowBytes
	for _, row := range shown.Rows {
		from := t.column(tablescan.Field(row, "Field"))
		if from == nil {
			continue
		}
		c := mysqlType(from, free)
		free -= c.length * c.unit
		if collation := tablescan.Field(row, "Collation"); collation != "" {
			c.collation = mysqlCollation(collation)
		}
		if !from.Nullable {
			c.attributes = " NOT NULL"
		}
		m.addDefault(t, &c, row)
		m.columns[t] = append(m.columns[t], c)
	}
	return nil
}

// mysqlType returns the type for a column of a row that has so many bytes left.
func mysqlType(from *tablescan.Column, free int) mysqlColumn {
	c := mysqlColumn{name: from.Name, typ: sqltext.EscapeLineEnds(from.Type)}
	_, argument, _ := sqltext.CutParentheses(from.Type)
	length, _ := strconv.Atoi(argument) // 0 without one
	switch name := from.TypeName(); name {
	case "TEXT", "VARCHAR", "FILE":
		if c.unit, c.length = bytesPerChar, length; length == 0 || length*c.unit > free {
			c.typ, c.length = "LONGTEXT", 0
		}
	case "BYTES", "VARBINARY":
		if c.unit, c.length = 1, length; length == 0 || length > free {
			c.typ, c.length = "LONGBLOB", 0
		}
	case "UUID":
		c.typ, c.unit, c.length = "CHAR(36)", bytesPerChar, 36
	case "EMBEDDING":
		c.typ = "JSON"
	case "TIME", "DATETIME", "TIMESTAMP": // MySQL's TIMESTAMP ends in 2038
		c.typ = strings.Replace(withDigits(from.Type), "TIMESTAMP", "DATETIME", 1)
	}
	return c
}

// mysqlCollation returns a collation of utf8mb4, since KalamDB stores any text in any column.
func mysqlCollation(name string) string {
	switch {
	case strings.HasSuffix(name, "_cs"):
		return binaryCollate
	case strings.HasPrefix(name, "utf8mb4_"):
		return name
	case strings.HasSuffix(name, "_bin"):
		return "utf8mb4_bin"
	}
	return "utf8mb4_general_ci"
}

// addDefault adds the default from a row of SHOW FULL COLUMNS.
func (m *mysql) addDefault(t *table, c *mysqlColumn, row client.Row) {
	extra, value := tablescan.Field(row, "Extra"), tablescan.Field(row, "Default")
	_, digits, _ := sqltext.CutParentheses(c.typ)
	now, isTime := "CURRENT_TIMESTAMP("+digits+")", strings.HasPrefix(c.typ, "DATETIME")
	isExpression := strings.Contains(extra, "DEFAULT_GENERATED")
	large := c.typ == "JSON" || c.unit > 0 && c.length == 0
	if !isExpression && (c.unit != 1 && !strings.HasPrefix(c.typ, "BIT") || value == "") {
		value = sqltext.Line(value) // bytes and bits are literals already
	}
	switch {
	case strings.Contains(extra, "auto_increment"):
		c.attributes, c.counts = c.attributes+" AUTO_INCREMENT", true
	case row.IsNull("Default"):
	case isExpression && isTime && strings.HasPrefix(value, "CURRENT_TIMESTAMP"):
		c.attributes += " DEFAULT " + now
	case isExpression && !(large && isLiteral(value)):
		m.note("Left out: the default %s of %s.%s.", value, t.name, c.name)
	case large:
		c.attributes += " DEFAULT (" + value + ")"
	default:
		c.attributes += " DEFAULT " + value
	}
	if isTime && strings.Contains(extra, "on update") {
		c.attributes += " ON UPDATE " + now
	}
}

func isLiteral(sql string) bool {
	return strings.HasPrefix(sql, "'") && sqltext.TokenPattern.FindString(sql) == sql
}

// find returns columns by their names, after _owner if withOwner. It returns nil if one is missing.
func (m *mysql) find(t *table, withOwner bool, names []string) (list []mysqlColumn) {
	if withOwner {
		list = append(list, m.owner)
	}
	for _, name := range names {
		c := m.columnOf(t, name)
		if c == nil {
			return nil
		}
		list = append(list, *c)
	}
	return list
}

func (m *mysql) createTable(ctx context.Context, t *table) error {
	var lines []string
	if t.perUser {
		lines = append(lines, m.owner.sql())
	}
	for _, c := range m.columns[t] {
		lines = append(lines, c.sql())
	}
	for rows := t.Indexes; len(rows) > 0; {
		n := 1
		for n < len(rows) && tablescan.Field(rows[n], "Seq_in_index") != "1" {
			n++
		}
		lines, rows = append(lines, m.index(t, rows[:n])...), rows[n:]
	}
	for _, c := range m.columns[t] {
		if c.counts { // MySQL needs a key that starts with it
			lines = append(lines, "KEY ("+sqltext.Ident(c.name)+")")
		}
	}
	for _, k := range t.foreignKeys {
		if m.parentOf(&k) != nil {
			lines = append(lines, m.foreignKey(t, &k)...)
		} else if err := m.noteOutsideKey(ctx, t, &k); err != nil {
			return explain(err, "cannot read the parent of the foreign key %s of %s", k.name, t.name)
		}
	}
	m.printf("\nCREATE TABLE %s (\n  %s\n);\n", sqltext.Ident(t.name), strings.Join(lines, ",\n  "))
	return nil
}

// noteOutsideKey notes a key whose parent is not in the dump.
func (m *mysql) noteOutsideKey(ctx context.Context, t *table, k *foreignKey) error {
	parent, err := m.Client.Query(ctx, "SELECT owners FROM system.tables WHERE namespace = ? AND "+
		"name = ?", strings.ToLower(k.parentNamespace), strings.ToLower(k.parent))
	if err != nil {
		return err
	}
	perUser := len(parent.Rows) > 0 && parent.Rows[0].Text(0) != ""
	if perUser && strings.Contains(k.actions, "SET NULL") {
		m.noteOutside(t, k, "") // it would clear _owner too
		return nil
	}
	var to []mysqlColumn
	if perUser {
		to = append(to, m.owner)
	}
	for _, name := range k.parentColumns {
		to = append(to, mysqlColumn{name: name})
	}
	m.noteOutside(t, k, "FOREIGN KEY "+nameList(m.find(t, perUser, k.columns))+" REFERENCES "+
		sqltext.Ident(k.parentNamespace)+"."+sqltext.Ident(k.parent)+" "+nameList(to)+k.actions)
	return nil
}

// index returns the definition for the rows that SHOW INDEX has for one index, if it has one.
func (m *mysql) index(t *table, rows []client.Row) []string {
	name, kind := tablescan.Field(rows[0], "Key_name"), tablescan.Field(rows[0], "Index_type")
	var names []string
	for _, row := range rows {
		names = append(names, tablescan.Field(row, "Column_name"))
	}
	columns := m.find(t, t.perUser && kind == "BTREE", names)
	mixesCollations := slices.ContainsFunc(columns, func(c mysqlColumn) bool {
		return c.collation != columns[0].collation
	})
	switch {
	case columns != nil && kind == "FULLTEXT" && !mixesCollations:
		return []string{"FULLTEXT KEY " + sqltext.Ident(name) + " " + nameList(columns)}
	case columns == nil || kind != "BTREE":
		m.note("Left out: the index %s of %s.", name, t.name)
		return nil
	}
	first := len(columns) - len(rows)
	sizes := make([]int, len(columns))
	for i := range columns {
		if sizes[i] = columns[i].keyBytes(); i >= first && columns[i].unit > 0 {
			prefix, _ := strconv.Atoi(tablescan.Field(rows[i-first], "Sub_part")) // 0 for NULL
			sizes[i] = min(cmp.Or(prefix*columns[i].unit, sizes[i]), sizes[i])
		}
	}
	head := "KEY " + sqltext.Ident(name)
	if name == "PRIMARY" {
		head = "PRIMARY KEY"
	} else if tablescan.Field(rows[0], "Non_unique") == "0" {
		head = "UNIQUE " + head
	}
	if shorten(sizes) && !strings.HasPrefix(head, "KEY") {
		m.note("The key %s of %s covers only the start of long values, which must differ there.",
			name, t.name)
	}
	parts := make([]string, len(columns))
	for i, c := range columns {
		if parts[i] = sqltext.Ident(c.name); sizes[i] < c.keyBytes() {
			parts[i] += fmt.Sprintf("(%d)", sizes[i]/c.unit)
		}
		if i >= first && tablescan.Field(rows[i-first], "Collation") == "D" {
			parts[i] += " DESC"
		}
	}
	return []string{head + " (" + strings.Join(parts, ", ") + ")"}
}

// shorten cuts the longest parts of a key until it fits, and reports whether it had to.
func shorten(sizes []int) (shortened bool) {
	for limit := maxKeyBytes; ; limit -= bytesPerChar {
		total := 0
		for i := range sizes {
			shortened = shortened || sizes[i] > limit
			sizes[i] = min(sizes[i], limit)
			total += sizes[i]
		}
		if total <= maxKeyBytes {
			return shortened
		}
	}
}

func nameList(columns []mysqlColumn) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = sqltext.Ident(c.name)
	}
	return "(" + strings.Join(names, ", ") + ")"
}

// foreignKey returns the definition of a key, if MySQL can have it. It gets no name, because names
// must be unique in a whole database there.
func (m *mysql) foreignKey(t *table, k *foreignKey) []string {
	parent := m.parentOf(k)
	from, to := m.find(t, parent.perUser, k.columns), m.find(parent, parent.perUser, k.parentColumns)
	fromBytes, toBytes := 0, 0
	alike := from != nil && slices.EqualFunc(from, to, func(a, b mysqlColumn) bool {
		fromBytes, toBytes = fromBytes+a.keyBytes(), toBytes+b.keyBytes()
		return a.collation == b.collation && (a.typ == b.typ || a.unit > 0 && a.unit == b.unit)
	})
	var reason string
	switch {
	case !alike || max(fromBytes, toBytes) > maxKeyBytes:
		reason = "its columns are too long for MySQL, or differ in type"
	case parent.perUser && strings.Contains(k.actions, "SET NULL"):
		reason = "SET NULL would clear _owner too"
	default:
		return []string{"FOREIGN KEY " + nameList(from) + " REFERENCES " +
			sqltext.Ident(parent.name) + " " + nameList(to) + k.actions}
	}
	m.note("Left out: the foreign key %s of %s, because %s.", k.name, t.name, reason)
	return nil
}

func (m *mysql) destination(t *table, owner string) destination {
	to := destination{table: sqltext.Ident(t.name), columns: m.columnList(t)}
	if t.perUser {
		to.columns, to.leading = "`_owner`, "+to.columns, sqltext.Line(owner)+","
	}
	return to
}

func (m *mysql) end(context.Context) error {
	m.printf("\nSET foreign_key_checks = 1;\n")
	return nil
}
