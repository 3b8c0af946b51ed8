package flush

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/internal/wiring"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

type diskSpace struct{ free, total int64 }

func (d diskSpace) Free() int64  { return d.free }
func (d diskSpace) Total() int64 { return d.total }

// In the package itself, because a test can't fill the machine's disk.
func TestShortOfRoom(t *testing.T) {
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 1, OpenEngine: memkv.Open})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.CreatePartition("t/1/s0"); err != nil {
		t.Fatal(err)
	}
	size, err := db.Size()
	if err != nil || size == 0 {
		t.Fatal(size, err)
	}
	for disk, want := range map[diskSpace]bool{
		{size, 10 * size}: true, {3 * size, 10 * size}: false, {10 * size, 1000 * size}: false,
	} {
		if got, err := (&Flusher{DB: db, Wiring: wiring.Flush{Disk: disk}}).shortOfRoom(); err != nil || got != want {
			t.Errorf("%+v with a store of %d bytes: got %v, %v", disk, size, got, err)
		}
	}
}
