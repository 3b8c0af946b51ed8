package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// clientPackage is the file name of the TypeScript client's npm package. The client is in no
// registry, so each project gets a copy in vendor, which its package.json refers to. The package is
// not embedded, because building kalam must need only Go.
const clientPackage = "kalamdb-client.tgz"

// errNoClientPackage means that kalam was installed by itself, for example with go install.
var errNoClientPackage = errors.New("the TypeScript client is not installed")

// readClientPackage returns the package that belongs to this program. Releases have it in
// share/kalamdb. In a checkout it is built, because one in bin could be outdated.
func readClientPackage() ([]byte, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if program, err = filepath.EvalSymlinks(program); err != nil {
		return nil, err
	}
	bin := filepath.Dir(program)
	data, err := os.ReadFile(filepath.Join(bin, "../share/kalamdb", clientPackage))
	if !errors.Is(err, fs.ErrNotExist) {
		return data, err
	}
	if _, err := os.Stat(filepath.Join(bin, "../cli/cmd/kalam")); err != nil {
		return nil, errNoClientPackage
	}
	return buildClientPackage(filepath.Dir(bin))
}

// buildClientPackage runs make client in a checkout.
func buildClientPackage(checkout string) (data []byte, err error) {
	out, err := os.MkdirTemp("", "kalam-client-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(out)) }()
	fmt.Fprintf(os.Stderr, "Building the TypeScript client in %s...\n", checkout)
	output, err := exec.Command("make", "-s", "-C", checkout, "client", "BIN="+out).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("make client, which needs Node 26 and npm, failed: %w\n%s", err, output)
	}
	files, err := os.ReadDir(out)
	if len(files) != 1 {
		return nil, errors.Join(fmt.Errorf("make client wrote %d files, expected one", len(files)), err)
	}
	return os.ReadFile(filepath.Join(out, files[0].Name()))
}
