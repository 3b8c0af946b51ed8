package oracle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// class is the type of an expression, as far as the generator distinguishes types.
type class string

const (
	integer  class = "int"  // small and signed, so that arithmetic doesn't overflow
	wide     class = "wide" // an integer of any size, signed or not
	decimal  class = "dec"
	double   class = "dbl" // a small multiple of a power of two, so that sums are exact
	text     class = "text"
	boolean  class = "bool"
	date     class = "date"
	datetime class = "datetime"
	clock    class = "time"
	binary   class = "bytes"
	enum     class = "enum"
	jsonDoc  class = "json"
	output   class = "output" // is only returned, never compared, sorted or computed with
)

// literals has the values of each class. Both rows and statements draw from them.
var literals = map[class][]string{
	integer: {"1", "0", "2", "3", "1", "2", "4", "5", "-1", "7"},
	wide: {"1", "0", "2", "3", "255", "4294967295", "9007199254740992", "9007199254740993",
		"9223372036854775807"},
	decimal: {"1.50", "0.00", "1.00", "2.00", "2.50", "-0.25", "-2.50", "99.95", "0.05"},
	double:  {"1.5e0", "0e0", "1e0", "2e0", "2.5e0", "-0.25e0", "-3e0", "100e0"},
	text: {"'a'", "'b'", "'ab'", "'a'", "'b'", "''", "'A'", "'Ab'", "'a '", "'abc'", "'é'", "'e'",
		"'日本'", "'a,b'", "'a%'", "'12'", "'👋 b'"},
	boolean: {"TRUE", "FALSE"},
	date: {"'2024-02-29'", "'2023-12-31'", "'2024-01-01'", "'2024-01-31'", "'2024-03-01'",
		"'2021-01-03'"},
	datetime: {"'2024-02-29 12:30:45'", "'2023-12-31 23:59:59'", "'2024-01-01 00:00:00'",
		"'2024-02-29 00:00:00'", "'2024-02-29 12:30:45.250000'", "'2021-01-03 07:05:09.000123'"},
	clock:  {"'12:30:45'", "'00:00:00'", "'23:59:59'", "'01:02:03.250000'", "'07:00:00'"},
	binary: {"x'61'", "x'6162'", "x'41'", "x'00'", "x'ff00'", "x'6100'"},
	enum:   {"'new'", "'done'", "'active'"},
	jsonDoc: {`'{"n": 1, "s": "a"}'`, `'{"n": 2, "s": "b", "l": [1, 2, 3]}'`, `'[1, 2]'`, `'{}'`,
		`'{"o": {"n": 3, "s": "é"}, "l": [], "z": null}'`, `'["a", {"n": 1}, [2.5, true]]'`, `'3'`,
		`'"a"'`},
}

// typedLiteral returns an expression of class c, even if its literals are written as strings.
func typedLiteral(c class, literal string) string {
	if name := castName(c); name != "" {
		return "CAST(" + literal + " AS " + name + ")"
	}
	return literal
}

func castName(c class) string {
	switch c {
	case date:
		return "DATE"
	case datetime:
		return "DATETIME(6)"
	case clock:
		return "TIME(6)"
	case jsonDoc:
		return "JSON"
	}
	return ""
}

// columnKinds lists the columns that a table may have. A name has the same class in every
// table, so that USING and NATURAL JOIN are well typed.
var columnKinds = []struct {
	name  string
	class class
	types []string
}{
	{"i1", integer, []string{"INT", "BIGINT"}},
	{"s1", text, []string{"VARCHAR(40)"}},
	{"i2", integer, []string{"TINYINT", "SMALLINT", "INT", "BIGINT"}},
	{"s2", text, []string{"VARCHAR(20)", "TEXT"}},
	{"w1", wide, []string{"BIGINT", "BIGINT UNSIGNED"}},
	{"u1", wide, []string{"TINYINT UNSIGNED", "SMALLINT UNSIGNED", "INT UNSIGNED"}},
	{"n1", decimal, []string{"DECIMAL(10,2)", "DECIMAL(30,4)"}},
	{"f1", double, []string{"DOUBLE", "DOUBLE", "FLOAT"}},
	{"b1", boolean, []string{"BOOLEAN"}},
	{"d1", date, []string{"DATE"}},
	{"t1", datetime, []string{"DATETIME(6)", "TIMESTAMP(6)"}},
	{"m1", clock, []string{"TIME(6)"}},
	{"y1", binary, []string{"VARBINARY(20)", "BLOB"}},
	{"e1", enum, []string{"ENUM('new', 'done', 'active')"}},
	{"j1", jsonDoc, []string{"JSON"}},
}

type column struct {
	name, sqlType string
	class         class
	values        []string
	notNull       bool
	unique        bool // part of the primary key or of a unique index
	defaultValue  string
}

// Table is a table of a random schema.
type Table struct {
	Name string
	// Indexes has a CREATE INDEX statement for each secondary index.
	Indexes []string
	// HasUnique reports whether one of them is unique.
	HasUnique bool

	columns []*column
	key     []*column
	paths   [][]*column // the columns of the key and of each index
}

// Create returns the CREATE TABLE statement, without the secondary indexes.
func (t *Table) Create() string {
	var b strings.Builder
	for _, c := range t.columns {
		b.WriteString(c.name + " " + c.sqlType)
		if c.notNull {
			b.WriteString(" NOT NULL")
		}
		if c.defaultValue != "" {
			b.WriteString(" DEFAULT " + c.defaultValue)
		}
		b.WriteString(", ")
	}
	return fmt.Sprintf("CREATE TABLE %s (%sPRIMARY KEY (%s))", t.Name, &b, names(t.key))
}

func names(columns []*column) string {
	all := make([]string, len(columns))
	for i, c := range columns {
		all[i] = c.name
	}
	return strings.Join(all, ", ")
}

// Generator generates statements for one random schema. The same source of random numbers gives
// the same statements. A Generator is not safe for concurrent use.
type Generator struct {
	Tables []*Table

	rand     *rand.Rand
	portable bool

	// The state of the current statement.
	aliases    int
	tablesLeft int      // bounds the statement's cost
	excluded   []*Table // the targets of a write, which its subqueries must not read
	ctes       []relation
	predicates int  // the depth of IN, ANY, ALL and EXISTS, in which MySQL refuses windows
	lateral    bool // LATERAL has been used
	rollsUp    bool // WITH ROLLUP has been used
}

// New returns a generator with a random schema. If portable is true, it generates only
// statements for which MariaDB agrees with MySQL.
func New(r *rand.Rand, portable bool) *Generator {
	g := &Generator{rand: r, portable: portable}
	for _, name := range []string{"ta", "tb", "tc", "td"} {
		g.Tables = append(g.Tables, g.newTable(name))
	}
	return g
}

func (g *Generator) chance(percent int) bool { return g.rand.IntN(100) < percent }

func (g *Generator) between(low, high int) int { return low + g.rand.IntN(high-low+1) }

func pick[T any](g *Generator, from []T) T { return from[g.rand.IntN(len(from))] }

func (g *Generator) oneOf(words ...string) string { return pick(g, words) }

// sample returns up to n different elements in random order.
func sample[T any](g *Generator, from []T, n int) []T {
	all := slices.Clone(from)
	g.rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(n, len(all))]
}

func (g *Generator) newTable(name string) *Table {
	t := &Table{Name: name}
	t.key = []*column{{name: "id", class: integer, sqlType: g.oneOf("INT", "BIGINT"),
		values: strings.Fields("-1 0 1 2 3 4 5 6 7 8 9")}}
	if g.chance(45) {
		first := pick(g, []column{
			{name: "ki", class: integer, sqlType: "INT", values: literals[integer][:3]},
			{name: "ki", class: integer, sqlType: "BIGINT", values: literals[integer][:3]},
			{name: "ks", class: text, sqlType: "VARCHAR(20)", values: literals[text][:7]},
			{name: "kd", class: date, sqlType: "DATE", values: literals[date][:3]},
			{name: "kt", class: datetime, sqlType: "DATETIME(6)", values: literals[datetime][:3]},
		})
		t.key[0].values = t.key[0].values[1:6]
		t.key = slices.Insert(t.key, 0, &first)
	}
	for _, c := range t.key {
		c.notNull, c.unique = true, true
	}
	t.columns, t.paths = slices.Clone(t.key), [][]*column{t.key}
	for i, kind := range columnKinds {
		if i >= 2 && !g.chance(40) || g.portable && kind.class == jsonDoc {
			continue
		}
		c := &column{name: kind.name, class: kind.class, sqlType: pick(g, kind.types),
			values: literals[kind.class], notNull: g.chance(20)}
		switch {
		case c.name == "u1":
			c.values = c.values[:5]
		case c.sqlType == "BIGINT UNSIGNED":
			c.values = append(slices.Clone(c.values), "9223372036854775808", "18446744073709551615")
		case c.class == wide:
			c.values = append(slices.Clone(c.values), "-1", "-9223372036854775807")
		}
		if c.indexable() && c.class != binary && g.chance(25) {
			c.defaultValue = pick(g, c.values)
		}
		t.columns = append(t.columns, c)
	}
	for range g.between(0, 4) {
		g.addIndex(t)
	}
	return t
}

func (c *column) indexable() bool {
	return c.class != jsonDoc && c.sqlType != "TEXT" && c.sqlType != "BLOB"
}

func (g *Generator) addIndex(t *Table) {
	candidates := t.columns
	if g.chance(50) {
		candidates = candidates[:len(t.key)+2] // the columns that joins use most
	}
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(c *column) bool {
		return !c.indexable()
	})
	columns, unique := sample(g, candidates, g.between(1, 3)), ""
	if slices.ContainsFunc(t.paths, func(p []*column) bool { return slices.Equal(p, columns) }) {
		return
	}
	if g.chance(20) {
		unique, t.HasUnique = "UNIQUE ", true
		for _, c := range columns {
			c.unique = true
		}
	}
	t.paths = append(t.paths, columns)
	t.Indexes = append(t.Indexes, fmt.Sprintf("CREATE %sINDEX %s_%d ON %s (%s)",
		unique, t.Name, len(t.paths), t.Name, names(columns)))
}
