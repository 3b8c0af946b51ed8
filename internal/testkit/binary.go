package testkit

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
)

// Environment variables that tests honour.
const (
	envURL      = "KALAM_TEST_URL"      // use this running server and start none
	envPassword = "KALAM_PASSWORD"      // root's password of that server
	envBinary   = "KALAM_TEST_BINARIES" // folder with the binaries, already built
	envEngine   = "KALAM_TEST_ENGINE"   // storage engine of the servers that tests start
	envTier     = "KALAM_TEST_TIER"     // "quick" in make test, which starts no servers
	// envBuild differs when they do. It is read so that go test, which does not see
	// what other programs are made of, runs a test again instead of telling what it
	// found with older ones.
	envBuild = "KALAM_TEST_BUILD"
)

// The packages and linker flags that are built for tests, by the name of the binary.
var mains = map[string]struct{ path, ldflags string }{
	"kalamdb-server":           {"./server/cmd/kalamdb-server", ""},
	"kalamdb-server-failpoint": {"./server/cmd/kalamdb-server", failpoint.LinkFlag},
	"kalam":                    {"./cli/cmd/kalam", ""},
}

// built holds the binaries of this test process: built when first asked for,
// removed by Main.
var built struct {
	sync.Mutex
	dir   string
	paths map[string]string
}

// Binary returns the path of a binary of mains, built from this repository once
// per test process.
func Binary(t testing.TB, name string) string {
	t.Helper()
	_ = os.Getenv(envBuild)
	if dir := os.Getenv(envBinary); dir != "" {
		return filepath.Join(dir, name)
	}
	built.Lock()
	defer built.Unlock()
	if p, ok := built.paths[name]; ok {
		return p
	}
	p, err := buildLocked(name)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func buildLocked(name string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	if built.dir == "" {
		if built.dir, err = os.MkdirTemp("", "kalamdb-test-"); err != nil {
			return "", err
		}
		built.paths = map[string]string{}
	}
	out := filepath.Join(built.dir, name)
	cmd := exec.Command("go", "build", "-ldflags="+mains[name].ldflags, "-o", out,
		mains[name].path)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", name, err, text)
	}
	built.paths[name] = out
	return out, nil
}

func removeBinary() {
	built.Lock()
	defer built.Unlock()
	if built.dir != "" {
		// What is left lies in the temporary folder.
		_ = os.RemoveAll(built.dir)
	}
}

// requireTier fails a test that starts a process although its name puts it into make test.
func requireTier(t testing.TB, suffix string) {
	t.Helper()
	if os.Getenv(envTier) == "quick" {
		t.Fatalf("make test starts no servers; add %s to the name of this test", suffix)
	}
}

// closeIdle lets go of kept connections, so that their goroutines are not
// taken for leaks.
func closeIdle() { http.DefaultClient.CloseIdleConnections() }

// Root returns the root folder of the repository: the nearest one above the
// working directory that holds go.work.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.work")); err == nil {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", fmt.Errorf("no go.work above the working directory")
		}
		dir = parent
	}
}
