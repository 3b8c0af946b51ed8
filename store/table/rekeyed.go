package table

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
)

// noteRekeyed is the prefix of a metadata key per owner. Its value is the seq of the owner's last
// change whose primary key was replaced because it contained the id of an erased user.
const noteRekeyed = "rekeyed"

// RekeyedNote returns the key and value that raise an owner's [Table.HistoryFloor] to seq.
func RekeyedNote(u ident.UserID, seq clock.Seq) (key, value []byte) {
	return noteKey(noteRekeyed, u), binary.BigEndian.AppendUint64(nil, uint64(seq))
}

// Rekeyed returns the seq of an owner's last change whose primary key was replaced because it
// contained the id of an erased user, or 0 if there is none.
func (t Table) Rekeyed(v *store.View, u ident.UserID) (clock.Seq, error) {
	if _, isGroup := u.Group(); !isGroup { // only a group's rows can outlive an erased user
		return 0, nil
	}
	n, err := counter(v.Get(t.Part, noteKey(noteRekeyed, u)))
	return clock.Seq(n), err
}

// HistoryFloor returns the lowest seq from which an owner's changes can bring a copy of the rows up
// to date. Earlier changes were trimmed, or had their primary keys replaced when a user was erased.
func (t Table) HistoryFloor(v *store.View, u ident.UserID) (clock.Seq, error) {
	trimmed, err := t.Trimmed(v)
	if err != nil {
		return 0, err
	}
	rekeyed, err := t.Rekeyed(v, u)
	return max(trimmed, rekeyed), err
}
