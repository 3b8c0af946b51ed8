package fair

import (
	"container/list"
	"context"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Task is the work of one request, as a [Scheduler] sees it. It can be embedded in another
// struct, so that a short request allocates nothing for it. After Init it is safe for
// concurrent use.
type Task struct {
	scheduler *Scheduler
	user      ident.UserID
	role      ident.Role

	checked   atomic.Bool  // Yield has been called
	scheduled atomic.Bool  // it has asked for a slot
	due       atomic.Int64 // when it must next take a turn; 0 while its clock is stopped
	used      atomic.Int64 // how much of the grace period had passed when the clock was stopped
	waited    atomic.Int64 // total time spent waiting for turns

	// Guarded by Scheduler.mu.
	granted int64         // when it got its slot
	ready   chan struct{} // closed when it leaves the queue; nil unless it waits
	element *list.Element
}

// Init prepares the task of a user. The caller must call Pause when the work ends. Tasks of the
// role system never wait.
func (t *Task) Init(s *Scheduler, user ident.UserID, role ident.Role) {
	t.scheduler, t.user, t.role = s, user, role
}

// Start returns a context with a task that has no grace period, once that task has a slot or
// ctx has ended. Use it for work that comes in many short pieces. The caller must call Pause
// when the work ends.
func (s *Scheduler) Start(ctx context.Context, user ident.UserID) (context.Context, *Task) {
	both := new(struct {
		ctx  Context
		task Task
	})
	t := &both.task
	t.Init(s, user, "")
	t.TakeTurn(ctx)
	return both.ctx.With(ctx, t), t
}

// TakeTurn ends the task's grace period, and waits for a slot or until ctx ends. Call it before
// work that is known to be long and can't yield, such as parsing a large text.
func (t *Task) TakeTurn(ctx context.Context) {
	if t.role == ident.RoleSystem {
		return
	}
	t.checked.Store(true)
	t.used.Store(int64(grace))
	t.scheduler.takeTurn(ctx, t)
}

// UserIsWaiting reports whether the task belongs to an ordinary user whose other tasks are
// waiting for slots. Such a user should get no more grace periods.
func (t *Task) UserIsWaiting() bool {
	s := t.scheduler
	if t.role != ident.RoleUser || s.waitingUsers.Load() == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queues[t.user] != nil
}

// Yield waits for the task's turn if it has used up its time, or until ctx ends.
func (t *Task) Yield(ctx context.Context) {
	if !t.checked.Load() { // most requests get here once, and need not read the clock
		t.checked.Store(true)
		return
	}
	if t.role == ident.RoleSystem {
		return
	}
	now, due := t.scheduler.now(), t.due.Load()
	if due == 0 {
		due = now + int64(grace) - t.used.Load()
		t.due.Store(due)
	}
	if now >= due {
		t.scheduler.takeTurn(ctx, t)
		// Let short requests go first. On a busy server that takes longer than a time slice, so it
		// counts as waiting. Otherwise the task would yield again at once, and hardly ever run.
		began := t.scheduler.now()
		t.scheduler.gosched()
		t.startSlice(began)
	}
}

// startSlice gives the task a whole time slice, after a wait that began at the given time.
func (t *Task) startSlice(waitBegan int64) {
	now := t.scheduler.now()
	t.waited.Add(now - waitBegan)
	t.due.Store(now + int64(timeSlice))
}

// Pause frees the task's slot and stops its clock until the next Yield. Call it before a wait
// that should not count as running time.
func (t *Task) Pause() {
	due := t.due.Load()
	if due == 0 {
		return
	}
	t.due.Store(0)
	if t.scheduled.Load() {
		t.used.Store(int64(grace))
		t.scheduler.leave(t)
	} else {
		t.used.Store(int64(grace) - max(0, due-t.scheduler.now()))
	}
}

// Context is a context that carries a Task. Like a Task, it can be embedded.
type Context struct {
	context.Context
	task *Task
}

type taskKey struct{}

// With makes c a child of parent that carries t, and returns c.
func (c *Context) With(parent context.Context, t *Task) context.Context {
	c.Context, c.task = parent, t
	return c
}

// Value implements context.Context.
func (c *Context) Value(key any) any {
	if key == (taskKey{}) {
		return c.task
	}
	return c.Context.Value(key)
}

func taskOf(ctx context.Context) *Task {
	t, _ := ctx.Value(taskKey{}).(*Task)
	return t
}

// Yield lets other users' tasks run if the task in ctx has used up its time, and returns
// ctx.Err(). Call it in loops that compute, but not while holding a lock that other users need.
func Yield(ctx context.Context) error {
	if t := taskOf(ctx); t != nil {
		t.Yield(ctx)
	}
	return ctx.Err()
}

// Pause pauses the task in ctx, if there is one; see [Task.Pause].
func Pause(ctx context.Context) {
	if t := taskOf(ctx); t != nil {
		t.Pause()
	}
}

// Lend keeps one processor free of tasks until end is called, unless it is the last one. Call it
// while the committer does long work for the task in ctx, since other users wait for that work.
// Concurrent calls share the one processor.
func Lend(ctx context.Context) (end func()) {
	t := taskOf(ctx)
	if t == nil {
		return func() {}
	}
	t.Pause()
	t.scheduler.lend(1)
	return func() { t.scheduler.lend(-1) }
}

// Caller returns the user whose task ctx carries, or false if it carries none.
func Caller(ctx context.Context) (ident.UserID, ident.Role, bool) {
	if t := taskOf(ctx); t != nil {
		return t.user, t.role, true
	}
	return "", "", false
}

// WithRunTimeout is like context.WithTimeout, but does not count the time that the task in ctx
// waits for a slot, up to a total of most. When the time is up, the context's cause is
// context.DeadlineExceeded.
func WithRunTimeout(ctx context.Context, timeout, most time.Duration) (
	context.Context, context.CancelFunc,
) {
	t := taskOf(ctx)
	if t == nil {
		return context.WithTimeout(ctx, timeout)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	began, waitedBefore := time.Now(), t.waited.Load()
	var timer atomic.Pointer[time.Timer]
	var check func()
	check = func() {
		allowed := min(most, timeout+time.Duration(t.waited.Load()-waitedBefore))
		if left := allowed - time.Since(began); left <= 0 {
			cancel(context.DeadlineExceeded)
		} else if ctx.Err() == nil {
			timer.Store(time.AfterFunc(left, check))
		}
	}
	timer.CompareAndSwap(nil, time.AfterFunc(timeout, check))
	return ctx, func() {
		cancel(nil)
		timer.Load().Stop()
	}
}
