package apply

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A read mark records the seq of the last commit that depended on a read of an owner's rows
// of a table. With it, a slow statement that skips read validation detects conflicting
// commits from all nodes; see core/commit/slow_reads.go and docs/adr/0079-read-then-write.md.
//
// Tables and owners are hashed to 65,536 marks, so the marks contain no user id
// and take bounded space. After a split, the new shard needs none of its parent's,
// because a command.Unread is sent to the shard that its statement has read.
//
// A mark of table 0 records the removal of a dropped owner's rows, and refuses the writes that were
// planned before it; see docs/adr/0022-dropped-users.md. These marks have their own keys, which a
// new shard inherits.

var ownerWasRemoved = Outcome{Err: fault.New(fault.TransactionConflict,
	"a user or group was removed while the statement ran; nothing was written, so run it again")}

var targetWasRead = Outcome{Err: fault.New(fault.TransactionConflict,
	"a concurrent write relied on a table that the statement changes; nothing was written, so run "+
		"it again")}

func readMarkKey(w *command.Write) []byte {
	hash := crc32.ChecksumIEEE(append(binary.BigEndian.AppendUint32(nil, uint32(w.Table)), w.User...))
	prefix := keyReadMark
	if w.Table == 0 {
		prefix = keyRemoval
	}
	return binary.BigEndian.AppendUint16([]byte(prefix), uint16(hash))
}

func (s *shard) markReads(b *store.Batch, writes []command.Write, seq clock.Seq) {
	for i := range writes {
		if w := &writes[i]; w.Op == command.MarkRead {
			b.Put(s.part, readMarkKey(w), binary.BigEndian.AppendUint64(nil, uint64(seq)))
			if w.Table == 0 {
				s.lastRemoval = seq
			}
		}
	}
}

// checkUnread refuses w if a commit has read its table and owner, or removed the owner, after the
// seq w.Expect. Reads by prepared transactions count too, since they may be validated already.
func (s *shard) checkUnread(b *store.Batch, v *store.View, w *command.Write) (Outcome, error) {
	refusal := targetWasRead
	switch {
	case w.Table == 0 && w.Expect >= max(s.lastRemoval, s.split.Born):
		return Outcome{}, nil // no owner was removed since w.Expect; skip the store read
	case w.Table == 0:
		refusal = ownerWasRemoved
	case s.isPrepared(command.MarkRead, w):
		return refusal, nil
	}
	val, found, err := b.Get(v, s.part, readMarkKey(w))
	switch {
	case err != nil || !found:
		return Outcome{}, err
	case len(val) != 8:
		return Outcome{}, fault.New(fault.Corruption, "a shard's mark of a read is damaged")
	case clock.Seq(binary.BigEndian.Uint64(val)) > w.Expect:
		return refusal, nil
	}
	return Outcome{}, nil
}

// checkRemoval refuses the removal of an owner as Locked while an intent writes
// rows for them, because a prepared write can no longer be refused.
func (s *shard) checkRemoval(mark *command.Write) Outcome {
	if mark.Table == 0 && s.isPrepared(command.Unread, mark) {
		return lockedByIntent
	}
	return Outcome{}
}

func (s *shard) isPrepared(op row.Op, w *command.Write) bool {
	for _, it := range s.intents {
		for i := range it.c.Writes {
			other := &it.c.Writes[i]
			if other.Op == op && other.Table == w.Table && other.User == w.User {
				return true
			}
		}
	}
	return false
}
