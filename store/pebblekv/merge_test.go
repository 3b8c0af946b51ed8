package pebblekv

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// Release 0.3 merges with Pebble's default before it refuses a directory.
func TestConcatenate_EqualsTheDefaultMerger(t *testing.T) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	part := func() []byte { return bytes.Repeat([]byte{byte(r.IntN(256))}, r.IntN(1<<r.IntN(10))) }
	for range 500 {
		var results [2][]byte
		first, parts, older := part(), make([][]byte, r.IntN(12)), r.Uint64()
		for i := range parts {
			parts[i] = part()
		}
		for n, merger := range []*pebble.Merger{concatenate, pebble.DefaultMerger} {
			m, err := merger.Merge(nil, first)
			for i := 0; err == nil && i < len(parts); i++ {
				reused := bytes.Clone(parts[i])
				if older>>i&1 == 1 {
					err = m.MergeOlder(reused)
				} else {
					err = m.MergeNewer(reused)
				}
				clear(reused)
			}
			if err == nil {
				results[n], _, err = m.Finish(true)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if !bytes.Equal(results[0], results[1]) {
			t.Fatalf("got %x, want %x", results[0], results[1])
		}
	}
}
