package pipeline_test

import (
	"strings"
	"testing"
)

func TestSuite_endsWithItsFailures_system(t *testing.T) {
	const failed = "=== FAIL: github.com/kalamdb/kalamdb-go/p "
	noise := strings.Repeat("        noise\n", 200)
	logs := strings.Repeat("    a_test.go:1: log\n", 40)
	for name, c := range map[string]struct{ output, name, command string }{
		"a subtest between logs": {
			failed + "TestA/it's_$1 (0.1s)\n" + logs + noise + "    a_test.go:2: the cause\n" +
				logs + noise + "\n" + failed + "TestA (0.1s)\n\nDONE 2 tests",
			"p TestA/it's_$1", "make a PKG=p TEST=TestA/it.+s_.+1"},
		"a panic":        {failed + "TestA (unknown)\n" + noise + "panic: the cause\n" + noise, "p TestA", "make a PKG=p"},
		"a package":      {failed + " (0.00s)\n" + noise + "the cause", "p", "make a PKG=p"},
		"a build":        {"=== Errors\np/a.go:1:1: the cause", "the build", "make a"},
		"node":           {"not ok 2 - it works\n  ---\n  error: |-\n    ...\n    the cause\n  ...\n" + noise, "it works", "make a"},
		"pytest":         {"FAILED tests/test_a.py::test_b - two lines\nthe cause", "tests/test_a.py::test_b", "make a"},
		"another output": {noise + "the cause", "a", "make a"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRepository(t)
			r.write("p/a_test.go", "t.Log(x)\nt.Error(x)\n")
			r.write("fake/a", "cat <<'END'\n"+c.output+"\nEND\nexit 1")
			_, end, _ := strings.Cut(r.fails(".ci/suite a b"), "== failures")
			if strings.Count(end, "\nFAILED") != 1 || !strings.Contains(end, "FAILED a: "+c.name) ||
				!strings.Contains(end, "the cause") || !strings.HasSuffix(end, "repeat: "+c.command+"\n") ||
				strings.Count(end, "\n") > 30 {
				t.Errorf("the output ends with:%s", end)
			}
		})
	}
}
