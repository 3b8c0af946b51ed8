package exec

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/internal/files/filelink"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// linkSigner implements result.FileLinks: it signs the links of FILE_URL for a run's identity.
type linkSigner run

func (s *linkSigner) SignLink(env *result.Env, l result.FileLink) (string, error) {
	if err := s.checkGrant(env, &l); err != nil {
		return "", err
	}
	link := filelink.Link{
		Namespace: l.Namespace, Owner: l.Owner, File: l.File, Expires: l.Expires, Creator: s.id,
	}
	if c := s.stepOf; c != nil && !c.procedure.Invoker {
		link.Definer = c.procedure.By
		// A download runs a query as the link's creator, which an anonymous visitor may not do.
		if s.id.Caller == principal.Visitor {
			link.Creator.Caller = c.procedure.By
		}
		// The _owner column of ns.*.t gives a group's id without the group prefix, so add it.
		if g := c.caller.id.Group; string(l.Owner) == string(g) {
			link.Owner = g.Owner()
		}
		own, err := s.belongsToCaller(env, link.Owner)
		if err != nil {
			return "", err
		}
		// Sign the caller's own files as the caller. With the role of the procedure's definer, a
		// link to a group's file would still work after the caller has left the group.
		if own {
			link.Creator = c.caller.id
			link.Creator.ExemptFromRules = true
		}
	}
	return s.x.Links.Sign(link)
}

// checkGrant refuses a link that would not work because SELECT on user_files is revoked. The files
// of a profile are served without that grant.
func (s *linkSigner) checkGrant(env *result.Env, l *result.FileLink) error {
	if _, ofGroup := l.Owner.Group(); l.InProfile && !ofGroup {
		return nil
	}
	files, err := env.Catalog.Table(l.Namespace, string(ddl.FilesTable))
	if err != nil || files.Rules == nil {
		return err
	}
	if slices.Contains((*run)(s).owners.remoteGroups, l.Owner) {
		// This node lacks the caller's role in the group, so the grant is checked at download time.
		return nil
	}
	rights := access.Rights{ID: s.id, Groups: groupsInView{s.x.groups, env.View}}
	grantee, err := rights.Grantee(l.Owner)
	if err != nil || grantee == "" {
		return err
	}
	return files.Require(grantee, ddl.SelectPrivilege)
}

// belongsToCaller reports whether owner is the procedure's caller or one of the caller's groups.
func (s *linkSigner) belongsToCaller(env *result.Env, owner ident.UserID) (bool, error) {
	caller := s.stepOf.caller.id
	g, ofGroup := owner.Group()
	switch {
	case owner == caller.User(), owner == caller.Owner(),
		slices.Contains(s.stepOf.caller.owners.remoteGroups, owner):
		return true, nil
	case !ofGroup || caller.Acting() == "":
		return false, nil
	}
	role, err := groupsInView{s.x.groups, env.View}.Role(g, caller.Acting())
	return role != "", err
}
