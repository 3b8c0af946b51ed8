package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// TestExport_open takes what a user has out of a server, and looks into it without that.
func TestExport_open(t *testing.T) {
	s := testkit.Start(t)
	ns := s.Namespace(t)
	testkit.Must(t, s.Root(), "CREATE TABLE "+ns+".notes (id INT PRIMARY KEY, v TEXT) "+
		"WITH (USE_USER_STORAGE = true)")
	testkit.Must(t, s.User(t, "alice"), "INSERT INTO "+ns+".notes VALUES (1, '=1+1')")
	testkit.Binary(t, "kalamdb-server") // which kalam finds beside itself
	home := t.TempDir()
	kalam := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), testkit.Binary(t, "kalam"), args...)
		cmd.Dir, cmd.Env = home, []string{"HOME=" + home, "KALAM_PASSWORD=" + blackbox.RootPassword}
		if args[0] == "open" {
			// These are for another server, and must be ignored.
			cmd.Env = append(cmd.Env, "KALAM_PASSWORD=wrong", "KALAM_URL="+s.URL)
		}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("kalam %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	kalam("export", "--url", s.URL, "--as", "alice", "alice.zip")
	got := kalam("open", "alice.zip", "--format", "csv", "-c", "SELECT * FROM "+ns+".notes")
	if !strings.Contains(got, "1,=1+1") {
		t.Errorf("the export has %s", got)
	}
	if err := os.WriteFile(filepath.Join(home, "more notes.csv"), []byte("id;v\n2;zwei\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(home, "typed"), []byte(
		"\\import "+ns+".notes \"more notes.csv\"\n\\flush "+ns+".notes\n\\jobs\n\\export all.zip\n"), 0o600,
	); err != nil {
		t.Fatal(err)
	}
	if got := kalam("--url", s.URL, "--as", "alice", "-f", "typed"); !strings.Contains(got, "1 row imported") {
		t.Errorf("the shell says %s", got)
	}
	if got := kalam("open", "all.zip", "--format", "csv", "-c",
		"SELECT v FROM "+ns+".notes ORDER BY id"); !strings.Contains(got, "=1+1\r\nzwei") &&
		!strings.Contains(got, "=1+1\nzwei") {
		t.Errorf("the second export has %s", got)
	}
	if left, err := filepath.Glob(filepath.Join(home, ".kalam-export-*")); len(left) > 0 || err != nil {
		t.Errorf("%v is left, %v", left, err)
	}
}
