package topics

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/session"
)

// permits reports whether a source may turn a change into a message. Every service can read every
// topic, so a source that a service added carries only rows that a service may read. A source that
// a dba added carries all rows: the dba has chosen to share them.
//
// While the whole table is out of reach, the error makes the topic wait, so that it loses nothing.
func (f *Feed) permits(t *Topic, src *Source, c *feed.Change) (bool, error) {
	if !src.ByService {
		return true, nil
	}
	service := session.Identity{Role: ident.RoleService}
	if rights := (access.Rights{ID: service}); !rights.MaySee(c.Table) {
		return false, fault.New(fault.PermissionDenied, "a service added the source %s, but services "+
			"may no longer read it; change its ACCESS, or drop the source", src.table())
	}
	if _, ofGroup := c.Owner.Group(); ofGroup || c.Owner == "" {
		return true, nil
	}
	owner, _, err := f.Accounts.Account(c.Owner)
	if err != nil {
		return false, err
	}
	if owner == nil || access.ActFor(service, access.Target{ID: owner.ID, Role: owner.Role}) == nil {
		return true, nil
	}
	return false, f.note(f.ctx, t, "rows of dba accounts were skipped because a service added the "+
		"source "+src.table())
}
