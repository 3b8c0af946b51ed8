package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// CloseBy is Close for a program that must exit at a deadline. It shortens its waits for the other
// nodes and for the last shipment of continuous backups. It can still take longer if a job or a
// disk does not respond, so call it on a goroutine, and see [Engine.SaveForExit].
func (e *Engine) CloseBy(deadline time.Time) error { return e.closeBy(deadline) }

// SaveForExit prepares for an exit without a complete Close. It syncs the store, writes the audit
// log and ships the latest writes to continuous backups, concurrently, so that one that hangs
// doesn't hold up the others. The next Open then recovers as after a crash, with every write that
// was acknowledged before the call.
//
// It may run while Close does, and logs what Close is waiting for. A disk that does not respond can
// block it after ctx has ended.
func (e *Engine) SaveForExit(ctx context.Context) error {
	steps := []struct {
		name string
		run  func(context.Context) error
	}{
		{"sync the store", func(context.Context) error { return e.db.Sync() }},
		{"write the audit log", func(ctx context.Context) error {
			return errors.Join(e.audit.Flush(ctx), e.db.Sync())
		}},
		{"ship the latest writes", e.backups.Ship},
	}
	errs := make([]error, len(steps))
	var running sync.WaitGroup
	for i, step := range steps {
		running.Go(func() {
			if err := step.run(ctx); err != nil {
				errs[i] = fmt.Errorf("%s: %w", step.name, err)
			}
		})
	}
	if what := e.closeWaitsFor.Load(); what != nil {
		e.opts.Logger.Warn("the database is slow to close", "waiting_for", what)
	}
	running.Wait()
	return errors.Join(errs...)
}

// shareUntil returns a context that ends after a share of the time that is left until a deadline,
// or never if that is zero.
func shareUntil(deadline time.Time, share float64) (context.Context, context.CancelFunc) {
	if deadline.IsZero() {
		return context.WithCancel(context.Background())
	}
	left := float64(time.Until(deadline))
	return context.WithTimeout(context.Background(), time.Duration(left*share))
}

// flushLastAudit saves the entries in a file if the other nodes don't respond in time.
func (e *Engine) flushLastAudit(deadline time.Time) error {
	ctx, cancel := shareUntil(deadline, 1.0/3)
	defer cancel()
	return e.audit.FlushLast(ctx)
}

// lastShipment bounds how long Close waits for continuous backups.
const lastShipment = 10 * time.Second

// closeBackups ships the last writes. A failure is only logged: they are safe on this server's
// disk, and are shipped after the next start.
func (e *Engine) closeBackups(deadline time.Time) {
	if e.backups == nil {
		return
	}
	e.closeWaitsFor.Store("the storage of a continuous backup, which may lack the latest writes " +
		"until the server runs again")
	ctx, cancel := shareUntil(deadline, 2.0/3)
	defer cancel()
	ctx, cancel = context.WithTimeout(ctx, lastShipment)
	defer cancel()
	if err := e.backups.Close(ctx); err != nil {
		e.opts.Logger.Error("could not ship the latest writes to a continuous backup; keep the "+
			"data directory and restart the server to ship them", "error", err)
	}
}
