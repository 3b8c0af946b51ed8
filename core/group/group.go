// Package group stores groups and their members.
//
// All of a group is on its own shard, beside its rows: a document about it, and one for each
// member. So one view of the store says who a member is and what the rows are, and a removal
// has its place in the order in which rows change. The shard of a member has a hint that the
// user belongs to the group, from which lists are made. It is written before the member, and
// removed after, so that a crash may leave one too many, but none is missing.
//
// DROP GROUP is one command, after which nobody is a member. What the group had is removed
// later, and until that is done nobody can take its id.
//
// Reader reads all this. Groups changes it, on the node that leads the group's shard.
package group

import (
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// Group is what there is to know of a group.
type Group struct {
	ID        ident.GroupID `json:"id"`
	Name      string        `json:"name,omitempty"` // to show to people; need not be unique
	Created   time.Time     `json:"created"`
	CreatedBy ident.UserID  `json:"created_by"`
	// Request tells whether a repeated CREATE GROUP has made this group.
	Request string `json:"request"`
	// Members and Admins say how many there are, Admins among Members. Each change of a member
	// writes them, so that two at once conflict.
	Members int        `json:"members"`
	Admins  int        `json:"admins"`
	Dropped *time.Time `json:"dropped,omitempty"` // see drop
	Open    bool       `json:"open,omitempty"`    // anyone may join
	Direct  bool       `json:"direct,omitempty"`  // it belongs to a pair of users, and has no admin
	// Begun is the shard's clock at the creation. It is 0 for groups of release 0.2.
	Begun clock.Seq `json:"begun,omitempty"`
	// Sharing records whether the group has ever had a member other than its creator. Releases
	// before 0.4 drop it whenever they change a member, which leaves it unknown but never wrong.
	Sharing Sharing `json:"sharing,omitempty"`
	// SelfPaying gives the group its own quotas, even where groups are charged to their creators.
	SelfPaying bool `json:"self_paying,omitempty"`
}

// Member is who belongs to a group. The zero value is who does not.
type Member struct {
	User  ident.UserID     `json:"user"`
	Role  ident.MemberRole `json:"role"`
	Since time.Time        `json:"since"`
	By    ident.UserID     `json:"by"` // who added the member, or changed the role last
	// Blocked is set in a direct group while the other user blocks this one.
	Blocked bool `json:"blocked,omitempty"`
	// Seq is that of the stored row.
	Seq clock.Seq `json:"-"`
}

// about is the name of a group's document in catalog.KeptGroups, among the rows of the group.
// Those of the shard as a whole name the groups that were dropped and are not removed yet.
const about = "group"

// drop is what a shard keeps of a dropped group until nothing else is left of it.
type drop struct {
	Group ident.GroupID `json:"group"`
	At    time.Time     `json:"at"`
	By    ident.UserID  `json:"by"`
}

// Reader tells of groups whose shards this node holds, as a view of its store has them. It is
// safe for concurrent use.
type Reader struct{ DB *store.DB }

func (r Reader) shard(owner ident.UserID) ident.ShardID {
	return r.DB.Layout().Of(owner)
}

// kept returns what a table keeps of an owner.
func (r Reader) kept(k *catalog.Kept, owner ident.UserID) *catalog.Kept {
	return k.On(r.shard(owner)).Of(owner)
}

// inView is kept for reading a view. After a split, the owner's current shard may not be in the
// view, and its documents would seem to be missing.
func inView(v *store.View, k *catalog.Kept, owner ident.UserID) *catalog.Kept {
	return k.On(v.Layout().Of(owner)).Of(owner)
}

// Find returns a group; nil for one that is not there, or that was dropped.
func (r Reader) Find(v *store.View, g ident.GroupID) (*Group, error) {
	found, _, err := r.find(v, g)
	return found, err
}

func (r Reader) find(v *store.View, g ident.GroupID) (*Group, clock.Seq, error) {
	var found Group
	seq, err := inView(v, catalog.KeptGroups, g.Owner()).Get(r.DB, v, about, &found)
	if err != nil || seq == 0 || found.Dropped != nil {
		return nil, 0, err
	}
	return &found, seq, nil
}

// dropped returns the seq of what a shard keeps of a dropped group, 0 for others.
func (r Reader) dropped(v *store.View, g ident.GroupID) (clock.Seq, error) {
	return catalog.KeptGroups.On(v.Layout().Of(g.Owner())).Seq(r.DB, v, string(g))
}

// Role returns what a user may do in a group: "" for who is no member, and where there is no
// such group.
func (r Reader) Role(v *store.View, g ident.GroupID, u ident.UserID) (ident.MemberRole, error) {
	m, err := r.Member(v, g, u)
	return m.Role, err
}

// Member returns a user as a member of a group; the zero value for who is none, and where there
// is no such group.
func (r Reader) Member(v *store.View, g ident.GroupID, u ident.UserID) (m Member, err error) {
	m.Seq, err = inView(v, catalog.KeptMembers, g.Owner()).Get(r.DB, v, string(u), &m)
	if err != nil || m.Seq == 0 {
		return Member{}, err
	}
	if gone, err := r.dropped(v, g); gone > 0 || err != nil {
		return Member{}, err
	}
	return m, nil
}

// Joined calls f with the groups that may have a user as a member, and since when, in the order
// of their ids, until f returns an error. Whether they do is for Role to say.
func (r Reader) Joined(
	v *store.View, u ident.UserID, f func(ident.GroupID, time.Time) error,
) error {
	return inView(v, catalog.KeptJoined, u).Each(r.DB, v, func(decode func(any) error) error {
		var h hint
		if err := decode(&h); err != nil {
			return err
		}
		return f(h.Group, h.Since)
	})
}

// Unchanged returns conditions for a command that writes rows of a group. They hold while the
// group is not dropped and, unless m is the zero value, the member is the same, in the same role.
func Unchanged(g ident.GroupID, m Member) []command.Write {
	is := []writeset.Write{catalog.KeptGroups.Delete(string(g), 0)}
	if m.Seq > 0 {
		is = append(is, catalog.KeptMembers.Of(g.Owner()).Delete(string(m.User), m.Seq))
	}
	conditions := system.Planned(is)
	for i := range conditions {
		conditions[i].Op = command.Check
	}
	return conditions
}

// NotFound is what everybody hears of a group that is not there, and of one that they don't
// belong to.
func NotFound(g ident.GroupID) error {
	return fault.New(fault.GroupNotFound, "group %s does not exist, or you are not a member", g)
}
