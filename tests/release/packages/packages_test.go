// Package packages_test installs what `make dist` built, outside of the repository, and
// tries it as a user would. `make test-dist` runs it.
package packages_test

import (
	"archive/zip"
	"crypto/sha256"
	"debug/buildinfo"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/tests/e2e/quickstart"
)

// envDist names the folder of the packages.
const envDist = "KALAM_TEST_DIST"

// maxArchive is the size that an archive with the server stays below.
const maxArchive = 30_000_000

func TestMain(m *testing.M) { testkit.Main(m) }

// packages returns the files of a pattern, in which ARCH is that of this machine.
func packages(t *testing.T, pattern string) []string {
	t.Helper()
	dir := os.Getenv(envDist)
	if dir == "" {
		t.Skip("skipped: packages; make dist builds them and make test-dist tries them")
	}
	found, err := filepath.Glob(filepath.Join(dir, strings.ReplaceAll(pattern, "ARCH", runtime.GOARCH)))
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// native returns the one package of a pattern for this machine.
func native(t *testing.T, pattern string) string {
	t.Helper()
	found := packages(t, pattern)
	if runtime.GOOS != "linux" {
		t.Skipf("skipped: %s is installed on Linux only", pattern)
	}
	if len(found) != 1 {
		t.Fatalf("%d packages %s in %s; run make dist", len(found), pattern, os.Getenv(envDist))
	}
	return found[0]
}

// unpack unpacks an archive and returns the folder that was in it.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	if filepath.Ext(archive) == ".zip" {
		unzip(t, archive, dir)
	} else if out, err := exec.Command("tar", "-xf", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v\n%s", archive, err, out)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 1 {
		t.Fatalf("%s has %v and not one folder: %v", archive, entries, err)
	}
	return filepath.Join(dir, entries[0].Name())
}

func unzip(t *testing.T, archive, dir string) {
	t.Helper()
	z, err := zip.OpenReader(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	if err := os.CopyFS(dir, z); err != nil {
		t.Fatal(err)
	}
}

func TestArchive_runsWhatTheReadmeSays(t *testing.T) {
	archive := native(t, "kalamdb-*-linux-ARCH.tar.xz")
	began := time.Now()
	dir := unpack(t, archive)
	quickstart.TryFolder(t, dir, began)

	check := exec.Command("bin/kalamdb-server", "config", "check", "kalamdb.toml")
	check.Dir = dir
	if out, err := check.CombinedOutput(); err != nil || strings.Contains(string(out), "warning") {
		t.Errorf("the sample of settings: %v\n%s", err, out)
	}
}

func TestArchives_haveTheirContents(t *testing.T) {
	archives := append(packages(t, "kalam*-*-*.tar.xz"), packages(t, "kalam*-*-*.zip")...)
	if len(archives) == 0 {
		t.Fatal("no archives; run make dist")
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			info, err := os.Stat(archive)
			if err != nil || info.Size() >= maxArchive {
				t.Errorf("%d bytes, want less than %d; %v", info.Size(), maxArchive, err)
			}
			dir := unpack(t, archive)
			parts := strings.Split(filepath.Base(dir), "-")
			system, arch := parts[len(parts)-2], parts[len(parts)-1]
			programs, files := []string{"bin/kalam"}, []string{"LICENSE", "NOTICES.txt", "README.md",
				"share/man/man1/kalam.1", "share/man/man1/kalam-cluster.1",
				"share/bash-completion/completions/kalam", "share/zsh/site-functions/_kalam",
				"share/fish/vendor_completions.d/kalam.fish", "share/powershell/kalam.ps1"}
			if parts[0] == "kalamdb" {
				programs = append(programs, "bin/kalamdb-server")
				files = append(files, "kalamdb.toml", "share/man/man8/kalamdb-server.8",
					"share/kalamdb/monitoring/alerts.yml", "share/kalamdb/monitoring/dashboard.json")
			}
			for _, name := range files {
				if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Size() == 0 {
					t.Errorf("%s is missing or empty: %v", name, err)
				}
			}
			for _, name := range programs {
				if system == "windows" {
					name += ".exe"
				}
				tags := wantBuilt(t, filepath.Join(dir, name), system, arch)
				small := strings.HasSuffix(archive, "-small.tar.xz") && name == "bin/kalamdb-server"
				if strings.Contains(tags, "kalamdb_lean") != small {
					t.Errorf("%s was built with the tags %s", name, tags)
				}
			}
		})
	}
}

// wantBuilt checks which machine a program is for, and returns its build tags.
func wantBuilt(t *testing.T, program, system, arch string) (tags string) {
	t.Helper()
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		t.Error(err)
		return ""
	}
	set := map[string]string{}
	for _, s := range info.Settings {
		set[s.Key] = s.Value
	}
	if set["GOOS"] != system || set["GOARCH"] != arch {
		t.Errorf("%s is for %s/%s", program, set["GOOS"], set["GOARCH"])
	}
	if stat, err := os.Stat(program); err != nil || system != "windows" && stat.Mode()&0o111 != 0o111 {
		t.Errorf("%s can't be run: %v %v", program, stat.Mode(), err)
	}
	return set["-tags"]
}

func TestSums_areThoseOfThePackages(t *testing.T) {
	all := packages(t, "*")
	sums, err := os.ReadFile(filepath.Join(os.Getenv(envDist), "SHA256SUMS"))
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(string(sums), "\n"); got != len(all)-1 {
		t.Errorf("%d sums for %d packages", got, len(all)-1)
	}
	for _, name := range all {
		if filepath.Base(name) == "SHA256SUMS" {
			continue
		}
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		h := sha256.New()
		_, err = io.Copy(h, f)
		_ = f.Close() // it was only read
		line := fmt.Sprintf("%x  %s\n", h.Sum(nil), filepath.Base(name))
		if err != nil || !strings.Contains(string(sums), line) {
			t.Errorf("SHA256SUMS lacks %s%v", line, err)
		}
	}
}
