package transaction

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/request/locktable"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// A lock stalls the writers of what it covers, so it needs the rights of a write, and it lasts only
// as long as they do. Each lock of a caller whom rules bind has a permit, which records the rights
// that the caller had. Another session that meets the lock revokes it if they have shrunk.

// lockLevel is how much of one owner's rows of a table a caller's grants let them lock. The zero
// level covers only the rows that a procedure or a foreign key writes for the caller.
type lockLevel uint8

const (
	// lockInserted, for a caller with only INSERT, adds the table lock of SERIALIZABLE.
	lockInserted lockLevel = iota + 1
	// lockAll, for a caller with UPDATE or DELETE, adds locking reads and LOCK TABLES.
	lockAll
)

// lockRights are the rights of a caller that decide about locks on an owner's rows.
type lockRights struct {
	level  lockLevel
	member group.Member // the zero value outside groups
}

var errLockRevoked = fault.New(fault.TransactionConflict, "the transaction was rolled back, "+
	"because you lost the right to write what it had locked; check your role and the grants")

// lockRightsOf returns a caller's rights as a view has them. def is nil for a named lock.
func (m *Manager) lockRightsOf(
	v *store.View, id session.Identity, def *ddl.Table, owner ident.UserID,
) (r lockRights, err error) {
	if !access.BoundByRules(id, owner) {
		return lockRights{level: lockAll}, nil
	}
	grantee := ddl.UserGrantee
	if g, ok := owner.Group(); ok {
		r.member, err = group.Reader{DB: m.Reader.DB}.Member(v, g, id.Acting())
		if err != nil || r.member.Role == "" || r.member.Blocked {
			return r, err
		}
		grantee = ddl.Grantee(r.member.Role)
	}
	if def == nil {
		def = new(ddl.Table) // which has the default grants
	}
	switch {
	case def.Grant(grantee, ddl.UpdatePrivilege).Any(), def.Grant(grantee, ddl.DeletePrivilege).Any():
		r.level = lockAll
	case def.Writable(grantee):
		r.level = lockInserted
	}
	return r, nil
}

// covers reports whether r includes all of earlier.
func (r *lockRights) covers(earlier *lockRights) bool {
	now, then := r.member.Role, earlier.member.Role
	sameOrHigher := now == then || then == "" || now == ident.Admin ||
		now == ident.Writer && then == ident.Reader
	return sameOrHigher && !r.member.Blocked && r.level >= earlier.level
}

// permit returns the permit for locks that are taken with the given rights, or nil if the caller
// can't lose those.
func (m *Manager) permit(id session.Identity, def *ddl.Table, owner ident.UserID, had lockRights,
) *locktable.Permit {
	if owner == "" || !access.BoundByRules(id, owner) {
		return nil
	}
	return &locktable.Permit{Valid: func() bool {
		current := def
		if def != nil {
			var found bool
			if current, found = m.Reader.Catalog.Snapshot().TableByID(def.ID); !found {
				return true // nobody can write its rows any more
			}
		}
		has, err := m.currentRights(id, current, owner)
		// If the members can't be read, the lock stays. A write to the group reports that error.
		return err != nil || has.covers(&had)
	}}
}

// remoteCheckTime bounds the wait for the members of a group on another node.
const remoteCheckTime = time.Second

// currentRights is lockRightsOf for the newest state.
func (m *Manager) currentRights(id session.Identity, def *ddl.Table, owner ident.UserID) (
	_ lockRights, err error,
) {
	var v *store.View
	shard := m.Reader.DB.Layout().Of(owner)
	switch _, ofGroup := owner.Group(); {
	case !ofGroup || m.Reader.Log.Holds(shard):
		v = m.Reader.DB.View()
	case !m.Reader.CanReach(shard):
		return lockRights{}, replica.NotHere(shard)
	default:
		if v, err = m.Reader.Remote.ViewWithin(remoteCheckTime, shard); err != nil {
			return lockRights{}, err
		}
	}
	defer v.Release()
	return m.lockRightsOf(v, id, def, owner)
}

// loadRights finds out, once for each statement, what the caller may lock in t.
func (l *Locks) loadRights(t *usedTable) {
	if t.checked {
		return
	}
	t.checked = true
	if t.def.Kind == ddl.SystemTable || t.owner == access.EveryOwner {
		return
	}
	m, id := l.state.Manager, l.hosted.ID
	var err error
	if t.rights, err = m.lockRightsOf(l.view, id, t.def, t.owner); err != nil && l.err == nil {
		l.err = err
	}
	t.permit = m.permit(id, t.def, t.owner, t.rights)
}

// mayLock reports whether the caller may take the locks of a level above zero in t.
func (l *Locks) mayLock(t *usedTable, level lockLevel) bool {
	if l.loadRights(t); t.rights.level < level || l.hosted.ID.ReadOnly {
		return false
	}
	t.writable = t.writable ||
		l.rights.CheckTable(t.def, t.owner, true) == nil && t.def.RequireOwner(t.owner) == nil
	return t.writable
}

// checkWrite refuses a blocked member's write before it takes locks, which a refusal by the commit
// would leave to the transaction.
func (l *Locks) checkWrite(t *usedTable) error {
	l.loadRights(t)
	g, _ := t.owner.Group()
	return t.rights.member.CheckWrite(g)
}

// permit checks that the caller may take the named locks of the statement's owner.
func (n *namedLocks) permit() (*locktable.Permit, error) {
	m, id := n.state.Manager, n.hosted.ID
	if id.Group == "" {
		return nil, nil
	}
	v := m.Reader.DB.View()
	defer v.Release()
	rights, err := m.lockRightsOf(v, id, nil, id.Owner())
	if err == nil && rights.level < lockAll {
		err = fault.New(fault.PermissionDenied, "only the writers and admins of group %s may take "+
			"its named locks; ask one of its admins for the role %s", id.Group, ident.Writer)
	}
	return m.permit(id, nil, id.Owner(), rights), err
}
