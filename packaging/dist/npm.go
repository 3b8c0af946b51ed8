package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// npm packs the client for browsers and Node, whose version stands in its package.json.
// It also returns the package, for the archives. Where npm is missing it is left out.
func (r *release) npm() (tree, error) {
	if _, err := exec.LookPath("npm"); err != nil {
		fmt.Fprintln(os.Stderr, "left out: the package for npm, since npm is missing")
		return nil, nil
	}
	out, err := filepath.Abs(r.out)
	if err != nil {
		return nil, err
	}
	for _, args := range [][]string{
		{"ci", "--no-fund", "--no-audit"}, {"pack", "--pack-destination", out},
	} {
		cmd := exec.Command("npm", args...)
		cmd.Dir = "sdk/typescript"
		if text, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("npm %s: %w\n%s", args[0], err, text)
		}
	}
	names, err := fs.Glob(os.DirFS(out), "kalamdb-client-*.tgz")
	if err != nil {
		return nil, err
	}
	if len(names) != 1 {
		return nil, fmt.Errorf("npm pack wrote %d packages to %s, expected one", len(names), out)
	}
	data, err := os.ReadFile(filepath.Join(out, names[0]))
	return tree{"kalamdb-client.tgz": {mode: 0o644, data: data}}, err
}
