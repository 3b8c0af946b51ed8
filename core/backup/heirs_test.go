package backup

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
)

func TestHeirsOf(t *testing.T) {
	var layouts []keyspace.Layout
	for initial := 1; initial <= 5; initial++ {
		for count := initial; count <= 9; count++ {
			layouts = append(layouts, keyspace.Layout{Initial: initial, Count: count})
		}
	}
	for _, old := range layouts {
		for _, now := range layouts {
			for i := range 100 {
				u := ident.UserID(fmt.Sprint("u", i))
				if heirs := heirsOf(old.Of(u), old, now); !slices.Contains(heirs, now.Of(u)) || old == now && len(heirs) != 1 {
					t.Fatalf("from %v to %v, %s moves to shard %d, and its requests to %v", old, now, u, now.Of(u), heirs)
				}
			}
		}
	}
}
