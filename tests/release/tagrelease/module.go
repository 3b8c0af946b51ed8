package main

import (
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	gomodule "golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
	"golang.org/x/mod/zip"
)

// prefix is that of the paths of all modules here.
const prefix = "github.com/kalamdb/kalamdb-go/"

// unreleased is the module that nobody requires.
const unreleased = "tests"

// module is one that is released.
type module struct {
	name  string        // its folder
	mod   *modfile.File // its go.mod
	sum   string        // its go.sum
	below []*module     // those of ours that it requires
	lines string        // what the go.sum of others says of it
}

// modules returns those that are released, each behind those that it requires.
func (r repository) modules() ([]*module, error) {
	text, err := r.file("go.work")
	if err != nil {
		return nil, err
	}
	work, err := modfile.ParseWork("go.work", []byte(text), nil)
	if err != nil {
		return nil, err
	}
	if len(work.Replace) > 0 {
		return nil, replaced("go.work", work.Replace[0])
	}
	var ordered []*module
	for _, use := range work.Use {
		if name := path.Clean(use.Path); name != unreleased {
			if _, err := r.module(name, &ordered); err != nil {
				return nil, err
			}
		}
	}
	return ordered, nil
}

// replaced is the error of a replacement that users of the modules would not have.
func replaced(file string, r *modfile.Replace) error {
	return fmt.Errorf("%s replaces %s, which holds for nobody who requires a module; require "+
		"the version that works instead", file, r.Old.Path)
}

// module returns one, and appends it to those that are known, behind what it requires.
func (r repository) module(name string, known *[]*module) (*module, error) {
	if i := slices.IndexFunc(*known, func(m *module) bool { return m.name == name }); i >= 0 {
		return (*known)[i], nil
	}
	text, err := r.file(name + "/go.mod")
	if err != nil {
		return nil, err
	}
	m := &module{name: name}
	if m.mod, err = modfile.Parse(name+"/go.mod", []byte(text), nil); err != nil {
		return nil, err
	}
	for _, q := range m.mod.Require {
		sibling, ours := strings.CutPrefix(q.Mod.Path, prefix)
		if !ours {
			continue
		}
		s, err := r.module(sibling, known)
		if err != nil {
			return nil, err
		}
		m.below = append(m.below, s)
	}
	if len(m.mod.Require) > 0 {
		if m.sum, err = r.file(name + "/go.sum"); err != nil {
			return nil, err
		}
	}
	*known = append(*known, m)
	return m, nil
}

// release has m require the others by version, whose lines are known.
func (m *module) release(version string) error {
	for _, q := range m.mod.Require {
		if strings.HasPrefix(q.Mod.Path, prefix) {
			if err := m.mod.AddRequire(q.Mod.Path, version); err != nil {
				return err
			}
		}
	}
	for _, r := range slices.Clone(m.mod.Replace) {
		if !strings.HasPrefix(r.Old.Path, prefix) {
			return replaced(m.name+"/go.mod", r)
		}
		if err := m.mod.DropReplace(r.Old.Path, r.Old.Version); err != nil {
			return err
		}
	}
	m.mod.Cleanup()

	slices.SortFunc(m.below, func(a, b *module) int { return strings.Compare(a.name, b.name) })
	var ours, before, after strings.Builder
	for _, b := range m.below {
		ours.WriteString(b.lines)
	}
	for line := range strings.Lines(m.sum) {
		if line < prefix {
			before.WriteString(line)
		} else {
			after.WriteString(line)
		}
	}
	m.sum = before.String() + ours.String() + after.String()
	return nil
}

// weigh computes the lines of m for the go.sum of others, as the go command does for what it
// gets from the repository. tree holds the files of m as they are released; archive is a file
// to write to.
func (m *module) weigh(r repository, tree, version, archive string) error {
	common, err := r.git("", "rev-parse", "--path-format=absolute", "--git-common-dir")
	if err != nil {
		return err
	}
	f, err := os.Create(archive)
	if err != nil {
		return err
	}
	defer f.Close()
	v := gomodule.Version{Path: prefix + m.name, Version: version}
	// Of a linked working tree the package knows only where the repository itself is.
	if err := zip.CreateFromVCS(f, v, path.Dir(common), tree, m.name); err != nil {
		return err
	}
	all, err := dirhash.HashZip(archive, dirhash.Hash1)
	if err != nil {
		return err
	}
	mod, err := m.mod.Format()
	if err != nil {
		return err
	}
	alone, err := dirhash.Hash1([]string{"go.mod"}, func(string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(string(mod))), nil
	})
	if err != nil {
		return err
	}
	m.lines = fmt.Sprintf("%s %s %s\n%[1]s %[2]s/go.mod %[4]s\n", v.Path, version, all, alone)
	return nil
}
