package flows

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// The actions of users and groups are read from the changes of accounts and members, so it does not
// matter which statement or route made them. A restore marks the documents that it inserts.

// ownerAction returns the event of a change, if that is the action which v listens to.
func (p *events) ownerAction(v *Version, c *feed.Change) (e event, ok bool, err error) {
	t := p.stream
	e = event{Shard: t.origin(c.Seq), Seq: c.Seq, Owner: c.Owner, Action: v.Action,
		Time: c.Seq.Time().UTC()}
	var user ident.UserID
	var role string
	if v.Action == action.UserCreated {
		user, role, err = createdUser(c)
		e.Owner = user
	} else {
		user, role, err = p.changedMember(&e, c)
	}
	if user == "" || err != nil {
		return e, false, err
	}
	e.About = record{"object": flowrun.CellOf(value.NewID(string(user))),
		"outcome": flowrun.CellOf(value.NewText(string(flowrun.Completed))),
		"detail":  flowrun.CellOf(value.NewText(role))}
	e.Depth, err = p.depthAt(c.Seq)
	return e, err == nil, err
}

// createdUser returns the user whose account a change has created, or "".
func createdUser(c *feed.Change) (user ident.UserID, role string, err error) {
	if c.New == nil || c.Op != row.Insert && c.Old == nil {
		return "", "", nil
	}
	var now struct {
		ddl.User
		Restored bool `json:"restored"`
	}
	if err := catalog.KeptUsers.Decode(*c.New, &now); err != nil {
		return "", "", err
	}
	if now.Deleted != nil || now.Restored || now.Role == ident.RoleSystem {
		return "", "", nil
	}
	if c.Op != row.Insert { // a new account replaces that of a dropped user whose data is gone
		var before ddl.User
		if err := catalog.KeptUsers.Decode(*c.Old, &before); err != nil || before.Erased == nil {
			return "", "", err
		}
	}
	return now.ID, string(now.Role), nil
}

// changedMember returns the user who has joined or left in a change, as e.Action asks, or
// "". A group that is gone has no rows to run steps on, and the steps for an erased user would
// store the id again. It sets e.CausedBy.
func (p *events) changedMember(e *event, c *feed.Change) (
	user ident.UserID, role string, err error,
) {
	op, doc := row.Insert, c.New
	if e.Action == action.MemberLeft {
		op, doc = row.Delete, c.Old
	}
	if c.Op != op || doc == nil {
		return "", "", nil
	}
	var m struct {
		group.Member
		Restored bool `json:"restored"`
	}
	if err := catalog.KeptMembers.Decode(*doc, &m); err != nil || m.Restored && op == row.Insert {
		return "", "", err
	}
	if op == row.Insert {
		e.CausedBy = m.By
	}
	if p.restored != nil { // the restore checks the group and the user
		return m.User, string(m.Role), nil
	}
	t := p.stream
	if active, err := t.isActive(p.view, c.Owner); !active || err != nil {
		return "", "", err
	}
	account, _, err := t.Accounts.Account(m.User)
	if err != nil || account != nil && account.Erasure != "" {
		return "", "", err
	}
	if erasedUpTo, err := t.ErasedUpTo(m.User); err != nil || c.Seq <= erasedUpTo {
		return "", "", err
	}
	return m.User, string(m.Role), nil
}

// changeKey returns the key of the owner of the change that started a run. It is the key of the
// run's owner, except that the rows of accounts have no owner.
func (r *run) changeKey() flowrun.OwnerKey {
	if r.Event.Action == action.UserCreated {
		return flowrun.KeyOf("")
	}
	return r.share.key
}
