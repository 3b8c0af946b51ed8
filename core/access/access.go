// Package access has the table of roles, and checks a caller's rights. It keeps no state and reads
// no storage; whoever asks brings the facts.
package access

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// Target is what is known of a user who is to be acted for.
type Target struct {
	ID      ident.UserID
	Role    ident.Role // role of the account; user when there is none
	Dropped bool
	// Restorable is set for a dropped user whose rows RESTORE USER can bring back.
	Restorable bool
	// Created and Epoch are the account's, or zero. They tell successive users of an id apart.
	Created time.Time
	Epoch   int64
}

// ActFor checks whether a caller may act for another user. The answer for a
// target that may not be acted for never tells whether it exists.
func ActFor(id session.Identity, target Target) error {
	if target.ID == id.Caller {
		return nil
	}
	switch id.Role {
	case ident.RoleSystem:
		return nil
	case ident.RoleDBA:
		if target.Role == ident.RoleSystem {
			return errActFor
		}
	case ident.RoleService:
		if target.Role != ident.RoleUser && target.Role != ident.RoleService {
			return errActFor
		}
	default:
		return errActFor
	}
	if target.Dropped {
		return fault.New(fault.UserNotFound, "can't act on behalf of user %s, who was dropped",
			target.ID)
	}
	return nil
}

var errActFor = fault.New(fault.PermissionDenied,
	"you may not act on behalf of another user; omit the user, or ask for a role that allows it")

// Who says which roles may run a kind of statements.
type Who uint8

// What statements say of who may run them. What one does to rows, tables and
// users is checked when they are known.
const (
	All      Who = iota
	Makers       // service and dba
	Creators     // dba, and service where it is about a USER or STREAM table
	DBA
)

// MayRun checks whether a role may run a statement of kind k, which who may. table
// is the kind of the table that it is about, where Creators may.
func MayRun(role ident.Role, k dialect.Kind, who Who, table ddl.TableKind) error {
	ok, needed := true, "dba"
	switch who {
	case Makers:
		ok, needed = atLeast(role, ident.RoleService), "service or dba"
	case Creators:
		needed = "dba, or service for USER and STREAM tables"
		ok = atLeast(role, ident.RoleDBA) || role == ident.RoleService &&
			(table == ddl.UserTable || table == ddl.StreamTable)
	case DBA:
		ok = atLeast(role, ident.RoleDBA)
	}
	if ok {
		return nil
	}
	return fault.New(fault.PermissionDenied, "role %s may not run %s; it requires the role %s",
		role, k, needed)
}

func rank(r ident.Role) int {
	switch r {
	case ident.RoleUser:
		return 1
	case ident.RoleService:
		return 2
	case ident.RoleDBA:
		return 3
	case ident.RoleSystem:
		return 4
	}
	return 0
}

func atLeast(r, least ident.Role) bool { return rank(r) >= rank(least) }

// Rights are a caller's rights on tables during one statement.
type Rights struct {
	ID      session.Identity
	Catalog *catalog.Snapshot
	// Lookup finds out about a user who is named in a three-part name.
	Lookup func(ident.UserID) (Target, error)
	// Groups knows the groups of the state that is read.
	Groups Groups
	// Seen is told of each table that was allowed, and whose rows of it; nil
	// tells nobody.
	Seen func(t *ddl.Table, owner ident.UserID)
}

// CheckTable checks whether the caller may read or write a table. owner is
// whose rows, "" for tables that are not per user. A shared table that the
// caller may not read answers as a missing one.
func (r *Rights) CheckTable(t *ddl.Table, owner ident.UserID, write bool) error {
	if t.Kind == ddl.TemporaryTable { // only its own session can name it
		return nil
	}
	err := r.checkTable(t, owner, write)
	if err == nil && t.Rules != nil && !write {
		err = r.checkSelect(t, owner)
	}
	if err == nil && r.Seen != nil {
		r.Seen(t, owner)
	}
	return err
}

func (r *Rights) checkTable(t *ddl.Table, owner ident.UserID, write bool) error {
	if r.ID.Role == ident.RoleMonitor {
		if t.Kind == ddl.SystemTable && !write && catalog.HasFigures(system.Table(t.Name)) {
			return nil
		}
		return fault.New(fault.PermissionDenied,
			"role %s may only read server metrics, such as system.stats", r.ID.Role)
	}
	switch {
	case t.DBAOnly && !r.MaySee(t):
		return r.Catalog.Missing(t.Namespace, string(t.Name))
	case t.PerUser():
		if g, ok := owner.Group(); ok {
			return r.checkGroup(g, write && !t.Writable(ddl.ReaderGrantee))
		}
		return r.checkOwner(owner)
	case t.Kind == ddl.StreamTable:
		if write && !atLeast(r.ID.Role, ident.RoleService) {
			return fault.New(fault.PermissionDenied, "role %s may only read %s", r.ID.Role, t.FullName())
		}
		return nil
	case t.Kind == ddl.SharedTable:
		return r.checkShared(t, write)
	}
	if write {
		return fault.New(fault.PermissionDenied,
			"system table %s can't be written directly; use the corresponding statement",
			t.FullName())
	}
	if catalog.OnlyDBA(system.Table(t.Name)) && !atLeast(r.ID.Role, ident.RoleDBA) {
		return fault.New(fault.PermissionDenied, "role %s may not read %s", r.ID.Role, t.FullName())
	}
	return nil
}

func (r *Rights) checkOwner(owner ident.UserID) error {
	if owner == r.ID.Caller || owner == r.ID.As {
		return nil
	}
	if r.ID.Role == ident.RoleUser {
		return errActFor
	}
	target, err := r.Lookup(owner)
	if err != nil {
		return err
	}
	return ActFor(r.ID, target)
}

func (r *Rights) checkShared(t *ddl.Table, write bool) error {
	read, change := sharedRights(r.ID.Role, t.Access)
	switch {
	case !read:
		return r.Catalog.Missing(t.Namespace, string(t.Name))
	case write && !change:
		return fault.New(fault.PermissionDenied, "role %s may only read %s", r.ID.Role, t.FullName())
	}
	return nil
}

func sharedRights(role ident.Role, a ddl.Access) (read, write bool) {
	switch {
	case atLeast(role, ident.RoleDBA):
		return true, true
	case role == ident.RoleService:
		return a != ddl.Private, a != ddl.Private
	case role == ident.RoleUser:
		return a == ddl.Public, false
	}
	return false, false
}

// MaySee reports whether the caller may know that a table exists.
func (r *Rights) MaySee(t *ddl.Table) bool {
	if t.Kind != ddl.SharedTable {
		return !t.DBAOnly || atLeast(r.ID.Role, ident.RoleDBA)
	}
	read, _ := sharedRights(r.ID.Role, t.Access)
	return read
}

// EachTable calls f with every table that the caller may know of, until f returns
// an error.
func (r *Rights) EachTable(f func(*ddl.Table) error) error {
	for _, n := range r.Catalog.Namespaces() {
		for _, t := range r.Catalog.Tables(n.Name) {
			if !r.MaySee(t) {
				continue
			}
			if err := f(t); err != nil {
				return err
			}
		}
	}
	return nil
}

// Manages reports whether a role sees and ends what belongs to others.
func Manages(role ident.Role) bool { return atLeast(role, ident.RoleDBA) }

// SeesJob reports whether a caller may see and end a job of an owner: their own, or
// any for who runs jobs.
func SeesJob(id session.Identity, owner ident.UserID) bool {
	return atLeast(id.Role, ident.RoleService) || owner == id.Caller
}
