package exec_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// questions makes statements about two tables with the same rows, app.t with
// indexes and app.p without any.
type questions struct {
	r       *rand.Rand
	columns []string
	values  map[string][]string
}

var asked = questions{
	columns: []string{"id", "a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"},
	values: map[string][]string{
		"id": {"0", "1", "5", "9", "14", "20", "39"},
		"a":  {"0", "1", "2", "3", "-1", "1.5"},
		"b":  {"'x'", "'y'", "''", "'X'", "'xy'", "'z'"},
		"c":  {"1.5", "2", "-0.25", "1.50", "0"},
		"d":  {"'2026-01-01 00:00:00'", "'2026-01-02 10:30:00'", "'2025-12-31 23:59:59'"},
		"e":  {"0.5", "1", "-2.25", "0.1"},
		"f":  {"TRUE", "FALSE"},
		"g":  {"'2026-01-01'", "'2026-02-01'"},
		"h":  {"'10:00:00'", "'09:30:00.5'", "'-01:00:00'"},
		"i":  {"0.5", "0.1", "-3", "2"},
		"j": {"'0190163d-8694-739b-aea5-966c26f8ad91'", "'00000000-0000-0000-0000-000000000001'",
			"'0190163D-8694-739B-AEA5-966C26F8AD91'"},
		"k": {"'2026-01-01 00:00:00'", "'2026-01-02 10:30:00.25'"},
		"l": {"0", "5", "18446744073709551615"},
	},
}

func (q questions) pick(list []string) string { return list[q.r.IntN(len(list))] }

func (q questions) value(column string) string {
	if column != "id" && q.r.IntN(5) == 0 {
		return "NULL"
	}
	if column == "id" {
		return fmt.Sprint(q.r.IntN(40))
	}
	v := q.pick(q.values[column])
	if column == "a" && v == "1.5" {
		v = "4"
	}
	return v
}

func (q questions) condition() string {
	c := q.pick(q.columns)
	v, w := q.pick(q.values[c]), q.pick(q.values[c])
	switch q.r.IntN(12) {
	case 0:
		return c + " IS NULL"
	case 1:
		return c + " IS NOT NULL"
	case 2:
		return fmt.Sprintf("%s IN (%s, %s)", c, v, w)
	case 3:
		return fmt.Sprintf("%s BETWEEN %s AND %s", c, v, w)
	case 4:
		return fmt.Sprintf("(%s = %s OR %s > %s)", c, v, c, w)
	case 5:
		return fmt.Sprintf("%s <=> %s", c, v)
	case 6:
		return fmt.Sprintf("%s <> %s", c, v)
	}
	return c + q.pick([]string{" = ", " = ", " = ", " < ", " <= ", " > ", " >= "}) + v
}

func (q questions) where() string {
	n := q.r.IntN(4)
	if n == 0 {
		return ""
	}
	all := make([]string, n)
	for i := range all {
		all[i] = q.condition()
	}
	return " WHERE " + strings.Join(all, " AND ")
}

// query is a SELECT whose answer has one order: that of the primary key, or
// one that ends with it.
func (q questions) query(table string) string {
	text := "SELECT * FROM " + table
	switch q.r.IntN(6) {
	case 0:
		text = "SELECT id, a, b FROM " + table
	case 1:
		text = "SELECT COUNT(*), MIN(a), MAX(b) FROM " + table + q.where()
		return text
	case 2:
		c, w := q.pick(q.columns[1:]), q.where()
		text = fmt.Sprintf("SELECT %s, COUNT(*) FROM %s%s GROUP BY %s ORDER BY %s", c, table, w, c, c)
		return text
	case 3:
		c := q.pick(q.columns[1:])
		text = fmt.Sprintf("SELECT x.id, y.id FROM %s x JOIN %s y ON x.%s = y.%s ORDER BY x.id, y.id",
			table, table, c, c)
		return text
	}
	text += q.where()
	if n := q.r.IntN(4); n > 0 {
		direction := q.pick([]string{" ASC", " DESC"})
		var by []string
		for range q.r.IntN(3) {
			by = append(by, q.pick(q.columns[1:])+direction)
		}
		text += " ORDER BY " + strings.Join(append(by, "id"+direction), ", ")
	}
	if q.r.IntN(2) == 0 {
		text += fmt.Sprintf(" LIMIT %d", q.r.IntN(8))
	}
	return text
}

func (q questions) write(table string) string {
	switch q.r.IntN(5) {
	case 0:
		c := q.pick(q.columns[1:])
		return "UPDATE " + table + " SET " + c + " = " + q.value(c) + q.where()
	case 1:
		return "DELETE FROM " + table + " WHERE " + q.condition() + " AND " + q.condition()
	case 2:
		return "DELETE FROM " + table + q.where() + " ORDER BY a, id LIMIT 2"
	}
	rows := make([]string, 1+q.r.IntN(4))
	for i := range rows {
		cells := make([]string, len(q.columns))
		for n, c := range q.columns {
			cells[n] = q.value(c)
		}
		rows[i] = "(" + strings.Join(cells, ", ") + ")"
	}
	return "REPLACE INTO " + table + " VALUES " + strings.Join(rows, ", ")
}

// TestExecutor_IndexesAnswerLikeScans asks the same of a table with indexes and
// of one without, with cached and with fresh plans, within transactions and outside.
func TestExecutor_IndexesAnswerLikeScans(t *testing.T) { testIndexesAnswerLikeScans(t, 200) }

func TestExecutor_IndexesAnswerLikeScans_system(t *testing.T) { testIndexesAnswerLikeScans(t, 1500) }

func testIndexesAnswerLikeScans(t *testing.T, rounds int) {
	for _, planAll := range []bool{false, true} {
		t.Run(fmt.Sprintf("fresh plans %v", planAll), func(t *testing.T) {
			p := inMemoryPlanning(t, planAll)
			seed := testkit.Seed(t)
			q := asked
			q.r = rand.New(rand.NewPCG(seed, 1))
			p.run(root, "CREATE NAMESPACE app")
			const columns = " (id INT PRIMARY KEY, a INT, b TEXT, c DECIMAL(6, 2), d DATETIME, " +
				"e DOUBLE, f BOOLEAN, g DATE, h TIME, i FLOAT, j UUID, k TIMESTAMP, l BIGINT UNSIGNED"
			p.run(root, "CREATE TABLE app.p"+columns+")")
			p.run(root, "CREATE TABLE app.t"+columns+", INDEX (a), INDEX (a, b), INDEX (b), "+
				"UNIQUE bi (b, id), INDEX (c, a), INDEX (d), INDEX (e), INDEX (f, a), INDEX (g, f), "+
				"INDEX (h), INDEX (i, a), UNIQUE (j, id), INDEX (k, j), INDEX (l), "+
				"UNIQUE (id, a))")
			for n := range rounds {
				at := uint64(n)
				text := func(table string, f func(q questions) string) string {
					s := q
					s.r = rand.New(rand.NewPCG(seed, at))
					return strings.ReplaceAll(f(s), "app.t", table)
				}
				f := func(q questions) string { return q.query("app.t") }
				switch {
				case n < 10 || n%7 == 0:
					f = func(q questions) string { return q.write("app.t") }
				case n%11 == 0:
					f = func(q questions) string {
						parts := []string{"BEGIN"}
						for range 1 + q.r.IntN(3) {
							parts = append(parts, q.write("app.t"), q.query("app.t"), q.query("app.t"))
						}
						return strings.Join(append(parts, q.pick([]string{"COMMIT", "ROLLBACK"})), "; ")
					}
				}
				got, err := p.query(alice, text("app.t", f))
				want, wantErr := p.query(alice, text("app.p", f))
				if fault.CodeOf(err) != fault.CodeOf(wantErr) {
					t.Fatalf("%s\n%v\nwithout an index\n%v", text("app.t", f), err, wantErr)
				}
				if got != want {
					t.Fatalf("%s\ngives\n%s\nbut without an index\n%s", text("app.t", f), got, want)
				}
			}
			p.checkIndexes("all of it")
		})
	}
}
