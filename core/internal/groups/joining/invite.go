package joining

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// DefaultExpiry is how long an invitation is valid unless its creator chooses.
const DefaultExpiry = 7 * 24 * time.Hour

// invite is a document of catalog.KeptInvites.
type invite struct {
	Token string           `json:"token"`
	Group ident.GroupID    `json:"group"`
	Role  ident.MemberRole `json:"role"`
	User  ident.UserID     `json:"user,omitempty"` // "" for a link
	Uses  int              `json:"uses,omitempty"` // that are left; 0 for no limit
	By    ident.UserID     `json:"by"`
	// ByService means that By acted as a service or dba, and need not be a member.
	ByService bool      `json:"by_service,omitempty"`
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires"`

	seq clock.Seq
}

// keyOf returns the name of an invitation's document. It is not the token, because names appear in
// error messages and on the shards of users.
func keyOf(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:16])
}

func (in *invite) expired(now time.Time) bool { return !now.Before(in.Expires) }

func (in *invite) deletion() writeset.Write {
	return catalog.KeptInvites.Of(in.Group.Owner()).Delete(keyOf(in.Token), in.seq)
}

// errInvalidInvite is the same for every reason, so that it reveals nothing about the group.
var errInvalidInvite = fault.New(fault.NotFound, "the invitation is not valid: it has expired, "+
	"was used up or withdrawn, or is for another user; ask an admin of the group for a new one")

// findInvite returns nil if the group has no such invitation.
func (s *Service) findInvite(v *store.View, g ident.GroupID, key string) (in *invite, err error) {
	in = new(invite)
	in.seq, err = s.ownedBy(catalog.KeptInvites, g.Owner()).Get(s.db, v, key, in)
	if err != nil || in.seq == 0 {
		return nil, err
	}
	return in, nil
}

// invitesOf returns a group's invitations, including expired ones.
func (s *Service) invitesOf(v *store.View, g ident.GroupID) (all []invite, err error) {
	err = eachDocument(s, v, catalog.KeptInvites, g.Owner(), func(in invite, seq clock.Seq) error {
		in.seq = seq
		all = append(all, in)
		return nil
	})
	return all, err
}

// eachDocument calls f with an owner's documents in a table.
func eachDocument[D any](
	s *Service, v *store.View, k *catalog.Kept, owner ident.UserID, f func(D, clock.Seq) error,
) error {
	_, err := s.ownedBy(k, owner).Documents(s.db, v, func(d *catalog.Document) (bool, error) {
		var doc D
		if err := json.Unmarshal(d.Text, &doc); err != nil {
			return false, fault.Wrap(fault.Corruption, err, "read system table %s", k.Table().Name)
		}
		return false, f(doc, d.Seq)
	})
	return err
}

// usable reports whether an invitation has not expired, and its creator could still create it.
// Demoting a member deletes their invitations, but accounts are on another shard, and a restore can
// leave out a member.
func (s *Service) usable(v *store.View, in *invite, now time.Time) (bool, error) {
	if in.expired(now) {
		return false, nil
	}
	account, _, err := s.Accounts.Account(in.By)
	switch {
	case err != nil || account != nil && account.Deleted != nil:
		return false, err
	case in.ByService:
		return account == nil || account.Role != ident.RoleUser && account.Role != ident.RoleMonitor, nil
	}
	role, err := s.Groups.Role(v, in.Group, in.By)
	return role == ident.Admin, err
}

type createRequest struct {
	Request
	Invite invite `json:"invite"`
}

// CreateInvite stores an invitation and returns its token.
func (s *Service) CreateInvite(ctx context.Context, r Request, n *ast.CreateInvite) (
	token string, err error,
) {
	in := invite{
		Token: principal.NewInvitationToken(n.Group),
		Group: n.Group, Role: n.Role, User: n.User, Uses: n.Uses,
		By: r.By.User, ByService: r.By.All, Created: r.At,
		Expires: r.At.Add(cmp.Or(n.Expires, DefaultExpiry)),
	}
	if in.User != "" {
		in.Uses = 1
	}
	if !r.By.All {
		unlock, err := s.creators.lock(ctx, r.By.User)
		if err != nil {
			return "", err
		}
		defer unlock()
	}
	return call(ctx, s.createInvite, s.shardOf(n.Group.Owner()), createRequest{r, in})
}

func (s *Service) createInviteHere(ctx context.Context, r createRequest) (token string, err error) {
	in := &r.Invite
	err = s.Groups.Edit(ctx, in.Group, r.command(), &token, func(e *group.Edit) error {
		if err := mayInvite(e, r.By, in); err != nil {
			return err
		}
		if err := s.makeRoomInGroup(e, r.At); err != nil {
			return err
		}
		w, err := catalog.KeptInvites.Of(in.Group.Owner()).Put(keyOf(in.Token), in, 0)
		e.Writes, token = append(e.Writes, w), in.Token
		e.Before = func(ctx context.Context) error {
			if err := s.checkCreatorLimit(ctx, in); err != nil || in.User == "" {
				return err
			}
			_, err := call(ctx, s.addReceived, s.shardOf(in.User), in.reference())
			return err
		}
		return err
	})
	return token, err
}

func mayInvite(e *group.Edit, by group.Asker, in *invite) error {
	creator, err := e.Member(by.User)
	switch {
	case err != nil:
		return err
	case e.Group == nil || creator.Role == "" && !by.All:
		return group.NotFound(in.Group)
	case e.Group.Direct:
		return fault.New(fault.PermissionDenied, "group %s is a direct group, which nobody else "+
			"can join; use CREATE GROUP for a group with more members", in.Group)
	case creator.Role != ident.Admin && !by.All:
		return fault.New(fault.PermissionDenied, "you are a %s of group %s, and only its admins "+
			"may invite; ask an admin", creator.Role, in.Group)
	case in.User == "":
		return nil
	}
	invited, err := e.Member(in.User)
	if err == nil && invited.Role != "" {
		err = fault.New(fault.AlreadyExists, "user %s already has role %s in group %s; use ALTER "+
			"GROUP ... SET MEMBER to change it", in.User, invited.Role, in.Group)
	}
	return err
}

// makeRoomInGroup deletes the group's expired invitations, and checks MaxInvitesPerGroup.
func (s *Service) makeRoomInGroup(e *group.Edit, now time.Time) error {
	all, err := s.invitesOf(e.View, e.Group.ID)
	if err != nil {
		return err
	}
	valid := len(all)
	for i := range all {
		if all[i].expired(now) {
			e.Writes, valid = append(e.Writes, all[i].deletion()), valid-1
		}
	}
	if valid >= MaxInvitesPerGroup {
		return fault.New(fault.QuotaExceeded, "group %s has %d invitations, which is the limit; "+
			"remove some with DROP INVITE, or share one link among several users", e.Group.ID, valid)
	}
	return nil
}

// checkCreatorLimit checks MaxInvitesPerCreator. A user's invitations are all in groups where they
// are an admin.
func (s *Service) checkCreatorLimit(ctx context.Context, in *invite) error {
	if in.ByService {
		return nil
	}
	groups, err := s.Groups.Candidates(ctx, in.By)
	if err != nil {
		return err
	}
	own, err := s.findInvites(ctx,
		inviteFilter{By: group.Asker{User: in.By}, Groups: groups, OnlyOwn: true, At: in.Created})
	if err == nil && len(own) >= MaxInvitesPerCreator {
		err = fault.New(fault.QuotaExceeded, "you have %d invitations, which is the limit; see SHOW "+
			"INVITES, and remove some with DROP INVITE", len(own))
	}
	return err
}

type tokenRequest struct {
	Request
	Group ident.GroupID `json:"group"`
	Key   string        `json:"key"`
}

// JoinByInvite makes the user a member of the invitation's group, and returns a message.
func (s *Service) JoinByInvite(ctx context.Context, r Request, n *ast.JoinByInvite) (
	message string, err error,
) {
	if n.Group == "" {
		return "", errInvalidInvite
	}
	return call(ctx, s.useInvite, s.shardOf(n.Group.Owner()), tokenRequest{r, n.Group, keyOf(n.Token)})
}

func (s *Service) useInviteHere(ctx context.Context, r tokenRequest) (message string, err error) {
	if err := s.Groups.Log.Barrier(ctx, ident.SystemShard); err != nil { // for the creator's account
		return "", err
	}
	err = s.Groups.Edit(ctx, r.Group, r.command(), &message, func(e *group.Edit) error {
		in, err := s.findInvite(e.View, r.Group, r.Key)
		if err != nil {
			return err
		}
		if in == nil || e.Group == nil || in.User != "" && in.User != r.By.User {
			return errInvalidInvite
		}
		if ok, err := s.usable(e.View, in, r.At); !ok {
			return cmp.Or(err, error(errInvalidInvite))
		}
		var joined bool
		message, joined, err = s.join(e, &r.Request, in.Role)
		if err != nil || !joined || in.User != "" || in.Uses == 0 {
			return err // join has deleted the user's personal invitations
		}
		w := in.deletion()
		if in.Uses--; in.Uses > 0 {
			w, err = catalog.KeptInvites.Of(r.Group.Owner()).Put(r.Key, in, in.seq)
		}
		e.Writes = append(e.Writes, w)
		return err
	})
	return message, err
}

// join adds the user of a request to the group, unless they are a member already.
func (s *Service) join(e *group.Edit, r *Request, role ident.MemberRole) (
	message string, joined bool, err error,
) {
	user, id := r.By.User, e.Group.ID
	if old, err := e.Member(user); err != nil || old.Role != "" {
		return fmt.Sprintf("user %s already has role %s in group %s", user, old.Role, id), false, err
	}
	writes, after, err := s.obsoleteInvites(e.View, id, user, false)
	if err != nil {
		return "", false, err
	}
	e.Writes, e.After = append(e.Writes, writes...), after
	// By is the user, who chose to join. That makes the group a trusted one in their inbox.
	err = e.PutMember(group.Member{User: user, Role: role, Since: r.At, By: user})
	return fmt.Sprintf("user %s now has role %s in group %s", user, role, id), true, err
}

// obsoleteInvites implements group.MemberHook. It deletes the invitations for the user, which would
// let them back in after a removal, and those that a former admin created.
func (s *Service) obsoleteInvites(v *store.View, g ident.GroupID, u ident.UserID, wasAdmin bool) (
	writes []writeset.Write, after func(context.Context), err error,
) {
	all, err := s.invitesOf(v, g)
	var personal []receivedInvite
	for i := range all {
		in := &all[i]
		if in.User != u && (!wasAdmin || in.By != u || in.ByService) {
			continue
		}
		if writes = append(writes, in.deletion()); in.User != "" {
			personal = append(personal, in.reference())
		}
	}
	return writes, func(ctx context.Context) { s.forgetReceived(ctx, personal...) }, err
}

// DropInvite withdraws an invitation or, for the invited user, declines it. It returns a message.
func (s *Service) DropInvite(ctx context.Context, r Request, n *ast.DropInvite) (
	message string, err error,
) {
	err = errInvalidInvite
	if n.Group != "" {
		message, err = call(ctx, s.dropInvite, s.shardOf(n.Group.Owner()),
			tokenRequest{r, n.Group, keyOf(n.Token)})
	}
	if !fault.Is(err, fault.NotFound) {
		return message, err
	}
	const missing = "the invitation does not exist"
	if n.IfExists {
		return missing, nil
	}
	return "", fault.New(fault.NotFound, missing+"; see SHOW INVITES")
}

func (s *Service) dropInviteHere(ctx context.Context, r tokenRequest) (message string, err error) {
	err = s.Groups.Edit(ctx, r.Group, r.command(), &message, func(e *group.Edit) error {
		in, err := s.findInvite(e.View, r.Group, r.Key)
		if err != nil {
			return err
		}
		m, err := e.Member(r.By.User)
		switch {
		case err != nil:
			return err
		case in == nil || e.Group == nil:
			return errInvalidInvite
		case !r.By.All && m.Role != ident.Admin && in.User != r.By.User:
			return fault.New(fault.PermissionDenied, "only the group's admins and the invited user "+
				"may drop an invitation; ask an admin")
		}
		e.Writes = append(e.Writes, in.deletion())
		if in.User != "" {
			e.After = func(ctx context.Context) { s.forgetReceived(ctx, in.reference()) }
		}
		message = fmt.Sprintf("invitation to group %s dropped", r.Group)
		return nil
	})
	return message, err
}
