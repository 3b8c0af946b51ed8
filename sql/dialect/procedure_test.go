package dialect_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/steps"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

func TestParse_procedure(t *testing.T) {
	const text = "CREATE OR REPLACE PROCEDURE App.P(IN a DECIMAL(5, 2), B TEXT) SQL SECURITY INVOKER DO (" +
		"STEP S SELECT a; RAISE CASE WHEN a THEN 'x' END WHEN b = ';';; RAISE 'y')"
	all, err := dialect.Parse("SELECT 1; "+text+"; CALL p(1, f(2, 3)); CALL p", dialect.Limits{})
	if err != nil || len(all) != 4 {
		t.Fatal(all, err)
	}
	n := all[1].Node.(*ast.CreateProcedure)
	want := []ast.ProcedureStep{
		{Name: "s", SQL: "SELECT a", Offset: strings.Index(text, "STEP")},
		{Raise: "CASE WHEN a THEN 'x' END", When: "b = ';'", Offset: strings.Index(text, "RAISE")},
		{Raise: "'y'", Offset: strings.LastIndex(text, "RAISE")},
	}
	if !reflect.DeepEqual(n.Steps, want) || n.Object() != "app.p" || !n.Replace || !n.Invoker ||
		n.Params[0].TypeText != "DECIMAL(5, 2)" || n.Params[1].Name != "b" || !strings.HasSuffix(text, "App.P"+n.Definition) {
		t.Errorf("%+v", n)
	}
	if args := all[2].Node.(*ast.Call).Args; !reflect.DeepEqual(args, []string{"1", "f(2, 3)"}) {
		t.Errorf("arguments: %q", args)
	}
}

func TestParse_procedureErrors(t *testing.T) {
	for text, code := range map[string]fault.Code{
		"CREATE PROCEDURE p DO (SELECT 1)":                     fault.InvalidSQL,
		"CREATE PROCEDURE p() DO ()":                           fault.InvalidSQL,
		"CREATE PROCEDURE p() DO (STEP a)":                     fault.InvalidSQL,
		"CREATE PROCEDURE p() DO (RAISE WHEN 1)":               fault.InvalidSQL,
		"CREATE PROCEDURE p() DO (RAISE 'x' WHEN)":             fault.InvalidSQL,
		"CREATE PROCEDURE p(a INT, A INT) DO (SELECT 1)":       fault.InvalidSQL,
		"CREATE PROCEDURE p(a) DO (SELECT 1)":                  fault.InvalidSQL,
		"CREATE PROCEDURE p(current_user TEXT) DO (SELECT 1)":  fault.InvalidSQL,
		"CREATE PROCEDURE p() SQL SECURITY NONE DO (SELECT 1)": fault.InvalidSQL,
		"CREATE PROCEDURE p(OUT a INT) DO (SELECT 1)":          fault.Unsupported,
		"CREATE PROCEDURE p() DO (SELECT $1)":                  fault.Unsupported,
		"CREATE PROCEDURE p() DO (COMMIT)":                     fault.Unsupported,
		"CREATE PROCEDURE p() DO (CALL p())":                   fault.Unsupported,
		"CREATE PROCEDURE p() DO (DROP TABLE t)":               fault.Unsupported,
		"CREATE PROCEDURE p() DO (EXECUTE AS 'a' (SELECT 1))":  fault.Unsupported,
		"CREATE PROCEDURE `a.b`() DO (SELECT 1)":               fault.InvalidParameter,
		"CREATE PROCEDURE system.p() DO (SELECT 1)":            fault.InvalidParameter,
		"CALL p(1,)":                            fault.InvalidSQL,
		"CALL p() x":                            fault.InvalidSQL,
		"GRANT EXECUTE ON PROCEDURE p TO alice": fault.InvalidSQL,
		"REVOKE EXECUTE ON PROCEDURE p TO user": fault.InvalidSQL,
	} {
		if _, err := dialect.Parse(text, dialect.Limits{}); !fault.Is(err, code) {
			t.Errorf("%s: %v, want %s", text, err, code)
		}
	}
}

func TestScanStep_parameters(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT Day, `day`, 'day', t.day, day.x, day(d) FROM day AS day LIMIT day": "" +
			"SELECT $1, $2, 'day', t.day, day.x, day(d) FROM day AS day LIMIT $3",
		"SELECT d + INTERVAL day DAY, EXTRACT(DAY FROM day), 1 day, 2::day": "" +
			"SELECT d + INTERVAL $1 DAY, EXTRACT(DAY FROM $2), 1 day, 2::day",
		"UPDATE t, day SET a = -day WHERE b IN (day, day) RETURNING day AS day": "" +
			"UPDATE t, day SET a = -$1 WHERE b IN ($2, $3) RETURNING $4 AS day",
		"SELECT x FROM (SELECT day AS x) d ORDER BY day": "SELECT x FROM (SELECT $1 AS x) d ORDER BY $2",
		"SELECT 1 AS day FROM t ORDER BY day":            "shadowed",
		"SELECT day FROM (SELECT 1 day) d":               "shadowed",
		"WITH c (day) AS (SELECT 1) SELECT day FROM c":   "shadowed",
	} {
		scanned, err := dialect.ScanStep(text, "day")
		if err != nil {
			t.Fatal(err)
		}
		got, err := new(steps.Resolver).Prepare(scanned)
		if scanned.ShadowedParameter() != "" {
			got.SQL = "shadowed"
		}
		if err != nil || got.SQL != want {
			t.Errorf("%s:\n got %s, %v\nwant %s", text, got.SQL, err, want)
		}
	}
}
