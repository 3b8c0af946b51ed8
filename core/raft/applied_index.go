package raft

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store"
)

// keyIndex is the key, in a shard's partition, of the last applied Raft index (8
// bytes). See docs/format/shard.md.
const keyIndex = "x"

// appliedIndex reads the last Raft index that a shard has applied. found is false if there is none.
func appliedIndex(v *store.View, p store.Partition) (index uint64, found bool, err error) {
	val, found, err := v.Get(p, []byte(keyIndex))
	if err != nil || !found {
		return 0, false, err
	}
	if len(val) != 8 {
		return 0, false, fault.New(fault.Corruption,
			"the applied index of partition %s is damaged", p.Name)
	}
	return binary.BigEndian.Uint64(val), true, nil
}
