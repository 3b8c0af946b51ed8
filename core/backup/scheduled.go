package backup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
)

// tryLook is how often the server checks whether a trial restore is due.
const tryLook = 10 * time.Minute

// Entries are what is done from time to time.
func (b *Backups) Entries() []schedule.Entry {
	all := []schedule.Entry{{Name: "send continuous backups", Run: b.tick,
		Times: schedule.Every(b.opts.ShipInterval)}} // on every node, so that a former leader stops
	all = append(all, schedule.Entry{Name: "tell backups who was erased",
		Times: schedule.Every(15 * time.Second), Place: schedule.SystemLeader, Run: b.tellErasedIfDue})
	if !b.opts.Times.IsZero() {
		all = append(all, schedule.Entry{Name: "back up", Flow: "backup", Times: b.opts.Times,
			Place: schedule.SystemLeader, Retry: tryLook, Missed: schedule.CatchUp, Last: b.lastAsked,
			Run: b.backUp})
	}
	if b.opts.Verify > 0 {
		all = append(all, schedule.Entry{Name: "try backups", Flow: "try_backups",
			Times: schedule.Every(tryLook), Place: schedule.SystemLeader, Run: b.tryDue})
	}
	return all
}

// tryDue starts a trial restore of the newest backups of each place, where one is due.
func (b *Backups) tryDue(ctx context.Context) error {
	all, err := b.records()
	if err != nil {
		return err
	}
	for _, r := range newest(all) {
		now := b.Now()
		if now.Sub(r.Tried) < b.opts.Verify && !futuretime.IsFarAhead(r.Tried, now) || b.isElsewhere(r) {
			continue
		}
		_, err := b.Jobs.Start(ctx, job.Request{Kind: job.TryBackup,
			Params: map[string]string{paramBackup: r.ID}})
		if err != nil && !fault.Is(err, fault.RateLimitExceeded) {
			return err
		}
	}
	return nil
}

// scheduled returns the backups that nobody asked for, oldest first.
func (b *Backups) scheduled() ([]*record, error) {
	all, err := b.records()
	return slices.DeleteFunc(all, func(r *record) bool { return !r.Scheduled }), err
}

// lastAsked returns when the newest scheduled backup was begun, or when this process was. It
// ignores backups that a wrong clock has dated far in the future.
func (b *Backups) lastAsked(context.Context) (time.Time, error) {
	all, err := b.scheduled()
	for _, r := range slices.Backward(all) {
		if !futuretime.IsFarAhead(r.Asked, b.Now()) {
			return r.Asked, err
		}
	}
	return b.made, err
}

// backUp starts a scheduled backup, unless the last one is still being made, and drops old ones.
func (b *Backups) backUp(ctx context.Context) error {
	if b.readOnly(b.opts.To) {
		b.Storages.Logger.Warn("server.drill is on, so the scheduled backup is skipped")
		return nil
	}
	all, err := b.scheduled()
	if err != nil {
		return err
	}
	if n := len(all); n > 0 && all[n-1].At.IsZero() && b.running(all[n-1]) {
		return nil
	}
	err = b.dropOld(ctx, all)
	id := session.Identity{Caller: names.RootUser, Role: ident.RoleSystem}
	want := Wanted{Storage: b.opts.To, scheduled: true}
	// The default folder may belong to the database that this one was restored from, or to an earlier
	// backup.key.
	own := DefaultFolder + "-" + strings.ToLower(b.Database)
	var failed error
	for _, want.Path = range []string{"", own, own + "-" + fileName(fileSum{}, b.opts.Key)[:8]} {
		if _, failed = b.Start(ctx, id, want); !fault.Is(failed, fault.InUse) && !isKeyError(failed) {
			break
		}
	}
	return errors.Join(failed, err)
}

// dropOld drops the scheduled backups that are older than Options.Keep, except for the newest good
// ones (see minKept) and those that others build on. A backup is good unless a restore has found it
// damaged.
func (b *Backups) dropOld(ctx context.Context, all []*record) error {
	if b.opts.Keep <= 0 {
		return nil
	}
	now := b.Now()
	missing, asked := b.minKept(now), now
	for _, r := range slices.Backward(all) {
		if !futuretime.IsFarAhead(r.Asked, now) { // else it is as old as the one after it
			asked = r.Asked
		}
		if missing > 0 || b.Guard.Settled(now).Sub(asked) < b.opts.Keep {
			if !r.At.IsZero() && !r.Failed {
				missing--
			}
			continue
		}
		if err := b.Drop(ctx, r.ID); err != nil && !fault.Is(err, fault.InUse) {
			return err
		}
	}
	return nil
}

// lastKept is the number of good scheduled backups that age alone never removes. After a step of
// the clock or a long downtime, all backups seem old at once.
const lastKept = 7

// minKept returns lastKept, or the smaller number of earlier backups that the configured schedule
// has within Options.Keep. A short Keep thus takes no more space than it asks for.
func (b *Backups) minKept(now time.Time) int {
	earlier := -1 // the last time is that of the backup which is about to be made
	for at := now.Add(-b.opts.Keep); earlier < lastKept; earlier++ {
		if at = b.opts.Times.Next(at); at.After(now) {
			break
		}
	}
	return max(earlier, 1)
}
