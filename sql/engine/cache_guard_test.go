package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func guardWorld(t *testing.T) *world {
	w := newWorld(t)
	w.create("CREATE USER TABLE t (id INT PRIMARY KEY, s TEXT, d DECIMAL(8, 3), at DATETIME, doc JSON, e ENUM('b', 'a'), INDEX (s))")
	w.run(`INSERT INTO t VALUES (1, 'ab', 1.255, '2026-03-04 05:06:07', '{"a": 1}', 'a'), (2, 'a%', 2.5, '2026-01-01', '[1, 2]', 'b'),
		(3, 'b', -7, NULL, '"a"', NULL), (4, NULL, 2.5, '2020-02-29 23:59:59.5', NULL, 'a'), (5, '1', NULL, '2026-03-04', '1', 'b')`)
	return w
}

// TestPlanCache_GuardsWhatAPlanAssumes fills forms with literals and with parameters. Whichever
// plans are cached by then, the outcome must be that of a fresh plan.
func TestPlanCache_GuardsWhatAPlanAssumes(t *testing.T) {
	w, fresh := guardWorld(t), freshEngine()
	literals := strings.Fields(`1 2 0 3 300 2.5 2.50 0.001 1e0 9223372036854775807 18446744073709551615 '' 'a' 'a%' '%b' 'a\%' '_'
		'1' '2.5' '2026-03-04' '05:06:07.5' '%Y' '%H' '$.a' x'61'`)
	params := []any{nil, true, 1, 2, -1, 2.5, "a", "1", "a%", "2026-03-04", []byte("a"), testNow,
		[]any{}, []any{1}, []any{2, 3}, []any{"a", "b"}, []any{1, "a", nil}, []any{2.5}, map[string]any{"a": 1}}
	for _, form := range []string{
		"SELECT @", "SELECT -@, @ + 1, d * @, d / @ FROM t", "SELECT CONCAT(@, 'x'), (@) FROM t", "SELECT @ UNION SELECT @",
		"SELECT COALESCE(d, @), IF(id > 2, @, @), GREATEST(id, @) FROM t", "SELECT ROUND(d, @), TRUNCATE(d, @) FROM t",
		"SELECT id FROM t WHERE id = @", "SELECT id FROM t WHERE id > @ AND id <= @", "SELECT id FROM t WHERE s = @ OR s <=> @",
		"SELECT id FROM t WHERE at >= @", "SELECT id FROM t WHERE e = @ OR e > @", "SELECT id FROM t WHERE doc = @",
		"SELECT id FROM t WHERE id IN (@)", "SELECT id FROM t WHERE s NOT IN (@)", "SELECT id FROM t WHERE d IN (@, @)",
		"SELECT id FROM t WHERE s LIKE @", "SELECT id FROM t WHERE s LIKE 'aa%' ESCAPE @", "SELECT id FROM t WHERE s REGEXP @",
		"SELECT id FROM t WHERE @", "SELECT id, s, d FROM t ORDER BY @ DESC, id", "SELECT id FROM t ORDER BY s LIMIT @ OFFSET @",
		"SELECT d, e, COUNT(*) FROM t GROUP BY @, @", "SELECT id % @, COUNT(*) FROM t GROUP BY id % @",
		"SELECT DISTINCT LEFT(s, @) FROM t ORDER BY LEFT(s, @)", "SELECT SUM(id * @), SUM(id * @) FROM t",
		"SELECT GROUP_CONCAT(s, id ORDER BY @ SEPARATOR 'x'), GROUP_CONCAT(id SEPARATOR @) FROM t",
		"SELECT * FROM (SELECT @, @) q", "SELECT `1` FROM (SELECT @) q", "SELECT @ FROM t HAVING a = 'a'", "SELECT id AS @ FROM t",
		"SELECT CAST(d AS DECIMAL(9, @)), CAST(s AS CHAR(@)) FROM t", "SELECT at + INTERVAL @ SECOND, @ + INTERVAL 1 DAY FROM t",
		"SELECT STR_TO_DATE('12', @), NOW(@)", "SELECT DATE_FORMAT(at, @), FROM_UNIXTIME(@) FROM t", "SELECT JSON_EXTRACT(doc, @) FROM t",
		"SELECT LAG(id, @, @) OVER (ORDER BY id) FROM t", "SELECT SUM(id) OVER (ORDER BY id ROWS @ PRECEDING) FROM t",
		"SELECT * FROM JSON_TABLE('{\"a\": 2}', '$' COLUMNS (x INT PATH @)) j",
		"INSERT INTO t (id, d) VALUES (@, @)", "UPDATE t SET s = CONCAT(s, @) WHERE id = @", "DELETE FROM t WHERE id <> @ RETURNING @",
	} {
		parts := strings.Split(form, "@")
		for _, step := range []int{0, 1, 0} { // equal values, different ones, and equal ones again
			for first := range literals {
				sql := parts[0]
				for i, part := range parts[1:] {
					sql += literals[(first+i*step)%len(literals)] + part
				}
				w.agrees(fresh, false, sql)
			}
			for first := range params {
				var args []any
				for i := range parts[1:] {
					args = append(args, params[(first+i*step)%len(params)])
				}
				w.agrees(fresh, false, strings.Join(parts, "?"), args...)
			}
		}
	}
	if hits, misses, _ := w.engine.PlanStats(); hits < misses/4 {
		t.Errorf("only %d statements used a cached plan, and %d did not", hits, misses)
	}
}

func TestPlanCache_NamesColumnsAfterTheirOwnLiterals(t *testing.T) {
	w := newWorld(t)
	w.run("SELECT 'x', 1 + 1, LEFT('abc', 1)")
	w.cached(func() {
		var names []string
		for _, c := range w.want("hello|32|de", "SELECT 'hello', 10 + 22, LEFT('def', 2)").Columns {
			names = append(names, c.Name)
		}
		if got := strings.Join(names, "|"); got != "hello|10 + 22|LEFT('def', 2)" {
			t.Errorf("the columns are %s", got)
		}
	})
}

func TestPlanCache_KeepsNothingOfTheSession(t *testing.T) {
	w, fresh := guardWorld(t), freshEngine()
	for _, e := range []string{"SECOND(NOW(0))", "SECOND(CURTIME(0))", "LENGTH(CURRENT_USER())", "SECOND(UTC_TIMESTAMP(3))"} {
		for i, user := range []string{"a", "bb"} {
			u := w.as(idOf(user))
			u.env.Now = testNow.Truncate(time.Minute).Add(time.Duration(i+1) * time.Second)
			u.agrees(fresh, false, fmt.Sprintf("SELECT ROUND(1.2345, %s), %[1]s IN (1, 5)", e))
		}
	}
}

// Calls that differ only in a keyword or in a type must not be taken for the same expression.
func TestAggregate_TellsSimilarArgumentsApart(t *testing.T) {
	w := guardWorld(t)
	for _, pair := range [][2]string{
		{"EXTRACT(DAY FROM at)", "EXTRACT(MONTH FROM at)"}, {"at + INTERVAL 1 DAY", "at + INTERVAL 1 HOUR"},
		{"at + INTERVAL 1 DAY", "at - INTERVAL 1 DAY"}, {"TIMESTAMPDIFF(DAY, at, NOW())", "TIMESTAMPDIFF(HOUR, at, NOW())"},
		{"TRIM(LEADING 'a' FROM s)", "TRIM(TRAILING 'a' FROM s)"}, {"CAST(s AS CHAR(1))", "CAST(s AS CHAR(2))"},
		{"CAST(s AS BINARY(2))", "CAST(s AS BINARY(3))"}, {"CAST(d AS DECIMAL(5, 1))", "CAST(d AS DECIMAL(5, 2))"},
		{"CAST(d * 100 AS DECIMAL(2, 0))", "CAST(d * 100 AS DECIMAL(5, 0))"},
		{"CAST(at AS DATETIME(0))", "CAST(at AS DATETIME(3))"}, {"s LIKE 'aa%' ESCAPE 'a'", "s LIKE 'aab' ESCAPE 'a'"},
		{"s LIKE 'aab' ESCAPE 'a'", "s LIKE 'aab' ESCAPE '|'"}, {"s LIKE 'AB'", "s ILIKE 'AB'"},
		{"s = 'AB'", "s = 'AB' COLLATE utf8mb4_0900_ai_ci"}, {"s LIKE 'AB'", "s LIKE 'AB' COLLATE utf8mb4_0900_ai_ci"},
		{"doc->'$'", "doc->>'$'"}, {"ROUND(d, 1)", "ROUND(d, 2)"}, {"d IS TRUE", "d IS NOT FALSE"}, {"id IN (1, 2)", "id IN (1, 3)"},
		{"JSON_VALUE(doc, '$.a')", "JSON_VALUE(doc, '$[1]')"},
	} {
		const call = "GROUP_CONCAT(%s ORDER BY id)"
		a, b := fmt.Sprintf(call, pair[0]), fmt.Sprintf(call, pair[1])
		w.same("SELECT "+a+", "+b+" FROM t", w, "SELECT (SELECT "+a+" FROM t), (SELECT "+b+" FROM t)")
		a, b = "MAX("+pair[0]+")", "MAX("+pair[1]+")"
		w.same("SELECT "+a+", "+b+" FROM t GROUP BY id", w, "SELECT "+pair[0]+", "+pair[1]+" FROM t")
	}
}
