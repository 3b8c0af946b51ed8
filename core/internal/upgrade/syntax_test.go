package upgrade_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
)

func TestRelease_formsOfOtherDatabases(t *testing.T) {
	t.Parallel()
	root := enginetest.Root
	f := enginetest.New(t, t.TempDir(), engine.Options{RootPassword: "long enough"})
	runJob := func(sql string) string {
		row := f.Run(root, sql).Rows[0]
		return f.Rows(root, enginetest.WaitFor(row[len(row)-1].Str()))
	}
	f.Run(root, "CREATE STORAGE safe TYPE filesystem WITH (uri = '"+t.TempDir()+"')")
	const table = "CREATE NAMESPACE %s; CREATE TABLE %[1]s.t (id INT PRIMARY KEY, a INT, sent TIMESTAMP)"
	definitions := []string{
		"CREATE VIEW %s.v AS SELECT id FROM %[1]s.t WHERE sent > NOW() - interval '7 days'",
		"CREATE PROCEDURE %s.p() DO (SELECT COUNT(*) FILTER (WHERE a > 1) FROM t)",
		"CREATE POLICY p ON %s.t CHECK (NEW.a IS DISTINCT FROM 1)",
		"CREATE POLICY assigned ON %s.t CHECK (IS_MEMBER(NEW.a))",
		"CREATE VIEW %s.here AS SELECT current_group () AS id",
		"CREATE PROCEDURE %s.agents() DO (SELECT 1 FROM t JOIN t u ON is_member(u.a))",
		"ALTER TABLE %s.t ADD CHECK (a::boolean)",
		"ALTER TABLE %s.t ADD b TEXT AS (CAST(a AS TEXT))",
		"CREATE TABLE %s.u (id INT PRIMARY KEY, due TIMESTAMP DEFAULT (NOW() + '1 day'::interval))",
	}
	for i, sql := range definitions {
		f.Run(root, fmt.Sprintf(table+"; "+strings.Replace(sql, "%s", "%[1]s", 1), fmt.Sprint("n", i)))
		runJob(fmt.Sprintf("BACKUP NAMESPACE n%d TO STORAGE safe", i))
	}
	f.Run(root, fmt.Sprintf(table, "app"))
	f.Close()
	if err := enginetest.SetBarrier(f.Dir, upgrade.Minimum); err != nil {
		t.Fatal(err)
	}
	f.Open()

	for i, sql := range append(definitions,
		"CREATE FLOW %s.f ON RUN DO (SELECT id FROM t ORDER BY a DESC NULLS LAST)",
		"CREATE FLOW %s.f ON RUN DO (COPY FILE 'x' IN %[1]s FROM USER 'a' TO GROUP 'g')",
		"CREATE FLOW %s.f ON RUN DO (COPY FILE EVENT.upload IN %[1]s FROM USER 'a' TO GROUP 'g')",
		"ALTER TOPIC %s.news ADD SOURCE %[1]s.t ON INSERT WHERE a IS NOT DISTINCT FROM 1",
	) {
		if got := f.Fails(root, fault.Unsupported, fmt.Sprintf(sql, "app")); !strings.Contains(fmt.Sprint(got), "CLUSTER UPGRADE") {
			t.Errorf("%s: %v", sql, got)
		}
		if i >= len(definitions) {
			continue
		}
		if got := runJob(fmt.Sprintf("RESTORE NAMESPACE n%d AS back FROM STORAGE safe", i)); !strings.Contains(got, "CLUSTER UPGRADE") {
			t.Errorf("restoring %s: %s", sql, got)
		}
	}
	// Queries are not stored, and release 0.5 reads what only looks like the new forms.
	f.Want(root, "0", "SELECT COUNT(*) FILTER (WHERE a IS DISTINCT FROM 1) FROM app.t")
	f.Run(root, "CREATE VIEW app.old AS SELECT nulls first, CAST((SELECT 1 AS x) AS CHAR) AS c, 'a IS DISTINCT FROM b' AS s, "+
		"sent + INTERVAL '7' DAY AS d, MAX(a) filter FROM (SELECT a, a AS nulls, sent FROM app.t) AS q GROUP BY nulls, sent")
	f.Run(root, `CREATE TABLE app.is_member (id INT PRIMARY KEY, current_group INT, is_member INT, KEY is_member (is_member));
		CREATE PROCEDURE app.current_group() DO (INSERT INTO is_member (id, current_group) VALUES (1, 'IS_MEMBER(1)' = ''))`)

	f.Run(root, "CREATE VIEW app.aliased AS SELECT copy file FROM (SELECT 1 AS copy) AS q")

	f.Run(root, "CLUSTER UPGRADE")
	for _, sql := range definitions {
		f.Run(root, fmt.Sprintf(sql, "app"))
	}
}
