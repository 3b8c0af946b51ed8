// Package keyspace builds the names of partitions and the paths of cold storage, and
// maps owners to shards. All other packages use it for these, so that escaping and
// layout are defined in one place.
package keyspace

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
)

// Name is the name of a partition, a separate ordered key space in a store. Examples
// are "sys.tables", "shard.4", "user.chat.messages.12.4" and "shared.chat.rooms.13".
type Name string

// Node is the partition for a node's local state, which is not replicated.
const Node Name = "node"

// System returns the partition of a persisted system table.
func System(t system.Table) Name { return Name("sys." + string(t)) }

// Shard returns the partition for a shard's own state: its applied seq, fences and
// request records.
func Shard(s ident.ShardID) Name { return Name("shard." + s.String()) }

// User returns the partition of one shard of a user table.
func User(ns ident.NamespaceID, t ident.TableName, id ident.TableID, s ident.ShardID) Name {
	return Name("user." + string(ns) + "." + string(t) + "." + strconv.FormatUint(uint64(id), 10) +
		"." + strconv.FormatUint(uint64(s), 10))
}

// Tiered reports whether a partition may have cold rows.
func (n Name) Tiered() bool {
	return strings.HasPrefix(string(n), "user.") || strings.HasPrefix(string(n), "shared.")
}

// TieredShard returns the shard of a partition that may have cold rows, given the
// number of user shards. For any other partition, ok is false.
func (n Name) TieredShard(shards int) (s ident.ShardID, ok bool) {
	if !n.Tiered() {
		return 0, false
	}
	if strings.HasPrefix(string(n), "shared.") {
		return SharedShard(shards), true
	}
	number, err := strconv.ParseUint(string(n[strings.LastIndexByte(string(n), '.')+1:]), 10, 16)
	return ident.ShardID(number), err == nil
}

// UserShard returns the number at the end of a partition's name, which is its shard. ok is false
// for the partitions of shared tables, of system tables in the system shard, and of the node.
func (n Name) UserShard() (s ident.ShardID, ok bool) {
	last := n[strings.LastIndexByte(string(n), '.')+1:]
	if last == "" || last[0] > '9' || strings.HasPrefix(string(n), "shared.") {
		return 0, false
	}
	number, err := strconv.ParseUint(string(last), 10, 16)
	return ident.ShardID(number), err == nil
}

// Stream returns the partition of one shard of a stream table.
func Stream(ns ident.NamespaceID, t ident.TableName, id ident.TableID, s ident.ShardID) Name {
	return Name(fmt.Sprintf("stream.%s.%s.%d.%d", ns, t, id, s))
}

// Shared returns the partition of a shared table.
func Shared(ns ident.NamespaceID, t ident.TableName, id ident.TableID) Name {
	return Name(fmt.Sprintf("shared.%s.%s.%d", ns, t, id))
}

// Hash is the name of a function that maps users to shards. It is recorded in the label
// of a data directory.
type Hash string

// XXHash64 is the hash that [ShardOf] uses: xxhash64(user) mod shards. Existing rows
// can't be found with a different hash.
const XXHash64 Hash = "xxhash64"

// ShardOf returns the shard, from 1 to shards, that holds an owner's rows. A group and
// a user with the same id map to the same shard, so one node can check which of them
// exists. The mapping uses [XXHash64] and is part of the data format. It holds until the first
// split; see [Layout].
func ShardOf(u ident.UserID, shards int) ident.ShardID {
	return ident.ShardID(1 + xxhash.Sum64String(u.Shown())%uint64(shards))
}

// SharedShard returns the shard that holds all shared tables, given the initial number of
// user shards.
func SharedShard(shards int) ident.ShardID { return ident.ShardID(shards + 1) }

// EscapePath reversibly encodes s as one path element that is safe on any file system.
// Lower-case letters, digits, '-' and '_' are unchanged; every other byte becomes '%'
// and two hex digits. Upper-case letters are escaped so that ids that differ only in
// case never share a folder on a case-insensitive file system.
func EscapePath(s string) string {
	const hex = "0123456789abcdef"
	var b strings.Builder
	for _, c := range []byte(s) {
		if c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-' || c == '_' {
			b.WriteByte(c)
			continue
		}
		b.WriteByte('%')
		b.WriteByte(hex[c>>4])
		b.WriteByte(hex[c&15])
	}
	return b.String()
}
