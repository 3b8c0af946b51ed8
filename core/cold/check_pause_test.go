package cold

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

func TestDueRewrites_pausesForLargeManifests(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for segments, wantMinutes := range map[int]int{10: 0, 2000: 4} {
		db, err := store.Open("", store.Options{Engine: memkv.Name, OpenEngine: memkv.Open})
		must(err)
		t.Cleanup(func() { must(db.Close()) })
		part, err := db.CreatePartition("segments")
		must(err)
		setLiveRows := func(live uint32) {
			b := new(store.Batch)
			for i := range segments {
				manifest.Put(b, part, ident.UserID(fmt.Sprint(i)), &manifest.Entry{ID: 1, State: manifest.There, Rows: 10, Live: live})
			}
			must(db.Commit(b, false))
		}
		minutes := 0
		u := &Upkeep{Wear: Wear{DeadPercent: 50}, Now: func() time.Time { return time.Unix(1.8e9+60*int64(minutes), 0) }}
		isDue := func() (due bool) {
			v := db.View()
			defer v.Release()
			must(u.dueRewrites(t.Context(), v, new(ddl.Table), part, func(string) error { due = true; return nil }))
			return due
		}
		if setLiveRows(10); isDue() {
			t.Fatal("segments without dead rows are due")
		}
		for setLiveRows(1); !isDue() && minutes < 100; {
			minutes++
		}
		if minutes != wantMinutes || !isDue() {
			t.Errorf("%d segments were due after %d minutes, want from %d on", segments, minutes, wantMinutes)
		}
	}
}
