package cleanup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Leaving returns the users who were dropped so long ago that they can't be restored any more,
// and the groups that were dropped, whose rows are there.
func (c *Cleaner) Leaving(ctx context.Context) (ids []ident.UserID, err error) {
	groups, err := c.Groups.Dropped(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		ids = append(ids, g.Owner())
	}
	before := c.Guard.Settled(c.Now()).Add(-c.Retention)
	users, err := c.droppedUsers.List(ctx, c.DB)
	for _, u := range users {
		if u.Erasure == "" && (u.Erasing != nil || u.Deleted.Before(before)) {
			ids = append(ids, u.ID)
		}
	}
	return ids, err
}

// Bounds of the removal of a dropped user's rows.
const (
	erasePiece  = 500 // keys of a command, so that writes wait for a piece at most
	erasePasses = 5
)

// readerWait bounds the wait for statements that began before a drop.
const readerWait = time.Minute

// user removes all that a dropped user has, and begins anew where it was
// interrupted. The account says first that this goes on: from then on it can't be
// restored, and nobody can be created under its id until all is gone. So no row of
// a later user is among those that go; the seq up to which they do says it again.
//
// Files are not touched: segments that nothing points to are swept. So a storage
// that does not answer holds nobody up.
func (c *Cleaner) user(ctx context.Context, w *job.Work, id ident.UserID) error {
	u, err := c.beginErasing(ctx, id)
	if err != nil {
		return err
	}
	warning, err := c.save(ctx, w, nil, id)
	if err != nil {
		return err
	}
	if err := c.Groups.Forget(ctx, id); err != nil {
		return err
	}
	tables, err := c.rows(ctx, w, id)
	if err != nil {
		return err
	}
	now := c.Now().UTC()
	gone := ddl.User{ID: id, Role: u.Role, Created: u.Created, Deleted: u.Deleted,
		Erasing: u.Erasing, Erased: &now, Epoch: u.Epoch, Guest: u.Guest}
	_, seq, err := c.Accounts.Account(id)
	if err != nil {
		return err
	}
	if err := c.Accounts.PutAccount(ctx, &gone, seq); err != nil {
		return err
	}
	w.Say("%d rows of user %s removed from %d tables; later sweeps will delete their files%s",
		w.Rows(), id, tables, warning)
	return nil
}

// Remove removes the memberships and the rows of a user who is being erased: whose account says so,
// so that no more come but from statements that had begun. It returns how many rows that were.
func (c *Cleaner) Remove(ctx context.Context, id ident.UserID) (rows int64, err error) {
	if err := c.Groups.Forget(ctx, id); err != nil {
		return 0, err
	}
	if err := c.removeDirectGroups(ctx); err != nil {
		return 0, err
	}
	w := job.NewWork(OfOwner(id))
	_, err = c.rows(ctx, w, id)
	return w.Rows(), err
}

// rows has the rows of an owner removed on their shard, and returns from how many tables.
func (c *Cleaner) rows(ctx context.Context, w *job.Work, owner ident.UserID) (
	tables int, err error,
) {
	shards := []ident.ShardID{c.DB.Layout().Of(owner)}
	err = c.Parts.Run(ctx, w, shards, func(all *job.Done) string {
		tables = all.Tables
		return fmt.Sprintf("%d rows of %s removed", all.Rows, owner.Shown())
	})
	return tables, err
}

// ownerShard removes what a dropped user or group has on their shard.
func (c *Cleaner) ownerShard(ctx context.Context, p *job.Part, owner ident.UserID) error {
	if err := c.waitOlder(ctx); err != nil {
		return err
	}
	if g, ok := owner.Group(); ok {
		return c.groupShard(ctx, p, g)
	}
	return c.erase(ctx, p, owner)
}

func (c *Cleaner) erase(ctx context.Context, p *job.Part, id ident.UserID) error {
	e := &eraser{Cleaner: c, part: p, user: id, tables: make(map[ident.TableID]bool)}
	for range erasePasses {
		more, err := e.pass(ctx)
		if err != nil {
			return err
		}
		if !more {
			p.Tell(job.Done{Tables: len(e.tables)})
			return nil
		}
	}
	return fault.New(fault.TransactionConflict,
		"rows of the dropped owner %s are still being written; the cleanup will be retried",
		id.Shown())
}

// beginErasing notes in the account that it can't be restored any more.
func (c *Cleaner) beginErasing(ctx context.Context, id ident.UserID) (*ddl.User, error) {
	u, seq, err := c.Accounts.Account(id)
	switch {
	case err != nil:
		return nil, err
	case u == nil || u.Deleted == nil:
		return nil, job.Skip("user %s is not dropped", id)
	case u.Erasure != "":
		return nil, job.Skip("erasure %s removes this user's data", u.Erasure)
	case u.Erased != nil:
		return nil, job.Skip("the data of user %s has already been removed", id)
	case u.Erasing != nil:
		return u, nil
	}
	now := c.Now().UTC()
	next := *u
	next.Erasing = &now
	return &next, c.Accounts.PutAccount(ctx, &next, seq)
}

// waitOlder waits until statements have ended that began before now, or have gone
// on for too long.
func (c *Cleaner) waitOlder(ctx context.Context) error {
	v := c.DB.View()
	defer v.Release()
	waiting, cancel := context.WithTimeout(ctx, readerWait)
	defer cancel()
	if err := c.DB.WaitOlder(waiting, v); err != nil && ctx.Err() != nil {
		return err
	}
	return nil
}

// eraser removes what one owner has.
type eraser struct {
	*Cleaner
	part   *job.Part
	user   ident.UserID
	upTo   clock.Seq
	tables map[ident.TableID]bool // that had something, but the system's
}

// pass removes what is there now; more is true when it found something.
func (e *eraser) pass(ctx context.Context) (more bool, err error) {
	tables := slices.DeleteFunc(e.Catalog.Snapshot().All(), func(t *ddl.Table) bool {
		return !t.PerUser() || t.State == ddl.Dropping
	})
	owned := func(k *storedstate.Kind) bool { return k.Drop == storedstate.DropWithOwner }
	for _, k := range slices.Backward(storedstate.Tables(owned)) {
		tables = append(tables, k.Table())
	}
	// The shard refuses the owner's writes that were planned before this mark.
	begin := &command.Command{Shard: e.part.Shard,
		Writes: []command.Write{{Op: command.MarkRead, User: e.user}}}
	out, err := e.propose(ctx, begin)
	if err != nil {
		return false, err
	}
	e.upTo = out.Seq
	for _, t := range tables {
		found, err := e.table(ctx, t)
		if more = more || found; err != nil {
			return false, err
		}
	}
	if more {
		return true, nil
	}
	return e.overtaken(tables)
}

// table removes what the user has in one table; found is false when it is nothing.
func (e *eraser) table(ctx context.Context, t *ddl.Table) (found bool, err error) {
	part, ok := e.DB.Partition(t.Partition(e.part.Shard))
	if !ok {
		return false, nil // it was dropped
	}
	v := e.DB.View()
	found, err = table.Table{Part: part}.HasOf(v, e.user)
	v.Release()
	if err != nil || !found {
		return false, err
	}
	if t.PerUser() {
		e.tables[t.ID] = true
	}
	what := table.Erasure{User: e.user, UpTo: e.upTo, Limit: erasePiece}
	if err := e.pieces(ctx, t, what); err != nil {
		return true, err
	}
	// An index that is made from here on has no entry of a row that is gone.
	now, ok := e.Catalog.Snapshot().TableByID(t.ID)
	if !ok && t.PerUser() {
		return true, nil // it was dropped
	}
	what.Entries = true // which ends the erasure, also for tables of the system, without indexes
	if ok {
		what.Indexes = fulltext.Spaces(now.Indexes...)
	}
	return true, e.pieces(ctx, t, what)
}

// pieces does one pass of an erasure.
func (e *eraser) pieces(ctx context.Context, t *ddl.Table, what table.Erasure) error {
	for {
		out, err := e.propose(ctx, &command.Command{Shard: e.part.Shard,
			Erase: &command.Erase{Table: t.ID, Erasure: what}})
		if err != nil {
			return err
		}
		failpoint.Here(failpoint.UserErased)
		if t.PerUser() {
			e.part.Tell(job.Done{Rows: int64(out.Trim.Rows)})
		}
		if out.Trim.Done {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		what.Cursor = out.Trim.Cursor
	}
}

func (e *eraser) propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	c.Clock = e.Clock.Now()
	out, err := replica.Propose(ctx, e.part.Log, c)
	if err == nil {
		err = out.Err
	}
	return out, err
}
