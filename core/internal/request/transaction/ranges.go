package transaction

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// With mysql.exact, COMMIT validates the ranges that a MySQL transaction's writes and locking reads
// have read. That alone makes them safe. This file turns most of the resulting failures into waits:
//
//  1. A statement locks the bounds of its searches, so a second one with the same search waits, and
//     is planned again on the first one's result.
//  2. The transaction claims the ranges. A commit that would change one waits for its end, but only
//     briefly, since a claim can be much wider than InnoDB's locks; see CommitWait.
//  3. A commit that started before the claim is waited for, and the statement starts over if its
//     ranges have changed. Each side registers before it looks, so at least one sees the other.

const (
	// maxClaims bounds the claims of a transaction, which every commit to their tables examines.
	maxClaims = 256
	// maxOutdated bounds how often a statement starts over because its ranges have changed.
	maxOutdated = 3
	// maxClaimBytes is the memory of a transaction's claims from which further ones cover all rows,
	// unless they are small.
	maxClaimBytes = 4 << 20
	// claimedRowBytes is the size of an element of rangeClaim.rows.
	claimedRowBytes = 8
)

var claimSeed = maphash.MakeSeed()

// rowsID names one owner's rows of a table.
type rowsID struct {
	table ident.TableID
	owner ident.UserID
}

// rangeClaim is what one statement has read of some rows. It is immutable.
type rangeClaim struct {
	lock locktable.Key // which its transaction holds
	keys readset.Cover // none for all rows
	// rows has the sorted hashes of the primary keys in the spans of secondary indexes. A collision
	// only causes a needless wait.
	rows []uint64
}

func (c *rangeClaim) id() rowsID { return rowsID{c.lock.Table, c.lock.Owner} }

// isChangedBy reports whether a write to the claim's rows would fail its validation.
func (c *rangeClaim) isChangedBy(w *writeset.Write) bool {
	_, found := slices.BinarySearch(c.rows, maphash.Bytes(claimSeed, w.PK))
	if found || len(c.keys) == 0 || c.keys.Contains(0, w.PK) {
		return true
	}
	return slices.ContainsFunc(w.Entries, func(e row.Entry) bool {
		return c.keys.Contains(e.Index, e.Key(w.User, w.PK)[len(row.IndexPrefix(w.User, e.Index, 0)):])
	})
}

// equals reports whether two claims of one transaction delay the same writes.
func (c *rangeClaim) equals(o *rangeClaim) bool {
	return c.lock == o.lock && slices.Equal(c.rows, o.rows) && c.keys.Equal(o.keys)
}

// runningCommit is a commit on its way through the log. It is immutable.
type runningCommit struct {
	writes map[rowsID][]*writeset.Write
	done   chan struct{}
}

func (r *runningCommit) changes(c *rangeClaim) bool {
	return slices.ContainsFunc(r.writes[c.id()], c.isChangedBy)
}

// rangeRegistry has the claims and running commits of a node. The zero value is ready to use.
type rangeRegistry struct {
	mu      sync.Mutex
	claims  map[rowsID][]*rangeClaim
	commits map[*runningCommit]struct{}
}

// addClaim returns the running commits that write the claim's table.
func (r *rangeRegistry) addClaim(c *rangeClaim) (running []*runningCommit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.claims == nil {
		r.claims = make(map[rowsID][]*rangeClaim)
	}
	r.claims[c.id()] = append(r.claims[c.id()], c)
	for commit := range r.commits {
		if commit.writes[c.id()] != nil {
			running = append(running, commit)
		}
	}
	return running
}

func (r *rangeRegistry) dropClaims(claims []*rangeClaim) {
	if len(claims) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range claims {
		id := c.id()
		r.claims[id] = slices.DeleteFunc(r.claims[id], func(o *rangeClaim) bool { return o == c })
		if len(r.claims[id]) == 0 {
			delete(r.claims, id)
		}
	}
}

// addCommit returns the claims on the tables that the commit writes.
func (r *rangeRegistry) addCommit(commit *runningCommit) (claims []*rangeClaim) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.commits == nil {
		r.commits = make(map[*runningCommit]struct{})
	}
	r.commits[commit] = struct{}{}
	for id := range commit.writes {
		claims = append(claims, r.claims[id]...)
	}
	return claims
}

func (r *rangeRegistry) dropCommit(commit *runningCommit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.commits, commit)
	close(commit.done)
}

// RecordsReads reports whether the statement's own reads are validated, and whether that includes
// readset.Own.Ranges. l may be nil.
func (s *State) RecordsReads(l *Locks) (records, ranges bool) {
	switch {
	case l != nil && l.traits.SkipLocked: // it accepts an incomplete result
		return false, false
	case s.Tx == nil:
		return true, false
	case l == nil || !s.Manager.MySQLExact:
		return false, false
	}
	return true, !l.hosted.Options.ReadCommitted
}

// lockable returns the rows of a read if the caller may make their writers wait, and otherwise nil.
func (l *Locks) lockable(s *reading.State, r *readset.Read) *usedTable {
	def, found := s.Catalog.TableByID(r.Table)
	if !found {
		return nil
	}
	level := lockInserted
	if l.traits.LocksRows {
		level = lockAll
	}
	if t := l.use(def, r.Owner); l.mayLock(t, level) {
		return t
	}
	return nil
}

// lockSpans locks the bounds of the statement's searches.
func (l *Locks) lockSpans(s *reading.State) error {
	if l.own == nil || !l.state.Manager.MySQLExact || l.traits.NoWait ||
		l.rowMode() != locktable.Exclusive {
		return nil
	}
	for _, r := range l.own.Exclusive.All() {
		t, keys := l.lockable(s, r), r.Keys
		if !r.IsSmall() {
			keys = nil // all such searches share one lock
		}
		for i := 0; t != nil && i < max(len(keys), 1); i++ {
			bounds := readset.Condition{Keys: keys[i:min(i+1, len(keys))]}.Append(nil)
			req := t.request(locktable.Span, bounds, locktable.Exclusive)
			if l.holder.Try(req) == locktable.Blocked {
				return l.startOver(new(req))
			}
		}
	}
	return nil
}

// KeepRanges makes the transaction's COMMIT validate the own reads of a statement that was planned
// on s. It follows Acquire, and likewise does nothing if l is nil.
func (l *Locks) KeepRanges(ctx context.Context, s *reading.State) error {
	if l == nil || l.state.Tx == nil || len(l.own.Reads()) == 0 {
		return nil
	}
	m := l.state.Manager
	for _, r := range l.own.Reads() {
		if err := l.claim(ctx, s, r); err != nil {
			return err
		}
	}
	if l.outdated < maxOutdated {
		err := m.Commits.CheckReads(ctx, s.View, &l.own.Set)
		if fault.Is(err, fault.TransactionConflict) {
			l.outdated++
			return l.startOver(nil)
		}
		if err != nil {
			return err
		}
	}
	return m.Commits.AddReads(ctx, l.state.Tx.Transaction, s.View, &l.own.Set)
}

// claim makes later commits wait before they change a read, and waits for the running ones.
func (l *Locks) claim(ctx context.Context, s *reading.State, r *readset.Read) error {
	tx, t := l.state.Tx, l.lockable(s, r)
	if t == nil || len(tx.locking.claims) == maxClaims {
		return nil
	}
	req := t.request(locktable.Ranges, []byte(tx.id), locktable.Exclusive)
	l.holder.Try(req) // others only ask for it once it is held
	c := &rangeClaim{lock: req.Key}
	var err error
	switch {
	case tx.locking.claimBytes < maxClaimBytes:
		err = c.narrow(s.View, r, readset.MaxEntries)
	case r.IsSmall():
		err = c.narrow(s.View, r, readset.FewEntries)
	}
	if err != nil || slices.ContainsFunc(tx.locking.claims, c.equals) {
		return err
	}
	tx.locking.claims = append(tx.locking.claims, c)
	tx.locking.claimBytes += lockBytes
	if len(c.keys) > 0 {
		tx.locking.claimBytes += int64(r.Bytes() + cap(c.rows)*claimedRowBytes)
	}
	for _, commit := range l.state.Manager.ranges.addClaim(c) {
		if !commit.changes(c) {
			continue
		}
		fair.Pause(ctx)
		select {
		case <-commit.done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// narrow limits a claim of all rows to the spans of a read, unless they have too many entries.
func (c *rangeClaim) narrow(v *store.View, r *readset.Read, maxEntries int) error {
	part, found := v.Partition(r.Partition)
	keys := r.Keys.Cover()
	var rows []uint64
	for _, s := range keys {
		if s.Index == 0 || !found {
			continue
		}
		entries := table.Table{Part: part}.ScanIndex(v, r.Owner, s.Index, table.Span{Lo: s.Lo, Hi: s.Hi})
		for len(rows) <= maxEntries && entries.Next() {
			rows = append(rows, maphash.Bytes(claimSeed, entries.PK()))
		}
		if err := errors.Join(entries.Err(), entries.Close()); err != nil || len(rows) > maxEntries {
			return err
		}
	}
	slices.Sort(rows)
	c.keys, c.rows = keys, rows
	return nil
}
