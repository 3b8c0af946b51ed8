package badgerkv_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/records/wal"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/badgerkv"
)

func requireOK(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// damagedDirectory writes five values of a size and crashes. It then damages one of them in a file.
func damagedDirectory(t *testing.T, file string, size, damaged int) string {
	dir := t.TempDir()
	e, err := badgerkv.Open(dir, badgerkv.Options{MemTableBytes: 1 << 20})
	requireOK(t, err)
	for i := range 5 {
		var b store.Batch
		b.Put(store.Partition{ID: 1}, []byte{byte(i)}, fmt.Appendf(make([]byte, size), "value %d", i))
		requireOK(t, e.Apply(&b, true))
	}
	crashed := t.TempDir()
	files, err := os.ReadDir(dir)
	requireOK(t, err)
	for _, entry := range files {
		f, err := os.Open(filepath.Join(dir, entry.Name()))
		requireOK(t, err)
		data, err := io.ReadAll(io.LimitReader(f, 2<<20)) // the rest is a hole
		requireOK(t, errors.Join(err, f.Close()))
		if entry.Name() == file {
			data[bytes.Index(data, fmt.Appendf(nil, "value %d", damaged))] = 0
		}
		requireOK(t, os.WriteFile(filepath.Join(crashed, entry.Name()), data, 0o600))
	}
	requireOK(t, e.Close())
	return crashed
}

func countValues(dir string, discard bool) (n int, err error) {
	e, err := badgerkv.Open(dir, badgerkv.Options{MemTableBytes: 1 << 20, DiscardDamagedLog: discard})
	if err != nil {
		return 0, err
	}
	it := e.Scan([]byte{0}, nil, false)
	for it.Next() && len(it.Value()) > 0 {
		n++
	}
	return n, errors.Join(it.Close(), e.Close())
}

func TestOpen_DamagedLog(t *testing.T) {
	t.Parallel()
	for _, batch := range []int{0, 3, 4} {
		dir := damagedDirectory(t, "00001.mem", 10, batch)
		torn := batch == 4 // a power loss can leave such a hole in the last batch
		if _, err := countValues(dir, false); torn && err != nil || !torn && !errors.Is(err, wal.ErrDamaged) {
			t.Errorf("damage in batch %d: %v", batch, err)
		}
		if n, err := countValues(dir, true); n != batch || err != nil {
			t.Errorf("after discarding from batch %d: %d values, %v", batch, n, err)
		}
	}
}

func TestEngine_DamagedValueLog(t *testing.T) {
	t.Parallel()
	if _, err := countValues(damagedDirectory(t, "000001.vlog", 200_000, 2), false); !fault.Is(err, fault.Corruption) {
		t.Errorf("reading a damaged large value: %v", err)
	}
}
