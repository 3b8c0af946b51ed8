package flush

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// In the package itself: how many rows a look reads shows from outside in the time that
// a flush takes only.
func TestScanOwners_PassesOverRowsOfWhoIsDue(t *testing.T) {
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 1, OpenEngine: memkv.Open})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	part, err := db.CreatePartition("t/1/s0")
	if err != nil {
		t.Fatal(err)
	}
	const enough = largeRows
	rows := map[ident.UserID]int{"a": 299, "b": 2 * enough, "ba": 1, "c": enough, "d": enough + 1}
	var b store.Batch
	for u, n := range rows {
		for i := range n {
			b.Put(part, row.Key(u, fmt.Appendf(nil, "%05d", i)),
				row.AppendRecord(nil, row.Record{Seq: clock.Seq(i + 1)}))
		}
	}
	if err := db.Commit(&b, false); err != nil {
		t.Fatal(err)
	}
	lo, hi := row.RowSpace()
	v := db.View()
	defer v.Release()
	owners, next, err := scanOwners(v, part, lo, hi, rule{MinRows: 300}, nil)
	seen, read := make(map[ident.UserID]int), 0
	for _, o := range owners {
		seen[o.id] = o.rows
		read += o.read
	}
	if err != nil || next != nil {
		t.Fatal(next, err)
	}
	want := map[ident.UserID]int{"a": 299, "b": enough, "ba": 1, "c": enough, "d": enough}
	if !reflect.DeepEqual(seen, want) || len(owners) != 5 || read != 299+1+3*enough {
		t.Errorf("%v, %+v, %d read", seen, owners, read)
	}
}
