package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
)

// pythonCheck fails unless Python is recent enough for the package and can create a virtual
// environment with pip.
const pythonCheck = "import ensurepip, sys, venv; sys.exit(sys.version_info < (3, 15))"

// wheel builds the Python package, whose version is in its pyproject.toml. If Python is missing,
// it says so and leaves the package out.
func (r *release) wheel() error {
	if exec.Command("python3", "-c", pythonCheck).Run() != nil {
		fmt.Fprintln(os.Stderr, "left out: the Python wheel, which needs Python 3.15 with venv")
		return nil
	}
	venv := filepath.Join(r.work, "python")
	for _, args := range [][]string{
		{"python3", "-m", "venv", venv},
		{filepath.Join(venv, "bin", "python"), "-m", "pip", "wheel", "--no-deps",
			"--disable-pip-version-check", "--wheel-dir", r.out, "./sdk/python"},
	} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Env = append(os.Environ(), "SOURCE_DATE_EPOCH="+strconv.FormatInt(r.time.Unix(), 10))
		if text, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build the Python wheel with %s: %w\n%s", args[2], err, text)
		}
	}
	return nil
}
