package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/mod/semver"
)

// repository runs git in a folder, with an index of its own if there is one.
type repository struct {
	dir   string
	index string // file; "" for that of the working tree
}

// open returns the repository around dir.
func open(dir string) (repository, error) {
	top, err := repository{dir: dir}.git("", "rev-parse", "--show-toplevel")
	return repository{dir: top}, err
}

// git runs git with an input and returns its output without the last line's end.
func (r repository) git(input string, args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Dir = r.dir
	if r.index != "" {
		cmd.Env = append(os.Environ(), "GIT_INDEX_FILE="+r.index)
	}
	var out, problem bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &problem
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("git %s: %w\n%s", args[0], err, problem.Bytes())
	}
	return strings.TrimSuffix(out.String(), "\n"), nil
}

// file returns a file as HEAD has it.
func (r repository) file(name string) (string, error) {
	text, err := r.git("", "show", "HEAD:"+name)
	return text + "\n", err
}

// check says why HEAD can't be released as version.
func (r repository) check(version string) error {
	switch {
	case semver.Canonical(version) != version || version == "":
		return fmt.Errorf("%q is no version; write one like v0.2.0: make release VERSION=v0.2.0",
			version)
	case semver.Major(version) != "v0" && semver.Major(version) != "v1":
		return fmt.Errorf("%s needs modules whose paths end with /%s; these are for v0 and v1",
			version, semver.Major(version))
	}
	tags, err := r.git("", "tag", "--list", version, "*/"+version)
	if err != nil {
		return err
	}
	if tags != "" {
		return fmt.Errorf("%s exists already; take the next version. Its tags: %s",
			version, strings.Join(strings.Fields(tags), " "))
	}
	changed, err := r.git("", "status", "--porcelain")
	if err != nil {
		return err
	}
	if changed != "" {
		return fmt.Errorf("there are changes that are not committed; commit or stash them:\n%s",
			changed)
	}
	changelog, err := r.file("CHANGELOG.md")
	if err != nil {
		return err
	}
	if entry(changelog, version) == "" {
		return fmt.Errorf("CHANGELOG.md tells nothing of %s; write what is new for users below "+
			"a line \"## %s\"", version, version[1:])
	}
	return nil
}

var heading = regexp.MustCompile(`(?m)^## .*$`)

// entry returns what stands in a changelog below the heading of a version.
func entry(changelog, version string) string {
	for _, at := range heading.FindAllStringIndex(changelog, -1) {
		if changelog[at[0]:at[1]] != "## "+version[1:] {
			continue
		}
		text := changelog[at[1]:]
		if next := heading.FindStringIndex(text); next != nil {
			text = text[:next[0]]
		}
		return strings.TrimSpace(text)
	}
	return ""
}

// commit makes the commit of a release, to which nothing refers.
func (r repository) commit(version string, modules []*module) (commit string, err error) {
	dir, err := os.MkdirTemp("", "tagrelease-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r.index = filepath.Join(dir, "index")
	if _, err := r.git("", "read-tree", "HEAD"); err != nil {
		return "", err
	}
	if err := r.versionClients(version); err != nil {
		return "", err
	}
	tree := ""
	for _, m := range modules {
		if err := m.release(version); err != nil {
			return "", err
		}
		mod, err := m.mod.Format()
		if err != nil {
			return "", err
		}
		if err := r.stage(m.name+"/go.mod", string(mod)); err != nil {
			return "", err
		}
		if m.sum != "" { // a module that requires nothing has no go.sum
			if err := r.stage(m.name+"/go.sum", m.sum); err != nil {
				return "", err
			}
		}
		if tree, err = r.git("", "write-tree"); err != nil {
			return "", err
		}
		if err := m.weigh(r, tree, version, filepath.Join(dir, m.name+".zip")); err != nil {
			return "", err
		}
	}
	return r.git("Release "+version+"\n", "commit-tree", "-p", "HEAD", tree)
}

// These match a client's own version, after the text in their first group.
var (
	npmVersion    = regexp.MustCompile(`("name": "@kalamdb/client",\s+"version": ")[^"]*`)
	pythonVersion = regexp.MustCompile(`(name = "kalamdb"\s+version = ")[^"]*`)
	dartVersion   = regexp.MustCompile(`(?m)^(version: ).*`)
)

// versionClients gives the TypeScript, Python and Dart clients the version of the release.
func (r repository) versionClients(version string) error {
	for name, pattern := range map[string]*regexp.Regexp{
		"sdk/typescript/package.json":      npmVersion,
		"sdk/typescript/package-lock.json": npmVersion,
		"sdk/python/pyproject.toml":        pythonVersion,
		"sdk/dart/pubspec.yaml":            dartVersion,
	} {
		text, err := r.file(name)
		if err != nil {
			return err
		}
		if !pattern.MatchString(text) {
			return fmt.Errorf("%s has no version after the client's name", name)
		}
		if err := r.stage(name, pattern.ReplaceAllString(text, "${1}"+version[1:])); err != nil {
			return err
		}
	}
	return nil
}

// stage puts a file into the index.
func (r repository) stage(name, text string) error {
	blob, err := r.git(text, "hash-object", "-w", "--stdin")
	if err != nil {
		return err
	}
	_, err = r.git("", "update-index", "--add", "--cacheinfo", "100644,"+blob+","+name)
	return err
}

// tag makes all tags, or none.
func (r repository) tag(commit string, tags []string) error {
	var refs strings.Builder
	for _, t := range tags {
		fmt.Fprintf(&refs, "create refs/tags/%s %s\n", t, commit)
	}
	_, err := r.git(refs.String(), "update-ref", "--stdin")
	return err
}
