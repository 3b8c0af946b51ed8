package pipeline_test

import (
	"os/exec"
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

func TestSuite_shrinks_system(t *testing.T) {
	r := newRepository(t)
	const suite, full, smoke = "KALAM_RECORDS=$KALAM_CACHE .ci/suite mysql-clients", "smoke=.", "smoke=yes."
	r.write("fake/mysql-clients", ".ci/skip something")
	r.passes(suite, full, "incomplete")
	r.write("fake/mysql-clients", "")
	r.passes(suite, full)
	r.commit("core/raft/a.go", "not an input")
	r.passes(suite, smoke, "smoke test only")
	r.passes(".ci/suite mysql-clients", full)

	for _, input := range []string{"server/internal/mysql/a.go", "store/go.mod", "CHANGELOG.md"} {
		r.commit(input, "## 0.2.0\n")
		r.passes(suite, full)
	}
	r.write("fake/bin/go", "#!/bin/sh\necho 2\n")
	r.passes(suite, full)

	r.write("fake/mysql-clients", "exit 1")
	r.fails(suite, smoke)
	r.fails(suite, full)
	r.fails(suite, full)
}

// tierSuites returns the suites of make test-system and make test-packages.
func tierSuites(t *testing.T) (suites []string) {
	makefile := strings.ReplaceAll(read(t, "Makefile"), "\\\n", "")
	for _, match := range regexp.MustCompile(`@\.ci/suite (.*)`).FindAllStringSubmatch(makefile, -1) {
		suites = append(suites, strings.Fields(match[1])...)
	}
	if len(suites) == 0 {
		t.Fatal("the Makefile runs no suites")
	}
	return suites
}

func TestRun_system(t *testing.T) {
	if _, err := exec.LookPath("timeout"); err != nil {
		t.Skip(".ci/run needs the program timeout")
	}
	r := newRepository(t)
	r.write("fake/bin/nice", "#!/bin/sh\nshift 2; exec \"$@\"\n") // the real one starves on a busy machine
	all := []string{"ran verify smoke=.", "ran test smoke=."}
	for _, suite := range tierSuites(t) {
		all = append(all, "ran "+suite+" smoke=.")
	}
	r.write("fake/go-packages", "exit 1") // runs in the background
	r.fails(".ci/run", append(all, "FAILED: go-packages")...)
	r.write("fake/go-packages", "")
	if out := r.passes(".ci/run", "ran test-dist smoke=yes.", "ran race smoke=."); strings.Contains(out, "dist-native") {
		t.Errorf("the archives were built for a smoke test:\n%s", out)
	}
	r.passes(".ci/run --full", all...)
	r.write("uncommitted", "")
	r.write("fake/verify", "exit 1")
	r.fails(".ci/run", all...)
}

// After a rename, an input that matches nothing would let a suite shrink although its code changed.
func TestSuites_inputsExist_system(t *testing.T) {
	cmd := exec.Command("sh", append([]string{"-efc", `. .ci/suites.sh
		for suite; do describe $suite; git ls-files --error-unmatch -- Makefile $inputs > /dev/null; done`, "sh"},
		tierSuites(t)...)...)
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("correct the inputs in .ci/suites.sh: %v\n%s", err, out)
	}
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
