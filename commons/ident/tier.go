package ident

import (
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// SegmentID identifies a segment, a file of cold rows. Ids are never reused and sort in
// creation order. 0 means no segment.
type SegmentID uint64

// String returns the id as 20 decimal digits, as it appears in a segment's file name.
func (s SegmentID) String() string { return fmt.Sprintf("%020d", uint64(s)) }

// StorageID names a storage of the cold tier, such as "local".
type StorageID string

// LocalStorage is the built-in storage.
const LocalStorage StorageID = "local"

// ParseStorageID validates the name of a storage and converts it to lower case. The
// name must start with a letter, contain only letters, digits, underscores and hyphens,
// and be at most [MaxName] bytes long.
func ParseStorageID(s string) (StorageID, error) {
	name := strings.ReplaceAll(s, "-", "_")
	if !IsPlainName(name) || name[0] == '_' {
		return "", fault.New(fault.InvalidParameter, "storage id %q must start with a letter, "+
			"contain only letters, digits, underscores and hyphens, and be at most %d characters "+
			"long", fault.Excerpt(s, maxExcerpt), MaxName)
	}
	return StorageID(strings.ToLower(s)), nil
}
