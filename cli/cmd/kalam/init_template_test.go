package main_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tests/clients/assistant runs the app itself.
func TestKalam_init_template(t *testing.T) {
	t.Parallel()
	k, dir := newKalam(t), filepath.Join(t.TempDir(), "my app")
	k.want(2, "", `there is no template "blog"; use --template assistant`, "", "init", "--template", "blog", dir)
	k.want(0, "  cd '"+dir+"'\n  kalamdb-server --config kalamdb.toml", "", "", "init", "--template", "assistant", dir)
	if lines := strings.Count(read(t, filepath.Join(dir, "migrations", "0001_assistant.sql")), "\n"); lines >= 80 {
		t.Errorf("the schema has %d lines, want fewer than 80", lines)
	}
	if info, err := os.Stat(filepath.Join(dir, ".env")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("only its owner should be able to read .env: %v, %v", info, err)
	}
	if ignored := read(t, filepath.Join(dir, ".gitignore")); !strings.Contains(ignored, "\n.env\n") {
		t.Errorf(".gitignore does not list .env:\n%s", ignored)
	}
}

func TestKalam_init_template_writes_all_or_nothing(t *testing.T) {
	t.Parallel()
	for existing, message := range map[string]string{
		".gitignore":            ".gitignore already exists, so nothing was written",
		"migrations/1_mine.sql": "migrations already exists, so nothing was written",
		"src":                   "cannot write the project",
	} {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, existing), "mine")
		newKalam(t).want(1, "", message, "", "init", "--template", "assistant", dir)
		_, err := os.Stat(filepath.Join(dir, "kalamdb.toml"))
		if !os.IsNotExist(err) || read(t, filepath.Join(dir, existing)) != "mine" {
			t.Errorf("with %s, the folder was changed: %v", existing, err)
		}
	}
}
