package flows

import (
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
)

// A stream holds a bounded number of runs in memory, and divides that room among the owners of the
// rows. An owner without room lags: its stored runs that are due queue in its share, its changes
// stay in the history, and the stream reads on for everybody else. The share then has a cursor of
// its own, from which the owner catches up (backlog.go). Invariants:
//
//   - Every change up to stream.read has become a run, except those of a lagging owner after the
//     cursor of its share.
//   - An owner's stored runs that are due go before its unread changes, and those go in order.
//   - Whatever others hold, an owner has room for a few small runs, until so many owners lag that
//     the flow as a whole is overloaded (stream.full).
//
// Storing a run for each change that finds no room was rejected: one INSERT of a million rows would
// be copied before the next owner's change was read.

// Bounds on the runs of a stream that are in memory, queued or at work.
const (
	// Every owner has room for this much.
	assuredRuns  = 32
	assuredBytes = 256 << 10
	// An owner has room for this much while the stream has less than busyRuns and busyBytes.
	ownerRuns  = 1000
	ownerBytes = 8 << 20
	busyRuns   = 2000
	busyBytes  = 32 << 20
	// At any of these, nobody has room.
	fullRuns    = 20_000
	fullBytes   = 160 << 20
	fullLagging = 2000 // owners
)

// Bounds on the runs of a stream that are only stored. Each takes some 200 bytes of memory.
const (
	assuredWaiting = 1000    // of one owner
	busyWaiting    = 250_000 // from here on, an owner has room for assuredWaiting only
	fullWaiting    = 500_000
)

// usage counts the runs of a share, a stream or a user.
type usage struct {
	runs, bytes           int // in memory
	results               int // the part of bytes that steps have added since the runs were loaded
	waiting, waitingBytes int // only stored
}

func (u *usage) add(d usage, sign int) {
	u.runs += sign * d.runs
	u.bytes += sign * d.bytes
	u.results += sign * d.results
	u.waiting += sign * d.waiting
	u.waitingBytes += sign * d.waitingBytes
}

// share is an owner's part of a stream. It exists while the owner has runs or lags, and is guarded
// by the stream's lock.
type share struct {
	key  flowrun.OwnerKey
	used usage
	due  []*alarm // stored runs that are due, but found no room

	behind bool         // the owner's changes after cursor are unread
	cursor clock.Seq    // valid if behind
	owner  ident.UserID // whose change found no room; "" after a restart
	wants  int          // bytes of the run that found no room

	// turnstile lets one run of the owner at a time wait for the flow's concurrency, so that owners
	// take turns. It is made for the first run in memory.
	turnstile chan struct{}
	// rateTurnstile does the same for the flow's rate limit. It is made when a run first waits.
	rateTurnstile chan struct{}
}

// shareOf returns an owner's share, which the caller must use or pass to tidy.
// REQUIRES: t.mu is held.
func (t *stream) shareOf(key flowrun.OwnerKey) *share {
	s := t.shares[key]
	if s == nil {
		s = &share{key: key}
		t.shares[key] = s
	}
	return s
}

// tidy updates the stream's maps after a share has changed. REQUIRES: t.mu is held.
func (t *stream) tidy(s *share) {
	if s.behind || len(s.due) > 0 {
		t.lagging[s.key] = s
		return
	}
	delete(t.lagging, s.key)
	if s.used.runs+s.used.waiting == 0 {
		delete(t.shares, s.key)
	}
}

// count adds to a share's usage, or subtracts with sign -1. REQUIRES: t.mu is held.
func (t *stream) count(s *share, d usage, sign int) {
	s.used.add(d, sign)
	t.used.add(d, sign)
	t.budget.add(d, sign)
	t.tidy(s)
}

// full reports whether no owner has room. REQUIRES: t.mu is held.
func (t *stream) full() bool { return t.used.runs >= fullRuns || t.used.bytes >= fullBytes }

// overloaded reports whether the stream reads no new changes. REQUIRES: t.mu is held.
func (t *stream) overloaded() bool {
	return t.full() || t.used.waiting >= fullWaiting || len(t.lagging) >= fullLagging
}

// room returns how many more runs an owner may have in memory, if the next one has that many bytes.
// REQUIRES: t.mu is held.
func (t *stream) room(s *share, bytes int) int {
	mayExceed := t.budget.hasMemory()
	switch {
	case mayExceed && t.used.runs < busyRuns && t.used.bytes < busyBytes && s.used.bytes < ownerBytes:
		return ownerRuns - s.used.runs
	case s.used.bytes+bytes <= assuredBytes:
		return assuredRuns - s.used.runs
	case mayExceed && s.used.runs == 0 && t.used.bytes < 2*busyBytes:
		return 1 // a large run
	}
	return 0
}

// roomForChanges is room for runs that don't exist yet. REQUIRES: t.mu is held.
func (t *stream) roomForChanges(s *share, bytes int) int {
	if len(s.due) > 0 || t.used.waiting >= fullWaiting || !t.budget.mayStore(s.used) ||
		t.used.waiting >= busyWaiting && s.used.waiting >= assuredWaiting {
		return 0
	}
	return t.room(s, bytes)
}

// admits reports whether an owner's change may become a run of that many bytes now. If not, the
// owner lags from that change on.
func (t *stream) admits(owner ident.UserID, seq clock.Seq, bytes int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.shareOf(flowrun.KeyOf(owner))
	defer t.tidy(s)
	if t.roomForChanges(s, bytes) > 0 {
		return true
	}
	s.behind, s.cursor, s.owner, s.wants = true, seq-1, owner, bytes
	return false
}
