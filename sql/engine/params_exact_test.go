package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlchanges"
)

func wideWorld(t *testing.T) *world {
	w := newWorld(t)
	w.create("CREATE TABLE chat.wide (id BIGINT PRIMARY KEY, u BIGINT UNSIGNED, c DECIMAL(20, 2), " +
		"fine DECIMAL(30, 20), d DOUBLE, t TIME)")
	w.run("INSERT INTO wide VALUES (1, 9007199254740993, 123456789012345678.91, 1, 1, NULL)")
	return w
}

func warnsOfLoss(r *ran) bool {
	return slices.Contains(r.HintWarnings, sqlchanges.InexactArithmetic) ||
		r.Warnings != nil && slices.Contains(*r.Warnings, sqlchanges.InexactArithmetic)
}

func TestWrite_ArithmeticKeepsTheDigitsOfParameters(t *testing.T) {
	for _, c := range []struct {
		column, value string
		param         any
		want          string
	}{
		{"u", "u + $1", "2", "9007199254740995"},
		{"u", "u + $1", 2.0, "9007199254740995"},
		{"u", "$1 - u", "18446744073709551615", "18437736874454810622"},
		{"u", "u % $1", "10", "3"},
		{"u", "$1 + 1", "9007199254740994", "9007199254740995"},
		{"u", "(SELECT MAX(u) + $1 FROM wide)", "2", "9007199254740995"},
		{"c", "c + $1", "0.01", "123456789012345678.92"},
		{"c", "c + $1", 0.01, "123456789012345678.92"},
		{"c", "c / $1", "1", "123456789012345678.91"},
		{"c", "-$1", "123456789012345678.91", "-123456789012345678.91"},
		{"c", "GREATEST(c - ABS($1), 0)", "-0.9", "123456789012345678.01"},
		{"c", "ROUND(c * $1, 2)", "0.5", "61728394506172839.46"},
		{"fine", "fine / $1", "3", "0.33333333333333333333"},
		{"fine", "(fine + $1) / 3", "1", "0.66666666666666666667"},
		{"d", "id * $1 * 3", "0.1", "0.30000000000000004"},
	} {
		w := wideWorld(t)
		for _, sql := range []string{
			"INSERT INTO wide (id, " + c.column + ") SELECT 2, " + c.value + " FROM wide",
			"UPDATE wide SET " + c.column + " = " + c.value + " WHERE id = 1",
		} {
			if warnsOfLoss(w.run(sql, c.param)) {
				t.Errorf("%s warns", sql)
			}
			if w.want(c.want, "SELECT "+c.column+" FROM wide ORDER BY id DESC LIMIT 1"); t.Failed() {
				t.Fatalf("after %s with %#v", sql, c.param)
			}
			w.run("DELETE FROM wide WHERE id = 2")
		}
	}
}

func TestWrite_ParametersOfOtherFormsGetTheirOwnPlans(t *testing.T) {
	w := wideWorld(t)
	const sql = "INSERT INTO wide (id, fine) VALUES (1, 0) ON DUPLICATE KEY UPDATE fine = fine + $1"
	for _, param := range []any{"1", "0.25", "1e1", "+.5", "2.", 0.125, 1.0} {
		w.run(sql, param)
	}
	w.fails(fault.TypeMismatch, sql, "many")
	w.want("15.87500000000000000000", "SELECT fine FROM wide")
}

func TestFilter_ArithmeticKeepsTheDigitsOfParameters(t *testing.T) {
	w := wideWorld(t)
	w.want("1", "SELECT id FROM wide WHERE u + $1 = $2", "2", "9007199254740995")
	w.want("", "SELECT id FROM wide WHERE u + $1 = $2", "2", "9007199254740994")
	w.want("", "SELECT id FROM wide WHERE c - $1 >= c", "0.01")
	w.want("", "SELECT a.id FROM wide a JOIN wide b ON a.c = b.c + $1", "0.01")
	w.want("1", "SELECT id FROM wide WHERE id = $1 - 9007199254740992", "9007199254740993")
}

func TestSelect_ArithmeticOnTextStaysADoubleAndWarnsOfLostDigits(t *testing.T) {
	w := wideWorld(t)
	for _, c := range []struct {
		item  string
		param any
		warns bool
	}{
		{"u + $1", "2", true},
		{"c + $1", "0.01", true},
		{"c + $1", 0.01, true},
		{"id * $1 + u", "1", true},
		{"id + $1", "9007199254740992", true},
		{"-$1", "9007199254740993", true},
		{"ABS($1)", "9007199254740993", true},
		{"c + COALESCE($1, 0)", "1", true},
		{"c + '0.01' + $1", 0, true},
		{"id + $1", "2", false},
		{"id / $1", "3", false},
		{"id * $1 + 0.2", "0.1", false},
		{"d * $1", "3.14159265358979323846", false},
		{"c + CAST($1 AS DOUBLE)", "0.01", false},
		{"c + CAST($1 AS DOUBLE)", 0.01, false},
	} {
		got := w.run("SELECT "+c.item+" FROM wide WHERE id > 0", c.param)
		if kind := got.Columns[0].Kind; kind != value.Float64 || warnsOfLoss(got) != c.warns {
			t.Errorf("%s with %#v is a %s, and warns: %t", c.item, c.param, kind, warnsOfLoss(got))
		}
	}
	w.want("9007199254740993", "SELECT $1 DIV id FROM wide", "9007199254740993")
	w.want("3", "SELECT id + $1 FROM wide GROUP BY id + $1 HAVING id + $1 > 0", "2")
	if !warnsOfLoss(w.run("UPDATE wide SET c = c + '0.01' WHERE id = 1")) {
		t.Error("a write with a literal in quotes lost digits without a warning")
	}
}

func TestCast_RoundsLongTextAsADecimal(t *testing.T) {
	w := newWorld(t)
	const widest = "12345678901234567890123456789012345.123456789012345678901234567890"
	zeros := strings.Repeat("0", 100)
	for text, want := range map[string]string{
		widest:                              widest,
		"-" + zeros + widest + zeros:        "-" + widest,
		widest + strings.Repeat("49", 1000): widest,
		widest + "5" + zeros:                widest[:len(widest)-1] + "1",
		zeros:                               "0." + zeros[:30],
	} {
		w.want(want, "SELECT CAST($1 AS DECIMAL(65, 30))", text)
	}
	w.want("1", "SELECT 1 WHERE 1 < $1", "1."+zeros+"1")
}

func TestCompare_TimeWithTextAtItsLimits(t *testing.T) {
	w := wideWorld(t)
	w.create("CREATE TABLE chat.spans (t TIME PRIMARY KEY)")
	w.run("INSERT INTO spans VALUES ('-838:59:59.999999'), ('-838:59:59'), ('838:59:59'), " +
		"('838:59:59.999999')")
	for where, want := range map[string]string{
		"t = '-838:59:59.999999'": "1", "t IN ('838:59:59.999999', '838:59:59.5')": "1",
		"t > '-838:59:59.5'": "3", "t = '900:00:00'": "0", "t < '900:00:00'": "4",
		"t > '-900:00:00'": "4", "t >= '839:00:00'": "0",
	} {
		w.want(want, "SELECT COUNT(*) FROM spans WHERE "+where)
	}
	w.want("-838:59:59.999999", "SELECT t FROM spans WHERE t = $1", "-838:59:59.999999")
}
