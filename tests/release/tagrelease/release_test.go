package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// small is a repository of three modules, in the order in which go.work has them.
var small = map[string]string{
	"CHANGELOG.md": "# Changelog\n\n## 0.3.0\n\n## 0.2.0\n\nAll is new.\n",
	"LICENSE":      "Do what you like.\n",
	"go.work":      "go 1.26\n\nuse (\n\t./commons\n\t./store\n\t./tests\n)\n",

	"commons/go.mod": "module " + prefix + "commons\n\ngo 1.26\n",
	"commons/doc.go": "package commons\n",
	"store/go.mod": "module " + prefix + "store\n\ngo 1.26\n\nrequire " + prefix + "commons v0.0.0\n\n" +
		"replace " + prefix + "commons => ../commons\n",
	"store/go.sum": "example.com/a v1.0.0 h1:a\nrsc.io/b v1.0.0 h1:b\n",
	"store/doc.go": "package store\n",
	"tests/go.mod": "module " + prefix + "tests\n",

	"sdk/python/pyproject.toml": "[project]\nname = \"kalamdb\"\nversion = \"0.1.0\"\n",
	"sdk/dart/pubspec.yaml":     "name: kalamdb\nversion: 0.1.0\n",

	"sdk/typescript/package.json": `{
  "name": "@kalamdb/client",
  "version": "0.1.0"
}
`,
	"sdk/typescript/package-lock.json": `{
  "name": "@kalamdb/client",
  "version": "0.1.0",
  "packages": {
    "": {
      "name": "@kalamdb/client",
      "version": "0.1.0"
    },
    "node_modules/other": {
      "version": "0.1.0"
    }
  }
}
`,
}

func newRepository(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	config := filepath.Join(dir, "gitconfig")
	write(t, config, "[user]\n\tname = test\n\temail = test@example.com\n")
	t.Setenv("GIT_CONFIG_GLOBAL", config)
	dir = filepath.Join(dir, "repository")
	for name, text := range small {
		write(t, filepath.Join(dir, name), text)
	}
	command(t, dir, "git", "init", "-q")
	command(t, dir, "git", "add", ".")
	command(t, dir, "git", "commit", "-q", "-m", "Begin")
	return dir
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRelease(t *testing.T) {
	dir := newRepository(t)
	git := func(args ...string) string { return command(t, dir, "git", args...) }
	head := git("rev-parse", "HEAD")

	var told strings.Builder
	if err := release(&told, dir, "v0.2.0", false); err != nil {
		t.Fatal(err)
	}
	if tags := git("tag"); tags != "" || !strings.Contains(told.String(), "store/v0.2.0") {
		t.Errorf("without -write it made tags %q, and said %s", tags, told.String())
	}
	if err := release(&told, dir, "v0.2.0", true); err != nil {
		t.Fatal(err)
	}
	if got, want := git("tag"), "commons/v0.2.0\nstore/v0.2.0\nv0.2.0\n"; got != want {
		t.Errorf("tags are %q, not %q", got, want)
	}
	if git("rev-parse", "HEAD") != head || git("status", "--porcelain") != "" {
		t.Error("the branch or the working tree has changed")
	}
	if parent := git("rev-parse", "v0.2.0~1"); parent != head {
		t.Errorf("the release follows %s, not %s", parent, head)
	}
	want := "module " + prefix + "store\n\ngo 1.26\n\nrequire " + prefix + "commons v0.2.0\n"
	if got := git("show", "v0.2.0:store/go.mod"); got != want {
		t.Errorf("store/go.mod is\n%s", got)
	}
	sum := strings.Split(git("show", "v0.2.0:store/go.sum"), "\n")
	if len(sum) != 5 || !strings.HasPrefix(sum[1], prefix+"commons v0.2.0 h1:") ||
		!strings.HasPrefix(sum[2], prefix+"commons v0.2.0/go.mod h1:") {
		t.Errorf("store/go.sum is %q", sum)
	}
	if text := git("show", "v0.2.0:sdk/python/pyproject.toml"); !strings.Contains(text, `version = "0.2.0"`) {
		t.Errorf("pyproject.toml lacks the version of the release:\n%s", text)
	}
	if text := git("show", "v0.2.0:sdk/dart/pubspec.yaml"); !strings.Contains(text, "version: 0.2.0") {
		t.Errorf("pubspec.yaml lacks the version of the release:\n%s", text)
	}
	for name, count := range map[string]int{"package.json": 1, "package-lock.json": 2} {
		text := git("show", "v0.2.0:sdk/typescript/"+name)
		if got := strings.Count(text, `"version": "0.2.0"`); got != count {
			t.Errorf("%s has the version of the release %d times, want %d:\n%s", name, got, count, text)
		}
	}
}

func TestRelease_refuses(t *testing.T) {
	dir := newRepository(t)
	command(t, dir, "git", "tag", "store/v0.1.0")
	refused := func(version, why string) {
		t.Helper()
		err := release(t.Output(), dir, version, true)
		if err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%q: %v; want %q", version, err, why)
		}
	}
	for _, v := range []string{"", "0.2.0", "v0.2", "v0.02.0", "v0.2.0+build", "main"} {
		refused(v, "is no version")
	}
	refused("v2.0.0-rc.1", "end with /v2")
	refused("v0.1.0", "exists already")
	refused("v0.3.0", "tells nothing of v0.3.0") // a heading with nothing below it
	refused("v0.4.0", "tells nothing of v0.4.0")

	commit := func() {
		t.Helper()
		command(t, dir, "git", "commit", "-q", "-a", "-m", "Change")
	}
	write(t, filepath.Join(dir, "store/go.mod"),
		small["store/go.mod"]+"\nreplace example.com/a => example.com/b v1.0.0\n")
	refused("v0.2.0", "not committed")
	commit()
	refused("v0.2.0", "store/go.mod replaces example.com/a")
	write(t, filepath.Join(dir, "store/go.mod"), small["store/go.mod"])
	write(t, filepath.Join(dir, "go.work"),
		small["go.work"]+"\nreplace example.com/a => example.com/b v1.0.0\n")
	commit()
	refused("v0.2.0", "go.work replaces example.com/a")
	if tags := command(t, dir, "git", "tag"); tags != "store/v0.1.0\n" {
		t.Errorf("refused releases left the tags %s", tags)
	}
}
