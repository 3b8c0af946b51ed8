package commit

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// A write can be delayed until its owner has been dropped and removed, and a
// new user has the same id. So its command requires that the owner was not
// removed after the write's snapshot; see docs/adr/0022-dropped-users.md.

// ownerSeqs maps each owner to their shard's applied seq when their first write was planned.
type ownerSeqs map[ident.UserID]clock.Seq

// noteOwner adds the owner of a write that was planned on v to seqs. It skips a write
// that expects an existing row, which fails anyway if a removal has deleted that row.
func (w *Writer) noteOwner(seqs ownerSeqs, v *store.View, one *writeset.Write) error {
	if _, noted := seqs[one.User]; noted || !one.Table.PerUser() || one.Expect != 0 {
		return nil
	}
	seq, err := w.appliedSeq(v, v.Layout().Of(one.User))
	if err == nil {
		seqs[one.User] = seq
	}
	return err
}

// requireOwners adds to cs the condition that no owner in seqs was removed after their seq.
func requireOwners(seqs ownerSeqs, layout keyspace.Layout, cs ...*command.Command) {
	for owner, seq := range seqs {
		if c := commandFor(cs, layout.Of(owner)); c != nil {
			c.Writes = append(c.Writes, command.Write{Op: command.Unread, User: owner, Expect: seq})
		}
	}
}
