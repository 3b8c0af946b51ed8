package app

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A stop has one deadline, server.shutdown_timeout, because the platform kills the process soon
// after it. Requests and jobs get two thirds of that time, and are then cancelled. The rest is for
// closing the database.
//
// Cancelling does not end a call to a folder that hangs, nor a job that ignores it. So the orderly
// stop runs on a goroutine, and is abandoned at the deadline. Halfway between the cancellation and
// the deadline, the engine saves what a crash would lose. A timeout for each step was rejected:
// they add up, and no later step may close what an unfinished one still uses.

// minStopTime leaves time to close the database if the timeout is only meant to cancel requests
// at once.
const minStopTime = 3 * time.Second

// shutDown stops serving and closes the engine. endLife cancels life, and served gets the result of
// Serve. If the deadline passes, it returns an error and leaves goroutines behind, so the process
// should exit.
func (s *server) shutDown(
	life context.Context, endLife func(), force <-chan struct{}, served <-chan error,
) error {
	grace := s.config.Server.ShutdownTimeout * 2 / 3
	limit := max(s.config.Server.ShutdownTimeout, minStopTime)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(life), limit)
	defer cancel()
	deadline, _ := ctx.Deadline()

	s.stopWaitsFor.Store("requests")
	stopped := make(chan error, 1)
	go func() {
		err := s.stop(life, grace, force)
		endLife()
		s.stopWaitsFor.Store("the renewal of certificates")
		s.watchers.Wait()
		s.stopWaitsFor.Store("the database to close")
		stopped <- errors.Join(err, s.close(deadline), ignoreClosed(<-served))
	}()
	select {
	case err := <-stopped:
		return err
	case <-time.After((grace + limit) / 2):
	}

	saved := make(chan struct{})
	go func() {
		defer close(saved)
		s.saveForExit(ctx)
	}()
	select {
	case err := <-stopped:
		select {
		case <-saved: // soon, because the engine is closed
		case <-ctx.Done():
		}
		return err
	case <-ctx.Done():
	}
	what := s.stopWaitsFor.Load()
	s.log.Error("server.shutdown_timeout has passed; abandoning the stop, so the next start will "+
		"recover as after a crash", "waiting_for", what)
	return fmt.Errorf("shutdown abandoned after %s while waiting for %s; check the disks and "+
		"storages, or raise server.shutdown_timeout", limit, what)
}

func (s *server) saveForExit(ctx context.Context) {
	if s.db == nil {
		return
	}
	if err := s.db.SaveForExit(ctx); err != nil {
		s.log.Warn("could not save everything ahead of a slow stop", "error", err)
	}
}
