package badgerkv_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/badgerkv"
)

// TestEngine_TablesThatCannotBeWritten also fails if a new Badger rewords the message of a failed flush.
func TestEngine_TablesThatCannotBeWritten(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	dir := t.TempDir()
	disk, err := store.OpenDisk(dir, store.DiskOptions{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	disk.Health().RetryFor = 4 * time.Second // Badger retries every second
	e, err := badgerkv.Open(dir, badgerkv.Options{MemTableBytes: 1 << 20, Disk: disk})
	if err != nil {
		t.Fatal(err)
	}
	for id := range 300 { // folders take the names of the next tables
		if err := os.Mkdir(filepath.Join(dir, fmt.Sprintf("%06d.sst", id)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for i := 0; err == nil && i < 200; i++ { // more than the memtables hold, so that a write waits for a flush
		var b store.Batch
		b.Put(store.Partition{ID: 1}, fmt.Append(nil, i), make([]byte, 50<<10))
		err = e.Apply(&b, true)
	}
	if err == nil || disk.Health().Err() == nil {
		t.Errorf("the write returned %v, and the store's failure is %v", err, disk.Health().Err())
	}
	if !strings.Contains(log.String(), "while creating table") {
		t.Errorf("the log does not name the error:\n%s", &log)
	}
	if err := e.Close(); err != nil {
		t.Error(err)
	}
}
