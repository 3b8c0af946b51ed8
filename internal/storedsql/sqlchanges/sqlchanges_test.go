package sqlchanges_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/sqlchanges"
)

func TestSince02(t *testing.T) {
	columns := sqlchanges.Columns{"n": {value.Int32}, "score": {value.Float64}, "price": {value.Decimal},
		"name": {value.Text}, "doc": {value.JSON}, "opens": {value.Time}, "at": {value.DateTime}}
	for sql, want := range map[string]string{
		"n > 0 AND LENGTH(name) < 10":           "",
		"name <> 'it''s ROUND(score)'":          "",
		"ROUND(price) < 3":                      "",
		"Round (`Score`) < 3":                   "half to even",
		"name REGEXP '^[a-z]+$'":                "",
		`name REGEXP '^\\w+$'`:                  "outside ASCII",
		"CAST(name AS CHAR(3)) = name":          "truncates",
		"LENGTH(opens) = 15":                    ".000000",
		"doc->>'$.kind' = 'text'":               "",
		"doc->>'$.tags' <> '[1,2]'":             "with spaces",
		"doc->>'$.n'::int > 0":                  "extracted value",
		"doc->'$**.a' IS NULL":                  "each match once",
		"JSON_TYPE(doc) = 'OBJECT'":             "JSON_TYPE of NULL",
		"COALESCE(n / 3, 0) < 1":                "quotient",
		"at > 20240115":                         "read as a date",
		"UPDATE t SET n = n / 2":                "",
		"INSERT INTO t VALUES (NEW.id / NEW.n)": "division by zero",
	} {
		got := strings.Join(sqlchanges.Since02(sql, columns), "; ")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}
