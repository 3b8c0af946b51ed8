package live

import (
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// A subscriber to a group's rows must receive nothing that was committed after
// its membership ended. Three checks ensure this:
//
//   - EndMember is called before that commit is published, which covers the
//     events that Publish queues.
//   - A read of the store may see newer commits, so Settle is called before its
//     messages are returned.
//   - Settle is also called after Subscribe, in case EndMember ran before the
//     subscription was registered.

// EndMember ends a member's subscriptions to a group's rows with [Revoked] and the
// error why. If member is "", it ends all subscriptions to the group's rows.
//
// The end of the membership must already be in the published view.
func (h *Hub) EndMember(s ident.ShardID, group, member ident.UserID, why error) {
	for _, sub := range h.subscriptionsOfMember(s, group, member) {
		sub.finish(Revoked, why)
	}
}

// RecheckMember ends a member's subscriptions that a new role no longer allows, and re-evaluates
// those whose rows may depend on the role. The role must already be in the published view.
func (h *Hub) RecheckMember(s ident.ShardID, group, member ident.UserID) {
	for _, sub := range h.subscriptionsOfMember(s, group, member) {
		if sub.Settle() && sub.resultSub != nil {
			sub.rerunWithNewRole()
		}
	}
}

// rerunWithNewRole recomputes a result that may include deleted rows, whose
// contents only some roles may see. The subscriber receives the difference, or a
// new snapshot if it was still loading one.
func (s *Subscription) rerunWithNewRole() {
	r := s.resultSub.result
	if q := r.query.Rerun; q == nil || q.Incremental != nil || s.resultSub.ownRerun != nil {
		return // the query reads no deleted rows, or its result is the same for all roles
	}
	view, applied := s.hub.opts.Source.View(s.shard.id)
	view.Release()
	s.shard.mu.Lock()
	r.touchLocked(applied)
	r.paused, s.resultSub.roleChanged = false, true
	wake := r.markSubscribersLocked(nil)
	s.shard.mu.Unlock()
	notifyEach(wake)
}

func (h *Hub) subscriptionsOfMember(
	s ident.ShardID, group, member ident.UserID,
) (subs []*Subscription) {
	sh := h.shard(s)
	if sh == nil {
		return nil
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for k, g := range sh.groups {
		if k.feed.user != group {
			continue
		}
		for _, s := range g.subs {
			// A live call has its definer's rights, and checks the caller's membership itself.
			if s.call == nil && (member == "" || s.member == member) {
				subs = append(subs, s)
			}
		}
	}
	return subs
}

// Settle reports whether the subscriber is still allowed to read the rows, according to
// Spec.May. If not, it ends the subscription.
func (s *Subscription) Settle() bool {
	if s.may == nil {
		return true
	}
	err := s.may()
	var gone *GoneError
	switch code := fault.CodeOf(err); {
	case err == nil:
		return true
	case errors.As(err, &gone):
		s.finish(gone.Reason, nil)
	case code == fault.GroupNotFound, code == fault.PermissionDenied:
		s.finish(Revoked, err)
	default:
		s.finish(Failed, fault.From(err))
	}
	return false
}

// sharesGroupResult reports whether s shares an incrementally updated result with other members of
// a group, so that their polls may update it too.
func (s *Subscription) sharesGroupResult() bool {
	return s.resultSub != nil && s.resultSub.ownRerun != nil && s.resultSub.ownRerun.Incremental != nil
}

// withinPublished reports whether the subscription shares a group's result and has
// read nothing newer than the published commits. EndMember and RecheckMember have
// been called for those commits, so the access check in Settle can be skipped.
func (s *Subscription) withinPublished() bool {
	if !s.sharesGroupResult() || s.call != nil {
		return false
	}
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	return s.state == liveResult && s.base < s.resultSub.pos && s.resultSub.pos <= s.shard.published
}

func (s *Subscription) allowsCursor(cursor clock.Seq) (bool, error) {
	if s.mayResume == nil {
		return true, nil
	}
	return s.mayResume(cursor)
}

// Regroup notifies a user's subscriptions over all groups that the user has joined or left a group.
//
// The membership change must already be in the published view.
func (h *Hub) Regroup(s ident.ShardID, user ident.UserID) {
	// A subscription over all of a user's groups is registered under a group with the user's id.
	for _, s := range h.subscriptionsOfMember(s, ident.GroupID(user).Owner(), "") {
		s.regroup.Store(true)
		s.notify()
	}
}

// OfGroups reports whether the subscription is a query over all groups of its owner.
func (s *Subscription) OfGroups() bool { return s.ofGroups }

// Regrouped reports whether the owner has joined or left a group since the previous call.
func (s *Subscription) Regrouped() bool { return s.regroup.Swap(false) }
