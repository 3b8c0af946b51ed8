package badgerkv

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
)

// TestEngine_FullDisk has another program take all room on the disk at once, while rows are
// written: a log without blocks would end the process.
func TestEngine_FullDisk(t *testing.T) {
	dir := testkit.Disk(t, 400)
	disk, err := store.OpenDisk(dir, store.DiskOptions{Reserve: 64 << 20, Low: 40 << 20})
	if err != nil {
		t.Fatal(err)
	}
	e, err := Open(filepath.Join(dir, "badger"), Options{MemTableBytes: 8 << 20, Disk: disk})
	if err != nil {
		t.Fatal(err)
	}
	defer closed(t, e)
	rows := 0
	put := func(size int) error {
		var b store.Batch
		b.Put(part, binary.BigEndian.AppendUint64(nil, uint64(rows)), make([]byte, size))
		err := e.Apply(&b, true)
		if err == nil {
			rows++
		}
		return err
	}
	write := func(size int) error {
		if err := disk.Admit(true); err != nil {
			return err
		}
		return put(size)
	}
	if err := write(100); err != nil {
		t.Fatal(err)
	}

	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		t.Fatal(err)
	}
	filler := filepath.Join(dir, "filler")
	if err := allocate(filler, int64(s.Bavail)*s.Bsize); err != nil {
		t.Fatal(err)
	}
	for range 100 { // what was admitted before the disk was looked at
		if err := put(10_000); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "the full disk is seen", func() bool {
		return fault.Is(write(100), fault.StorageFull)
	})
	if err := disk.Admit(false); err != nil {
		t.Errorf("a delete on a full disk: %v", err)
	}
	var b store.Batch
	b.Delete(part, binary.BigEndian.AppendUint64(nil, 0))
	if err := e.Apply(&b, true); err != nil {
		t.Errorf("a delete on a full disk: %v", err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "rows are taken once there is room", func() bool {
		return write(2<<20) == nil
	})
	if got := count(t, e); got != rows-1 {
		t.Errorf("%d rows are there, want %d", got, rows-1)
	}
}

// TestEngine_FullSmallDisk fills a disk that is too small for whole logs, after writes were admitted.
func TestEngine_FullSmallDisk(t *testing.T) {
	dir := testkit.Disk(t, 40)
	disk, err := store.OpenDisk(dir, store.DiskOptions{})
	if err != nil {
		t.Fatal(err)
	}
	e, err := Open(filepath.Join(dir, "badger"), Options{MemTableBytes: 8 << 20, Disk: disk})
	if err != nil {
		t.Fatal(err)
	}
	defer closed(t, e)
	put := func(size int) error {
		var b store.Batch
		b.Put(part, []byte("key"), make([]byte, size))
		return e.Apply(&b, true)
	}
	for range 12 { // less than a memtable, whose flush would need space too
		if err := put(600_000); err != nil {
			t.Fatal(err)
		}
	}
	filler := filepath.Join(dir, "filler")
	if err := os.WriteFile(filler, make([]byte, 40<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	disk.Close() // so that a write does not wait for space
	written := 0
	for err = put(20_000); err == nil && written < 100; err = put(20_000) {
		written++
	}
	if written == 0 || !fault.Is(err, fault.StorageFull) {
		t.Errorf("after %d writes to a full disk: %v", written, err)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	if err := put(20_000); err != nil {
		t.Error(err)
	}
}

// TestRoom follows the logs that badger makes: each has its blocks before it is written.
func TestRoom(t *testing.T) {
	dir := testkit.Disk(t, 400)
	disk, err := store.OpenDisk(dir, store.DiskOptions{})
	if err != nil {
		t.Fatal(err)
	}
	dir = filepath.Join(dir, "badger")
	e, err := Open(dir, Options{MemTableBytes: 1 << 20, Disk: disk})
	if err != nil {
		t.Fatal(err)
	}
	whole := func(name string, want int64) {
		t.Helper()
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Sys().(*syscall.Stat_t).Blocks * 512; got < want {
			t.Errorf("%s has %d bytes on the disk, want %d", filepath.Base(name), got, want)
		}
	}
	next := e.room.next
	for n, taken := 0, 0; taken < 5; n++ {
		var b store.Batch
		b.Put(part, binary.BigEndian.AppendUint64(nil, uint64(n)), make([]byte, 10_000))
		if err := e.Apply(&b, true); err != nil {
			t.Fatal(err)
		}
		if e.room.next != next { // badger writes to the one that had waited
			whole(next, e.room.log)
			next = e.room.next
			taken++
		}
	}
	for range 3 {
		var b store.Batch
		b.Put(part, []byte("large"), make([]byte, 30<<20))
		if err := e.Apply(&b, true); err != nil {
			t.Fatal(err)
		}
	}
	if err := e.room.forValues(1); err != nil {
		t.Fatal(err)
	}
	name, err := newest(dir, valueLogs)
	if err != nil {
		t.Fatal(err)
	}
	whole(name, valueLogFile)
	closed(t, e)
	if left, err := filepath.Glob(filepath.Join(dir, logs)); err != nil || len(left) > 0 {
		t.Errorf("Close leaves %v (%v)", left, err)
	}

	// What a crash leaves.
	if err := allocate(filepath.Join(dir, "00001.mem"), 1<<20); err != nil {
		t.Fatal(err)
	}
	closed(t, opened(t, dir))
}
