package pipeline_test

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// suites returns a list of .ci/suites.sh.
func (r *repository) suites(list string) []string {
	return strings.Fields(r.passes(". .ci/suites.sh; echo ${" + list + ":?}"))
}

// wantRan compares the suites that ran, by a script's output, with want.
func (r *repository) wantRan(output string, want ...string) {
	r.t.Helper()
	var ran []string
	for _, match := range regexp.MustCompile(`(?m)^ran (\S+)`).FindAllStringSubmatch(output, -1) {
		ran = append(ran, match[1])
	}
	if !slices.Equal(ran, want) {
		r.t.Fatalf("ran %v, want %v\n%s", ran, want, output)
	}
}

func TestRun_system(t *testing.T) {
	r := newRepository(t)
	hash := r.passes("git rev-parse HEAD")[:7]
	r.wantRan(r.passes(".ci/run", "ran go-cluster sample="+hash, "SAMPLE="+hash+" .ci/run"), r.suites("gate")...)
	r.wantRan(r.fails("SAMPLE=main .ci/run", "hexadecimal"))

	r.write("fake/verify", "echo the cause; exit 1")
	output := r.fails("SAMPLE=7 .ci/run", "ran go-cluster sample=7.")
	r.wantRan(output, r.suites("gate")...)
	if !strings.HasSuffix(output, "the cause\n  repeat: make verify\n") {
		t.Errorf("the output does not end with the failure:\n%s", output)
	}
}

func TestTypos_fail_system(t *testing.T) {
	r := newRepository(t)
	for _, args := range []string{"", "fake", "a PKG=p"} {
		r.wantRan(r.fails(".ci/suite "+args, "is not a suite"))
	}
	r.write("a.json", `{"Action":"pass","Test":"TestA/it's"}`)
	const check = " GOTESTSUM_JSONFILE=a.json .ci/after-go-test"
	r.passes("KALAM_TEST_NAME=TestA/it.+s" + check)
	r.fails("KALAM_TEST_NAME=TestA/other"+check, "no such test")
}

func TestSuites_areTargetsAndInTestAll_system(t *testing.T) {
	r := newRepository(t)
	r.write("Makefile", read(t, "Makefile"))
	for _, name := range strings.Fields(regexp.MustCompile(`(?m)^include (.*)`).FindStringSubmatch(read(t, "Makefile"))[1]) {
		r.write(name, read(t, name))
	}
	all, targets := r.suites("all"), strings.Fields(r.passes("make -npq Makefile | grep ^.PHONY:"))
	for _, suite := range append(r.suites("gate"), all...) {
		if !slices.Contains(targets, suite) {
			t.Errorf("the Makefile has no phony target %s", suite)
		}
		if suite != "test-programs" && !strings.HasPrefix(suite, "smoke-") && !slices.Contains(all, suite) {
			t.Errorf("make test-all leaves out %s", suite)
		}
	}
}

func TestAll_continues_system(t *testing.T) {
	r := newRepository(t)
	r.commit(".ci/suites.sh", read(t, ".ci/suites.sh")+"all='a b c d'\n")
	r.write("fake/b", "exit 1")
	r.write("fake/c", "kill -9 $(cat fake/pid)")
	r.passes(`sed 's,^results=,echo $$ > fake/pid; &,' .ci/suite > fake/suite; cat fake/suite > .ci/suite`)
	r.commit("source", "1")
	r.wantRan(r.fails("SAMPLE=7 SIZE=1 .ci/all", "ran a sample=. size=full", "== c"), "a", "b")
	r.write("fake/c", "kill $(cat fake/pid); exec tail -f /dev/null")
	r.wantRan(r.fails(".ci/all", "not run: d", "FAILED b", "FAILED c: it did not finish"), "b")

	r.write("fake/b", ".ci/skip something")
	r.write("fake/c", "")
	r.wantRan(r.fails(".ci/all", "skipped tests"), "b", "c", "d")
	r.fails(".ci/all --check", "this commit: b\n")
	r.write("fake/b", "")
	r.wantRan(r.passes(".ci/all"), "b")
	r.wantRan(r.passes(".ci/all; .ci/all --check"))

	r.write("untracked", "")
	r.wantRan(r.passes(".ci/all --keep", "earlier source"))
	r.wantRan(r.passes(".ci/all", "KEEP=yes"), "a", "b", "c", "d")
	r.fails(".ci/all --check")
	r.commit("source", "1")
	r.passes(".ci/all --check")

	r.commit("source", "2")
	r.write("fake/c", "echo 3 > source")
	r.fails(".ci/all", "during the run: c d\n")
	r.fails(".ci/all --check", "this commit: c d\n")
}

func TestAll_keepsNoPassOfAFailedSuite_system(t *testing.T) {
	r := newRepository(t)
	r.commit(".ci/suites.sh", read(t, ".ci/suites.sh")+"all='a b'\n")
	r.passes(".ci/all")
	r.commit("source", "1")
	r.write("fake/b", "exit 1")
	r.fails(".ci/all")
	r.wantRan(r.fails(".ci/all --keep"), "b")
}

func TestSuite_refusesASecondRun_system(t *testing.T) {
	if _, err := exec.LookPath("flock"); err != nil {
		t.Skip("flock is not installed")
	}
	r := newRepository(t)
	r.write("fake/a", "! KALAM_LOCKED_CLONE= .ci/suite b")
	r.wantRan(r.passes(".ci/suite a", "Other suites are running"), "a")
}

func TestSample_sharesHaveEachTestOnce_system(t *testing.T) {
	r := newRepository(t)
	cases := read(t, "core/engine/cluster_cases_test.go")
	r.write("a/cases_test.go", cases)
	r.write("b/b_test.go", "func TestMain(\nfunc TestB(\nfunc FuzzB(\nfunc Example(\nfunc TestB_packages(\n")
	const shares = 8
	runs := map[string]int{}
	for n := range shares {
		args := strings.Fields(r.passes(fmt.Sprintf(".ci/sample %x %d . _packages ./a ./b 2> /dev/null", 0xabc+n, shares)))
		for test := range strings.SplitSeq(args[1], "|") {
			if runs[test]++; runs[test] > 1 {
				t.Errorf("%s is in two shares", test)
			}
			if test == "^TestB$" && !slices.Contains(args, "./b") {
				t.Errorf("%v lacks the package of TestB", args)
			}
		}
	}
	_, lists, _ := strings.Cut(cases, "\nvar ")
	if want := strings.Count(lists, `":`) + 3; len(runs) != want || runs["^TestCluster_system$/^AnyNode$"] != 1 {
		t.Errorf("the shares have %d tests, want %d: %v", len(runs), want, runs)
	}
}
