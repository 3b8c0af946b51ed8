package keyspace_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
)

func TestLayout_eachSplitMovesHalfOfOneShard(t *testing.T) {
	const users = 4000
	for _, initial := range []int{1, 3, 10} {
		for l := (keyspace.Layout{Initial: initial, Count: initial}); l.Count < 4*initial+1; l.Count++ {
			next := l.WithCount(l.Count + 1)
			child := next.Last()
			parent, ok := l.Parent(child)
			if !ok || !l.HoldsUsers(parent) || l.HoldsUsers(child) || !next.HoldsUsers(child) ||
				next.Shared() != keyspace.SharedShard(initial) {
				t.Fatalf("%v: shard %d comes from %d", l, child, parent)
			}
			moved, stayed := 0, 0
			for i := range users {
				u := ident.UserID(fmt.Sprint("user", i))
				switch from, to := l.Of(u), next.Of(u); {
				case l.Count == initial && from != keyspace.ShardOf(u, initial):
					t.Fatalf("%v: %s is in shard %d before any split", l, u, from)
				case from == parent && to == child:
					moved++
				case from != to || !slices.Contains(l.Users(), from):
					t.Fatalf("%v: %s moves from shard %d to %d", l, u, from, to)
				case from == parent:
					stayed++
				}
			}
			if 2*moved < stayed || 2*stayed < moved {
				t.Errorf("%v: %d users moved and %d stayed", l, moved, stayed)
			}
			for _, s := range next.Users() {
				if l.SameOwners(next, s) != (s != parent && s != child) {
					t.Errorf("%v: SameOwners is wrong for shard %d", l, s)
				}
			}
		}
	}
}

// The shard of an owner is part of the data format.
func TestLayout_keepsItsForm(t *testing.T) {
	l := keyspace.Layout{Initial: 3, Count: 4}
	got := fmt.Sprint(l.Users(), l.All(), l.Doubled(), l.Doubled().Doubled())
	if want := "[1 2 3 5] [0 1 2 3 4 5] {3 6} {3 12}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
