package dev

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// These names are described in docs/format/dev.md.
const (
	stateFolder = ".kalam"
	lockName    = "dev.lock"
	markerName  = "KALAM_DEV"
	seededName  = "SEEDED"
	filledName  = "FILLED"
	markerText  = "kalam dev 1\n"
)

// dataDir is a project's folder .kalam/dev, locked against other processes.
type dataDir struct {
	root string
	lock *os.File
}

// openDataDir locks the project's data directory, and creates it if needed. With reset, it deletes
// the contents.
func openDataDir(project string, reset bool) (_ *dataDir, err error) {
	state := filepath.Join(project, stateFolder)
	d := &dataDir{root: filepath.Join(state, "dev")}
	for _, path := range []string{state, d.root, d.path("data")} {
		if info, err := os.Lstat(path); err == nil && !info.IsDir() {
			return nil, fmt.Errorf("%s is a link or a file, but kalam dev only uses and resets a "+
				"directory of its own; move it away", path)
		}
	}
	if err := os.MkdirAll(d.root, 0o700); err != nil {
		return nil, err
	}
	d.lock, err = os.OpenFile(filepath.Join(state, lockName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	locked, err := tryLock(d.lock, true)
	if err == nil && !locked {
		err = fmt.Errorf("kalam dev is already running in %s; use that one, or stop it with Ctrl-C",
			project)
	}
	if err == nil {
		err = d.prepare(reset)
	}
	if err != nil {
		return nil, errors.Join(err, d.lock.Close())
	}
	return d, nil
}

func (d *dataDir) path(names ...string) string {
	return filepath.Join(d.root, filepath.Join(names...))
}

func (d *dataDir) prepare(reset bool) error {
	entries, err := os.ReadDir(d.root)
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		if err := os.WriteFile(d.path(markerName), []byte(markerText), 0o600); err != nil {
			return err
		}
	}
	if text, err := os.ReadFile(d.path(markerName)); err != nil || string(text) != markerText {
		return fmt.Errorf("%s has no valid file %s, so kalam dev neither uses nor deletes it; move "+
			"the directory away", d.root, markerName)
	}
	if f, err := os.Open(d.path("data", "LOCK")); err == nil {
		defer f.Close() // it was only read
		if free, err := awaitLock(f); !free {
			return cmp.Or(err, fmt.Errorf("a server still uses %s; try again once it has stopped", d.root))
		}
	}
	for _, e := range entries {
		if reset && e.Name() != markerName {
			if err := os.RemoveAll(d.path(e.Name())); err != nil {
				return err
			}
		}
	}
	if err := os.WriteFile(d.path(".gitignore"), []byte("*\n"), 0o600); err != nil {
		return err
	}
	return d.rollBack() // a change may have been interrupted
}

// awaitLock gives the server of a killed kalam dev time to stop.
func awaitLock(f *os.File) (bool, error) {
	const patience = 5 * time.Second
	for start := time.Now(); ; time.Sleep(pollInterval) {
		if free, err := tryLock(f, true); free || err != nil || time.Since(start) > patience {
			return free, err
		}
	}
}

// RunningURL returns the address of the kalam dev that runs in dir or a folder above it, or "".
func RunningURL(dir string) string {
	for ; ; dir = filepath.Dir(dir) {
		if f, err := os.Open(filepath.Join(dir, stateFolder, lockName)); err == nil {
			defer f.Close() // it was only read
			if free, err := tryLock(f, false); free || err != nil || !isOwn(f) {
				return ""
			}
			url, _ := os.ReadFile(filepath.Join(dir, stateFolder, "dev", "url")) // none before it listens
			return string(url)
		}
		if exists(filepath.Join(dir, configFile)) || dir == filepath.Dir(dir) {
			return ""
		}
	}
}

// snapshot copies the database, for rollBack. REQUIRES: the server is stopped.
func (d *dataDir) snapshot() error {
	data, partial := d.path("data"), d.path("trash")
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	err := filepath.WalkDir(data, func(path string, e fs.DirEntry, err error) error {
		to, ext := partial+strings.TrimPrefix(path, data), filepath.Ext(path)
		switch {
		case err != nil:
			return err
		case e.IsDir():
			return os.Mkdir(to, 0o700)
		case path == filepath.Join(data, "RESERVE"): // only holds disk space, and is created again
			return nil
		case (ext == ".sst" || ext == ".parquet") && os.Link(path, to) == nil: // they never change
			return nil
		}
		return copyFile(path, to)
	})
	if err != nil {
		return fmt.Errorf("copy the database: %w", err)
	}
	return os.Rename(partial, d.path("snapshot"))
}

// rollBack replaces the database with the snapshot, if there is one.
// REQUIRES: the server is stopped.
func (d *dataDir) rollBack() error {
	if !exists(d.path("snapshot")) {
		return nil
	}
	if err := os.RemoveAll(d.path("data")); err != nil {
		return err
	}
	return os.Rename(d.path("snapshot"), d.path("data"))
}

// commit deletes the snapshot. It is renamed first, so that rollBack never finds a part of one.
func (d *dataDir) commit() error {
	if err := os.Rename(d.path("snapshot"), d.path("trash")); err != nil {
		return err
	}
	return os.RemoveAll(d.path("trash"))
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close() // it was only read
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
