package table

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
)

// noteCounter is the prefix of the keys that hold each user's highest AUTO_INCREMENT value.
const noteCounter = "counter"

// CounterKey returns the key of a user's AUTO_INCREMENT counter. For "" it is the prefix of all.
func CounterKey(u ident.UserID) []byte { return noteKey(noteCounter, u) }

// Counter returns the highest AUTO_INCREMENT value that a user has used, or 0. It includes the
// writes staged in b, which may be nil.
func (t Table) Counter(v *store.View, b *store.Batch, u ident.UserID) (uint64, error) {
	if b == nil {
		return parseCounter(v.Get(t.Part, noteKey(noteCounter, u)))
	}
	return parseCounter(b.Get(v, t.Part, noteKey(noteCounter, u)))
}

// RaiseCounter stages n as a user's highest AUTO_INCREMENT value, unless the counter is higher.
func (t Table) RaiseCounter(v *store.View, b *store.Batch, u ident.UserID, n uint64) error {
	now, err := t.Counter(v, b, u)
	if err == nil && n > now {
		b.Put(t.Part, noteKey(noteCounter, u), binary.BigEndian.AppendUint64(nil, n))
	}
	return err
}

func parseCounter(raw []byte, found bool, err error) (uint64, error) {
	if err != nil || !found {
		return 0, err
	}
	if len(raw) != 8 {
		return 0, fault.New(fault.Corruption, "an AUTO_INCREMENT counter is damaged")
	}
	return binary.BigEndian.Uint64(raw), nil
}
