package backup

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
)

func TestAncestor_followsOwners(t *testing.T) {
	now := keyspace.Layout{Initial: 3, Count: 17}
	for count := now.Initial; count <= now.Count; count++ {
		then := now.WithCount(count)
		for i := range 200 {
			owner := ident.UserID(fmt.Sprint("u", i))
			was, is := then.Of(owner), now.Of(owner)
			if got := ancestor(now, is, then.Last()); got != was {
				t.Fatalf("with %d shards, %s was on %d, not %d", count, owner, was, got)
			}
			if list := withDescendants(now, was); !slices.Contains(list, is) {
				t.Fatalf("%s moved from %d to %d, which is not in %v", owner, was, is, list)
			}
		}
	}
	for s, want := range map[ident.ShardID]string{0: "[0]", 4: "[4]", 5: "[5 11 17]"} {
		if got := fmt.Sprint(withDescendants(now, s)); got != want {
			t.Errorf("shard %d has become %s, want %s", s, got, want)
		}
	}
}

func TestAbout_sharedShard(t *testing.T) {
	for _, a := range []About{{To: make([]clock.Seq, 5)}, {To: make([]clock.Seq, 8), InitialShards: 3}} {
		if got := a.sharedShard(); got != 4 {
			t.Errorf("%+v has its shared tables in shard %d", a, got)
		}
	}
}
