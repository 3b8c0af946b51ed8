package row

import (
	"bytes"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// ownerNotes are the prefixes of the counters whose names end with an owner's id.
var ownerNotes = [][]byte{
	MetaKey("counter\x00"), MetaKey("rekeyed\x00"), MetaKey("erased\x00"), MetaKey("erasing\x00"),
}

// OwnerOf returns the owner of any key of a table's partition, and the length of the key's prefix
// that ends with the owner. n is 0 if the key names no owner, like a counter of the whole partition
// or the first byte of a key space. The owner of shared rows is "".
func OwnerOf(key []byte) (owner ident.UserID, n int) {
	if len(key) == 0 {
		return "", 0
	}
	head := 1
	switch key[0] {
	case spaceMeta:
		for _, note := range ownerNotes {
			if id, ok := bytes.CutPrefix(key, note); ok && len(id) > 0 {
				return ident.UserID(id), len(key)
			}
		}
		return "", 0
	case spaceIndex:
		head += 4
	case spaceTombstone:
		head += 8
	}
	owner, rest, err := cutUser(key[min(head, len(key)):])
	if err != nil {
		return "", 0
	}
	return owner, len(key) - len(rest)
}
