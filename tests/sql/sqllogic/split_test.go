package sqllogic_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// TestSplitter_CutsAsTheServer has the shell and the server find as many statements: they
// have rules of their own for where a comment begins.
func TestSplitter_CutsAsTheServer(t *testing.T) {
	for _, text := range []string{
		"SELECT 1--1; SELECT 2", "SELECT 1 --1; SELECT 2", "SELECT n --a; SELECT 2\n", "SELECT 1 -- ; a",
		"SELECT 1--\t; a", "SELECT (1)--1; SELECT 2", "SELECT 'a'--1; SELECT 2", "SELECT 1;--1; SELECT 2",
		"SELECT 1 # ; a\n; SELECT 2", "SELECT 1#;\n", "SELECT /* ; */ 1; SELECT '--;#;/*;'; SELECT 3",
		"SELECT 1 --", "--1\n;SELECT 1", "SELECT * --1; SELECT 2\n", "SELECT $1--1; SELECT 2",
	} {
		var s shell.Splitter
		got := len(s.Feed(text))
		if _, ok := s.Rest(); ok {
			got++
		}
		want, err := dialect.Parse(text, dialect.Limits{})
		if err != nil || got != len(want) {
			t.Errorf("%q: the shell sends %d statements, the server reads %d, %v", text, got, len(want), err)
		}
	}
}
