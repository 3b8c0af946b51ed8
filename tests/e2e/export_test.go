package e2e_test

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// TestExport_open takes what a user has out of a server, and looks into it without that.
func TestExport_open(t *testing.T) {
	t.Parallel()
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

// TestExport_readmeCommands runs the kalam commands of an export's README.
func TestExport_readmeCommands(t *testing.T) {
	t.Parallel()
	s := testkit.Start(t)
	ns := s.Namespace(t)
	name := "alice_" + ns // on a shared server, the export of "alice" would have other tests' namespaces
	alice := s.User(t, name)
	testkit.Must(t, s.Root(), "CREATE TABLE "+ns+".notes (id INT PRIMARY KEY, v TEXT)")
	testkit.Must(t, s.Root(), "CREATE TABLE "+ns+".chat (id INT PRIMARY KEY, who TEXT, v TEXT) WITH (AUTHOR = 'who')")
	testkit.Must(t, s.Root(), "CREATE GROUP '"+ns+"' WITH (name = 'Ann''s trip')")
	testkit.Must(t, s.Root(), "ALTER GROUP '"+ns+"' ADD MEMBER '"+name+"'")
	testkit.Must(t, alice, "INSERT INTO "+ns+".notes VALUES (1, 'her note')")
	testkit.Must(t, alice, "INSERT INTO "+ns+"."+ns+".chat (id, v) VALUES (1, 'her message')")
	testkit.Binary(t, "kalamdb-server") // which kalam finds beside itself
	home := t.TempDir()
	kalam := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), testkit.Binary(t, "kalam"), args...)
		cmd.Dir = home
		cmd.Env = []string{"HOME=" + home, "KALAM_URL=" + s.URL, "KALAM_PASSWORD=" + blackbox.RootPassword}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("kalam %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	kalam("export", "--as", name, "alice.zip")
	z, err := zip.OpenReader(filepath.Join(home, "alice.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	readme, err := fs.ReadFile(z, "README.txt")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile(`kalam (\w+) <this file>`).FindAllStringSubmatch(string(readme), -1)
	if len(commands) != 2 {
		t.Fatalf("the README has the commands %q", commands)
	}

	got := kalam(commands[0][1], "alice.zip", "--format", "csv", "-c",
		"SELECT who, v FROM "+ns+"."+ns+".chat; SELECT name FROM system.groups")
	if !strings.Contains(got, name+",her message") || !strings.Contains(got, "Ann's trip") {
		t.Errorf("%s shows %s", commands[0][0], got)
	}
	testkit.Must(t, alice, "DELETE FROM "+ns+".notes")
	if got := kalam(commands[1][1], "alice.zip", "--as", name); !strings.Contains(got, "written in groups were left out") {
		t.Errorf("%s says %s", commands[1][0], got)
	}
	if got := kalam("--as", name, "-c", "SELECT v FROM "+ns+".notes"); !strings.Contains(got, "her note") {
		t.Errorf("after %s she has %s", commands[1][0], got)
	}
}

// Release 0.3 exported only the statement with foreign keys.
func TestExport_openWithoutStandaloneStatement(t *testing.T) {
	t.Parallel()
	const key = ",\n  CONSTRAINT `k` FOREIGN KEY (`id`) REFERENCES `p` (`id`) ON DELETE CASCADE ENFORCED"
	var archive bytes.Buffer
	z := zip.NewWriter(&archive)
	manifest, err := z.CreateHeader(&zip.FileHeader{Name: "manifest.json"})
	if err != nil {
		t.Fatal(err)
	}
	create := "CREATE USER TABLE `a`.`t` (\n  `id` INT COMMENT 'it''s" + key + "',\n  PRIMARY KEY (`id`)" + key + key + "\n)"
	err = json.NewEncoder(manifest).Encode(map[string]any{"version": 1, "owner": "alice",
		"tables": []any{map[string]any{"namespace": "a", "name": "t", "create": create}}})
	file := filepath.Join(t.TempDir(), "old.zip")
	if err := errors.Join(err, z.Close(), os.WriteFile(file, archive.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
	testkit.Binary(t, "kalamdb-server") // which kalam finds beside itself
	cmd := exec.CommandContext(t.Context(), testkit.Binary(t, "kalam"), "open", file, "--format", "csv", "-c", "DESCRIBE a.t")
	cmd.Env = []string{"HOME=" + t.TempDir()}
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "it's"+key) {
		t.Errorf("%v\n%s", err, out)
	}
}
