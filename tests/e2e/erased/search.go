// Package erased searches the disks of stopped servers for a text, both raw and decoded, including
// old versions. It shows that ERASE USER leaves nothing.
package erased

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/store/segment"
)

// Find returns the files below a folder that have one of the texts, and how: in their name, as
// they are, or decoded.
func Find(ctx context.Context, dir string, texts ...string) (found []string, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return unlessGone(err, path != dir)
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		f := &file{path: path, texts: texts}
		if f.has([]byte(name)) {
			found = append(found, name+" (its name)")
		}
		if d.IsDir() {
			return nil
		}
		if f.raw, err = os.ReadFile(path); err != nil {
			return unlessGone(err, true)
		}
		has, err := f.decoded(ctx)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", name, err)
		case has:
			found = append(found, fmt.Sprintf("%s (decoded) %.300q", name, f.where))
		case f.has(f.raw):
			found = append(found, name+" (as it is)")
		}
		return nil
	})
	return found, err
}

// unlessGone drops the error about a file that a running server may have removed meanwhile.
func unlessGone(err error, may bool) error {
	if may && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

type file struct {
	path  string
	raw   []byte
	texts []string
	where []byte // a key, or a record, that has one of the texts
}

func (f *file) has(b []byte) bool {
	for _, text := range f.texts {
		if i := bytes.Index(b, []byte(text)); i >= 0 {
			f.where = b[max(0, i-100):]
			return true
		}
	}
	return false
}

// decoded reports whether what the file holds has one of the texts.
func (f *file) decoded(ctx context.Context) (bool, error) {
	name := filepath.Base(f.path)
	switch {
	case strings.HasSuffix(name, ".sst"):
		return f.table()
	case strings.HasSuffix(name, ".log"), strings.HasPrefix(name, "MANIFEST-"):
		return f.log()
	case bytes.HasPrefix(f.raw, []byte("PK\x03\x04")):
		return f.archive()
	case bytes.HasPrefix(f.raw, []byte("PAR1")):
		return f.segment(ctx)
	}
	return false, nil
}

// table reads each version of each key in a table of pebble, of either major version.
func (f *file) table() (found bool, err error) {
	r, err := sstable.NewMemReader(f.raw, sstable.ReaderOptions{})
	if err != nil {
		// A table that is being written, or was when the server was killed, has no footer. It is
		// searched as it is.
		if text := err.Error(); strings.Contains(text, "bad magic number") ||
			strings.Contains(text, "file size is too small") {
			return false, nil
		}
		return false, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	it, err := r.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for kv := it.First(); kv != nil; kv = it.Next() {
		v, _, err := kv.Value(nil)
		if err != nil || f.has(v) || f.has(kv.K.UserKey) {
			f.where = bytes.Clone(kv.K.UserKey)
			return err == nil, err
		}
	}
	return false, nil
}

// log reads the records of a log of pebble, up to where it says that it ends.
func (f *file) log() (bool, error) {
	name := strings.TrimPrefix(strings.TrimSuffix(filepath.Base(f.path), ".log"), "MANIFEST-")
	number, _ := strconv.ParseUint(name, 10, 64)
	r := reader(record.NewReader, bytes.NewReader(f.raw), number)
	for {
		next, err := r.Next()
		if err != nil {
			return false, nil //nolint:nilerr // the end, or what an older log had there
		}
		b, err := io.ReadAll(next)
		if f.has(b) {
			return true, nil
		}
		if err != nil {
			return false, nil //nolint:nilerr // likewise
		}
	}
}

// reader makes a reader of records, whose number has a type that can't be named here.
func reader[N ~uint64](
	of func(io.Reader, N) *record.Reader, from io.Reader, number uint64,
) *record.Reader {
	return of(from, N(number))
}

func (f *file) archive() (bool, error) {
	z, err := zip.NewReader(bytes.NewReader(f.raw), int64(len(f.raw)))
	if err != nil {
		return false, err
	}
	for _, e := range z.File {
		r, err := e.Open()
		if err != nil {
			return false, err
		}
		b, err := io.ReadAll(r)
		if err != nil || f.has(b) || f.has([]byte(e.Name)) {
			return err == nil, err
		}
	}
	return false, nil
}

func (f *file) segment(ctx context.Context) (bool, error) {
	s, err := segment.Open(ctx, bytes.NewReader(f.raw), int64(len(f.raw)), f.path)
	if err != nil { // a listing
		return false, nil //nolint:nilerr // it was searched as it is
	}
	rows := s.Scan(nil, segment.Prune{})
	defer rows.Close()
	vals := make([]value.Value, len(s.Layout().Columns))
	for rows.Next(ctx) {
		b := rows.Batch()
		for i := range b.Len() {
			b.Row(i, vals)
			for _, v := range vals {
				if f.has([]byte(v.Text())) {
					return true, nil
				}
			}
		}
	}
	return false, rows.Err()
}
