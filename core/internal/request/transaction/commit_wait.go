package transaction

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// maxCommitWait bounds all waits of one CommitWait together.
const maxCommitWait = 2 * time.Second

// CommitWait delays a commit that would fail a MySQL transaction, because it changes a row that the
// transaction has locked or a range that it has claimed. If the wait times out or would deadlock,
// the commit goes ahead. A nil CommitWait never waits.
type CommitWait struct {
	manager *Manager
	holder  *locktable.Holder
	// locksRows is set outside MySQL sessions, whose statements have locked their rows already. The
	// locks last while the commit runs, so that a transaction can't lock a version that is about to
	// be replaced.
	locksRows bool

	left    time.Duration
	blocked *locktable.Request
	running *runningCommit
}

// CommitWait returns the CommitWait for a statement or a COMMIT, or nil without mysql.exact. l is
// nil outside MySQL sessions. The caller must call End.
func (m *Manager) CommitWait(l *Locks) *CommitWait {
	switch {
	case !m.MySQLExact:
		return nil
	case l != nil:
		return &CommitWait{manager: m, holder: l.holder,
			left: min(maxCommitWait, l.hosted.Options.LockWait)}
	}
	return &CommitWait{manager: m, holder: m.locks.NewHolder(0), locksRows: true, left: maxCommitWait}
}

// Enter reports whether writes may be committed now. If so, the caller must call Leave after the
// attempt. Otherwise it must release what others may wait for, call Wait, and try again.
func (w *CommitWait) Enter(writes *writeset.Set) bool {
	if w == nil || writes == nil || writes.Len() == 0 {
		return true
	}
	commit := &runningCommit{writes: make(map[rowsID][]*writeset.Write), done: make(chan struct{})}
	for one := range writes.All() {
		id := rowsID{one.Table.ID, one.User}
		commit.writes[id] = append(commit.writes[id], one)
		if !w.locksRows || one.Op == row.Insert {
			continue
		}
		req := locktable.Request{Mode: locktable.Intent, Key: locktable.Key{Kind: locktable.Row,
			Table: id.table, Owner: id.owner, Name: lockName(one.PK)}}
		if w.holder.Try(req) == locktable.Blocked && w.left > 0 {
			return w.block(req)
		}
	}
	w.running = commit
	for _, c := range w.manager.ranges.addCommit(commit) {
		req := locktable.Request{Key: c.lock, Mode: locktable.Shared}
		if w.left > 0 && !w.holder.Holds(c.lock) && commit.changes(c) && w.holder.IsBlocked(req) {
			return w.block(req)
		}
	}
	return true
}

func (w *CommitWait) block(req locktable.Request) bool {
	w.End() // a transaction that needs one of its rows would otherwise be in a deadlock
	w.blocked = &req
	return false
}

// IsBlocked reports whether Wait has to be called.
func (w *CommitWait) IsBlocked() bool { return w != nil && w.blocked != nil }

// Wait waits for the transaction that Enter has met.
func (w *CommitWait) Wait(ctx context.Context) error {
	fair.Pause(ctx)
	began := time.Now()
	err := w.holder.Wait(ctx, *w.blocked, w.left)
	if w.blocked, w.left = nil, w.left-time.Since(began); err != nil {
		w.left = 0
	}
	return ctx.Err()
}

// Leave ends an attempt.
func (w *CommitWait) Leave() {
	if w != nil && w.running != nil {
		w.manager.ranges.dropCommit(w.running)
		w.running = nil
	}
}

// End releases all that the CommitWait holds.
func (w *CommitWait) End() {
	if w.Leave(); w != nil && w.locksRows {
		w.holder.EndTransaction()
	}
}
