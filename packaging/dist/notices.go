package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// isNotice tells files with terms that copies of a program have to be given with.
var isNotice = regexp.MustCompile(`(?i)^(licen[cs]e|notices?|copying|patents|copyright)([-._].*)?$`)

// copyright is what Debian calls the licences of all that is in a package.
func (c *common) copyright() []byte { return slices.Concat(c.licence, []byte("\n"), c.notices) }

// notices returns the licences of Go and of all modules that the programs are made of.
func notices() ([]byte, error) {
	list := exec.Command("go", "list", "-deps", "-f",
		"{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}{{end}}{{end}}",
		"./server/cmd/kalamdb-server", "./cli/cmd/kalam")
	list.Env = append(os.Environ(), "GOWORK=", "CGO_ENABLED=0")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the modules: %w", err)
	}
	modules := strings.Split(strings.TrimSpace(string(out)), "\n")
	slices.Sort(modules)

	text := bytes.NewBufferString("KalamDB is made with the work of others, under these terms.\n")
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, fmt.Errorf("find the files of Go: %w", err)
	}
	modules = append([]string{runtime.Version() + "\t" + strings.TrimSpace(string(root))}, modules...)
	for _, m := range slices.Compact(modules) {
		name, dir, _ := strings.Cut(m, "\t")
		if err := addNotices(text, name, dir); err != nil {
			return nil, err
		}
	}
	err = addNotices(text, "the web console", "server/internal/console/dist")
	return text.Bytes(), err
}

// addNotices adds those of a module, which has to have one.
func addNotices(text *bytes.Buffer, name, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	found := false
	for _, e := range entries {
		if e.IsDir() || !isNotice.MatchString(e.Name()) {
			continue
		}
		terms, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return err
		}
		found = true
		fmt.Fprintf(text, "\n%s\n%s: %s\n\n%s\n", strings.Repeat("=", 72), name, e.Name(),
			bytes.TrimSpace(terms))
	}
	if !found {
		return fmt.Errorf("%s has no licence in %s", name, dir)
	}
	return nil
}
