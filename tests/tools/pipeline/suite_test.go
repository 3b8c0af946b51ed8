package pipeline_test

import (
	"regexp"
	"strings"
	"testing"
)

func TestSuite_skips_system(t *testing.T) {
	const event = `{"Time":"0","Action":"%","Package":"github.com/kalamdb/kalamdb-go/p","Test":"TestA"`
	goTest := func(log, result string) string {
		return strings.Replace(event, "%", "output", 1) + `,"Output":"    a_test.go:1: ` + log + `\n"}` + "\n" +
			strings.Replace(event, "%", result, 1) + "}"
	}
	for name, c := range map[string]struct{ output, want string }{
		"go test -json":     {goTest("no redis", "skip"), "a: p TestA (no redis)"},
		"a part of a test":  {goTest("skipped: redis", "pass"), "a: p TestA (redis)"},
		"go test -v":        {"    --- SKIP: TestA/redis (0.00s)", "a: TestA/redis"},
		"node with TAP":     {"    ok 2 - redis # SKIP missing", "a: redis # SKIP missing"},
		"node with spec":    {"  ﹣ redis (0.1ms) # missing", "a: redis"},
		"pytest":            {"SKIPPED [1] test_a.py:3: no redis", "a: test_a.py:3: no redis"},
		"any other program": {"skipped: redis (missing)", "redis (missing)"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRepository(t)
			r.write("fake/a", "cat <<'END'\n"+c.output+"\nEND\n")
			r.write(".ci/allowed-skips.txt", "# *\n\n*nginx* | another skip\n")
			r.passes(".ci/suite a", "incomplete: a", "    skipped: "+c.want)
			r.fails("CI=true .ci/suite a b", "FAILED: a", "    skipped: "+c.want, "passed: b")
			r.write(".ci/allowed-skips.txt", "*redis* | a reason\n")
			r.passes("CI=true .ci/suite a", "passed: a", "listed skips: 1")
		})
	}
}

func TestSuite_missingProgram_system(t *testing.T) {
	r := newRepository(t)
	r.passes("CC=absent .ci/suite race", "incomplete: race", "absent is not installed")
	r.fails("CI=true CC=absent .ci/suite race", "FAILED: race")
}

func TestSuite_withoutTests_system(t *testing.T) {
	r := newRepository(t)
	r.write(".ci/allowed-skips.txt", "")
	r.write("fake/a", "echo DONE 0 tests in 0.1s")
	r.fails("CI=true .ci/suite a", "FAILED: a", "no test matches")
}

func TestAllowedSkips_haveReasons_system(t *testing.T) {
	valid := regexp.MustCompile(`^(#.*|\w.* \| \w.*|)\n$`)
	for line := range strings.Lines(read(t, ".ci/allowed-skips.txt")) {
		if !valid.MatchString(line) {
			t.Errorf("%q is not a line of the form PATTERN | REASON", line)
		}
	}
}
