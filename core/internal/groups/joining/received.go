package joining

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// receivedInvite is a document of catalog.KeptReceivedInvites: a reference to a personal
// invitation, on the shard of the invited user. It is written before the invitation and removed
// after it, so a crash can leave one too many but none is missing. Sweep removes the extra ones.
type receivedInvite struct {
	Key     string        `json:"key"`
	Group   ident.GroupID `json:"group"`
	User    ident.UserID  `json:"user"`
	By      ident.UserID  `json:"by"`
	Created time.Time     `json:"created"`
	Expires time.Time     `json:"expires"`
	// ByService exempts the invitation from blocks and from MaxInvitesPerPair.
	ByService bool `json:"by_service,omitempty"`
}

func (in *invite) reference() receivedInvite {
	return receivedInvite{
		Key: keyOf(in.Token), Group: in.Group, User: in.User, By: in.By, Created: in.Created,
		Expires: in.Expires, ByService: in.ByService,
	}
}

func (s *Service) addReceivedHere(
	ctx context.Context, shard ident.ShardID, r receivedInvite,
) error {
	return s.changeUser(ctx, shard, r.User, func() ([]writeset.Write, error) {
		return s.planReceived(&r)
	})
}

// changeUser commits the writes that plan returns, one change of a user at a time.
func (s *Service) changeUser(
	ctx context.Context, shard ident.ShardID, u ident.UserID, plan func() ([]writeset.Write, error),
) error {
	unlock, err := s.users.lock(ctx, u)
	if err != nil {
		return err
	}
	defer unlock()
	return s.commit(ctx, shard, plan)
}

// commit commits the writes that plan returns, and plans again after a conflict.
func (s *Service) commit(
	ctx context.Context, shard ident.ShardID, plan func() ([]writeset.Write, error),
) error {
	return system.Retry(ctx, func() error {
		writes, err := plan()
		if err != nil || len(writes) == 0 {
			return err
		}
		return s.Groups.On(shard).Write(ctx, writes...)
	})
}

func (s *Service) planReceived(r *receivedInvite) (writes []writeset.Write, err error) {
	v := s.db.View()
	defer v.Release()
	received := s.ownedBy(catalog.KeptReceivedInvites, r.User)
	if seq, err := received.Seq(s.db, v, r.Key); err != nil || seq > 0 {
		return nil, err
	}
	blocked, err := s.ownedBy(catalog.KeptBlocks, r.User).Seq(s.db, v, string(r.By))
	if err != nil {
		return nil, err
	}
	if blocked > 0 && !r.ByService {
		return nil, errBlocked(r.User)
	}
	total, fromCreator := 0, 0
	err = eachDocument(s, v, catalog.KeptReceivedInvites, r.User,
		func(old receivedInvite, seq clock.Seq) error {
			if !r.Created.Before(old.Expires) {
				writes = append(writes, received.Delete(old.Key, seq))
			} else if total++; old.By == r.By {
				fromCreator++
			}
			return nil
		})
	switch {
	case err != nil:
		return nil, err
	case fromCreator >= MaxInvitesPerPair && !r.ByService:
		return nil, fault.New(fault.QuotaExceeded, "user %s has %d unanswered invitations from you, "+
			"which is the limit; remove some with DROP INVITE", r.User, fromCreator)
	case total >= MaxInvitesReceived:
		return nil, fault.New(fault.QuotaExceeded, "user %s has too many unanswered invitations; "+
			"omit option USER, and send them the token instead", r.User)
	}
	w, err := received.Put(r.Key, r, 0)
	return append(writes, w), err
}

// forgetReceived removes the references to invitations that were deleted. That change is already
// committed and Sweep repeats this step, so a failure is only logged.
func (s *Service) forgetReceived(ctx context.Context, refs ...receivedInvite) {
	byShard := make(map[ident.ShardID][]receivedInvite)
	for _, ref := range refs {
		shard := s.shardOf(ref.User)
		byShard[shard] = append(byShard[shard], ref)
	}
	for shard, refs := range byShard {
		if _, err := call(ctx, s.removeReceived, shard, refs); err != nil {
			s.Logger.Warn("can't remove references to deleted invitations; will retry within an hour",
				"shard", shard, "error", err)
		}
	}
}

func (s *Service) removeReceivedHere(
	ctx context.Context, shard ident.ShardID, refs []receivedInvite,
) error {
	return s.commit(ctx, shard, func() (writes []writeset.Write, err error) {
		v := s.db.View()
		defer v.Release()
		for _, ref := range refs {
			received := s.ownedBy(catalog.KeptReceivedInvites, ref.User)
			seq, err := received.Seq(s.db, v, ref.Key)
			if err != nil {
				return nil, err
			}
			if seq > 0 {
				writes = append(writes, received.Delete(ref.Key, seq))
			}
		}
		return writes, nil
	})
}

func (s *Service) listReceivedHere(
	_ context.Context, _ ident.ShardID, u ident.UserID, emit func(receivedInvite) error,
) error {
	v := s.db.View()
	defer v.Release()
	return eachDocument(s, v, catalog.KeptReceivedInvites, u,
		func(ref receivedInvite, _ clock.Seq) error { return emit(ref) })
}

// creationTime is how long a reference may precede its invitation. It exceeds a statement's time.
const creationTime = 10 * time.Minute

// Sweep deletes expired invitations, and references to invitations that no longer exist.
func (s *Service) Sweep(ctx context.Context) error {
	return s.sweep.Each(ctx, s.db.Layout().Users(), struct{}{},
		func(ident.ShardID, struct{}) error { return nil })
}

func (s *Service) sweepHere(ctx context.Context, shard ident.ShardID, _ struct{}) error {
	return errors.Join(s.sweepInvites(ctx, shard), s.sweepReceived(ctx, shard))
}

func (s *Service) sweepInvites(ctx context.Context, shard ident.ShardID) error {
	now := s.Groups.Guard.Settled(s.Now())
	return system.Retry(ctx, func() error {
		return sweepBatches(s, catalog.KeptInvites.On(shard), func(in *invite, seq clock.Seq) bool {
			in.seq = seq
			return in.expired(now)
		}, func(expired []invite) error {
			writes := make([]writeset.Write, len(expired))
			for i := range expired {
				writes[i] = expired[i].deletion()
			}
			return s.Groups.On(shard).Write(ctx, writes...)
		})
	})
}

func (s *Service) sweepReceived(ctx context.Context, shard ident.ShardID) error {
	now := s.Groups.Guard.Settled(s.Now())
	return sweepBatches(s, catalog.KeptReceivedInvites.On(shard),
		func(ref *receivedInvite, _ clock.Seq) bool { return now.Sub(ref.Created) > creationTime },
		func(refs []receivedInvite) error {
			found, err := s.findInvites(ctx, inviteFilter{Received: refs, At: now})
			if err != nil {
				return err
			}
			return s.removeReceivedHere(ctx, shard, slices.DeleteFunc(refs, func(r receivedInvite) bool {
				_, exists := found[r.Key]
				return exists
			}))
		})
}

// sweepBatches passes the documents that selects accepts, of all owners in a shard's table, to
// handle. A batch has at most batchSize documents.
func sweepBatches[D any](
	s *Service, k *catalog.Kept, selects func(*D, clock.Seq) bool, handle func([]D) error,
) error {
	v := s.db.View()
	defer v.Release()
	var batch []D
	err := k.EachNamed(s.db, v,
		func(_ ident.UserID, _ string, seq clock.Seq, decode func(any) error) error {
			var doc D
			if err := decode(&doc); err != nil || !selects(&doc, seq) {
				return err
			}
			if batch = append(batch, doc); len(batch) < batchSize {
				return nil
			}
			full := batch
			batch = nil
			return handle(full)
		})
	if err != nil || len(batch) == 0 {
		return err
	}
	return handle(batch)
}
