package apply

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Until an intent is resolved, it locks its rows, the unique entries that it
// adds or removes, its request id, and the schemas of its tables. So the checks
// that it passed when it was prepared still hold when it is applied.

type locks struct {
	held   map[tableKey]struct{}
	tables map[ident.TableID]int // number of locked keys in each table
}

func newLocks() locks {
	return locks{held: make(map[tableKey]struct{}), tables: make(map[ident.TableID]int)}
}

// eachLockKey calls f, until it returns false, with each key that a command would lock. An index
// backfill does not lock its row, because a later change of the row removes the added entries.
func eachLockKey(c *command.Command, f func(tableKey) (more bool)) {
	if c.Request != nil && !f(requestLockKey(c.Request.ID)) {
		return
	}
	for i := range c.Writes {
		w := &c.Writes[i]
		switch w.Op {
		case command.Fill, command.Count, command.Unchanged, command.MarkRead, command.Unread:
		case command.Refer:
			if !f(parentLockKey(w)) {
				return
			}
		default:
			if !f(rowKey(w.Table, w.User, w.PK)) {
				return
			}
		}
		for _, list := range [][]row.Entry{w.Remove, w.Add} {
			for _, e := range list {
				if e.Unique && !f(tableKey{w.Table, string(e.Key(w.User, nil))}) {
					return
				}
			}
		}
	}
}

// requestLockKey returns the lock key for a request id. It can't collide with a
// row or an index entry, because no table has the id 0.
func requestLockKey(id string) tableKey { return tableKey{0, id} }

func rowKey(t ident.TableID, u ident.UserID, pk []byte) tableKey {
	return tableKey{t, string(row.Key(u, pk))}
}

func (l *locks) acquire(c *command.Command) {
	eachLockKey(c, func(h tableKey) bool {
		if _, again := l.held[h]; !again {
			l.held[h] = struct{}{}
			l.tables[h.table]++
		}
		return true
	})
}

func (l *locks) release(c *command.Command) {
	eachLockKey(c, func(h tableKey) bool {
		if _, held := l.held[h]; held {
			delete(l.held, h)
			if l.tables[h.table]--; l.tables[h.table] == 0 {
				delete(l.tables, h.table)
			}
		}
		return true
	})
}

// checkLocks refuses a command that needs a key or schema that a prepared transaction has locked.
func (s *shard) checkLocks(c *command.Command) Outcome {
	if len(s.intents) == 0 {
		return Outcome{}
	}
	blocked := false
	eachLockKey(c, func(h tableKey) bool {
		_, blocked = s.locks.held[h]
		return !blocked
	})
	for i := range c.Fences {
		blocked = blocked || s.locks.tables[c.Fences[i].Table] > 0 && s.fenceDiffers(&c.Fences[i])
	}
	for _, x := range c.Indexes {
		blocked = blocked || x.Gone && s.locks.tables[x.Table] > 0
	}
	if blocked {
		return lockedByIntent
	}
	return Outcome{}
}

// fenceDiffers reports whether applying f would create, alter or drop its table on the shard.
func (s *shard) fenceDiffers(f *command.Fence) bool {
	t := s.tables[f.Table]
	return t == nil || !t.fence.Dropped && (f.Dropped || f.Min > t.fence.Min || f.TTL != t.fence.TTL)
}

var lockedByIntent = Outcome{Locked: true, Err: fault.New(fault.TransactionConflict,
	"an unfinished cross-shard transaction has locked data that this statement changes; run it "+
		"again")}

// withoutLockedRows removes the rows that an intent has locked from a swap into the cold
// tier. The intent can't be applied if a row that was hot at its prepare has become cold.
func (s *shard) withoutLockedRows(w command.Swap) table.Swap {
	if s.locks.tables[w.Table] == 0 {
		return w.Swap
	}
	rows := make([]table.Moved, 0, len(w.Rows))
	for _, r := range w.Rows {
		if _, held := s.locks.held[rowKey(w.Table, w.User, r.PK)]; !held {
			rows = append(rows, r)
		}
	}
	w.Rows = rows
	return w.Swap
}
