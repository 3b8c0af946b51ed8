package flows

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Actions are what the server has done. They are read where it keeps that anyway; see package
// action.

// actionTables returns the stored system tables that have the actions of a name.
func actionTables(name string) []*catalog.Kept {
	switch name {
	case action.Any:
		return []*catalog.Kept{catalog.KeptJobs, catalog.KeptAudit, catalog.KeptActions,
			catalog.KeptOpenRuns, catalog.KeptRuns}
	case action.Flow:
		return []*catalog.Kept{catalog.KeptOpenRuns, catalog.KeptRuns}
	case action.UserCreated:
		return []*catalog.Kept{catalog.KeptUsers}
	case action.MemberJoined, action.MemberLeft:
		return []*catalog.Kept{catalog.KeptMembers}
	case action.Login:
		return []*catalog.Kept{catalog.KeptAudit}
	case action.Storage, action.Node:
		return []*catalog.Kept{catalog.KeptActions}
	}
	return []*catalog.Kept{catalog.KeptJobs}
}

func actionNames() []string { return action.Names() }

// hears reports whether an action is one that the flow listens to.
func (v *Version) hears(name string) bool { return action.Hears(v.Action, name) }

// actionOf returns the action that a change of a system table stands for. A flow does not hear of
// its own runs.
func (t *stream) actionOf(k *catalog.Kept, c *feed.Change) (e event, ok bool) {
	if c.New == nil {
		return e, false
	}
	var a action.Action
	switch k {
	case catalog.KeptJobs:
		var now, before job.Record
		if k.Decode(*c.New, &now) != nil ||
			c.Old != nil && k.Decode(*c.Old, &before) == nil && before.State.Ended() {
			return e, false
		}
		a, ok = action.OfJob(&now)
		e.Depth = now.Depth
	case catalog.KeptAudit:
		var entry audit.Entry
		if c.Op != row.Insert || k.Decode(*c.New, &entry) != nil {
			return e, false
		}
		a, ok = action.OfLogin(&entry)
		e.CausedBy = principal.Visitor
	case catalog.KeptActions:
		ok = c.Op == row.Insert && k.Decode(*c.New, &a) == nil
	case catalog.KeptOpenRuns, catalog.KeptRuns:
		var now, before run
		if k.Decode(*c.New, &now) != nil ||
			c.Old != nil && k.Decode(*c.Old, &before) == nil && before.State.Ended() {
			return e, false
		}
		a, ok = now.action()
		ok = ok && now.Flow != t.flowID && t.has(&now)
		e.Depth, e.CausedBy = now.Event.Depth+1, now.PayerID()
	}
	if !ok {
		return e, false
	}
	e.Seq, e.Time, e.Action = c.Seq, c.Seq.Time().UTC(), a.Name
	e.About = record{"object": flowrun.CellOf(value.NewID(a.Object)),
		"outcome": flowrun.CellOf(value.NewText(a.Outcome)),
		"detail":  flowrun.CellOf(value.NewText(a.Detail))}
	return e, true
}

// action returns the action that the end of a run is. Those that were begun by the end of another
// run, or by flows in a circle, are none: it would have no end. Of the run it has the id alone: the
// rest may be about somebody who is erased later.
func (r *run) action() (a action.Action, ok bool) {
	return action.Action{Name: action.Flow, Object: r.Name, Outcome: string(r.State), Detail: r.ID},
		r.State.Ended() && r.Event.Action != action.Flow && !tooDeep(r.Event.Depth) &&
			!r.endedBeforeRestore()
}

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
