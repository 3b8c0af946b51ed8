package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os/exec"
	"path"
	"slices"
	"time"
)

// entry is a file or a folder of a package.
type entry struct {
	mode  fs.FileMode // with fs.ModeDir for a folder
	owner int         // number of the user and the group
	data  []byte
}

// tree holds entries by their path, which has slashes and none in front.
type tree map[string]entry

// add puts in a file that everybody may read.
func (t tree) add(name string, data []byte) { t[name] = entry{mode: 0o644, data: data} }

// program puts in a file that everybody may run.
func (t tree) program(name string, data []byte) { t[name] = entry{mode: 0o755, data: data} }

// include puts in all of another tree, below a folder.
func (t tree) include(folder string, other tree) {
	for name, e := range other {
		t[path.Join(folder, name)] = e
	}
}

// whole returns the tree with the folders that its paths need.
func (t tree) whole() tree {
	all := maps.Clone(t)
	for name := range t {
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			if _, ok := all[dir]; !ok {
				all[dir] = entry{mode: fs.ModeDir | 0o755}
			}
		}
	}
	return all
}

// tar returns the tree as a tar file. Folders stand before what is in them.
func (t tree) tar(at time.Time) ([]byte, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	all := t.whole()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		e := all[name]
		h := &tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: int64(e.mode.Perm()),
			Uid: e.owner, Gid: e.owner, Size: int64(len(e.data)), ModTime: at}
		if e.mode.IsDir() {
			h.Name, h.Typeflag = name+"/", tar.TypeDir
		}
		if e.mode&fs.ModeSticky != 0 {
			h.Mode |= 0o1000
		}
		if err := w.WriteHeader(h); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if _, err := w.Write(e.data); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	err := w.Close() // it writes the end
	return b.Bytes(), err
}

// Options of xz. The best level takes a tenth less room than the quick one, and four times as
// long. For amd64, whose programs are the largest, a filter and a dictionary that has room for both
// programs take 5 % off; to unpack them takes 200 MB of memory. All releases of xz read that
// filter, which is not so for the one of arm64.
var (
	small    = []string{"-9"}
	smallX86 = []string{"--x86", "--lzma2=preset=9,dict=192MiB,lc=4,nice=273"}
	quick    = []string{"-1"}
)

// tarXZ returns the tree as a tar file, compressed by xz. One thread, since more of them
// give other bytes.
func (t tree) tarXZ(at time.Time, options []string) ([]byte, error) {
	data, err := t.tar(at)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("xz", slices.Concat(options, []string{"--threads=1", "--stdout"})...)
	cmd.Stdin = bytes.NewReader(data)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("compress with xz, from the package xz-utils: %w %s", err, &errs)
	}
	return out.Bytes(), nil
}

// zip returns the tree as a zip file.
func (t tree) zip(at time.Time) ([]byte, error) {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(t)) {
		h := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: at}
		h.SetMode(t[name].mode)
		f, err := w.CreateHeader(h)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if _, err := f.Write(t[name].data); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	err := w.Close() // it writes the end
	return b.Bytes(), err
}
