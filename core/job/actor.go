package job

import (
	"context"
	"errors"
	"runtime/debug"
	"sync"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// kill is a message to an actor: end, and say why.
type kill struct{ reason string }

// actor runs one job: it is the only one to change its record. Serve is its
// goroutine, which the supervisor owns.
type actor struct {
	m    *Manager
	kind Kind
	key  key
	role ident.Role // of the statement that started it; "" if unknown

	storage ident.StorageID // see Options.StorageOf

	mail    chan kill     // one is enough: the second has nothing to add
	granted chan struct{} // the manager says that it is the job's turn
	ended   chan struct{} // closed when the record is final

	// Guarded by Manager.mu: see turn.go. A job is stored before others may
	// count on it.
	waiting, holding, owning, begun, stored, retired bool

	mu   sync.Mutex
	rec  Record
	work *Work // the present attempt, nil in between
}

var _ suture.Service = (*actor)(nil)

// String returns the name by which the supervisor calls the actor; without it
// the supervisor would print, and so read, all its fields.
func (a *actor) String() string { return a.rec.Name() }

// record returns the job as it is now.
func (a *actor) record() Record {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.rec
	if a.work != nil {
		a.work.fill(&r)
	}
	return r
}

// kill asks the job to end. It does not wait for that.
func (a *actor) kill(reason string) {
	select {
	case a.mail <- kill{reason}:
	default:
	}
}

// Serve implements suture.Service: it lives until the job has ended, or ctx
// does. After a panic of its own the supervisor calls it again.
func (a *actor) Serve(ctx context.Context) error {
	defer a.m.leave(a)
	for {
		a.m.wait(a)
		select {
		case <-a.granted:
		case k := <-a.mail:
			return a.end(ctx, Cancelled, detail.Text{Message: k.reason}, nil)
		case <-ctx.Done():
			return ctx.Err() // what is stored says that it waits
		}
		killed, err := a.attempt(ctx)
		last := err == nil || killed != "" || !retryable(err) || a.attempts() >= a.m.opts.Attempts
		if last {
			a.m.retire(a)
		}
		a.m.release(a)
		switch {
		case killed != "" && err != nil:
			return a.end(ctx, Cancelled, detail.Text{Message: killed}, nil)
		case ctx.Err() != nil && err != nil:
			return a.cut(ctx)
		case last:
			return a.judge(ctx, err)
		}
		if reason, ok := a.pause(ctx, err); !ok {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return a.end(ctx, Cancelled, detail.Text{Message: reason}, nil)
		}
	}
}

func (a *actor) hasEnded() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.rec.State.Ended()
}

func (a *actor) attempts() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.rec.Attempts
}

// attempt runs the work once. killed is why it was killed, "" if it was not.
func (a *actor) attempt(ctx context.Context) (killed string, err error) {
	w := a.begin()
	a.save(ctx)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	result := make(chan error, 1)
	go func() { result <- a.run(ctx, w) }() // ends with the loop below
	tick := time.NewTicker(a.m.opts.ProgressInterval)
	defer tick.Stop()
	saved := a.record()
	for {
		select {
		case err := <-result:
			a.settle(w)
			return killed, err
		case k := <-a.mail:
			killed = k.reason
			cancel(errKilled)
		case <-tick.C:
			if now := a.record(); now.progressed(&saved) {
				a.save(ctx)
				saved = now
			}
		}
	}
}

// progressed reports whether there is something new to see since before.
func (r *Record) progressed(before *Record) bool {
	return r.Progress != before.Progress || r.Rows != before.Rows || r.Bytes != before.Bytes ||
		r.Message != before.Message
}

// run calls the kind. A panic is an error like another.
func (a *actor) run(ctx context.Context, w *Work) (err error) {
	defer func() {
		if p := recover(); p != nil {
			a.m.opts.Logger.Error("a job panicked", "job", w.Kind, "panic", p,
				"stack", string(debug.Stack()))
			err = fault.New(fault.Internal,
				"the job failed with an internal error; see the server log")
		}
	}()
	return a.kind.Run(ctx, w)
}

// begin makes the record that of a new attempt.
func (a *actor) begin() *Work {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rec.State, a.rec.Progress = Running, 0
	a.rec.setMessage(detail.Text{})
	a.rec.Attempts++
	if a.rec.Started.IsZero() {
		a.rec.Started = a.m.opts.Now().UTC()
	}
	a.work = &Work{Request: a.rec.Request, Attempt: a.rec.Attempts}
	return a.work
}

// settle keeps what an attempt has done.
func (a *actor) settle(w *Work) {
	a.mu.Lock()
	defer a.mu.Unlock()
	w.fill(&a.rec)
	a.work = nil
}

// judge ends the job as the last attempt ended.
func (a *actor) judge(ctx context.Context, err error) error {
	var s *skip
	switch {
	case err == nil:
		return a.end(ctx, Completed, detail.Text{}, nil)
	case errors.As(err, &s):
		return a.end(ctx, Skipped, s.reason, nil)
	}
	return a.end(ctx, Failed, detail.Text{}, err)
}

// end gives the record its last state and stores it.
func (a *actor) end(ctx context.Context, s State, message detail.Text, err error) error {
	a.m.retire(a)
	a.mu.Lock()
	a.rec.State, a.rec.Finished = s, a.m.opts.Now().UTC()
	if message.Message != "" {
		a.rec.setMessage(message)
	}
	a.rec.setError(err)
	if s == Completed {
		a.rec.Progress = 100
	}
	r := a.rec
	a.mu.Unlock()
	a.m.finish(ctx, a, r)
	if err != nil {
		a.m.opts.Logger.Error("a job failed", "job", r.Name(), "error", err)
	}
	return suture.ErrDoNotRestart
}

// cut leaves a job that the end of the process interrupts: one that can be
// taken up again stays as stored, any other has failed.
func (a *actor) cut(ctx context.Context) error {
	if a.kind.Resume {
		return ctx.Err()
	}
	return a.end(ctx, Failed, detail.Text{}, errStopped)
}

var errStopped = fault.New(fault.ShuttingDown,
	"the job was interrupted by a server shutdown and can't be resumed; start a new one")

// pause waits before the next attempt, err being the outcome of the last. It is
// not ok when the job was killed meanwhile, or ctx ended.
func (a *actor) pause(ctx context.Context, err error) (reason string, ok bool) {
	wait := a.m.opts.backoff(a.attempts())
	a.mu.Lock()
	a.rec.State = Retrying
	a.rec.setError(err)
	a.rec.setMessage(detail.Sprintf("retrying in %s", wait.Round(time.Millisecond)))
	a.mu.Unlock()
	a.m.retries.Add(1)
	a.m.opts.Logger.Warn("a job attempt failed; will retry",
		"job", a.record().ID, "in", wait, "error", err)
	a.save(ctx)
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return "", true
	case k := <-a.mail:
		return k.reason, false
	case <-ctx.Done():
		return "", false
	}
}

// backoff returns how long the attempt after n waits: twice as long each time,
// with some chance in it so that what failed together is not tried together.
func (o *Options) backoff(n int) time.Duration {
	return retry.Jitter(retry.Backoff{Min: o.Backoff, Max: o.MaxBackoff}.Delay(n))
}

// saveTimeout bounds the writing of a record.
const saveTimeout = 10 * time.Second

// save stores the record as it is, although ctx may have ended. What can't be
// stored is logged: the job goes on, and its next state is stored.
func (a *actor) save(ctx context.Context) {
	r := a.record()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	if err := a.m.store.Put(ctx, r); err != nil {
		a.m.opts.Logger.Error("could not save the state of a job; the job continues",
			"job", r.Name(), "error", err)
	}
}

// key is what one job at a time may work on.
type key struct {
	group string
	table ident.TableID
}
