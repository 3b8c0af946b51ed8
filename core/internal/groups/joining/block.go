package joining

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// A block is stored on the shard of the user who set it, and copied to the blocked user's member
// document in their direct group. Every write to a group is conditional on that document, so a
// write that is in flight during BLOCK USER is refused, and no write has to read another shard.
//
// The copy is set before the block is stored, and cleared after it is deleted. So after a crash in
// between, a listed block is still enforced. Repeating the statement completes it.

// block is a document of catalog.KeptBlocks: By has blocked User.
type block struct {
	By    ident.UserID `json:"by"`
	User  ident.UserID `json:"user"`
	Since time.Time    `json:"since"`
}

func errBlocked(by ident.UserID) error {
	return fault.New(fault.PermissionDenied, "user %s does not accept invitations or direct "+
		"messages from you", by)
}

type blockChange struct {
	Block  block `json:"block"`
	Remove bool  `json:"remove,omitempty"`
}

// SetBlocked makes the request's user block or unblock another. It is idempotent.
func (s *Service) SetBlocked(
	ctx context.Context, r Request, other ident.UserID, blocked bool,
) error {
	user := r.By.User
	if other == user {
		return fault.New(fault.InvalidParameter,
			"you can't block or unblock yourself; name another user")
	}
	p := pairOf(user, other)
	unlock, err := s.pairs.lock(ctx, p)
	if err != nil {
		return err
	}
	defer unlock()
	if blocked {
		if err := s.syncBlocks(ctx, p, other); err != nil {
			return err
		}
	}
	_, err = call(ctx, s.setBlock, s.shardOf(user), blockChange{block{user, other, r.At}, !blocked})
	if err != nil && !fault.Is(err, fault.QuotaExceeded) {
		return err
	}
	if failed := s.syncBlocks(ctx, p, ""); failed != nil {
		return failed
	}
	return err
}

// syncBlocks copies a pair's blocks to their direct group, if they have one. alsoBlocked, if set,
// is treated as blocked by the other user.
func (s *Service) syncBlocks(ctx context.Context, p pair, alsoBlocked ident.UserID) (err error) {
	edit := directEdit{Pair: p}
	if edit.Group, err = s.groupOf(ctx, p, ""); err != nil || edit.Group == "" {
		return err
	}
	if edit.Blocked, err = s.blocksIn(ctx, p); err != nil {
		return err
	}
	if alsoBlocked != "" {
		edit.Blocked[p.index(alsoBlocked)] = true
	}
	_, err = s.applyDirect(ctx, edit)
	return err
}

func (s *Service) setBlockHere(ctx context.Context, shard ident.ShardID, c blockChange) error {
	return s.changeUser(ctx, shard, c.Block.By, func() ([]writeset.Write, error) {
		return s.planBlock(&c)
	})
}

// planBlock also removes the blocked user's invitations from the list of the user who blocks.
func (s *Service) planBlock(c *blockChange) (writes []writeset.Write, err error) {
	v := s.db.View()
	defer v.Release()
	b := &c.Block
	blocks := s.ownedBy(catalog.KeptBlocks, b.By)
	seq, err := blocks.Seq(s.db, v, string(b.User))
	switch {
	case err != nil || c.Remove == (seq == 0):
		return nil, err
	case c.Remove:
		return []writeset.Write{blocks.Delete(string(b.User), seq)}, nil
	}
	count := 0
	if err := blocks.Each(s.db, v, func(func(any) error) error { count++; return nil }); err != nil {
		return nil, err
	}
	if count >= MaxBlocks {
		return nil, fault.New(fault.QuotaExceeded, "you have blocked %d users, which is the limit; "+
			"see SHOW BLOCKED USERS, and unblock some", count)
	}
	err = eachDocument(s, v, catalog.KeptReceivedInvites, b.By,
		func(ref receivedInvite, seq clock.Seq) error {
			if ref.By == b.User && !ref.ByService {
				writes = append(writes, catalog.KeptReceivedInvites.Of(b.By).Delete(ref.Key, seq))
			}
			return nil
		})
	if err != nil {
		return nil, err
	}
	w, err := blocks.Put(string(b.User), b, 0)
	return append(writes, w), err
}

// blockFilter selects the blocks of By: the one of User, or all for "".
type blockFilter struct {
	By   ident.UserID `json:"by"`
	User ident.UserID `json:"user,omitempty"`
}

func (s *Service) listBlocksHere(
	_ context.Context, _ ident.ShardID, f blockFilter, emit func(block) error,
) error {
	v := s.db.View()
	defer v.Release()
	if f.User == "" {
		return eachDocument(s, v, catalog.KeptBlocks, f.By,
			func(b block, _ clock.Seq) error { return emit(b) })
	}
	var b block
	seq, err := s.ownedBy(catalog.KeptBlocks, f.By).Get(s.db, v, string(f.User), &b)
	if err != nil || seq == 0 {
		return err
	}
	return emit(b)
}

func (s *Service) hasBlocked(ctx context.Context, by, user ident.UserID) (bool, error) {
	found, err := list(ctx, s.listBlocks, s.shardOf(by), blockFilter{by, user})
	return len(found) > 0, err
}

// blocksIn reports, for each user of a pair, whether the other blocks them.
func (s *Service) blocksIn(ctx context.Context, p pair) (blocked [2]bool, err error) {
	if blocked[0], err = s.hasBlocked(ctx, p[1], p[0]); err == nil {
		blocked[1], err = s.hasBlocked(ctx, p[0], p[1])
	}
	return blocked, err
}

// UnlessBlocked calls add, which adds a member for a user, unless the member has blocked that user.
// A concurrent BLOCK USER waits for it.
func (s *Service) UnlessBlocked(
	ctx context.Context, user, member ident.UserID, add func() error,
) error {
	unlock, err := s.pairs.lock(ctx, pairOf(user, member))
	if err != nil {
		return err
	}
	defer unlock()
	blocked, err := s.hasBlocked(ctx, member, user)
	switch {
	case err != nil:
		return err
	case blocked:
		return errBlocked(member)
	}
	return add()
}

// BlockRows returns the rows of system.blocked_users for a user.
func (s *Service) BlockRows(ctx context.Context, u ident.UserID) (rows [][]value.Value, err error) {
	all, err := list(ctx, s.listBlocks, s.shardOf(u), blockFilter{By: u})
	for _, b := range all {
		rows = append(rows, []value.Value{result.Text(b.User), result.Time(b.Since)})
	}
	return rows, err
}
