package group

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// Kind is what a Change does.
type Kind string

// The kinds of changes.
const (
	Create Kind = "create"
	Add    Kind = "add"    // a member
	Set    Kind = "set"    // the role of a member
	Remove Kind = "remove" // a member
	Rename Kind = "rename"
	Drop   Kind = "drop"
	// Forget removes a member whose account was dropped, also the last admin, who gets a successor.
	Forget Kind = "forget"
)

// Change is a change of a group. Whoever asks for it fixes all that it says, so that it may run
// again on another node and is done once.
type Change struct {
	Kind   Kind             `json:"kind"`
	Group  ident.GroupID    `json:"group"`
	By     Asker            `json:"by"`
	Member ident.UserID     `json:"member,omitempty"` // whom it is about
	Role   ident.MemberRole `json:"role,omitempty"`   // that the member gets
	Name   string           `json:"name,omitempty"`   // that the group gets
	At     time.Time        `json:"at"`
	// Open, if set, says whether anyone may join from now on. KeepName makes a Rename ignore Name.
	Open     *bool `json:"open,omitempty"`
	KeepName bool  `json:"keep_name,omitempty"`
	// SelfPaying, if set, is the new Group.SelfPaying of a Rename. It needs By.All.
	SelfPaying *bool `json:"self_paying,omitempty"`
	// IfUnshared makes a Drop do nothing if the group has had another member, or pays for itself.
	IfUnshared bool `json:"if_unshared,omitempty"`
	// IfAbandonedBy makes a Drop do nothing unless the group has this creator and no members.
	IfAbandonedBy ident.UserID `json:"if_abandoned_by,omitempty"`
	// ID and Hash are those of a command.Request.
	ID   string `json:"id"`
	Hash uint64 `json:"hash,string"`
	// Depth is the number of flow runs in a row that led to the change; 0 for a client's.
	Depth int `json:"depth,omitempty"`
	// Payer is recorded for flows, unless it is ""; see commit.PayerAt.
	Payer ident.UserID `json:"payer,omitempty"`
}

// recordedOutcome is the stored result of a Change. It begins as commit.DepthAt expects.
type recordedOutcome struct {
	Depth   int          `json:"depth,omitempty"`
	Changes int          `json:"changes,omitempty"`
	Payer   ident.UserID `json:"payer,omitempty"`
	Outcome
}

// Outcome is what has become of a Change.
type Outcome struct {
	Message string `json:"message"`
	// Changed is false where all was so already.
	Changed bool `json:"changed,omitempty"`
	// Leaving says that the id can't be taken yet, since a dropped group had it of which not all
	// is removed.
	Leaving bool `json:"leaving,omitempty"`
	// Dropped reports that the removal of a direct group's last member has dropped the group.
	Dropped bool `json:"dropped,omitempty"`
}

// Change changes a group, where its shard is led.
func (g *Groups) Change(ctx context.Context, c Change) (out Outcome, err error) {
	err = g.changes.Each(ctx, []ident.ShardID{g.shard(c.Group.Owner())}, c,
		func(_ ident.ShardID, o Outcome) error {
			out = o
			return nil
		})
	return out, err
}

// changeHere changes a group of a shard that this node leads.
func (g *Groups) changeHere(
	ctx context.Context, s ident.ShardID, c Change, emit func(Outcome) error,
) error {
	if c.Kind == Create {
		if err := g.catchUp(ctx); err != nil {
			return err
		}
	}
	leave, err := g.turns.Enter(ctx, string(c.Group))
	if err != nil {
		return err
	}
	defer leave()
	var out Outcome
	if err := system.Retry(ctx, func() (err error) {
		out, err = g.try(ctx, s, &c)
		return err
	}); err != nil {
		return err
	}
	return emit(out)
}

// plan is what a change comes to on a state of the group.
type plan struct {
	Outcome
	writes []writeset.Write
	joins  *hinting // kept before the writes
	leaves *hinting // removed or renewed after
	after  func(context.Context)
}

func (g *Groups) try(ctx context.Context, s ident.ShardID, c *Change) (Outcome, error) {
	request := &command.Request{ID: c.ID, Hash: c.Hash}
	p, err := g.look(s, c, request)
	if err != nil || len(p.writes) == 0 {
		return p.Outcome, err
	}
	if p.joins != nil {
		if err := g.tell(ctx, *p.joins); err != nil {
			return Outcome{}, err
		}
	}
	p.Changed = true
	result := recordedOutcome{Outcome: p.Outcome}
	if c.Depth > 0 || c.Payer != "" {
		result.Depth, result.Changes, result.Payer = c.Depth, len(p.writes), c.Payer
	}
	if request.Result, err = json.Marshal(result); err != nil {
		return Outcome{}, fault.Wrap(fault.Internal, err, "record the change of a group")
	}
	out, err := g.On(s).Commit(ctx, request, p.writes...)
	switch {
	case err != nil:
		return Outcome{}, err
	case out.Repeat:
		return recorded(out)
	case p.leaves != nil:
		err = g.tell(ctx, *p.leaves)
	}
	if p.after != nil {
		p.after(ctx)
	}
	return p.Outcome, err
}

// look plans a change, unless it was done before.
func (g *Groups) look(s ident.ShardID, c *Change, request *command.Request) (plan, error) {
	part, err := g.Machine.Partition(s)
	if err != nil {
		return plan{}, err
	}
	v := g.DB.View()
	defer v.Release()
	out, found, err := apply.Recall(v, part, request, g.Clock.Now())
	if err == nil {
		err = out.Err
	}
	if found && err == nil {
		var before Outcome
		before, err = recorded(out)
		return plan{Outcome: before}, err
	}
	if err != nil {
		return plan{}, err
	}
	return g.plan(v, c)
}

func recorded(out apply.Outcome) (before Outcome, err error) {
	if err := json.Unmarshal(out.Result, &before); err != nil {
		return before, fault.Wrap(fault.Corruption, err, "read the recorded change of a group")
	}
	return before, nil
}

func (g *Groups) plan(v *store.View, c *Change) (plan, error) {
	if c.Kind == Create {
		return g.create(v, c)
	}
	group, seq, err := g.find(v, c.Group)
	if err != nil {
		return plan{}, err
	}
	asks, err := g.Member(v, c.Group, c.By.User)
	switch {
	case err != nil:
		return plan{}, err
	case group == nil || asks.Role == "" && !c.By.All:
		return plan{}, NotFound(c.Group)
	case group.Direct && c.Kind == Drop && c.By.User == group.CreatedBy && c.By.User != "":
		// Its creator pays for it, also for the other user's rows. A blocked one leaves to end that.
		if err := asks.CheckWrite(c.Group); err != nil {
			return plan{}, err
		}
	case group.Direct && !allowedInDirect(c):
		return plan{}, errDirect(c.Group)
	case c.SelfPaying != nil && !c.By.All:
		return plan{}, fault.New(fault.PermissionDenied, "only a service or dba that does not act "+
			"for a user may set the payer of group %s; use your back end, or a flow of a dba", c.Group)
	case c.By.All || asks.Role == ident.Admin:
	case c.Kind == Remove && c.Member == c.By.User: // leaves
	default:
		return plan{}, fault.New(fault.PermissionDenied,
			"you are a %s of group %s, and only its admins may do this; ask an admin",
			asks.Role, c.Group)
	}
	switch c.Kind {
	case Rename:
		return g.setOptions(v, c, group, seq)
	case Drop:
		if c.IfUnshared && group.Sharing != neverShared {
			return done(nil, "group %s has had other members", c.Group), nil
		}
		if c.IfUnshared && group.SelfPaying {
			return done(nil, "group %s pays for itself", c.Group), nil
		}
		if c.IfAbandonedBy != "" && (group.CreatedBy != c.IfAbandonedBy || group.Members > 0) {
			return done(nil, "group %s is still in use", c.Group), nil
		}
		return g.drop(c, group, seq)
	}
	return g.memberWithHook(v, c, group, seq)
}

func done(writes []writeset.Write, format string, args ...any) plan {
	return plan{Outcome: Outcome{Message: fmt.Sprintf(format, args...)}, writes: writes}
}

// create plans a new group. Who makes it is its first admin, unless it is somebody who may change
// all groups.
func (g *Groups) create(v *store.View, c *Change) (plan, error) {
	kept := g.kept(catalog.KeptGroups, c.Group.Owner())
	var old Group
	seq, err := kept.Get(g.DB, v, about, &old)
	if err != nil {
		return plan{}, err
	}
	leaving, err := g.dropped(v, c.Group)
	switch {
	case err != nil:
		return plan{}, err
	case leaving > 0:
		return plan{Outcome: Outcome{Leaving: true}}, nil
	case seq > 0:
		return done(nil, "group %s already exists", c.Group), nil
	}
	taken, err := g.hasRows(v, ident.UserID(c.Group))
	if err == nil && taken {
		err = fault.New(fault.AlreadyExists,
			"a user with id %s already has rows; choose another id for the group", c.Group)
	}
	if err != nil {
		return plan{}, err
	}
	group := Group{ID: c.Group, Name: c.Name, Created: c.At, CreatedBy: c.By.User,
		Begun: g.Clock.Now()}
	p := done(nil, "group %s created", c.Group)
	if p.writes, err = g.setOpen(v, c, &group); err != nil {
		return plan{}, err
	}
	if !c.By.All {
		group.Members, group.Admins, group.Sharing = 1, 1, neverShared
		first := Member{User: c.By.User, Role: ident.Admin, Since: c.At, By: c.By.User}
		w, err := g.kept(catalog.KeptMembers, c.Group.Owner()).Put(string(first.User), first, 0)
		if err != nil {
			return plan{}, err
		}
		p.writes, p.joins = append(p.writes, w), hintOf(c.Group, first)
	}
	w, err := kept.Put(about, group, 0)
	p.writes = append(p.writes, w)
	return p, err
}

// drop plans the end of a group: from then on nobody is a member. The document of the group is
// written too, so that no change of a member comes beside it.
func (g *Groups) drop(c *Change, group *Group, seq clock.Seq) (plan, error) {
	group.Dropped = &c.At
	w, err := g.kept(catalog.KeptGroups, c.Group.Owner()).Put(about, group, seq)
	if err != nil {
		return plan{}, err
	}
	note, err := catalog.KeptGroups.Put(string(c.Group), drop{c.Group, c.At, c.By.User}, 0)
	return done([]writeset.Write{w, note}, "group %s dropped", c.Group), err
}

// member plans a change of one member.
func (g *Groups) member(v *store.View, c *Change, group *Group, seq clock.Seq) (plan, error) {
	old, err := g.Member(v, c.Group, c.Member)
	if err != nil {
		return plan{}, err
	}
	is := old.Role != ""
	switch {
	case !is && (c.Kind == Remove || c.Kind == Forget):
		return done(nil, "user %s is not a member of group %s", c.Member, c.Group), nil
	case !is && c.Kind == Set:
		return plan{}, fault.New(fault.NotFound, "user %s is not a member of group %s; use ADD MEMBER",
			c.Member, c.Group)
	case is && old.Role == c.Role:
		return done(nil, "user %s already has role %s in group %s", c.Member, c.Role, c.Group), nil
	case is && c.Kind == Add:
		return plan{}, fault.New(fault.AlreadyExists,
			"user %s already has role %s in group %s; use SET MEMBER '%s' ROLE %s",
			c.Member, old.Role, c.Group, c.Member, c.Role)
	case old.Role == ident.Admin && group.Admins == 1 && c.Kind != Forget:
		return plan{}, fault.New(fault.InUse, "user %s is the last admin of group %s; appoint "+
			"another admin first, or drop the group", c.Member, c.Group)
	}
	group.count(old.Role, -1)
	group.count(c.Role, +1)
	if !is {
		group.Sharing = onceShared
	}
	var promotion []writeset.Write
	if old.Role == ident.Admin {
		if promotion, err = g.promoteSuccessor(v, group, c.Member); err != nil {
			return plan{}, err
		}
	}
	about, err := g.kept(catalog.KeptGroups, c.Group.Owner()).Put(about, group, seq)
	if err != nil {
		return plan{}, err
	}
	members := g.kept(catalog.KeptMembers, c.Group.Owner())
	if c.Role == "" {
		p := done(append(promotion, members.Delete(string(c.Member), old.Seq), about),
			"user %s is no longer a member of group %s", c.Member, c.Group)
		p.leaves = hintOf(c.Group, old)
		p.leaves.Gone = true
		return p, nil
	}
	next := Member{User: c.Member, Role: c.Role, Since: c.At, By: c.By.User}
	if is {
		next.Since = old.Since
	}
	w, err := members.Put(string(c.Member), next, old.Seq)
	p := done(append(promotion, w, about), "user %s now has role %s in group %s",
		c.Member, c.Role, c.Group)
	if !is {
		p.joins = hintOf(c.Group, next)
	} else { // the new role may read other tables
		p.leaves = hintOf(c.Group, next)
		p.leaves.Renew = true
	}
	return p, err
}

func hintOf(g ident.GroupID, m Member) *hinting {
	return &hinting{Group: g, Of: []since{{m.User, m.Since}}}
}

// count counts members of a role, none for "".
func (g *Group) count(r ident.MemberRole, n int) {
	if r != "" {
		g.Members += n
	}
	if r == ident.Admin {
		g.Admins += n
	}
}
