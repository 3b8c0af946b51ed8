package job

import (
	"context"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// How long and how often a lateStart looks for its record. One that commits even later runs after
// the next restart or change of leader.
const (
	lateStartWait = 10 * time.Minute
	lateStartPoll = time.Second
)

// lateStart runs a job whose record commits after Start has given up on the write. Otherwise the
// job would stay queued, and a retry of the request would return it.
type lateStart struct {
	m    *Manager
	kind Kind
	id   ident.JobID
}

// watchForLateStart starts a lateStart if a's record may commit despite err. At most Options.Queue
// of them run.
func (m *Manager) watchForLateStart(a *actor, err error) {
	switch fault.From(err).Code {
	case fault.NoQuorum, fault.StatementTimeout, fault.Cancelled:
	default:
		return
	}
	m.mu.Lock()
	hasRoom, supervisor := m.lateStarts < m.opts.Queue, m.supervisor
	if hasRoom {
		m.lateStarts++
	}
	m.mu.Unlock()
	if hasRoom {
		supervisor.Add(&lateStart{m, a.kind, a.rec.ID})
	}
}

// String names the service for the supervisor.
func (l *lateStart) String() string { return "the late start of job " + string(l.id) }

// Serve implements suture.Service.
func (l *lateStart) Serve(ctx context.Context) error {
	m := l.m
	ctx, cancel := context.WithTimeout(ctx, lateStartWait)
	defer cancel()
	for retry.Sleep(ctx, lateStartPoll) == nil {
		r, found, err := m.store.Get(l.id)
		if found && err == nil && r.State == Queued {
			err = m.goOn(ctx, l.kind, r)
		}
		if err != nil {
			m.opts.Logger.Warn("could not start a job whose record was stored late",
				"job", l.id, "error", err)
		}
		if found || err != nil {
			break
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lateStarts--
	return suture.ErrDoNotRestart
}
