package pipeline_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// In this Makefile, a suite prints its name and then runs the script fake/NAME, if that exists.
const fakeMakefile = `SUITES := $(sort a b c d race $(shell . .ci/suites.sh; echo $$gate))
SIZE ?= full
.PHONY: $(SUITES)
$(SUITES):
	@echo "ran $@ sample=$(SAMPLE). size=$(SIZE)"; [ ! -e fake/$@ ] || sh fake/$@
`

// A repository has the real scripts, a fake Makefile and its own cache.
type repository struct {
	t          *testing.T
	dir, cache string
}

func newRepository(t *testing.T) *repository {
	t.Parallel()
	r := &repository{t, t.TempDir(), t.TempDir()}
	for _, name := range []string{
		"after-go-test", "all", "cached", "check-api", "find-failures", "find-skips", "run", "sample", "skip", "suite", "suites.sh",
	} {
		r.write(".ci/"+name, read(t, ".ci/"+name))
	}
	r.write(".ci/install", "#!/bin/sh\n")
	r.write(".ci/allowed-skips.txt", "")
	r.write(".gitignore", "/bin\n/fake\n/.cache\n")
	r.write("Makefile", fakeMakefile)
	for _, name := range []string{"go", "cc", "cargo", "node", "npm", "xz", "python3", "chromium", "micromamba"} {
		r.write("fake/bin/"+name, "#!/bin/sh\necho 1\n")
	}
	r.passes("git init -q")
	r.commit("CHANGELOG.md", "## 0.1.0\n")
	return r
}

// read returns a file of the real repository.
func read(t *testing.T, name string) string {
	t.Helper()
	// The test cache ignores files outside this module, but this variable changes with each commit.
	_ = os.Getenv("KALAM_TEST_BUILD")
	text, err := os.ReadFile(filepath.Join("../../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// write creates an executable file. A shell writes it: a descriptor of this process could leak
// into another test's child, and running the file would then fail with ETXTBSY.
func (r *repository) write(name, text string) {
	r.t.Helper()
	path := filepath.Join(r.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		r.t.Fatal(err)
	}
	if err := exec.Command("sh", "-c", `printf %s "$1" > "$0"`, path, text).Run(); err != nil {
		r.t.Fatal(err)
	}
	if err := os.Chmod(path, 0o700); err != nil {
		r.t.Fatal(err)
	}
}

func (r *repository) commit(name, text string) {
	r.t.Helper()
	r.write(name, text)
	r.passes("git add -A && git -c maintenance.auto=false -c user.name=t -c user.email=t@example.com commit -qm change")
}

func (r *repository) passes(script string, want ...string) string {
	r.t.Helper()
	return r.run(script, true, want)
}

func (r *repository) fails(script string, want ...string) string {
	r.t.Helper()
	return r.run(script, false, want)
}

// run returns the script's output, which must contain each string of want.
func (r *repository) run(script string, success bool, want []string) string {
	r.t.Helper()
	cmd := exec.CommandContext(r.t.Context(), "sh", "-ec", script)
	cmd.Dir = r.dir
	cmd.Env = []string{"PATH=" + r.dir + "/fake/bin:" + os.Getenv("PATH"), "HOME=" + r.dir, "KALAM_CACHE=" + r.cache}
	out, err := cmd.CombinedOutput()
	if (err == nil) != success {
		r.t.Fatalf("%s: error %v, want success %t\n%s", script, err, success, out)
	}
	for _, text := range want {
		if !strings.Contains(string(out), text) {
			r.t.Fatalf("%s did not print %q:\n%s", script, text, out)
		}
	}
	return string(out)
}
