package storetest

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store"
)

// Files tells RunDamage which of an engine's files to damage, by their names'
// endings.
type Files struct {
	// Table files hold sorted data. Damage in one is reported or harmless.
	Table string
	// Log files hold the latest batches. Damage in one is reported, except that
	// a cut or a damaged last batch may read as the end of the log.
	Log string
}

const (
	damageBatches = 60
	logBatches    = 15 // fit a memtable, so that all are in the log
	damageRows    = 40
	damageTrials  = 15
)

// RunDamage flips a bit in a file of an engine, or cuts its end off, and
// checks that the engine then refuses to open, or reports an error in reading,
// or shows what was written: for a log, a beginning of it. o opens the engine
// with memtables of 1 MiB, so that there are tables.
func RunDamage(t *testing.T, o Opener, f Files) {
	t.Run("tables", func(t *testing.T) {
		dir := t.TempDir()
		check(t, fill(t, o, dir, damageBatches).Close())
		damage(t, o, readFolder(t, dir), f.Table, damageBatches, false)
	})
	t.Run("logs", func(t *testing.T) {
		dir := t.TempDir()
		e := fill(t, o, dir, logBatches)
		crashed := readFolder(t, dir) // as a crash would leave it
		check(t, e.Close())
		damage(t, o, crashed, f.Log, logBatches, true)
	})
}

func fill(t *testing.T, o Opener, dir string, batches int) store.Engine {
	t.Helper()
	e := open(t, o, dir)
	for i := range batches {
		var b store.Batch
		for k := range damageRows {
			b.Put(part, fmt.Appendf(nil, "%04d.%02d", i, k), damageValue(i, k))
		}
		check(t, e.Apply(&b, true))
	}
	return e
}

// damageValue is different for each row and does not compress.
func damageValue(batch, row int) []byte {
	r := rand.New(rand.NewPCG(uint64(batch), uint64(row)))
	v := make([]byte, 900)
	for i := range v {
		v[i] = byte(r.Uint32())
	}
	return v
}

func damage(t *testing.T, o Opener, from []sparseFile, ending string, all int, isLog bool) {
	r := Seed(t)
	reported := 0
	for trial := range damageTrials {
		dir := t.TempDir()
		writeFolder(t, dir, from)
		cut := trial%5 == 4
		what := harm(t, r, dir, ending, cut)
		batches, err := readDamaged(o, dir)
		switch {
		case err != nil:
			reported++
			if !isLog && !fault.Is(err, fault.Corruption) {
				t.Fatalf("%s: %v, want %s", what, err, fault.Corruption)
			}
		case batches < all && !isLog, batches < all-1 && !cut:
			t.Fatalf("%s: %d of %d batches were read, without an error",
				what, batches, all)
		}
	}
	t.Logf("%d of %d were reported", reported, damageTrials)
	if reported == 0 && !isLog {
		t.Fatal("no damage was reported")
	}
}

// harm damages one file, in the first part that holds data.
func harm(t *testing.T, r *rand.Rand, dir, ending string, cut bool) string {
	t.Helper()
	var names []string
	check(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(name, ending) && d.Type().IsRegular() {
			names = append(names, name)
		}
		return err
	}))
	names = slices.DeleteFunc(names, func(n string) bool { return used(t, n) == 0 })
	if len(names) == 0 {
		t.Fatalf("there is no file *%s to damage", ending)
	}
	name := names[r.IntN(len(names))]
	at := r.Int64N(used(t, name))
	what := fmt.Sprintf("%s at %d of %d (cut %v)", filepath.Base(name), at, used(t, name), cut)
	if cut {
		check(t, os.Truncate(name, at))
		return what
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	check(t, err)
	defer f.Close()
	one := make([]byte, 1)
	_, err = f.ReadAt(one, at)
	check(t, err)
	one[0] ^= 1 << r.IntN(8)
	_, err = f.WriteAt(one, at)
	check(t, err)
	return what
}

// used returns the length of a file without the zeros at its end.
func used(t *testing.T, name string) int64 {
	t.Helper()
	raw, err := os.ReadFile(name)
	check(t, err)
	n := len(raw)
	for n > 0 && raw[n-1] == 0 {
		n--
	}
	return int64(n)
}

// readDamaged returns how many batches there are, which must be the first
// ones, whole and right; anything else is an error without a code.
func readDamaged(o Opener, dir string) (batches int, err error) {
	e, err := o(dir)
	if err != nil {
		return 0, err
	}
	defer e.Close()
	it := e.Scan(physical(""), []byte{0, 0, 0, 8}, false)
	defer it.Close()
	n := 0
	for ; it.Next(); n++ {
		i, k := n/damageRows, n%damageRows
		key, value := string(it.Key()[prefixLen:]), string(it.Value())
		if it.Err() != nil {
			return 0, it.Err()
		}
		if key != fmt.Sprintf("%04d.%02d", i, k) || value != string(damageValue(i, k)) {
			panic(fmt.Sprintf("pair %d is wrong: %q", n, key))
		}
	}
	if err := it.Err(); err != nil {
		return 0, err
	}
	if n%damageRows != 0 {
		panic(fmt.Sprintf("batch %d is there in part", n/damageRows))
	}
	return n / damageRows, nil
}

// sparseFile is a file without its blocks of zeros: some engines map large
// empty files.
type sparseFile struct {
	name   string // relative to the folder
	size   int64
	blocks map[int64][]byte // by offset
}

func readFolder(t *testing.T, dir string) (files []sparseFile) {
	t.Helper()
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files = append(files, readSparse(t, dir, name))
		}
		return err
	}))
	return files
}

func readSparse(t *testing.T, dir, name string) sparseFile {
	t.Helper()
	src, err := os.Open(filepath.Join(dir, name))
	check(t, err)
	defer src.Close()
	f := sparseFile{name: name, blocks: make(map[int64][]byte)}
	buf, zeros := make([]byte, 1<<16), make([]byte, 1<<16)
	for {
		n, err := io.ReadFull(src, buf)
		if !bytes.Equal(buf[:n], zeros[:n]) {
			f.blocks[f.size] = bytes.Clone(buf[:n])
		}
		f.size += int64(n)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return f
		}
		check(t, err)
	}
}

func writeFolder(t *testing.T, dir string, files []sparseFile) {
	t.Helper()
	for _, f := range files {
		name := filepath.Join(dir, f.name)
		check(t, os.MkdirAll(filepath.Dir(name), 0o700))
		dst, err := os.Create(name)
		check(t, err)
		for at, block := range f.blocks {
			_, err := dst.WriteAt(block, at)
			check(t, err)
		}
		check(t, dst.Truncate(f.size))
		check(t, dst.Close())
	}
}
