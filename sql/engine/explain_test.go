package engine_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the expected plans in testdata/plans")

// appWorld has the tables of testdata/app.sql: 100 users, 30 conversations of 4 members and 100
// messages each, and 2 reactions to every tenth message.
func appWorld(t testing.TB) *world {
	schema, err := os.ReadFile("testdata/app.sql")
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.define()
	w.create(string(schema))
	w.insert("users", 100, func(i int) string { return fmt.Sprintf("%d, 'user %02[1]d', 'u%02[1]d@example.com', %d", i, i%7) })
	w.insert("conversations", 30, func(i int) string { return fmt.Sprintf("%d, 'topic %[1]d', %d", i, 1450) })
	w.insert("members", 120, func(i int) string { return fmt.Sprintf("%d, %d", i/4, i*7%60) })
	w.insert("messages", 3000, func(i int) string {
		return fmt.Sprintf("%d, %d, %d, %d, NULLIF(%d, 0), 'text %[1]d'", i, i%30, i*13%50, i*7%3000/2, i%5*(i/5))
	})
	w.insert("reactions", 600, func(i int) string { return fmt.Sprintf("%d, %d, 'e%d'", i/2*10, i%100, i%3) })
	return w
}

// insert adds n rows to a table.
func (w *world) insert(table string, n int, row func(i int) string) {
	w.t.Helper()
	rows := make([]string, n)
	for i := range rows {
		rows[i] = "(" + row(i) + ")"
	}
	w.run("INSERT INTO " + table + " VALUES " + strings.Join(rows, ","))
}

var measurements = regexp.MustCompile(`[\d.]+ (ms|bytes|[KM]i?B)\b`)

// explain returns the plan of a statement, with times and sizes left out.
func (w *world) explain(sql string, analyze bool) string {
	env := w.env
	env.View, env.Analyze = w.db.View(), analyze
	defer env.View.Release()
	steps, err := w.engine.Explain(w.t.Context(), &dialect.Statement{Text: sql}, &env)
	if err != nil {
		if fault.Is(err, fault.Internal) {
			w.t.Errorf("%s: %v", sql, err)
		}
		return err.Error() + "\n"
	}
	var b strings.Builder
	for _, s := range steps {
		b.WriteString(strings.Repeat("  ", s.Depth) + measurements.ReplaceAllString(s.Text, "_ $1") + "\n")
	}
	return b.String()
}

// TestExplain checks the plans in testdata/plans. A case there consists of optional comment lines,
// a statement that starts with EXPLAIN or EXPLAIN ANALYZE, a line "----", and the plan. Empty lines
// separate cases. After a deliberate change, run the test with -rewrite and review the differences.
func TestExplain(t *testing.T) {
	files, err := filepath.Glob("testdata/plans/*")
	if err != nil || len(files) == 0 {
		t.Fatalf("no files with plans: %v", err)
	}
	w := appWorld(t)
	prefix := regexp.MustCompile(`\A(?:#.*\n)*EXPLAIN( ANALYZE)?\s`)
	for _, file := range files {
		content, err := os.ReadFile(file)
		w.must(err)
		var cases []string
		for c := range strings.SplitSeq(strings.TrimSpace(string(content)), "\n\n") {
			input, want, _ := strings.Cut(c+"\n", "----\n")
			match := prefix.FindStringSubmatch(input)
			if match == nil {
				t.Fatalf("%s: a case does not start with EXPLAIN:\n%s", file, c)
			}
			got := w.explain(input[len(match[0]):], match[1] != "")
			if cases = append(cases, input+"----\n"+got); got != want && !*rewrite {
				t.Errorf("%s:\n%sgot:\n%swant:\n%s", file, input, got, want)
			}
		}
		if *rewrite {
			w.must(os.WriteFile(file, []byte(strings.Join(cases, "\n")), 0o644))
		}
	}
}
