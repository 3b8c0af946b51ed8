package packages_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/e2e/quickstart"
)

// The client for browsers and Node does what its README says, with a server from an archive.
func TestNPM_runsWhatItsReadmeSays(t *testing.T) {
	client := packages(t, "kalamdb-client-*.tgz")
	if len(client) == 0 {
		t.Skip("skipped: the package for npm, which make dist leaves out where npm is missing")
	}
	archive := native(t, "kalamdb-*-linux-ARCH.tar.xz")
	block := func(name string) string {
		return quickstart.Blocks(t, "sdk/typescript/README.md", name)[0]
	}

	began := time.Now()
	p := quickstart.Unpacked(t, unpack(t, archive), "--dev")
	p.Began = began
	if err := os.Symlink(client[0], filepath.Join(p.Dir, filepath.Base(client[0]))); err != nil {
		t.Fatal(err)
	}
	p.Type(t, block("install"))
	p.Type(t, strings.ReplaceAll(block("table"), "kalam ", "bin/kalam "))
	program := strings.ReplaceAll(block("query.mjs"), "http://localhost:8080", p.URL)
	if err := os.WriteFile(filepath.Join(p.Dir, "query.mjs"), []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	if out := p.Type(t, "node query.mjs"); !strings.Contains(out, "content: 'hello'") {
		t.Errorf("the first query prints\n%s", out)
	}
	p.Tell(t, "the first row")

	script, err := os.ReadFile(filepath.Join(p.Dir, "node_modules/@kalamdb/client/dist/kalamdb.min.js"))
	if err != nil {
		t.Fatal(err)
	}
	quickstart.NewPage(t).Follow(t, p, map[string]string{"/": block("index.html"), "/kalamdb.min.js": string(script)})
}

func TestNPM_isCopiedIntoNewProjects(t *testing.T) {
	client := packages(t, "kalamdb-client-*.tgz")
	if len(client) == 0 {
		t.Skip("skipped: the package for npm, which make dist leaves out where npm is missing")
	}
	p := quickstart.Unpacked(t, unpack(t, native(t, "kalamdb-*-linux-ARCH.tar.xz")))
	p.Type(t, "PATH=$PWD/bin kalam init --template react app")
	p.Type(t, "cmp app/vendor/kalamdb-client.tgz '"+client[0]+"'")
}
