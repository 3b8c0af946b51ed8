package dialect_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

func TestWithoutValues(t *testing.T) {
	for _, test := range []struct {
		text, want string
		strict     bool
	}{
		{"SELECT * FROM t WHERE a = 'x''y' AND b > -1.5e3 -- secret", "SELECT * FROM t WHERE a = ? AND b > -?",
			false},
		{"INSERT INTO t  VALUES\n('a',0x1F,x'00',$1,?) /* secret */", "INSERT INTO t VALUES (?,?,?,$1,?)",
			false},
		{`SELECT "a b" FROM n."t" WHERE c = "secret"`, `SELECT ? FROM n."t" WHERE c = ?`, true},
		{`SELECT "a b" FROM n."t"`, `SELECT "a b" FROM n."t"`, false},
		{"CREATE USER 'alice' WITH PASSWORD 'secret' ROLE user", "CREATE USER ? WITH PASSWORD ? ROLE user",
			false},
		{`CREATE STORAGE s TYPE s3 WITH (credentials = "secret")`,
			"CREATE STORAGE s TYPE s3 WITH (credentials = ?)", false},
		{"ALTER FLOW n.f SET (secret_a = secret, secret_b=`secret`)",
			"ALTER FLOW n.f SET (secret_a = ?, secret_b=?)", false},
		{`INSERT INTO t VALUES (FILE("secret"), f("a"))`, `INSERT INTO t VALUES (FILE(?), f("a"))`, false},
		{`update t SET a = b WHERE c = "d"`, `update t SET a = b WHERE c = "d"`, false},
		{"CREATE FLOW f WHEN a = NEW.b OR a = f(c)", "CREATE FLOW f WHEN a = NEW.b OR a = f(c)", false},
		{"SELECT j->'$.secret' FROM t WHERE a = 'not closed", "...", false},
		{"SELECT 1 AS " + strings.Repeat("a", 60), "SELECT ? AS " + strings.Repeat("a", 25) + "...", false},
		{"SELECT 1 AS `" + strings.Repeat("é", 60) + "`", "SELECT ? AS `" + strings.Repeat("é", 12) + "...",
			false},
	} {
		if got := dialect.WithoutValues(test.text, 40, test.strict); got != test.want &&
			dialect.WithoutValues(test.text, 60, test.strict) != test.want {
			t.Errorf("%s\n%s, want\n%s", test.text, got, test.want)
		}
	}
}
