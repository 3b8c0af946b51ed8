package engine_test

import (
	"strings"
	"testing"
)

func TestEngine_WarnsOfMinutes(t *testing.T) {
	t.Parallel()
	b := profilesInMemory(t)
	b.Run(root, "CREATE NAMESPACE s STRICT")
	for _, c := range [][2]string{
		{"CREATE SHARED TABLE s.t (id INT PRIMARY KEY, at TIMESTAMP) WITH (RETAIN = '6m', RETAIN_BY = 'at')",
			"SET (RETAIN = '183d')"},
		{"ALTER TABLE s.t SET (history='60m')", "HISTORY = '60m' means minutes"},
		{"ALTER TABLE s.t SET (HISTORY = '1h30m', RETAIN = '360s')", ""},
	} {
		got := strings.Join(b.Run(root, c[0]).Warnings, "\n")
		if !strings.Contains(got, c[1]) || c[1] == "" && got != "" {
			t.Errorf("%s warns %q, want %q", c[0], got, c[1])
		}
	}
}
