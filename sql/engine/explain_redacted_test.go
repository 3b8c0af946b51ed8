package engine_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/records/cost"
)

// redactedPlan returns the plan that a run of the statement leaves for the statistics.
func (w *world) redactedPlan(sql string) (string, error) {
	env := w.envWith(nil)
	env.Usage = &cost.Usage{SQL: sql}
	if _, err := w.execute(w.t.Context(), sql, env); err != nil {
		return "", err
	}
	return env.Usage.Plan.String(), nil
}

func TestRedactedPlan_hasNoValues(t *testing.T) {
	w := appWorld(t)
	values := regexp.MustCompile(`(?i)secret|4711`)
	for sql, want := range map[string]string{
		"SELECT id FROM users WHERE id = 4711":                                               "id = ?",
		"SELECT id FROM users WHERE name LIKE 'secret%' ORDER BY 1 LIMIT 4711":               "Limit: ?",
		"SELECT (SELECT 1 FROM users b WHERE b.id = a.id + 4711) FROM users a":               "Subquery",
		"SELECT * FROM (SELECT CONCAT(name, 'secret') FROM users LIMIT 5) d ORDER BY 1":      "Sort: ?",
		"SELECT 'secret' UNION SELECT name FROM users ORDER BY 1":                            "Sort: ?",
		"WITH RECURSIVE c AS (SELECT 4711 UNION SELECT * FROM c) SELECT * FROM c ORDER BY 1": "Repeated",
		"UPDATE users SET name = 'secret' WHERE id + 1 IN (4711, 47110)":                     "All rows of",
		"INSERT INTO users VALUES (4711, 'secret', 'secret', 1)":                             "",
	} {
		got, err := w.redactedPlan(sql)
		if w.must(err); !strings.Contains(got, want) || values.MatchString(got) {
			t.Errorf("%s: want %q and no values, got\n%s", sql, want, got)
		}
	}
	q, _, err := w.live("SELECT id FROM users WHERE id > ? ORDER BY id LIMIT 5", 4711)
	if w.must(err); !strings.Contains(q.Plan.String(), "id > ?") {
		t.Errorf("a live query has the plan\n%s", q.Plan)
	}
}

func TestRedactedPlan_hasTheStepsOfExplain(t *testing.T) {
	files, err := filepath.Glob("testdata/plans/*")
	if err != nil || len(files) == 0 {
		t.Fatalf("no files with plans: %v", err)
	}
	w := appWorld(t)
	cases := regexp.MustCompile(`(?ms)^EXPLAIN(?: ANALYZE)?\s(.*?)^----`)
	details := regexp.MustCompile(`(?m)(:|, filter|Group .*by) .*$`)
	for _, file := range files {
		content, err := os.ReadFile(file)
		w.must(err)
		for _, c := range cases.FindAllStringSubmatch(string(content), -1) {
			got, err := w.redactedPlan(c[1])
			want := w.explain(c[1], false)
			if err != nil || strings.Contains(want, "only SELECT") { // the cases of EXPLAIN's errors
				continue
			}
			if got == "" || strings.Contains(got, "'") ||
				!strings.HasPrefix(details.ReplaceAllString(want, ""), details.ReplaceAllString(got, "")) {
				t.Errorf("%sgot:\n%s\nwant the steps of:\n%s", c[1], got, want)
			}
		}
	}
}
