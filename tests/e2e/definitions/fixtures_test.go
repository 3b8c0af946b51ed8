package definitions_test

import (
	"cmp"
	"fmt"
	"strings"
)

// fixture is a table with three rows. Besides its own columns, it has n, which numbers the rows,
// and who, which is the AUTHOR unless the table is shared.
type fixture struct {
	name     string
	kind     string // "" for USER
	elements string // columns, keys and constraints
	suffix   string // MySQL's table options
	options  string // inside WITH
	columns  string // those that rows has values for
	rows     [3]string
	probe    string // a condition that an index serves, and that some row meets

	// Statements, with @ for the table. setup follows CREATE TABLE, and change the full backup.
	setup, change string
}

func (f *fixture) shared() bool { return f.kind == "SHARED" }
func (f *fixture) stream() bool { return f.kind == "STREAM" }

func (f *fixture) create() string {
	options := f.options
	if !f.shared() {
		options = strings.TrimSuffix("AUTHOR = 'who', "+options, ", ")
	}
	return fmt.Sprintf("CREATE %s TABLE app.%s (n INT NOT NULL, who TEXT, %s) %s WITH (%s)",
		cmp.Or(f.kind, "USER"), f.name, f.elements, f.suffix, options)
}

// usage is the most demanding place that a type can have.
type usage int

const (
	inRow usage = iota
	inKey
)

// columnTypes has two values of each type, and the type that it is changed to, if any.
var columnTypes = []struct {
	sql     string
	usage   usage
	a, b    string
	becomes string
}{
	{"BOOLEAN", inKey, "true", "false", ""},
	{"TINYINT", inKey, "-128", "127", "SMALLINT"},
	{"SMALLINT", inKey, "-32768", "32767", "MEDIUMINT"},
	{"INT", inKey, "-2147483648", "0", "BIGINT"},
	{"BIGINT", inKey, "9007199254740993", "9223372036854775807", "BIGINT UNSIGNED"},
	{"TINYINT UNSIGNED", inKey, "0", "255", "INT UNSIGNED"},
	{"SMALLINT UNSIGNED", inKey, "0", "255", "TINYINT UNSIGNED"},
	{"INT UNSIGNED", inKey, "0", "4294967295", "BIGINT"},
	{"BIGINT UNSIGNED", inKey, "0", "18446744073709551615", ""},
	{"FLOAT", inKey, "0.1", "-3.4e38", "DOUBLE"},
	{"DOUBLE", inKey, "5e-324", "-1.234", ""},
	{"FLOAT(7, 2)", inKey, "0.1", "-12345.67", ""},
	{"DOUBLE UNSIGNED", inKey, "0", "1.5", "DOUBLE"},
	{"DECIMAL(30, 2)", inKey, "-0.01", "'1234567890123456789012345678.90'", "DECIMAL(40, 4)"},
	{"DECIMAL(5, 1) UNSIGNED", inKey, "0", "9999.9", ""},
	{"YEAR", inKey, "0", "2155", "INT"},
	{"BIT(64)", inKey, "5", "18446744073709551615", ""},
	{"TEXT", inKey, "''", `'a,"b"\r\n🙂'`, "VARCHAR(20)"},
	{"CHAR(4)", inKey, "'NULL'", "'x'", "ENUM('x', 'NULL')"},
	{"VARCHAR(9) COLLATE utf8mb4_0900_bin ENFORCED", inKey, "'Zoë'", "'adam'",
		"VARCHAR(9) COLLATE utf8mb4_0900_ai_ci ENFORCED"},
	{"VARCHAR(9) COLLATE utf8mb4_0900_ai_ci ENFORCED", inKey, "'Zoë'", "'adam'",
		"VARCHAR(9) COLLATE utf8mb4_0900_bin ENFORCED"},
	{"ENUM('b', 'it''s')", inKey, "'b'", "'it''s'", "ENUM('it''s', 'a', 'b')"},
	{"ENUM('2', '1')", inKey, "'1'", "'2'", "VARCHAR(5)"},
	{"SET('r', 'W(x)')", inKey, "''", "'r,W(x)'", "SET('W(x)', 'r', 's')"},
	{"VARBINARY(4)", inKey, "''", "X'00ff'", "BYTES"},
	{"JSON", inRow, "'null'", `'{"a":[null,12345678901234567890]}'`, ""},
	{"JSON", inRow, `'"null"'`, `'"5"'`, ""},
	{"DATE", inKey, "'0001-01-01'", "'9999-12-31'", ""},
	{"TIME(2)", inKey, "'-838:59:59.99'", "'00:00:00'", "TIME(6)"},
	{"DATETIME(0)", inKey, "'0001-01-01 00:00:00'", "'2026-03-04 05:06:07'", "TIMESTAMP(3)"},
	{"TIMESTAMP", inKey, "'1969-12-31 23:59:59.000001'", "'9999-12-31 23:59:59'", ""},
	{"UUID", inKey, "'01890a5d-ac96-774b-bcce-b302099a8057'", "'00000000-0000-0000-0000-000000000000'", ""},
	{"EMBEDDING(2)", inRow, "'[0.1,-1e-30]'", "'[0,0]'", ""},
}

// typeFixtures returns a table for each type, which has it in a nullable, a required and a generated
// column, and if possible in the primary key and in indexes.
func typeFixtures() (all []fixture) {
	for i, t := range columnTypes {
		columns := func(prefix, typ string) string {
			return fmt.Sprintf("%[1]sk %[2]s NOT NULL DEFAULT %[3]s, %[1]sv %[2]s, %[1]sg %[2]s AS (v)", prefix, typ, t.a)
		}
		name, _, _ := strings.Cut(strings.Fields(t.sql)[0], "(")
		f := fixture{name: fmt.Sprintf("t%d_%s", i, strings.ToLower(name)), elements: columns("", t.sql),
			columns: "k, v", rows: [3]string{t.a + ", " + t.b, t.b + ", NULL", t.b + ", " + t.a}}
		if t.usage == inKey {
			f.elements += ", PRIMARY KEY (k, n), UNIQUE (v), INDEX (g DESC, k)"
		} else {
			f.elements += ", PRIMARY KEY (n)"
		}
		if t.usage == inKey && !strings.HasPrefix(t.sql, "FLOAT") { // which no literal equals
			f.probe = "v = " + t.b
		}
		if t.becomes != "" {
			f.change = "ALTER TABLE @ " + columns("MODIFY ", t.becomes)
		}
		if name == "SET" { // its change reorders b
			f.probe = "v = " + t.a
		}
		all = append(all, f)
	}
	return all
}

// indexFixtures returns tables whose index is dropped and created again, which reuses its id.
func indexFixtures() (all []fixture) {
	const equal, match = "v = 'Running Häuser'", "MATCH (v) AGAINST ('Häuser')"
	for _, x := range []struct{ name, before, between, after, probe string }{
		{"same", "INDEX Xy (v) COMMENT 'c'", "", "INDEX xy (v)", equal},
		{"whole", "UNIQUE INDEX xy (v(3))", "", "UNIQUE INDEX xy (v)", equal},
		{"prefix", "INDEX xy (v)", "", "INDEX xy (v(3))", equal},
		{"descending", "INDEX xy (v)", "", "INDEX xy (v DESC)", equal},
		{"unique", "INDEX xy (v)", "", "UNIQUE INDEX xy (v)", equal},
		{"columns", "INDEX xy (v, who)", "", "INDEX xy (who, v)", equal},
		{"collation", "INDEX xy (v)", "ALTER TABLE @ MODIFY v TEXT COLLATE utf8mb4_0900_as_ci ENFORCED;",
			"INDEX xy (v)", equal},
		{"expression", "UNIQUE INDEX xy ((LOWER(v)))", "", "INDEX xy ((UPPER(v)), who)", "UPPER(v) = 'APPLES'"},
		{"kind", "INDEX xy (v)", "", "FULLTEXT INDEX xy (v)", equal},
		{"tokenizer", "FULLTEXT INDEX xy (v) WITH (tokenizer = 1)", "", "FULLTEXT INDEX xy (v) WITH (tokenizer = 2)", match},
		{"old_tokenizer", "FULLTEXT INDEX xy (v) WITH (tokenizer = 2)", "", "FULLTEXT INDEX xy (v) WITH (tokenizer = 1)", match},
		{"language", "FULLTEXT INDEX xy (v) WITH (language = 'german')", "", "FULLTEXT INDEX xy (v)", match},
	} {
		all = append(all, fixture{name: "index_" + x.name, elements: "v TEXT, PRIMARY KEY (n), " + x.before,
			columns: "v", rows: [3]string{"'Running Häuser'", "NULL", "'apples'"}, probe: x.probe,
			change: "DROP INDEX xy ON @; " + x.between + " ALTER TABLE @ ADD " + x.after})
	}
	return all
}

// usersOnly is the option of a fixture in which the group has no rows.
const usersOnly = "OWNERS = 'users'"

var numbers = [3]string{"1", "2", "3"}

// optionFixtures has the options and constraints. Parents come before their children.
var optionFixtures = []fixture{
	{name: "keyless", elements: "v INT", columns: "v", rows: numbers},
	{name: "counter", elements: "id INT AUTO_INCREMENT PRIMARY KEY, v INT", suffix: "AUTO_INCREMENT = 50",
		columns: "v", rows: numbers},
	{name: "defaults", elements: "id BIGINT AUTO_INCREMENT PRIMARY KEY, v INT DEFAULT NULL, " +
		"a UUID DEFAULT UUID_V7(), b TEXT DEFAULT ULID(), c DATETIME DEFAULT NOW(), d INT DEFAULT (1 + 2), " +
		"e DATETIME ON UPDATE CURRENT_TIMESTAMP", columns: "v", rows: numbers},
	{name: "presentation", elements: "`camelCase` INT COMMENT 'it''s', hidden INT INVISIBLE, PRIMARY KEY (n)",
		options: "COMMENT = 'a; b'", columns: "camelCase, hidden", rows: [3]string{"1, 4", "2, 5", "3, 6"},
		setup: "ALTER TABLE @ MODIFY hidden INT INVISIBLE FIRST", change: "ALTER TABLE @ ADD filled INT NOT NULL DEFAULT 7"},
	{name: "SpecialNames", elements: "userId INT, _order INT, `Größe (%)` INT, `a.b` INT, PRIMARY KEY (n), " +
		"INDEX `by size` (`größe (%)`), CONSTRAINT `a.b > 0` CHECK (`a.b` > 0)",
		columns: "userid, _order, `größe (%)`, `a.b`", rows: [3]string{"1, 1, 1, 1", "2, 2, 2, 2", "3, 3, 3, 3"},
		probe: "`größe (%)` = 2", change: "ALTER TABLE @ ADD `reply-to` INT, MODIFY userId BIGINT"},
	{name: "computed", elements: "v INT, k INT AS (v * 2) STORED, g INT AS (v + 1) NOT NULL, PRIMARY KEY (k), UNIQUE (g)",
		columns: "v", rows: numbers, change: "ALTER TABLE @ MODIFY g TEXT AS (CONCAT('g', v)) NOT NULL"},
	{name: "expressions", elements: "v TEXT, PRIMARY KEY (n), UNIQUE ((LOWER(v))), INDEX ((CONCAT(v, n)) DESC)",
		columns: "v", rows: [3]string{"'Ana'", "NULL", "'Bo'"}, probe: "LOWER(v) = 'ana'",
		setup: "ALTER TABLE @ ADD later INT DEFAULT 4"},
	{name: "key_prefix", elements: "v TEXT, PRIMARY KEY (v(2))", columns: "v",
		rows: [3]string{"'abc'", "'acc'", "'b'"}, probe: "v = 'acc'"},
	{name: "author_key", elements: "v INT, PRIMARY KEY (who, n), UNIQUE (v, who)", columns: "v", rows: numbers},
	{name: "collated", elements: "v VARCHAR(9) PRIMARY KEY", suffix: "COLLATE utf8mb4_0900_ai_ci ENFORCED",
		columns: "v", rows: [3]string{"'É'", "'a'", "'Z'"}, probe: "v = 'e'"},
	{name: "checked", elements: "v INT, PRIMARY KEY (n), CONSTRAINT positive CHECK (v > 0)", columns: "v",
		rows: numbers, change: "ALTER TABLE @ ADD CHECK (v < 9)"},
	{name: "vectors", elements: "v EMBEDDING(2), PRIMARY KEY (n), VECTOR INDEX (v)", columns: "v",
		rows: [3]string{"'[1,0]'", "NULL", "'[0,1]'"}},
	{name: "attachments", elements: "v FILE, PRIMARY KEY (n)", columns: "v", rows: [3]string{"$file", "NULL", "$file"}},
	{name: "stored", elements: "v INT, PRIMARY KEY (n)", columns: "v", rows: numbers,
		options: "STORAGE = 'other', USE_USER_STORAGE = true, FLUSH_POLICY = 'rows:1000,interval:3600,keep:20', " +
			"DELETED_RETENTION = '1d', CODEC = 'msgpack'"},
	{name: "retained", elements: "v INT, made DATETIME DEFAULT NOW(), PRIMARY KEY (n)", columns: "v", rows: numbers,
		options: "RETAIN = '90d', RETAIN_BY = 'made', FLUSH_POLICY = 'none'"},
	{name: "remembered", elements: "v INT, PRIMARY KEY (n)", columns: "v", rows: numbers, options: "HISTORY = '30d'",
		change: "ALTER TABLE @ SET (HISTORY = '7d')"},
	{name: "ruled", elements: "v INT, PRIMARY KEY (n)", options: "READERS = 'users'", columns: "v", rows: numbers,
		setup: "REVOKE UPDATE (v) ON @ FROM writer; CREATE POLICY small ON @ FOR INSERT TO user CHECK (NEW.v < 9)"},
	{name: "personal", elements: "v INT, PRIMARY KEY (n)", options: usersOnly, columns: "v", rows: numbers},
	{name: "expiring", kind: "STREAM", elements: "v INT, PRIMARY KEY (n), INDEX (v)",
		options: "TTL = '1h', SCOPE = 'user'", columns: "v", rows: numbers},
	{name: "plans", kind: "SHARED", elements: "v INT PRIMARY KEY", options: "ACCESS = 'public'", columns: "v",
		rows: numbers},
	{name: "parent", elements: "v INT PRIMARY KEY", columns: "v", rows: numbers},
	{name: "child", elements: "v INT, PRIMARY KEY (n), CONSTRAINT up FOREIGN KEY (v) REFERENCES parent (v) " +
		"ON DELETE CASCADE ON UPDATE SET NULL ENFORCED, FOREIGN KEY (v) REFERENCES plans (v) ENFORCED, " +
		"FOREIGN KEY (v) REFERENCES outside.t (v) ENFORCED", columns: "v", rows: numbers},
	{name: "tree", elements: "v INT, PRIMARY KEY (n), FOREIGN KEY (v) REFERENCES tree (n) ENFORCED", columns: "v",
		rows: [3]string{"NULL", "0", "2"}},
}

func fixtures() []fixture {
	return append(append(typeFixtures(), indexFixtures()...), optionFixtures...)
}
