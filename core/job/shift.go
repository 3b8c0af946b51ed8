package job

import (
	"context"
	"errors"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// In a cluster one node at a time has the jobs. A Manager works in shifts: from
// TakeUp, when its node comes to lead, to Rest, when another does. At rest it
// answers from what is stored and starts nothing.

// shift is what runs from a TakeUp to a Rest, or from Open to Close.
type shift struct {
	life       context.Context // of all that runs in it
	supervisor *suture.Supervisor
	stop       context.CancelFunc
	stopped    <-chan error  // from the supervisor
	left       chan struct{} // closed when no job goes on
}

func (m *Manager) newShift(ctx context.Context) shift {
	s := suture.New("jobs", suture.Spec{
		EventHook: m.event, Timeout: stopTimeout, DontPropagateTermination: true,
	})
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	return shift{life, s, stop, s.ServeBackground(life), make(chan struct{})}
}

// now returns the present shift.
func (m *Manager) now() shift {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.shift
}

// InShift calls run as a part of the present shift: its context ends with that, and who ends
// the shift waits for it. It does nothing at rest, and returns no error once the shift is over:
// the jobs are another node's then.
func (m *Manager) InShift(ctx context.Context, run func(context.Context) error) error {
	m.mu.Lock()
	if m.resting || m.ended {
		m.mu.Unlock()
		return nil
	}
	life := m.life
	m.beside.Add(1)
	m.mu.Unlock()
	defer m.beside.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(life, cancel)()
	if err := run(ctx); life.Err() == nil {
		return err
	}
	return nil
}

// TakeUp takes up the jobs that have not ended, wherever they ran before. None runs
// before Begin. It is called at rest, when what other nodes have stored of jobs can be
// read here. When it fails the Manager rests on.
func (m *Manager) TakeUp(ctx context.Context) error {
	next := m.newShift(ctx)
	m.mu.Lock()
	if m.ended || !m.resting {
		ended := m.ended
		m.mu.Unlock()
		next.stop()
		<-next.stopped
		if ended {
			return fault.New(fault.ShuttingDown,
				"the server is stopping; another node will take over the jobs")
		}
		return fault.New(fault.Internal, "this node is already running the jobs")
	}
	m.shift, m.resting, m.closing, m.begun = next, false, false, false
	m.mu.Unlock()
	if err := m.takeUp(ctx); err != nil {
		return errors.Join(err, m.Rest())
	}
	return nil
}

// How long a new job or a kill waits for TakeUp, and how often it looks.
const (
	takeUpTime = 5 * time.Second
	takeUpLook = 5 * time.Millisecond
)

// awaitShift waits while this node leads but still rests. A new leader gets statements at once, and
// takes up the jobs a moment later.
func (m *Manager) awaitShift(ctx context.Context) {
	for end := time.Now().Add(takeUpTime); time.Now().Before(end); {
		m.mu.Lock()
		rests := m.resting && !m.ended
		m.mu.Unlock()
		if !rests || m.opts.Leads == nil || !m.opts.Leads() {
			return
		}
		if retry.Sleep(ctx, takeUpLook) != nil {
			return
		}
	}
}

// WaitAsLeader is like Wait, but it reports moved if the job has not ended and another node has
// taken over the jobs, or is about to. The caller should then wait on that node.
func (m *Manager) WaitAsLeader(ctx context.Context, id ident.JobID) (
	r Record, moved bool, err error,
) {
	for {
		r, err = m.Wait(ctx, id)
		m.mu.Lock()
		stopping := m.ended
		m.mu.Unlock()
		unfinished := fault.Is(err, fault.ShuttingDown) || err == nil && !r.State.Ended()
		switch {
		case !unfinished || m.opts.Leads == nil:
			return r, false, err
		case stopping:
			return r, false, errStoppedWaiting(id)
		case !m.opts.Leads():
			return r, true, nil
		}
		// This node leads, but has not taken up the job yet.
		if err := retry.Sleep(ctx, takeUpLook); err != nil {
			return r, false, fault.From(err)
		}
	}
}

// awaitActor returns a job's current record and, unless the job has ended, its actor. A node that
// has just become the leader gets a moment to take up the job.
func (m *Manager) awaitActor(id ident.JobID) (*actor, Record, error) {
	for end := time.Now().Add(takeUpTime); ; time.Sleep(takeUpLook) {
		m.mu.Lock()
		a, stopping := m.actors[id], m.ended
		m.mu.Unlock()
		if a != nil {
			return a, a.record(), nil
		}
		r, err := m.Get(id)
		if err != nil || r.State.Ended() {
			return nil, r, err
		}
		if stopping || m.opts.Leads == nil || !m.opts.Leads() || time.Now().After(end) {
			return nil, r, fault.New(fault.NotLeader,
				"job %s is not running on this node; try again in a moment", id)
		}
	}
}

// Rest cuts the jobs that run and leaves all of them to another node. They have not
// failed: they stay as they are stored. It returns when all goroutines of the shift
// have ended; one that does not is an error. At rest, and once Close has been called,
// it does nothing.
func (m *Manager) Rest() error {
	m.mu.Lock()
	if m.resting || m.ended { // Close ends the shift
		m.mu.Unlock()
		return nil
	}
	m.closing, m.resting = true, true
	now := m.shift
	m.mu.Unlock()
	err := m.end(now)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.actors, m.owners = make(map[ident.JobID]*actor), make(map[key]*actor)
	m.unsaved = make(map[ident.JobID]Record)
	m.queue, m.running, m.idle, m.lateStarts = nil, 0, nil, 0
	return err
}
