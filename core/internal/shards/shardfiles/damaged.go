package shardfiles

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/store"
)

// pathHash stands for the path of a file's first object, which would name the file's owner.
type pathHash [pathHashSize]byte

const pathHashSize = 8

func hashPath(path string) pathHash {
	sum := sha256.Sum256([]byte(path))
	return pathHash(sum[:])
}

// damagedSet has the files of a shard that this node could not repair; see docs/format/shard.md.
// Every check verifies them, because their size may be right.
type damagedSet map[pathHash]bool

func damagedKey(s ident.ShardID) []byte {
	return binary.BigEndian.AppendUint16([]byte("damaged"), uint16(s))
}

func loadDamaged(db *store.DB, s ident.ShardID) (damagedSet, error) {
	node, ok := db.Partition(keyspace.Node)
	if !ok {
		return nil, nil
	}
	v := db.View()
	defer v.Release()
	stored, _, err := v.Get(node, damagedKey(s))
	set := make(damagedSet)
	for ; len(stored) >= pathHashSize; stored = stored[pathHashSize:] {
		set[pathHash(stored)] = true
	}
	return set, err
}

// save replaces the stored set, if it differs.
func (set damagedSet) save(db *store.DB, s ident.ShardID) error {
	if old, err := loadDamaged(db, s); err != nil || maps.Equal(old, set) {
		return err
	}
	node, err := db.CreatePartition(keyspace.Node)
	if err != nil {
		return err
	}
	stored := make([]byte, 0, len(set)*pathHashSize)
	for hash := range set {
		stored = append(stored, hash[:]...)
	}
	var b store.Batch
	b.Put(node, damagedKey(s), stored)
	return db.Commit(&b, true)
}

// IsDamaged reports whether this node's last check of a shard failed to repair a file. path is that
// of the file's first object.
func IsDamaged(db *store.DB, s ident.ShardID, path string) (bool, error) {
	set, err := loadDamaged(db, s)
	return set[hashPath(path)], err
}
