package remoteshard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/store"
)

// absentOnce is a log that lacks the shard only for the first who asks, which is the reader.
type absentOnce struct {
	replica.Log
	asked bool
}

func (l *absentOnce) Holds(ident.ShardID) bool {
	asked := l.asked
	l.asked = true
	return asked
}

func TestShards_BulkView_readsADroppedTableWithFewCalls(t *testing.T) {
	l := newLoop(t)
	keys := []string{"a", "b", "c"}
	l.put(keys, func() string { return "row" })
	l.opts.Log = &absentOnce{Log: l.opts.Log}
	v, err := l.BulkView(t.Context(), shard)
	must(t, err)
	defer v.Release()
	must(t, l.db.DropPartition(rowsName))
	part, _ := v.Partition(rowsName)
	before := l.calls.Load()
	for _, key := range keys {
		if value, _, err := v.Get(part, []byte(key)); string(value) != "row" {
			t.Errorf("%s is %q, %v", key, value, err)
		}
	}
	if calls := l.calls.Load() - before; calls != 1 {
		t.Errorf("%d calls", calls)
	}
}

func TestShards_BulkView_readsAheadOnlyForDenseLookups(t *testing.T) {
	l := newLoop(t)
	keys := make([]string, 20_000) // 260 pages of the first size
	for i := range keys {
		keys[i] = fmt.Sprintf("k%05d", i)
	}
	l.put(keys, func() string { return strings.Repeat("x", 100) })
	log := &absentOnce{Log: l.opts.Log}
	l.opts.Log = log
	for _, c := range []struct{ step, calls, lastPage int }{
		{step: 10, calls: 25, lastPage: maxAheadBytes},
		{step: 500, calls: 40, lastPage: firstPageBytes},
	} {
		log.asked = false
		v, err := l.BulkView(t.Context(), shard)
		must(t, err)
		part, _ := v.Partition(rowsName)
		before := l.calls.Load()
		for i := 0; i < len(keys); i += c.step {
			if value, _, err := v.Get(part, []byte(keys[i])); len(value) != 100 {
				t.Fatalf("%s is %q, %v", keys[i], value, err)
			}
		}
		pages := v.Remote().(*joined).byShard[shard].pages.pages
		calls, size := int(l.calls.Load()-before), pages[len(pages)-1].size
		if calls > c.calls || size != c.lastPage {
			t.Errorf("every %dth key: %d calls, the last for %d bytes", c.step, calls, size)
		}
		v.Release()
	}
}

func TestShards_BulkView_neverReadsAShardThatHasLeftAsEmpty(t *testing.T) {
	l := newLoop(t)
	l.put([]string{"a"}, func() string { return "row" })
	v, err := l.BulkView(t.Context(), shard)
	must(t, err)
	defer v.Release()
	must(t, CheckLocal(v))
	l.ShardLost(shard)
	must(t, l.db.DropPartition(rowsName))
	part, found := v.Partition(rowsName)
	if !found {
		t.Fatal("the table seems to have no partition")
	}
	it := v.Scan(part, store.Range{})
	it.Next()
	for _, err := range []error{it.Close(), CheckLocal(v)} {
		if !fault.Is(err, fault.TransactionConflict) {
			t.Errorf("got %v", err)
		}
	}
}
