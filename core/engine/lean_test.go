package engine_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// With the Makefile's tags, most libraries are already compiled.
var leanTags = "-tags=kalamdb_lean," + os.Getenv("KALAM_BUILD_TAGS")

// TestLean_linksNoLargeLibrary_packages keeps out of a lean build what whole.go brings.
func TestLean_linksNoLargeLibrary_packages(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "list", "-deps", leanTags, ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	for p := range strings.Lines(string(out)) {
		for _, library := range []string{
			"github.com/lni/", "github.com/dgraph-io/", "github.com/redis/", "gocloud.dev/",
			"github.com/aws/", "github.com/Azure/", "cloud.google.com/",
		} {
			if strings.HasPrefix(p, library) {
				t.Errorf("it links %s; have it opened in whole.go", strings.TrimSpace(p))
			}
		}
	}
}

// TestLean_program_packages runs a database that was built so, which refuses what it has not.
func TestLean_program_packages(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("builds a program of its own, which the race detector does not watch")
	}
	out, err := exec.Command("go", "run", leanTags, "./testdata/lean",
		filepath.Join(t.TempDir(), "data")).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if len(lines) != 4 || lines[0] != "hello" {
		t.Fatalf("it printed %s", out)
	}
	for _, line := range lines[1:] {
		if !strings.HasPrefix(line, "UNSUPPORTED: ") || !strings.Contains(line, "kalamdb_lean") {
			t.Errorf("what is not linked is refused by %s", line)
		}
	}
}
