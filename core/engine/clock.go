package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
	"github.com/kalamdb/kalamdb-go/store"
)

const (
	keyClock        = "clock" // in the node's partition; see docs/format/clock.md
	clockCheckEvery = 500 * time.Millisecond
	// clockSavesPerHold bounds the running time that a crash loses.
	clockSavesPerHold = 20
)

// openGuard opens the guarded clock, which replaces Options.Now for all services.
func (e *Engine) openGuard(context.Context) (err error) {
	now, began := e.opts.Now, e.opts.Now()
	stepped := e.opts.stepped
	if stepped == nil {
		stepped = failpoint.Stepped
	}
	o := timeguard.Options{
		Hold: max(e.opts.ClockHold, 0), InCluster: e.InCluster(),
		Read: func() (time.Time, time.Duration) {
			reading := now()
			return stepped(reading), reading.Sub(began)
		},
		Urgent: func() bool {
			why, _ := e.room.Full()
			return why != nil
		},
	}
	if e.InCluster() {
		o.MaxOffset = e.opts.Cluster.MaxClockOffset
	}
	// A new node of a cluster must have no partition when it meets the others.
	if node, ok := e.db.Partition(keyspace.Node); ok {
		v := e.db.View()
		defer v.Release()
		if o.Stored, _, err = v.Get(node, []byte(keyClock)); err != nil {
			return err
		}
		ck, err := replica.NewClock(e.db, now)
		if err != nil {
			return err
		}
		if !e.InCluster() && ck.Last() > 0 {
			o.LastCommit = ck.Last().Time()
		}
	}
	if e.guard, err = timeguard.New(o); err != nil {
		return err
	}
	e.opts.Now = e.guard.Now
	return nil
}

// trackCommitTimes lets the guard watch the commit times, once the log has restored them.
func (e *Engine) trackCommitTimes(context.Context) error {
	e.guard.TrackCommits(func() time.Time {
		now, last := e.clock.Time(), e.clock.Last().Time()
		if last.After(now) {
			return last
		}
		return now
	})
	e.loops = append(e.loops, e.watchClock)
	return nil
}

// watchClock checks the clock, logs its alarms, and stores the guard's record.
func (e *Engine) watchClock(ctx context.Context) {
	every := max(e.opts.ClockHold/clockSavesPerHold, clockCheckEvery)
	if e.opts.ClockHold <= 0 {
		every = time.Hour / clockSavesPerHold
	}
	var logged []timeguard.Alarm
	var savedAt time.Time
	for saved, isLast := -1, false; !isLast; _ = retry.Sleep(ctx, clockCheckEvery) {
		isLast = ctx.Err() != nil
		version := e.guard.Check()
		logged = e.logClockAlarms(logged)
		if version == saved && time.Since(savedAt) < every && !isLast {
			continue
		}
		saved, savedAt = version, time.Now()
		if err := e.saveClock(); err != nil {
			e.opts.Logger.Warn("could not save the state of the clock; will retry", "error", err)
		}
	}
}

func (e *Engine) saveClock() error {
	node, err1 := e.db.CreatePartition(keyspace.Node)
	record, err2 := e.guard.Encode()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	var b store.Batch
	b.Put(node, []byte(keyClock), record)
	return e.db.Commit(&b, true)
}

// logClockAlarms logs the alarms that have begun or ended, and returns the current ones.
func (e *Engine) logClockAlarms(before []timeguard.Alarm) []timeguard.Alarm {
	current := e.guard.Alarms()
	lacks := func(list []timeguard.Alarm, code string) bool {
		return !slices.ContainsFunc(list, func(a timeguard.Alarm) bool { return a.Code == code })
	}
	for _, a := range current {
		if lacks(before, a.Code) {
			e.opts.Logger.Warn(a.Message, "alarm", a.Code)
		}
	}
	for _, a := range before {
		if lacks(current, a.Code) {
			e.opts.Logger.Info("an alarm about the clock has ended", "alarm", a.Code)
		}
	}
	return current
}

func (e *Engine) clockAlarms() (all []storage.Alarm) {
	for _, a := range e.guard.Alarms() {
		all = append(all, storage.Alarm{Code: fault.Code(a.Code), Message: a.Message, Since: a.Since})
	}
	return all
}
