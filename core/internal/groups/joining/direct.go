package joining

import (
	"context"
	"crypto/rand"
	"regexp"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A direct group has a random id. A record under the lower of the two user ids names it, and is
// inserted before the group is created, so two users who open it at once agree on the id.
//
// An id derived from the two user ids would need no record. It was rejected because an id can be
// reused: a new account would get the conversations of the erased user who had it before. Erasing
// either user deletes the record instead, which leaves the old group to the other user alone.

var directID = regexp.MustCompile(`^direct:[a-z2-7]{26}$`)

// IsDirectID reports whether an id has the form that is reserved for direct groups.
func IsDirectID(id ident.GroupID) bool { return directID.MatchString(string(id)) }

func newDirectID() ident.GroupID {
	return ident.GroupID("direct:" + strings.ToLower(rand.Text()[:26]))
}

// pair is two users, the lower id first.
type pair [2]ident.UserID

func pairOf(a, b ident.UserID) pair { return pair{min(a, b), max(a, b)} }

// index returns the position of one of the two users.
func (p pair) index(u ident.UserID) int {
	if u == p[0] {
		return 0
	}
	return 1
}

// pairRecord is a document of catalog.KeptDirectGroups.
type pairRecord struct {
	User  ident.UserID  `json:"user"`
	Peer  ident.UserID  `json:"peer"`
	Group ident.GroupID `json:"group"`
}

// groupOf returns the id of a pair's direct group. If there is none, it stores and returns
// proposed, unless that is "".
func (s *Service) groupOf(ctx context.Context, p pair, proposed ident.GroupID) (
	ident.GroupID, error,
) {
	return call(ctx, s.pairGroup, s.shardOf(p[0]), pairRecord{p[0], p[1], proposed})
}

func (s *Service) pairGroupHere(ctx context.Context, proposed pairRecord) (ident.GroupID, error) {
	var stored pairRecord
	shard, records := s.shardOf(proposed.User), catalog.KeptDirectGroups.Of(proposed.User)
	err := s.commit(ctx, shard, func() ([]writeset.Write, error) {
		stored = proposed
		seq, err := s.Groups.On(shard).Get(records, string(proposed.Peer), &stored)
		if err != nil || seq > 0 || proposed.Group == "" {
			return nil, err
		}
		w, err := records.Put(string(proposed.Peer), proposed, 0)
		return []writeset.Write{w}, err
	})
	return stored.Group, err
}

// Creation holds the steps of creating a direct group that depend on the statement.
type Creation struct {
	// Permit checks that the user may create a group, and then calls create, which reports whether
	// it did.
	Permit func(create func() (bool, error)) error
	// AwaitRemoval waits until the data of a dropped group has been removed.
	AwaitRemoval func(ident.GroupID) error
}

// OpenDirect returns the direct group of the request's user and a peer. It creates the group if
// necessary, and adds either of them who has left it.
func (s *Service) OpenDirect(ctx context.Context, r Request, peer ident.UserID, c Creation) (
	ident.GroupID, error,
) {
	if err := s.checkPeer(r.By.User, peer); err != nil {
		return "", err
	}
	edit := directEdit{Pair: pairOf(r.By.User, peer), Opener: r.By.User, At: r.At}
	unlock, err := s.pairs.lock(ctx, edit.Pair)
	if err != nil {
		return "", err
	}
	defer unlock()
	if edit.Blocked, err = s.blocksIn(ctx, edit.Pair); err != nil {
		return "", err
	}
	if edit.Blocked[edit.Pair.index(edit.Opener)] {
		return "", errBlocked(peer)
	}
	if edit.Group, err = s.groupOf(ctx, edit.Pair, ""); err != nil {
		return "", err
	}
	state, err := s.applyDirect(ctx, edit)
	if err == nil && state != directExists {
		err = c.Permit(func() (bool, error) { return s.createDirect(ctx, &edit, c) })
	}
	if err != nil {
		return "", err
	}
	// After a failover, the lock did not exclude a BLOCK USER on the new leader.
	if now, err := s.blocksIn(ctx, edit.Pair); err != nil || now == edit.Blocked {
		return edit.Group, err
	}
	return edit.Group, s.syncBlocks(ctx, edit.Pair, "")
}

func (s *Service) checkPeer(user, peer ident.UserID) error {
	if user == peer {
		return fault.New(fault.InvalidParameter, "a direct group needs two users; name another "+
			"user, or use your own rows for notes to yourself")
	}
	// A membership created now would pass to the next account with that id.
	account, _, err := s.Accounts.Account(peer)
	if err == nil && account != nil && account.Deleted != nil {
		err = fault.New(fault.UserNotFound, "user %s does not exist; check the id", peer)
	}
	return err
}

// createDirect sets edit.Group and creates that group. It reports whether it may have.
func (s *Service) createDirect(ctx context.Context, edit *directEdit, c Creation) (
	created bool, err error,
) {
	if edit.Group, err = s.groupOf(ctx, edit.Pair, newDirectID()); err != nil {
		return false, err
	}
	edit.Create = true
	state, err := s.applyDirect(ctx, *edit)
	if err != nil || state == directExists {
		return true, err
	}
	if err := c.AwaitRemoval(edit.Group); err != nil {
		return false, err
	}
	if state, err = s.applyDirect(ctx, *edit); err == nil && state != directExists {
		return false, fault.New(fault.TransactionConflict, "the rows of your previous direct group "+
			"have not been removed yet; run the statement again later")
	}
	return true, err
}

// directEdit brings the members of a direct group up to date. It is idempotent.
type directEdit struct {
	Group ident.GroupID `json:"group"`
	Pair  pair          `json:"pair"`
	// Blocked has, for each user of Pair, whether the other blocks them.
	Blocked [2]bool `json:"blocked"`
	// Opener, if set, adds the users who are not members.
	Opener ident.UserID `json:"opener,omitempty"`
	Create bool         `json:"create,omitempty"`
	At     time.Time    `json:"at"`
}

// directState is the state of a group after a directEdit.
type directState string

const (
	directExists  directState = "exists"
	directMissing directState = "missing" // or dropped, with data that is still being removed
)

func (s *Service) applyDirect(ctx context.Context, edit directEdit) (directState, error) {
	if edit.Group == "" {
		return directMissing, nil
	}
	return call(ctx, s.editDirect, s.shardOf(edit.Group.Owner()), edit)
}

func (s *Service) editDirectHere(ctx context.Context, d directEdit) (state directState, err error) {
	err = s.Groups.Edit(ctx, d.Group, nil, nil, func(e *group.Edit) error {
		if e.Group == nil && d.Create && !e.Leaving {
			e.Group = &group.Group{ID: d.Group, Created: d.At, CreatedBy: d.Opener, Direct: true}
		}
		if state = directMissing; e.Group == nil {
			return nil
		}
		state = directExists
		for i, u := range d.Pair {
			if err := d.putMember(e, u, d.Blocked[i]); err != nil {
				return err
			}
		}
		return nil
	})
	return state, err
}

func (d *directEdit) putMember(e *group.Edit, u ident.UserID, blocked bool) error {
	old, err := e.Member(u)
	if err != nil {
		return err
	}
	if old.Role == "" && blocked && e.Group.CreatedBy == u {
		e.Group.CreatedBy = "" // who has left, and now can't return to drop the group
	}
	if old.Role == "" && d.Opener == "" {
		return nil
	}
	m := old
	if old.Role == "" {
		m = group.Member{User: u, Role: ident.Writer, Since: d.At, By: d.Opener}
	}
	if u == d.Opener {
		m.By = u // which makes the group a trusted one in this user's inbox, but not in the peer's
	}
	if m.Blocked = blocked; m == old {
		return nil
	}
	return e.PutMember(m)
}
