package pebblekv

import (
	"errors"
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/store"
)

func TestScan_StopsSteppingOverAQueuesDeletedKeys(t *testing.T) {
	const size = 30_000
	for _, reverse := range []bool{false, true} {
		e, err := Open(t.TempDir(), Options{})
		if err != nil {
			t.Fatal(err)
		}
		var puts, deletes store.Batch
		for i := range size {
			key := fmt.Appendf(nil, "q%06d", i)
			if puts.Put(store.Partition{}, key, []byte("job")); i != size/2 {
				deletes.Delete(store.Partition{}, key)
			}
		}
		if err := errors.Join(e.Apply(&puts, false), e.Apply(&deletes, false)); err != nil {
			t.Fatal(err)
		}
		readHead := func() (steps int) {
			it := e.Scan([]byte{0}, nil, reverse).(*iterator)
			if !it.Next() || string(it.Value()) != "job" {
				t.Fatalf("the remaining key is lost: %v", it.Err())
			}
			steps = it.wastedSteps()
			if err := it.Close(); err != nil {
				t.Fatal(err)
			}
			return steps
		}
		if steps := readHead(); steps < size/2 {
			t.Fatalf("the first scan took only %d steps", steps)
		}
		testkit.Eventually(t, "the deleted keys to go", func() bool { return readHead() < 10 })
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
