package job

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// finish stores the last state of a job and tells those who wait for it. When
// it can't be stored it is kept in memory and tried again by Forget.
func (m *Manager) finish(ctx context.Context, a *actor, r Record) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	if err := m.store.Put(ctx, r); err != nil {
		m.opts.Logger.Error("could not save the final state of a job; will retry",
			"job", r.Name(), "error", err)
		m.mu.Lock()
		if len(m.unsaved) < m.opts.Queue { // else a restart finds it interrupted
			m.unsaved[r.ID] = r
		}
		m.mu.Unlock()
	}
	m.count(r.State).Add(1)
	m.forgetActor(a)
	close(a.ended)
}

// SetParams replaces the parameters in a job's record. REQUIRES: the job has ended.
func (m *Manager) SetParams(ctx context.Context, id ident.JobID, params map[string]string) error {
	r, err := m.Wait(ctx, id) // its end may not be stored yet
	if err != nil {
		return err
	}
	if err := m.saveEnds(ctx); err != nil {
		return err
	}
	r.Params = params
	return m.store.Put(ctx, r)
}

func (m *Manager) forgetActor(a *actor) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.actors, a.rec.ID)
}

// takeUp goes on with the jobs that had not ended when the process did: those
// that waited, and those that ran and can be begun anew. Others have failed.
func (m *Manager) takeUp(ctx context.Context) error {
	var left []Record
	err := m.store.Each(func(r Record) error {
		m.mu.Lock()
		startedMeanwhile := m.actors[r.ID] != nil
		m.mu.Unlock()
		if !r.State.Ended() && !startedMeanwhile {
			left = append(left, r)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, r := range left {
		kind, ok := m.kinds[r.Kind]
		began := r.State == Running || r.State == Retrying
		switch {
		case !ok || began && !kind.Resume:
			err = m.giveUp(ctx, r, errInterrupted)
		case r.State == Running && r.Attempts >= m.opts.Attempts: // does it end the server?
			err = m.giveUp(ctx, r, errTooOften)
		default:
			err = m.goOn(ctx, kind, r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var (
	errInterrupted = fault.New(fault.Cancelled,
		"the server stopped while the job was running, and the job can't be resumed; start a new "+
			"one")
	errTooOften = fault.New(fault.Cancelled,
		"the server stopped while the job was running, and the job has no attempts left; start a "+
			"new one")
)

// giveUp stores that a job of an earlier process has failed.
func (m *Manager) giveUp(ctx context.Context, r Record, why error) error {
	r.State, r.Finished = Failed, m.opts.Now().UTC()
	r.setError(why)
	m.count(Failed).Add(1)
	m.opts.Logger.Warn("a job was interrupted", "job", r.Name(), "error", why)
	return m.store.Put(ctx, r)
}

// goOn puts a stored job into the queue, unless it has an actor.
func (m *Manager) goOn(ctx context.Context, kind Kind, r Record) error {
	if r.State != Queued {
		r.State = Queued
		r.setMessage(detail.Sprintf("resumed after a restart"))
		if err := m.store.Put(ctx, r); err != nil {
			return err
		}
	}
	a := newActor(m, kind, r)
	a.stored = true
	m.mu.Lock()
	if m.actors[r.ID] != nil {
		m.mu.Unlock()
		return nil
	}
	m.actors[r.ID] = a
	m.enqueueLocked(a)
	m.mu.Unlock()
	m.now().supervisor.Add(a)
	return nil
}

// forgetChunk is how many jobs are removed at once.
const forgetChunk = 500

// saveEnds stores the ends that could not be stored before.
func (m *Manager) saveEnds(ctx context.Context) error {
	m.mu.Lock()
	unsaved := make([]Record, 0, len(m.unsaved))
	for _, r := range m.unsaved {
		unsaved = append(unsaved, r)
	}
	m.mu.Unlock()
	for _, r := range unsaved {
		if err := m.store.Put(ctx, r); err != nil {
			return err
		}
		m.mu.Lock()
		delete(m.unsaved, r.ID)
		m.mu.Unlock()
	}
	return nil
}

// Forget removes jobs that ended longer ago than the retention, and the oldest beyond the most
// that are kept. Before that it stores the ends that could not be stored. It is called from time
// to time.
func (m *Manager) Forget(ctx context.Context) error {
	return errors.Join(m.saveEnds(ctx), m.forget(ctx))
}

// retainingStore is a Store with records that must outlast the retention.
type retainingStore interface {
	// Needed returns those among the ended jobs, which are in order.
	Needed(ended []Record) (map[ident.JobID]bool, error)
}

func (m *Manager) forget(ctx context.Context) error {
	var ended []Record
	err := m.store.Each(func(r Record) error {
		if r.State.Ended() {
			ended = append(ended, r)
		}
		return ctx.Err()
	})
	var needed map[ident.JobID]bool
	if s, ok := m.store.(retainingStore); ok && err == nil {
		needed, err = s.Needed(ended)
	}
	if err != nil {
		return err
	}
	before := m.opts.Guard.Settled(m.opts.Now()).Add(-m.opts.Retention)
	var old []ident.JobID
	for i, r := range ended {
		if !needed[r.ID] && (len(ended)-i > m.opts.MaxKept || r.Finished.Before(before)) {
			old = append(old, r.ID)
		}
	}
	for len(old) > 0 {
		n := min(len(old), forgetChunk)
		if err := m.store.Delete(ctx, old[:n]); err != nil {
			return err
		}
		old = old[n:]
	}
	return nil
}
