// Package migrate applies numbered SQL files to a database once each, and records them in a SHARED
// table. It uses only ordinary SQL. Its checks start temporary servers, and stop them before they
// return. The comment in step.go explains how it resumes after a crash, and why concurrent runs
// need no lock.
package migrate

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// File is one migration.
type File struct {
	Number int64
	Name   string // relative to the directory, with forward slashes

	text     string
	checksum string // of the whole text
	format   int    // of a file that kalam migrate diff has written, or else 0
	steps    []step
	invalid  error // why the file can't be applied; nil if it can
}

// numbered matches 0001_init.sql, 2.sql, V3__users.sql and the folder 20260101120000_init.
var numbered = regexp.MustCompile(`^[vV]?([0-9]+)(?:[-_. ]|$)`)

// Load reads the migrations in a directory, ordered by number. It ignores hidden files, the
// backups of editors, *.down.sql and files of other types. Any other SQL file needs a number.
func Load(dir string) ([]*File, error) {
	files, err := LoadUnchecked(dir)
	for i := 1; i < len(files); i++ {
		if a, b := files[i-1], files[i]; a.Number == b.Number {
			return nil, invalid("duplicate migration number %d in %q and %q; run kalam migrate rebase "+
				"with the one that has not been applied, or delete it if it is a copy", a.Number, a.Name,
				b.Name)
		}
	}
	return files, err
}

// LoadUnchecked is Load for a directory in which a merge may have left duplicate numbers.
func LoadUnchecked(dir string) ([]*File, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, invalid("there is no directory %s; name the directory with the migrations, or "+
			"start a project with kalam init", dir)
	}
	if err != nil {
		return nil, invalid("cannot read the migrations: %v", err)
	}
	var files []*File
	for _, entry := range entries {
		f, err := loadEntry(dir, entry.Name())
		if err != nil {
			return nil, err
		}
		if f != nil {
			files = append(files, f)
		}
	}
	slices.SortStableFunc(files, func(a, b *File) int { return cmp.Compare(a.Number, b.Number) })
	return files, nil
}

// loadEntry returns nil for an entry that is not a migration.
func loadEntry(dir, name string) (*File, error) {
	lower, number := strings.ToLower(name), numbered.FindStringSubmatch(name)
	switch {
	case strings.ContainsAny(name[:1], ".#~"), strings.HasSuffix(lower, ".down.sql"):
		return nil, nil
	case strings.HasSuffix(lower, ".sql") && number == nil:
		return nil, invalid("%q has no number; rename it to something like 0002_%s, or move it "+
			"out of %s", name, name, dir)
	case number == nil:
		return nil, nil
	case strings.HasSuffix(lower, ".sql.txt"): // Notepad adds this, and Explorer hides it
		return nil, invalid("%q would not be applied; remove .txt from its name, or move it out "+
			"of %s", name, dir)
	case !strings.HasSuffix(lower, ".sql"):
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || !info.IsDir() {
			return nil, nil
		}
		name += "/migration.sql" // Prisma's layout
	}
	n, err := strconv.ParseInt(number[1], 10, 64)
	if err != nil {
		return nil, invalid("the number of %q is too large; use at most 18 digits", name)
	}
	path := filepath.Join(dir, name)
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, invalid("%q is not a regular file; move it out of %s", name, dir)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, invalid("cannot read a migration: %v", err)
	}
	return parseFile(n, name, data)
}

func invalid(format string, args ...any) error {
	return fault.New(fault.InvalidParameter, format, args...)
}
