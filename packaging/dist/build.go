package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"

	"github.com/cpuguy83/go-md2man/v2/md2man"
)

// binaries are the programs for one platform.
type binaries struct {
	kalam  []byte
	server []byte // nil for none
	small  bool   // built with smallTags
}

// common is what packages of all platforms have.
type common struct {
	licence, notices       []byte // ours, and those of what is compiled in
	readme, settings       []byte
	manuals                tree // by file name, such as kalam.1
	monitoring             tree // alert rules and a dashboard
	client                 tree // the npm package, which kalam init copies into projects
	bash, zsh, fish, power []byte
}

// build compiles a program. The flags of the Makefile are in the environment, and flags come
// behind them. No branch is told: the same commit may be built from many.
func (r *release) build(p platform, program string, flags ...string) ([]byte, error) {
	name := filepath.Join(r.work, p.os+"-"+p.arch+"-"+filepath.Base(program))
	cmd := exec.Command("go", slices.Concat([]string{"build", "-o", name, "-ldflags",
		"-s -w -X main.version=" + r.tag + " -X main.revision=" + r.revision}, flags,
		[]string{program})...)
	cmd.Env = append(os.Environ(), "GOWORK=", "CGO_ENABLED=0", "GOOS="+p.os, "GOARCH="+p.arch)
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("build %s: %w", program, err)
	}
	return os.ReadFile(name)
}

// links are those of the README that lead into the repository.
var links = regexp.MustCompile(`\]\(([A-Za-z][\w./-]*)(#[\w-]+)?\)`)

// describe collects the texts. The shell is built for this machine and writes its own
// manual and completions.
func (r *release) describe() (c common, err error) {
	here := platform{runtime.GOOS, runtime.GOARCH}
	if _, err := r.build(here, "./cli/cmd/kalam"); err != nil {
		return c, err
	}
	kalam := func(args ...string) ([]byte, error) {
		cmd := exec.Command(filepath.Join(r.work, here.os+"-"+here.arch+"-kalam"), args...)
		cmd.Env = append(os.Environ(), fmt.Sprint("SOURCE_DATE_EPOCH=", r.time.Unix()))
		cmd.Stderr = os.Stderr
		return cmd.Output()
	}
	manuals := filepath.Join(r.work, "man")
	if _, err := kalam("man", manuals); err != nil {
		return c, fmt.Errorf("write the manual of kalam: %w", err)
	}
	entries, err := os.ReadDir(manuals)
	if err != nil {
		return c, err
	}
	c.manuals = tree{}
	for _, e := range entries {
		page, err := os.ReadFile(filepath.Join(manuals, e.Name()))
		if err != nil {
			return c, err
		}
		c.manuals.add(e.Name(), page)
	}
	for shell, text := range map[string]*[]byte{
		"bash": &c.bash, "zsh": &c.zsh, "fish": &c.fish, "powershell": &c.power,
	} {
		if *text, err = kalam("completion", shell); err != nil {
			return c, fmt.Errorf("write the completion for %s: %w", shell, err)
		}
	}
	c.monitoring = tree{}
	for _, name := range []string{"alerts.yml", "dashboard.json"} {
		text, err := os.ReadFile(filepath.Join("packaging/files/monitoring", name))
		if err != nil {
			return c, err
		}
		c.monitoring.add(name, text)
	}
	var server []byte
	for name, text := range map[string]*[]byte{
		"LICENSE": &c.licence, "README.md": &c.readme,
		"packaging/files/kalamdb.toml":        &c.settings,
		"packaging/files/kalamdb-server.8.md": &server,
	} {
		if *text, err = os.ReadFile(name); err != nil {
			return c, err
		}
	}
	if c.notices, err = notices(); err != nil {
		return c, err
	}
	c.manuals.add("kalamdb-server.8", md2man.Render(server))
	c.readme = links.ReplaceAll(c.readme,
		[]byte("](https://github.com/kalamdb/kalamdb-go/blob/"+r.revision+"/$1$2)"))
	return c, nil
}
