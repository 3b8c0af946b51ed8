package backup

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/succession"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// memberChange is how a restored group differs from the backup, because members were erased since.
type memberChange struct {
	members, admins int          // to add to the group's counts
	successor       ident.UserID // replaces the erased admins; "" for nobody
}

// memberChanges returns the changes of the groups that have erased members, by owner.
func (r *restoring) memberChanges() (map[ident.UserID]memberChange, error) {
	members, err := decodeDocs[group.Member](r.chain, catalog.KeptMembers, nil)
	if err != nil {
		return nil, err
	}
	accounts, err := r.docs(catalog.KeptUsers)
	if err != nil {
		return nil, err
	}
	hasAccount := make(map[ident.UserID]bool, len(accounts))
	for key := range accounts {
		hasAccount[ident.UserID(nameOf(key.pk))] = true
	}
	changes := make(map[ident.UserID]memberChange)
	choices := make(map[ident.UserID]succession.Choice)
	for _, d := range members {
		key, m := d.docKey, d.value
		if r.restores(catalog.KeptMembers, key, d.seq) {
			// If the successor is a dropped user, group.ReplaceDroppedAdmins appoints another.
			choice, account := choices[key.owner], succession.Missing
			if hasAccount[m.User] {
				account = succession.Active
			}
			choice.Add(m.User, m.Role, m.Since, account)
			choices[key.owner] = choice
			continue
		}
		c := changes[key.owner]
		if c.members--; m.Role == ident.Admin {
			c.admins--
		}
		changes[key.owner] = c
	}
	for owner, c := range changes {
		if choice := choices[owner]; c.admins < 0 && choice.Successor() != "" {
			c.successor, c.admins = choice.Successor(), c.admins+1
			changes[owner] = c
		}
	}
	return changes, nil
}

// applyMemberChanges corrects the documents of catalog.KeptGroups or catalog.KeptMembers.
func (r *restoring) applyMemberChanges(k *catalog.Kept, docs map[docKey]row.Record) error {
	changes, err := r.memberChanges()
	if err != nil {
		return err
	}
	for key, rec := range docs {
		var doc any
		switch c, changed := changes[key.owner]; {
		case changed && k == catalog.KeptGroups:
			var g group.Group
			err = k.Decode(rec, &g)
			g.Members, g.Admins = g.Members+c.members, g.Admins+c.admins
			doc = g
		case changed && ident.UserID(nameOf(key.pk)) == c.successor:
			var m group.Member
			err = k.Decode(rec, &m)
			m.Role = ident.Admin
			doc = m
		default:
			continue
		}
		if err != nil {
			return err
		}
		w, err := k.Put(nameOf(key.pk), doc, 0)
		if err != nil {
			return err
		}
		rec.Payload = w.Payload
		docs[key] = rec
	}
	return nil
}
