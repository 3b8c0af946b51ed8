package keyspace

import (
	"github.com/cespare/xxhash/v2"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Layout maps owners to shards. It is part of the data format.
//
// A database begins with the user shards 1 to Initial, and the shard after them holds the shared
// tables. User shards are then split one at a time, in order, as in linear hashing: each split adds
// a shard with the next free number, which takes half of one older shard's owners. So any Count
// from Initial up is a valid layout.
type Layout struct {
	Initial int // the number of user shards that the database was created with
	Count   int // the number of user shards
}

// Of returns the shard that holds an owner's rows. A group and a user with the same id map to the
// same shard.
func (l Layout) Of(u ident.UserID) ident.ShardID {
	hash, round := xxhash.Sum64String(u.Shown()), uint64(l.round())
	i := hash % (2 * round)
	if i >= uint64(l.Count) {
		i -= round
	}
	return l.at(int(i))
}

// round returns the number of user shards after the last complete doubling.
func (l Layout) round() int {
	n := l.Initial
	for 2*n <= l.Count {
		n *= 2
	}
	return n
}

// at returns the user shard with an index from 0.
func (l Layout) at(i int) ident.ShardID {
	if i < l.Initial {
		return ident.ShardID(i + 1)
	}
	return ident.ShardID(i + 2)
}

// index is the inverse of at.
func (l Layout) index(s ident.ShardID) int {
	if int(s) <= l.Initial {
		return int(s) - 1
	}
	return int(s) - 2
}

// Shared returns the shard that holds all shared tables.
func (l Layout) Shared() ident.ShardID { return SharedShard(l.Initial) }

// Last returns the highest shard number. All numbers from ident.SystemShard up to it are in use.
func (l Layout) Last() ident.ShardID { return ident.ShardID(l.Count + 1) }

// HoldsUsers reports whether s is one of the user shards.
func (l Layout) HoldsUsers(s ident.ShardID) bool {
	return s != ident.SystemShard && s != l.Shared() && s <= l.Last()
}

// Users returns the user shards in order.
func (l Layout) Users() []ident.ShardID {
	list := make([]ident.ShardID, l.Count)
	for i := range list {
		list[i] = l.at(i)
	}
	return list
}

// All returns all shards in order, including the system shard and that of the shared tables.
func (l Layout) All() []ident.ShardID {
	list := make([]ident.ShardID, l.Last()+1)
	for i := range list {
		list[i] = ident.ShardID(i)
	}
	return list
}

// WithCount returns the layout of the same database with another number of user shards.
func (l Layout) WithCount(count int) Layout { return Layout{l.Initial, count} }

// Doubled returns the layout at the end of the next, or the unfinished, doubling.
func (l Layout) Doubled() Layout { return l.WithCount(2 * l.round()) }

// Parent returns the shard that s is split from, even if that has not happened yet. ok is false for
// the shards that the database was created with.
func (l Layout) Parent(s ident.ShardID) (parent ident.ShardID, ok bool) {
	if s <= l.Shared() {
		return 0, false
	}
	i := l.index(s)
	return l.at(i - l.WithCount(i).round()), true
}

// SameOwners reports whether user shard s has the same owners in both layouts.
func (l Layout) SameOwners(other Layout, s ident.ShardID) bool {
	return l.modulus(s) == other.modulus(s)
}

// modulus returns the number by which the hashes of a user shard's owners are divided to give its
// index. It is 0 if the layout does not have the shard.
func (l Layout) modulus(s ident.ShardID) int {
	i, round := l.index(s), l.round()
	switch {
	case i >= l.Count:
		return 0
	case i >= round || i+round < l.Count:
		return 2 * round
	}
	return round
}
