package httpapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestDoctor_rowsRead(t *testing.T) {
	t.Parallel()
	s, root := servertest.Start(t), servertest.Root()
	s.MustSQL(t, root, "CREATE NAMESPACE app; CREATE SHARED TABLE app.t (id INT AUTO_INCREMENT PRIMARY KEY, n INT); "+
		"INSERT INTO app.t (n) VALUES (1)"+strings.Repeat(", (2)", 1500))
	report := func(calls int, statements ...string) string {
		for range calls {
			s.MustSQL(t, root, strings.Join(statements, ";"))
		}
		_, body := s.Do(t, http.MethodGet, "/v1/api/doctor", nil, root)
		return string(body)
	}
	const unindexed = "SELECT id FROM app.t WHERE n = 1"
	report(99, unindexed)
	got := report(100, "SELECT SUM(n) FROM app.t", "SELECT n FROM app.t WHERE n = 2",
		"SELECT COUNT(*) AS `#count` FROM app.t WHERE n = 1")
	if _, fine, _ := strings.Cut(got, `"fine"`); !strings.Contains(fine, "rows read") {
		t.Errorf("a rare statement, a sum, a large result or the console was reported: %s", got)
	}
	if got = report(1, unindexed); !strings.Contains(got, "or write 100: SELECT id FROM app.t WHERE n = ?") ||
		!strings.Contains(got, `"sql":"CREATE INDEX ON app.t (n)"`) {
		t.Errorf("the statement was not reported: %s", got)
	}
	s.MustSQL(t, root, "CREATE INDEX ON app.t (n)")
}
