package dialect_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

func declaredTable(t *testing.T, definition string, ns *ddl.Namespace) (*ddl.Table, []string) {
	t.Helper()
	stmts, err := dialect.Parse("CREATE TABLE t "+definition, dialect.Limits{})
	if err != nil {
		t.Fatalf("%s: %v", definition, err)
	}
	table, warnings, err := stmts[0].Node.(*ast.CreateTable).TableIn(ns)
	if err != nil {
		t.Fatalf("%s: %v", definition, err)
	}
	return table, warnings
}

// The expected spellings are those of MySQL 8.4.
func TestParse_RemembersDeclaredTypes(t *testing.T) {
	for written, want := range map[string]string{
		"MEDIUMTEXT": "", "LONGBLOB": "", "TEXT": "", "BLOB": "", "TINYINT(1)": "", "CHAR(32)": "", "BINARY(16)": "", "VARBINARY(9)": "",
		"DATETIME": "", "DATETIME(3)": "", "DATETIME(6)": "", "TIME(6)": "", "MEDIUMINT UNSIGNED": "", "YEAR": "", "BIT(9)": "",
		"DECIMAL(5,2) UNSIGNED": "", "DOUBLE(7,2)": "", "SET('a','b')": "", "ENUM('it''s','b')": "", "JSON": "", "FLOAT": "",
		"BOOL": "tinyint(1)", "INT(11)": "int", "TINYINT(1) UNSIGNED": "tinyint unsigned", "CHAR": "char(1)", "NUMERIC": "decimal(10,0)",
		"TIMESTAMP(0)": "timestamp", "CHARACTER VARYING(5)": "varchar(5)", "NCHAR(2)": "char(2)", "DOUBLE PRECISION": "double", "BIT": "bit(1)",
	} {
		if want == "" {
			want = strings.ToLower(written)
		}
		table, _ := declaredTable(t, "(a "+written+")", &ddl.Namespace{})
		if got := table.Columns[0].Type.MySQL(); got != want {
			t.Errorf("%s is shown as %s, want %s", written, got, want)
		}
	}
}

func TestParse_DecidesCollations(t *testing.T) {
	mysql := &ddl.Namespace{Options: map[string]string{"compatibility": "mysql"}}
	for _, c := range []struct{ definition, inMySQL, elsewhere, warning string }{
		{"(a TEXT)", ddl.DefaultCollation, ddl.BinaryCollation, ""},
		{"(a TEXT COLLATE utf8mb4_unicode_ci)", "utf8mb4_unicode_ci", ddl.BinaryCollation, "are case-sensitive"},
		{"(a TEXT CHARACTER SET latin1) COLLATE utf8mb4_bin", "latin1_swedish_ci", ddl.BinaryCollation, "latin1 has no effect"},
		{"(a CHAR(2) BINARY)", "utf8mb4_bin", ddl.BinaryCollation, ""},
		{"(a TEXT) DEFAULT CHARSET = utf8", "utf8mb3_general_ci", ddl.BinaryCollation, ""},
		{"(a TEXT COLLATE utf8_bin ENFORCED)", "utf8mb3_bin", "utf8mb3_bin", ""},
		{"(a TEXT) COLLATE = utf8mb4_0900_as_ci ENFORCED", "utf8mb4_0900_as_ci", "utf8mb4_0900_as_ci", ""},
	} {
		table, warnings := declaredTable(t, c.definition, mysql)
		if got := table.Columns[0].Type.CollationName(); got != c.inMySQL || warnings != nil {
			t.Errorf("%s in a MySQL namespace: %s, %q", c.definition, got, warnings)
		}
		table, warnings = declaredTable(t, c.definition, &ddl.Namespace{})
		text := strings.Join(warnings, "|")
		if got := table.Columns[0].Type.CollationName(); got != c.elsewhere || !strings.Contains(text, c.warning) ||
			c.warning == "" && text != "" {
			t.Errorf("%s: %s, %q", c.definition, got, warnings)
		}
	}
}
