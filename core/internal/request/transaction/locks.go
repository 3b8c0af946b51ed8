package transaction

import (
	"bytes"
	"crypto/sha256"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/internal/records/keysize"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A statement of a MySQL session is planned first and locks afterwards:
//
//  1. It is planned on the newest state. A plan has no effects.
//  2. It tries to lock the rows that the plan writes or reads FOR UPDATE, the unique index
//     entries that it adds, and the parent keys that it uses or removes. If one is taken, it drops
//     the plan, waits, and starts over.
//  3. Another transaction may have committed and released a lock between steps 1 and 2. So if any
//     lock was released meanwhile, it checks that what it has newly locked is unchanged, and
//     starts over if not.
//
// A plan doesn't see the uncommitted rows of others. So a lookup of a complete primary or unique
// key also waits in step 1 if that key is locked, since the row may be about to match.
//
// It keeps its locks when it starts over, so no row makes it start over twice.
//
// Invariant: when a statement ends, its transaction has the newest version of each row that it has
// locked, as far as other MySQL sessions are concerned. Other protocols wait at most briefly
// (see CommitWait), and COMMIT checks every row as it always does, so their writes fail the
// transaction instead of being lost.
//
// Waiting inside the scan, as InnoDB does, would save the second plan. But the scan would have to
// switch to a newer state halfway, for one row, and would keep its view open while it waits.
//
// A caller locks only tables that it may write; see lockLevel. Otherwise any reader of a table
// could stall its writers. Rows that it reads FOR UPDATE in other tables are checked at COMMIT.

// lockBytes estimates the memory of one lock.
const lockBytes = 250

var errPlanAgain = fault.New(fault.Internal, "the statement must be planned again")

var errNoWait = fault.New(fault.InUse,
	"a row is locked by another transaction, and the statement has NOWAIT").
	WithMySQL(fault.MySQLLockNoWait)

// A lock of LOCK TABLES has no time limit, so one member could stop all others for good.
var errLocksGroup = fault.New(fault.PermissionDenied, "role user may not use LOCK TABLES on a "+
	"group's rows; use a transaction, or mysqldump --single-transaction")

// Locks takes the locks for one attempt of a statement.
type Locks struct {
	hosted   Hosted
	state    *State
	holder   *locktable.Holder
	traits   *dialect.MySQLTraits
	releases uint64          // Table.Releases before the statement's state was taken
	snapshot *reading.Frozen // that the statement reads; nil for the newest state

	rights access.Rights
	view   *store.View  // that the statement is planned on
	err    error        // the first one in reading the caller's rights
	own    *readset.Own // of the plan; nil if they are not recorded
	usage  *cost.Usage  // of a statement that uses named locks; may be nil
	tables []*usedTable
	reads  []lockedRow // that COMMIT must check
	fresh  []lockedRow // that this attempt has newly locked

	readsOthers   bool // see NoteOtherOwners
	removesParent bool // a key in fresh is given up by its parent

	autocommit bool // no transaction was open when the attempt began
	outdated   int  // how often the statement has started over because its ranges had changed
	planAgain  bool
	blocked    *locktable.Request // to wait for before the next attempt
}

// usedTable is one owner's rows of a table.
type usedTable struct {
	def   *ddl.Table
	owner ident.UserID

	opened            bool // the plan names it
	checked, writable bool
	rights            lockRights
	permit            *locktable.Permit
	hasIntent         bool
	hasDefinition     bool
}

// lockedRow is a row or a unique index entry, as the statement saw it.
type lockedRow struct {
	table *usedTable
	pk    []byte
	seq   clock.Seq  // 0 if there was no row
	entry *row.Entry // instead of pk
	// isParentKey is set if pk is a value that a foreign key refers to. It has its own lock, so that
	// a new child delays the deletion of its parent, but not an update of the parent's other columns.
	isParentKey bool
}

// Snapshot returns the state that a statement in a MySQL transaction reads, or nil for the newest.
// l may be nil.
func (l *Locks) Snapshot() *reading.Frozen {
	if l == nil {
		return nil
	}
	return l.snapshot
}

// Traits returns the traits of the statement.
func (l *Locks) Traits() *dialect.MySQLTraits { return l.traits }

// Adjust makes a plan report the tables and rows that it reads.
func (l *Locks) Adjust(env *result.Env, rights *access.Rights) {
	kind := l.hosted.Statement.Kind
	l.reads, l.rights, l.view = l.reads[:0], *rights, env.View
	l.rights.Seen, l.own = nil, env.OwnReads
	if env.ReadAt = l.state.Manager.Reader.Clock.Time(); l.snapshot != nil {
		env.ReadAt = l.snapshot.At
	}
	if l.traits.LocksRows || l.state.Tx != nil {
		env.Lock = func(t *ddl.Table, owner ident.UserID, pk []byte, seq clock.Seq) {
			if seq != 0 {
				l.reads = append(l.reads, lockedRow{table: l.use(t, owner), pk: bytes.Clone(pk), seq: seq})
			}
		}
	}
	switch {
	case l.traits.LocksRows:
		env.LockRow = l.lockScanned
	case l.traits.UsesNamedLocks && kind == dialect.Select:
		env.NamedLocks, l.usage = (*namedLocks)(l), env.Usage
	case kind == dialect.Insert: // for ON DUPLICATE KEY UPDATE
		env.LockRow = l.lockScanned
	}
	if (l.traits.LocksRows || kind.Info().Class == dialect.Write) && !l.traits.SkipLocked {
		env.AwaitKey = l.awaitKey
	}
	if locks := l.hosted.Options.TableLock != 0; locks || l.expired() != nil {
		audit := rights.Seen
		rights.Seen = func(t *ddl.Table, owner ident.UserID) {
			if l.use(t, owner).opened = locks; audit != nil {
				audit(t, owner)
			}
		}
	}
}

func (l *Locks) use(def *ddl.Table, owner ident.UserID) *usedTable {
	for i := len(l.tables) - 1; i >= 0; i-- {
		if t := l.tables[i]; t.def.ID == def.ID && t.owner == owner {
			return t
		}
	}
	l.tables = append(l.tables, &usedTable{def: def, owner: owner})
	return l.tables[len(l.tables)-1]
}

func (t *usedTable) request(kind locktable.Kind, name []byte, mode locktable.Mode,
) locktable.Request {
	key := locktable.Key{Kind: kind, Table: t.def.ID, Owner: t.owner, Name: lockName(name)}
	return locktable.Request{Key: key, Mode: mode, Permit: t.permit}
}

// lockName replaces a long key by its hash, because all locks are charged the same memory.
func lockName(key []byte) string {
	if len(key) <= keysize.Short {
		return string(key)
	}
	hash := sha256.Sum256(key)
	return string(hash[:])
}

func (r *lockedRow) request(mode locktable.Mode) locktable.Request {
	switch t := r.table; {
	case r.isParentKey:
		return t.request(locktable.ParentKey, r.pk, mode)
	case r.entry != nil:
		return t.request(locktable.UniqueEntry, r.entry.Key(t.owner, nil), mode)
	default:
		return t.request(locktable.Row, r.pk, mode)
	}
}

// rowMode returns the mode in which the statement locks the rows that it finds.
func (l *Locks) rowMode() locktable.Mode {
	if l.traits.LocksRows && !l.traits.Exclusive {
		return locktable.Shared
	}
	return locktable.Exclusive
}

// try locks a row or an index entry. If that is not possible now, it returns what to wait for.
func (l *Locks) try(r lockedRow, mode locktable.Mode) *locktable.Request {
	t := r.table
	l.loadRights(t)
	if mode == locktable.Exclusive && !t.hasIntent {
		intent := t.request(locktable.WholeTable, nil, locktable.Intent)
		if t.hasIntent = l.holder.Try(intent) != locktable.Blocked; !t.hasIntent {
			return new(intent)
		}
	}
	req := r.request(mode)
	switch l.holder.Try(req) {
	case locktable.Blocked:
		return new(req)
	case locktable.Acquired:
		l.fresh = append(l.fresh, r)
	}
	return nil
}

// startOver ends the attempt. blocked may be nil.
func (l *Locks) startOver(blocked *locktable.Request) error {
	l.planAgain, l.blocked = true, blocked
	return errPlanAgain
}

// lockScanned is result.Env.LockRow.
func (l *Locks) lockScanned(def *ddl.Table, owner ident.UserID, pk []byte, seq clock.Seq) (
	bool, error,
) {
	if most := l.state.Manager.Limits.Size.Rows; len(l.reads) >= most {
		return false, fault.New(fault.PayloadTooLarge, "the statement would lock more than %d rows "+
			"(limits.transaction_rows); narrow its condition, or use LOCK TABLES", most)
	}
	read := lockedRow{table: l.use(def, owner), pk: bytes.Clone(pk), seq: seq}
	if l.mayLock(read.table, lockAll) {
		if err := l.lockDefinition(read.table); err != nil {
			return false, err
		}
		switch blocked := l.try(read, l.rowMode()); {
		case blocked == nil:
		case l.traits.SkipLocked:
			return false, nil
		case l.traits.NoWait:
			return false, errNoWait
		default:
			return false, l.startOver(blocked)
		}
	}
	l.reads = append(l.reads, read)
	return true, nil
}

// awaitKey is result.Env.AwaitKey. It locks the key only if it has to wait for it.
func (l *Locks) awaitKey(def *ddl.Table, owner ident.UserID, index *ddl.Index, key []byte,
) error {
	wanted := lockedRow{table: l.use(def, owner), pk: key}
	if index != nil {
		wanted.entry = &row.Entry{Index: index.ID, Unique: true, Columns: key}
	}
	switch {
	case !l.holder.IsBlocked(wanted.request(locktable.Shared)) || !l.mayLock(wanted.table, lockAll):
		return nil
	case l.traits.NoWait:
		return errNoWait
	}
	if err := l.lockDefinition(wanted.table); err != nil {
		return err
	}
	return l.startOver(l.try(wanted, l.rowMode()))
}

// Acquire takes the locks of a statement that was planned on s, and is about to add writes, which
// may be nil. It does nothing outside MySQL mode, where l is nil.
func (l *Locks) Acquire(s *reading.State, writes *writeset.Set) error {
	if l == nil {
		return nil
	}
	if l.planAgain { // an earlier plan of this attempt met a lock
		return errPlanAgain
	}
	l.view = s.View
	for w := range writes.All() {
		if err := l.checkWrite(l.use(w.Table, w.User)); err != nil {
			return err
		}
	}
	if err := l.lockDefinitions(writes); err != nil {
		return err
	}
	if err := l.lockTables(); err != nil {
		return err
	}
	if err := l.lockSpans(s); err != nil {
		return err
	}
	if err := l.lockWrites(writes); err != nil {
		return err
	}
	for _, read := range l.reads {
		if !l.mayLock(read.table, lockAll) {
			continue
		}
		if blocked := l.try(read, locktable.Shared); blocked != nil {
			return l.startOver(blocked)
		}
	}
	if l.err != nil {
		return l.err
	}
	tx := l.state.Tx
	// A write outside a transaction is checked by its commit, which follows at once.
	if (tx != nil || len(l.reads) > 0) && len(l.fresh) > 0 && l.othersReleased() {
		if err := l.verify(s.View); err != nil {
			return err
		}
	}
	if tx == nil {
		return l.hosted.Memory.Grow(int64(len(l.fresh)) * lockBytes)
	}
	for _, read := range l.reads {
		tx.Lock(read.table.def, read.table.owner, read.pk, read.seq)
	}
	return nil
}

func (l *Locks) othersReleased() bool { return l.state.Manager.locks.Releases() != l.releases }

// lockTables takes the locks of LOCK TABLES, and of a SERIALIZABLE transaction.
func (l *Locks) lockTables() error {
	opts, acquired, level := l.hosted.Options, false, lockInserted
	if opts.KeepTableLock {
		level = lockAll
	}
	for _, t := range l.tables {
		if !t.opened {
			continue
		}
		if !l.mayLock(t, level) {
			if opts.TableLock == locktable.Exclusive {
				return fault.New(fault.PermissionDenied, "you may not lock %s for writing, because you "+
					"may neither update nor delete its rows; leave out LOCK TABLES", t.def.FullName())
			}
			continue
		}
		if _, ofGroup := t.owner.Group(); ofGroup && opts.KeepTableLock &&
			l.hosted.ID.Role == ident.RoleUser {
			return errLocksGroup
		}
		if _, held := l.holder.Counts(); opts.KeepTableLock && held >= maxSessionLocks {
			return errTooManySessionLocks
		}
		req := t.request(locktable.WholeTable, nil, opts.TableLock)
		req.Session = opts.KeepTableLock
		outcome := l.holder.Try(req)
		if outcome == locktable.Blocked {
			return l.startOver(new(req))
		}
		acquired = acquired || outcome == locktable.Acquired
	}
	if acquired && l.othersReleased() {
		return l.startOver(nil)
	}
	return nil
}

func (l *Locks) lockWrites(writes *writeset.Set) error {
	for w := range writes.All() {
		t := l.use(w.Table, w.User)
		blocked := l.try(lockedRow{table: t, pk: w.PK, seq: w.Expect}, locktable.Exclusive)
		for i := 0; blocked == nil && !w.KeepsEntries && i < len(w.Entries); i++ {
			if w.Entries[i].Unique {
				blocked = l.try(lockedRow{table: t, entry: &w.Entries[i]}, locktable.Exclusive)
			}
		}
		if blocked == nil && w.Keys != nil {
			blocked = l.lockParentKeys(w)
		}
		if blocked != nil {
			return l.startOver(blocked)
		}
	}
	return nil
}

// lockParentKeys locks the keys that a write refers to as shared, and those that it gives up as
// exclusive. An update of a table that refers to itself may do either.
func (l *Locks) lockParentKeys(w *writeset.Write) *locktable.Request {
	for _, ref := range w.Keys.References {
		mode, locked := locktable.Shared, len(l.fresh)
		if ref.Link.Parent.ID == w.Table.ID && w.Op != row.Insert {
			mode = locktable.Exclusive
		}
		key := lockedRow{table: l.use(ref.Link.Parent, w.User), pk: ref.Key, isParentKey: true}
		if blocked := l.try(key, mode); blocked != nil {
			return blocked
		}
		l.removesParent = l.removesParent || mode == locktable.Exclusive && len(l.fresh) > locked
	}
	return nil
}

// verify starts the statement over if something that it has newly locked has changed since planned.
func (l *Locks) verify(planned *store.View) error {
	if l.removesParent { // which may have a new child
		return l.startOver(nil)
	}
	db := l.state.Manager.Reader.DB
	present := db.View()
	defer present.Release()
	for _, r := range l.fresh {
		def := r.table.def
		part, ok := db.Partition(def.Partition(def.ShardIn(db.Layout(), r.table.owner)))
		if !ok || remoteshard.InView(planned, def.ShardIn(db.Layout(), r.table.owner)) {
			continue // the table was dropped, or its rows are on other nodes; the commit decides
		}
		changed, err := r.changed(table.Table{Part: part}, planned, present)
		if err != nil {
			return err
		}
		if changed {
			return l.startOver(nil)
		}
	}
	return nil
}

func (r *lockedRow) changed(rows table.Table, planned, present *store.View) (bool, error) {
	owner := r.table.owner
	if r.entry != nil {
		now, taken, err := rows.Owner(present, nil, owner, *r.entry)
		if err != nil || !taken {
			return false, err
		}
		before, _, err := rows.Owner(planned, nil, owner, *r.entry)
		return !bytes.Equal(now, before), err
	}
	now, found, err := rows.Peek(present, owner, r.pk)
	switch exists := found && !now.Deleted; {
	case err == nil && r.isParentKey:
		if exists {
			return false, nil
		}
		before, existed, err := rows.Peek(planned, owner, r.pk)
		return existed && !before.Deleted, err
	case err != nil || !exists:
		return r.seq != 0, err
	case r.seq != 0:
		return now.Seq != r.seq, nil
	}
	before, _, err := rows.Peek(planned, owner, r.pk) // an expired row of a stream counts as none
	return now.Seq != before.Seq, err
}
