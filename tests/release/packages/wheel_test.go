package packages_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/tests/e2e/quickstart"
)

// The wheel installs with only its declared dependencies, and works with a server from an archive.
func TestWheel_runsTheFirstQueryOfItsReadme(t *testing.T) {
	wheel := packages(t, "kalamdb-*-py3-none-any.whl")
	if len(wheel) == 0 {
		t.Skip("skipped: the Python wheel, which make dist leaves out where Python is missing")
	}
	block := func(name string) string {
		return quickstart.Blocks(t, "sdk/python/README.md", name)[0]
	}

	p := quickstart.Unpacked(t, unpack(t, native(t, "kalamdb-*-linux-ARCH.tar.xz")), "--dev")
	if err := os.Symlink(wheel[0], filepath.Join(p.Dir, filepath.Base(wheel[0]))); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"setup.sql", "query.py"} {
		text := strings.ReplaceAll(block(name), "http://localhost:8080", p.URL)
		if err := os.WriteFile(filepath.Join(p.Dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	install := exec.Command("sh", "-e", "-c", block("install")) // with the user's settings for pip
	install.Dir = p.Dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("install the wheel: %v\n%s", err, out)
	}
	p.Type(t, "bin/kalam < setup.sql")
	if out := p.Type(t, ".venv/bin/python query.py"); !strings.Contains(out, "{'content': 'hello'}") {
		t.Errorf("the first query prints\n%s", out)
	}
}
