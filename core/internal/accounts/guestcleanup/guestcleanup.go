// Package guestcleanup removes expired guests, in batches that run as cleanup jobs. Package signup
// decides who has expired. It starts no goroutine.
//
// A guest goes in three steps, each of which can be repeated after a crash:
//
//  1. The account is dropped for good, and its data is removed like that of any dropped user.
//  2. The groups that it created are removed once they have no members.
//  3. When backups and live queries no longer need to know of the removal, the rest of the account
//     and the tables' notes about it are deleted, so that nothing grows with the number of guests.
//
// ERASE USER is not used: it keeps a record forever, and rewrites files on every node. Step 3 is
// safe only for guests, because nobody can sign up with a generated id.
package guestcleanup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/signup"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store/table"
)

const (
	// batchParam marks a cleanup job that removes a batch of guests.
	batchParam = "expired_guests"
	// Each step of a batch takes at most batchSize items, and starts none after stepTime. So a batch
	// leaves most of each minute to other jobs.
	batchSize = 200
	stepTime  = 7 * time.Second
)

// Remover removes expired guests. All fields are required. It is safe for concurrent use.
type Remover struct {
	Tables  *system.Tables
	Cleaner *cleanup.Cleaner
	Groups  *group.Groups
	// Signup and Jobs are not called before the first job or scheduled run.
	Signup func() *signup.Service
	Jobs   func() *job.Manager
	// History is the retention of changes.
	History time.Duration

	cleanUp     func(context.Context, *job.Work) error
	deleteNotes *remote.Func[ownerdata.Subject, int64]
}

// Extend returns the kind of cleanup jobs with batches of guests added. They share a kind so that
// no two jobs remove the same owner at once. It must be called once, before nodes answer calls.
func (r *Remover) Extend(kind job.Kind, nodes *remote.Nodes) job.Kind {
	r.deleteNotes = ownerdata.PerShard(nodes, "delete notes of guest", r.deleteNotesHere)
	r.cleanUp = kind.Run
	kind.Run = func(ctx context.Context, w *job.Work) error {
		if w.Params[batchParam] == "" {
			return r.cleanUp(ctx, w)
		}
		return r.runBatch(ctx, w)
	}
	return kind
}

// Entry returns the scheduled task that starts a batch whenever guests are due.
func (r *Remover) Entry() schedule.Entry {
	every := min(max(r.Signup().GuestTTL(), time.Second), time.Minute)
	return schedule.Entry{Name: "remove expired guests", Times: schedule.Every(every),
		Place: schedule.SystemLeader, Run: r.startBatch}
}

func (r *Remover) due(ctx context.Context, limit int) (expired, removed []ident.UserID, err error) {
	now := r.Tables.Guard.Settled(r.Cleaner.Now())
	return r.Signup().DueGuests(ctx, now.Add(-r.History-24*time.Hour), limit)
}

func (r *Remover) startBatch(ctx context.Context) error {
	expired, removed, err := r.due(ctx, 1)
	if err != nil || len(expired)+len(removed) == 0 {
		return err
	}
	_, err = r.Jobs().Start(ctx,
		job.Request{Kind: job.Cleanup, Params: map[string]string{batchParam: "true"}})
	if fault.Is(err, fault.RateLimitExceeded) { // the queue is full, and the next run asks again
		return nil
	}
	return err
}

func (r *Remover) runBatch(ctx context.Context, w *job.Work) error {
	expired, removed, err := r.due(ctx, batchSize)
	if err != nil {
		return err
	}
	guests, guestsErr := runStep(ctx, expired, func(id ident.UserID) error {
		return r.removeGuest(ctx, w, id)
	})
	abandoned, err := r.abandonedGroups(ctx)
	if err != nil {
		return errors.Join(guestsErr, err)
	}
	groups, groupsErr := runStep(ctx, abandoned, func(g group.Group) error {
		return r.removeGroup(ctx, w, g)
	})
	if groups < len(abandoned) || groups == batchSize {
		removed = nil // they stay due, so that another batch removes the other groups
	}
	accounts, err := runStep(ctx, removed, func(id ident.UserID) error {
		return r.deleteAccount(ctx, id)
	})
	w.Say("%d expired guests and %d of their groups removed, and %d accounts of earlier ones "+
		"deleted; later sweeps will delete their files", guests, groups, accounts)
	return errors.Join(guestsErr, groupsErr, err)
}

// runStep calls do for items until stepTime is over, and returns the number of successes and the
// first error.
func runStep[T any](ctx context.Context, items []T, do func(T) error) (done int, first error) {
	began := time.Now()
	for _, item := range items {
		if err := ctx.Err(); err != nil {
			return done, err
		}
		if time.Since(began) > stepTime {
			break
		}
		if err := do(item); err == nil {
			done++
		} else if first == nil {
			first = err
		}
	}
	return done, first
}

// removeOwner does the work of the cleanup job for a dropped user or group.
func (r *Remover) removeOwner(ctx context.Context, batch *job.Work, owner ident.UserID) error {
	w := job.NewWork(cleanup.OfOwner(owner))
	w.Attempt = batch.Attempt
	err := r.cleanUp(ctx, w)
	batch.Wrote(w.Rows(), 0)
	return err
}

func (r *Remover) removeGuest(ctx context.Context, batch *job.Work, id ident.UserID) error {
	if err := r.Signup().ExpireGuest(ctx, id); err != nil {
		return err
	}
	u, _, err := r.Cleaner.Accounts.Account(id)
	if err != nil || u == nil || u.Guest == nil || u.Erasing == nil || u.Erased != nil {
		return err // the guest has upgraded or returned just now
	}
	return r.removeOwner(ctx, batch, id)
}

// abandonedGroups returns up to batchSize groups without members whose creator is a removed guest.
func (r *Remover) abandonedGroups(ctx context.Context) (groups []group.Group, err error) {
	err = r.Groups.EachEmpty(ctx, func(g group.Group) error {
		if len(groups) == batchSize || !principal.IsGenerated(g.CreatedBy) {
			return nil
		}
		creator, _, err := r.Cleaner.Accounts.Account(g.CreatedBy)
		if err == nil && (creator == nil || creator.Guest != nil && creator.Erased != nil) {
			groups = append(groups, g)
		}
		return err
	})
	return groups, err
}

func (r *Remover) removeGroup(ctx context.Context, batch *job.Work, g group.Group) error {
	if dropped, err := r.Groups.DropEmpty(ctx, g.ID, g.CreatedBy); !dropped || err != nil {
		return err
	}
	return r.removeOwner(ctx, batch, g.ID.Owner())
}

// deleteAccount deletes what is left of a removed guest.
func (r *Remover) deleteAccount(ctx context.Context, id ident.UserID) error {
	u, seq, err := r.Cleaner.Accounts.Account(id)
	if err != nil || u == nil || u.Guest == nil || u.Erased == nil {
		return err
	}
	rows, err := r.Cleaner.Remove(ctx, id) // a restore may have brought rows and memberships back
	if err != nil {
		return err
	}
	if rows > 0 { // this removal must be known for as long as the first one
		next := *u
		next.Erased = new(r.Cleaner.Now().UTC())
		return r.Cleaner.Accounts.PutAccount(ctx, &next, seq)
	}
	if err := r.removeFlows(ctx, id); err != nil {
		return err
	}
	_, err = ownerdata.Sum(ctx, r.deleteNotes, ownerdata.Subject{User: id},
		r.Tables.DB.Layout().Of(id))
	if err != nil {
		return err
	}
	return r.Tables.Write(ctx, catalog.KeptUsers.Delete(string(id), seq))
}

// removeFlows removes a guest's flows, which would run again once no account marks their owner as
// dropped. That searches all groups and runs, so it is skipped for the many guests without flows.
func (r *Remover) removeFlows(ctx context.Context, id ident.UserID) error {
	v := r.Tables.DB.View()
	flows, err := catalog.KeptFlows.Documents(r.Tables.DB, v, func(d *catalog.Document) (bool, error) {
		return id.NamedInJSON(d.Text), nil
	})
	v.Release()
	if err != nil || len(flows) == 0 {
		return err
	}
	if err := r.Cleaner.Disown(ctx, id, ownerdata.DroppedAlias(r.Tables.Clock.Now())); err != nil {
		return fmt.Errorf("remove the flows of an expired guest: %w", err)
	}
	return nil
}

// deleteNotesHere deletes the notes in which a shard's tables record the removal of a user's rows.
func (r *Remover) deleteNotesHere(ctx context.Context, s ident.ShardID, of ownerdata.Subject) (
	int64, error,
) {
	notes, err := r.findNotes(s, of.User)
	if err != nil || len(notes) == 0 {
		return 0, err
	}
	out, err := replica.Propose(ctx, r.Tables.Log, &command.Command{
		Shard: s, Clock: r.Tables.Clock.Now(), Forget: &command.Forget{Keys: notes},
	})
	if err != nil {
		return 0, err
	}
	return int64(len(notes)), out.Err
}

func (r *Remover) findNotes(s ident.ShardID, id ident.UserID) (
	notes []command.Forgotten, err error,
) {
	v := r.Tables.DB.View()
	defer v.Release()
	tables := r.Cleaner.Catalog.Snapshot().All()
	for _, k := range catalog.AllKept() {
		tables = append(tables, k.Table())
	}
	key := table.ErasedKey(id)
	for _, t := range tables {
		part, ok := r.Tables.DB.Partition(t.Partition(s))
		if !ok {
			continue
		}
		if _, found, err := v.Get(part.Unguarded(), key); err != nil {
			return nil, err
		} else if found {
			notes = append(notes, command.Forgotten{Table: t.ID, Key: key})
		}
	}
	return notes, nil
}
