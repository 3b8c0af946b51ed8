package oracle

import (
	"math/rand/v2"
	"regexp"
	"strings"
)

// MixedTable has text and JSON where numbers and times are expected, and a column for each kind of
// result.
const MixedTable = `CREATE TABLE mixed (id INT PRIMARY KEY, n VARCHAR(40), d VARCHAR(40),
	m VARCHAR(40), j JSON, at DATETIME(6), num DOUBLE, due DATETIME(6), txt VARCHAR(200))`

// dirtyValues has the values for the columns n, d, m and j. The first three of each are valid.
// None has exactly two bytes after a number, such as '1,5', which MySQL 8.4 overlooks in a VARCHAR.
var dirtyValues = map[string][]string{
	"n": {"'12'", "'2'", "' 7'", "'0'", "'-3'", "'1.25'", "'abc'", "'12x'", "'1,500'", "'true'"},
	"d": {"'2026-01-31'", "'2024-02-29'", "'2026-03-01 12:30:45'", "'31/12/2026'", "'2026-02-30'",
		"'2026-13-01'", "'tomorrow'", "'2026-01-31 noon'", "''"},
	"m": {"'12:30:45'", "'01:02'", "'100:00:00'", "'noon'", "'12:61:00'", "'900:00:00'"},
	"j": {`'{"a": 3}'`, `'{"a": "12"}'`, `'{"a": 0}'`, `'{"a": null}'`, `'{"a": "abc"}'`,
		`'{"a": [1]}'`, `'{"a": true}'`},
}

// illTypedGrammar has the forms of each symbol. A form has at most one operand that can fail, and
// always evaluates it, so a refusal does not depend on the order of evaluation.
var illTypedGrammar = map[string][]string{
	"write": {
		"UPDATE mixed SET num = {number}", "UPDATE mixed SET num = {number} WHERE id = 1",
		"UPDATE mixed SET due = {date}", "UPDATE mixed SET txt = {text} WHERE id = 2",
		"UPDATE mixed SET num = 1 WHERE {condition}", "DELETE FROM mixed WHERE {condition}",
		"INSERT INTO mixed (id, num) SELECT id + 10, {number} FROM mixed",
		"INSERT INTO mixed (id, due) SELECT id + 10, {date} FROM mixed",
		"INSERT INTO mixed (id) SELECT id + 10 FROM mixed WHERE {condition}",
		"INSERT INTO mixed (id, num) SELECT 10, SUM({number}) FROM mixed",
		"INSERT INTO mixed (id, num) VALUES (10, 1), (11, CAST({n} AS SIGNED))",
		"INSERT INTO mixed (id, due) VALUES (10, CAST({d} AS DATE))",
		"INSERT INTO mixed (id) VALUES (1) ON DUPLICATE KEY UPDATE num = {number}",
		"UPDATE mixed SET num = CASE WHEN n REGEXP '^[0-9]+$' THEN CAST(n AS SIGNED) END",
	},
	"as number": {"n", "n", "n", "j->'$.a'", "{number}"},
	"as date":   {"d", "d", "d", "{date}"},
	"number": {
		"CAST({as number} AS SIGNED)", "CAST({as number} AS DECIMAL(3, 2))",
		"CAST({as number} AS DOUBLE)", "({as number} + 1)", "(-{as number})", "(n DIV 2)",
		"ABS({as number})", "ROUND({as number})", "FLOOR({as number})", "SIGN({as number})",
		"IF({condition}, 1, 2)", "YEAR({as date})", "WEEK({as date})", "DATEDIFF({as date}, at)",
		"EXTRACT(MONTH FROM {as date})", "TIMESTAMPDIFF(DAY, at, {as date})", "HOUR(m)",
		"TIME_TO_SEC(m)", "LENGTH({text})",
	},
	"date": {
		"CAST({as date} AS DATE)", "CAST({as date} AS DATETIME)", "LAST_DAY({as date})",
		"TIMESTAMP({as date})", "STR_TO_DATE(d, '%Y-%m-%d')", "STR_TO_DATE(d, '%d/%m/%Y')",
		"DATE_ADD({as date}, INTERVAL 1 DAY)", "(at + INTERVAL n DAY)", "ADDTIME(at, m)",
		"(at + INTERVAL CAST(n AS SIGNED) * 1000 + 3000 YEAR)",
		"CONVERT_TZ(d, '+00:00', '+01:00')", // MySQL leaves a time after the year 3000 as it is
	},
	"text": {
		"CAST(n AS CHAR(2))", "LEFT('abcdef', n)", "REPEAT('a', n)", "FORMAT(n, 2)", "HEX(UNHEX(n))",
		"DATE_FORMAT({as date}, '%Y')", "TIME_FORMAT(m, '%H:%i')", "CONCAT(CAST(m AS TIME))",
		"CONVERT(CONCAT(n, 'é') USING ascii)", "('a' || n)",
	},
	"condition": {
		"n", "NOT n", "n > 2", "n IN (2, 12)", "n BETWEEN 1 AND 9", "{number} > 2", "at < {as date}",
		"(n = 2 || id = 1)",
	},
}

var symbol = regexp.MustCompile(`\{[a-z ]+\}`)

// IllTypedWrite returns an INSERT that fills MixedTable, and a write with conversions that may fail
// for its rows.
func IllTypedWrite(r *rand.Rand) (fill, write string) {
	g := &Generator{rand: r}
	const row = "{n}, {d}, {m}, {j}, '2026-01-01', 5, '2020-01-01', 'old')"
	return g.expand("INSERT INTO mixed VALUES (1, " + row + ", (2, " + row), g.expand("{write}")
}

func (g *Generator) expand(form string) string {
	return symbol.ReplaceAllStringFunc(form, func(name string) string {
		name = strings.Trim(name, "{}")
		switch values := dirtyValues[name]; {
		case values == nil:
			return g.expand(pick(g, illTypedGrammar[name]))
		case g.chance(10):
			return "NULL"
		case g.chance(50):
			return pick(g, values[:3])
		default:
			return pick(g, values)
		}
	})
}
