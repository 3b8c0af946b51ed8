package group

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file has what open groups, direct groups and invitations add to a Change and to the lists.
// Their own statements are in core/internal/groups/joining.

// MemberHook plans what goes with a Change that adds, changes or removes a member. wasAdmin reports
// that the user stops being an admin. The writes join the change's command, and after, if not nil,
// is called once that is committed.
type MemberHook func(v *store.View, g ident.GroupID, u ident.UserID, wasAdmin bool) (
	writes []writeset.Write, after func(context.Context), err error)

// memberWithHook is member with Groups.OnMemberChange.
func (g *Groups) memberWithHook(v *store.View, c *Change, group *Group, seq clock.Seq) (
	plan, error,
) {
	old, err := g.Member(v, c.Group, c.Member)
	if err != nil {
		return plan{}, err
	}
	if group.Direct && group.Members == 1 && old.Role != "" {
		return g.leaveLast(c, group, seq, old)
	}
	if old.Blocked && old.User == group.CreatedBy { // who can't drop the group, so stops paying
		group.CreatedBy = ""
	}
	p, err := g.member(v, c, group, seq)
	if err != nil || len(p.writes) == 0 || g.OnMemberChange == nil {
		return p, err
	}
	writes, after, err := g.OnMemberChange(v, c.Group, c.Member, old.Role == ident.Admin)
	p.writes, p.after = append(p.writes, writes...), after
	return p, err
}

// leaveLast plans the removal of a direct group's last member. A direct group has no admin who
// could drop it, so it is dropped now.
func (g *Groups) leaveLast(c *Change, group *Group, seq clock.Seq, last Member) (plan, error) {
	group.count(last.Role, -1)
	p, err := g.drop(c, group, seq)
	p.Message, p.Dropped = p.Message+", because both users have left it", true
	p.writes = append(p.writes,
		catalog.KeptMembers.Of(c.Group.Owner()).Delete(string(last.User), last.Seq))
	p.leaves = hintOf(c.Group, last)
	p.leaves.Gone = true
	return p, err
}

// allowedInDirect reports whether a change may apply to a direct group.
func allowedInDirect(c *Change) bool {
	leaves := c.Kind == Remove && c.Member == c.By.User
	return leaves || c.By.All && (c.Kind == Remove || c.Kind == Forget || c.Kind == Drop)
}

func errDirect(g ident.GroupID) error {
	return fault.New(fault.PermissionDenied, "group %s is a direct group, which its users can "+
		"only leave, and its creator also drop; use CREATE GROUP for a group with a name, roles or "+
		"more members", g)
}

// setOptions plans ALTER GROUP ... SET.
func (g *Groups) setOptions(v *store.View, c *Change, group *Group, seq clock.Seq) (plan, error) {
	if !c.KeepName {
		group.Name = c.Name
	}
	var warning string
	if c.SelfPaying != nil {
		if group.SelfPaying && !*c.SelfPaying {
			warning = "; if this puts its creator over a quota, neither can store more until " +
				"space is freed; see SHOW USAGE FOR the creator"
		}
		group.SelfPaying = *c.SelfPaying
	}
	writes, err := g.setOpen(v, c, group)
	if err != nil {
		return plan{}, err
	}
	w, err := g.kept(catalog.KeptGroups, c.Group.Owner()).Put(about, group, seq)
	return done(append(writes, w), "group %s changed%s", c.Group, warning), err
}

// setOpen applies c.Open to group, and returns the writes for the index of open groups.
func (g *Groups) setOpen(v *store.View, c *Change, group *Group) ([]writeset.Write, error) {
	if c.Open == nil {
		return nil, nil
	}
	group.Open = *c.Open
	index := g.kept(catalog.KeptOpenGroups, c.Group.Owner())
	seq, err := index.Seq(g.DB, v, about)
	switch {
	case err != nil || group.Open == (seq > 0):
		return nil, err
	case !group.Open:
		return []writeset.Write{index.Delete(about, seq)}, nil
	}
	w, err := index.Put(about, struct{}{}, 0)
	return []writeset.Write{w}, err
}

// CheckWrite returns an error if a block keeps the member from writing to group g.
func (m *Member) CheckWrite(g ident.GroupID) error {
	if !m.Blocked {
		return nil
	}
	return fault.New(fault.PermissionDenied, "the other user of direct group %s does not accept "+
		"messages from you; you can still read the group, or leave it", g)
}

// peer returns the other member of a direct group that u belongs to, or "".
func (g *Groups) peer(v *store.View, group *Group, u Member) (other ident.UserID, err error) {
	if !group.Direct || u.Role == "" {
		return "", nil
	}
	members := g.kept(catalog.KeptMembers, group.ID.Owner())
	err = members.Each(g.DB, v, func(decode func(any) error) error {
		var m Member
		err := decode(&m)
		if m.User != u.User {
			other = m.User
		}
		return err
	})
	return other, err
}

// Candidates returns the groups that a user may belong to, the first MaxListed. ListOf tells
// whether they do.
func (g *Groups) Candidates(ctx context.Context, u ident.UserID) ([]ident.GroupID, error) {
	return g.groupsOf(ctx, u)
}

// ListOf returns those of some groups that a user belongs to.
func (g *Groups) ListOf(ctx context.Context, u ident.UserID, ids []ident.GroupID) (
	map[ident.GroupID]Listed, error,
) {
	found := make(map[ident.GroupID]Listed)
	if len(ids) == 0 {
		return found, nil
	}
	err := g.list(ctx, listing{By: Asker{User: u}, Groups: ids}, func(l Listed) error {
		found[l.ID] = l
		return nil
	})
	return found, err
}

// Row returns the group as system.groups has it.
func (l *Listed) Row() []value.Value {
	policy := "invite"
	switch {
	case l.Direct:
		policy = "direct"
	case l.Open:
		policy = "open"
	}
	payer := "creator"
	if l.SelfPaying {
		payer = "group"
	}
	return []value.Value{
		result.Text(l.ID), result.TextOrNull(l.Name), result.TextOrNull(l.Role),
		value.NewBigInt(int64(l.Group.Members)), value.NewBigInt(int64(l.Admins)),
		result.Time(l.Created), result.Text(l.CreatedBy), result.Text(policy),
		result.TextOrNull(l.Peer), result.Text(payer),
	}
}
