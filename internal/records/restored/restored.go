// Package restored defines the record of how far back a restored partition's history reaches. The
// partition itself begins at the restore, which makes live queries start over. The package does no
// I/O and starts no goroutines.
package restored

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Counter is the name of the record among the counters of a partition; see docs/format/keys.md.
const Counter = "restored"

// History bounds the changes of a table. It is zero for a partition without a restored history.
type History struct {
	Begun   clock.Seq // the original table had no changes up to here
	Removed clock.Seq // its changes up to here are gone
}

// Encode returns the stored form.
func (h History) Encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(h.Begun))
	return binary.BigEndian.AppendUint64(b, uint64(h.Removed))
}

// Parse decodes the result of reading the record from a store.
func Parse(b []byte, found bool, err error) (History, error) {
	if err != nil || !found {
		return History{}, err
	}
	if len(b) != 16 {
		return History{}, fault.New(fault.Corruption, "the start of a restored history is damaged")
	}
	begun, removed := binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
	return History{clock.Seq(begun), clock.Seq(removed)}, nil
}
