package job_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// TestManager_Shifts has a job begun on one node be cut when the node does not lead
// any more, and done by the next one.
func TestManager_Shifts(t *testing.T) {
	s := newMemory()
	began, done := make(chan struct{}, 1), make(chan struct{})
	kind := func(run func(context.Context) error) job.Kind {
		return job.Kind{Name: "k", Resume: true, Run: func(ctx context.Context, _ *job.Work) error {
			return run(ctx)
		}}
	}
	blocks := kind(func(ctx context.Context) error {
		began <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	})
	first := open(t, s, job.Options{}, blocks)
	second := open(t, s, job.Options{Resting: true}, kind(func(context.Context) error {
		close(done)
		return nil
	}))
	request := job.Request{Kind: "k"}
	if _, err := second.Start(t.Context(), request); !fault.Is(err, fault.NotLeader) {
		t.Errorf("a start at rest: %v, want NOT_LEADER", err)
	}
	r, err := first.Start(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	<-began
	if err := first.Rest(); err != nil {
		t.Fatal(err)
	}
	if got := s.went(r.ID); got != "[queued running]" {
		t.Errorf("a job that was cut went %s", got)
	}
	if err := second.TakeUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	second.Begin()
	<-done
	if r, err = second.Wait(t.Context(), r.ID); err != nil || r.State != job.Completed {
		t.Errorf("the job is %s after the other node took it up: %v", r.State, err)
	}
	if r, err = first.Get(r.ID); err != nil || r.State != job.Completed {
		t.Errorf("the node at rest says that it is %s: %v", r.State, err)
	}
	// And back: at rest again, the first one takes up what is there then.
	if err := second.Rest(); err != nil {
		t.Fatal(err)
	}
	if err := first.TakeUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	first.Begin()
	if _, err := first.Start(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	<-began
}

// TestManager_RestAndClose has a node that stops lose the lead while its jobs may still
// end, and get it again.
func TestManager_RestAndClose(t *testing.T) {
	began, end := make(chan struct{}), make(chan struct{})
	m := open(t, newMemory(), job.Options{}, job.Kind{Name: "k", Resume: true,
		Run: func(context.Context, *job.Work) error {
			close(began)
			<-end
			return nil
		}})
	r, err := m.Start(t.Context(), job.Request{Kind: "k"})
	if err != nil {
		t.Fatal(err)
	}
	<-began
	closed := make(chan error, 1)
	go func() {
		cut, err := m.Close(t.Context())
		if len(cut) > 0 {
			t.Errorf("%d jobs were cut", len(cut))
		}
		closed <- err
	}()
	testkit.Eventually(t, "no job is taken on", func() bool {
		_, err := m.Start(t.Context(), job.Request{Kind: "k"})
		return fault.Is(err, fault.ShuttingDown)
	})
	if err := m.Rest(); err != nil {
		t.Error(err)
	}
	if err := m.TakeUp(t.Context()); !fault.Is(err, fault.ShuttingDown) {
		t.Errorf("a shift behind Close: %v, want SHUTTING_DOWN", err)
	}
	close(end)
	if err := <-closed; err != nil {
		t.Error(err)
	}
	if r, err := m.Get(r.ID); err != nil || r.State != job.Completed {
		t.Errorf("the job is %s: %v", r.State, err)
	}
}

// TestManager_InShift has what runs beside the jobs end with their shift.
func TestManager_InShift(t *testing.T) {
	m := open(t, newMemory(), job.Options{})
	began, ended := make(chan struct{}), false
	told := make(chan error, 1)
	go func() {
		told <- m.InShift(t.Context(), func(ctx context.Context) error {
			close(began)
			<-ctx.Done()
			ended = true
			return ctx.Err()
		})
	}()
	<-began
	if err := m.Rest(); err != nil {
		t.Fatal(err)
	}
	if !ended {
		t.Error("Rest did not wait for it")
	}
	if err := <-told; err != nil {
		t.Errorf("the end of the shift is told as %v", err)
	}
	fails := func(context.Context) error { return fault.New(fault.Internal, "it ran") }
	if err := m.InShift(t.Context(), fails); err != nil {
		t.Errorf("at rest: %v", err)
	}
	if err := m.TakeUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := m.InShift(t.Context(), fails); !fault.Is(err, fault.Internal) {
		t.Errorf("in the next shift: %v", err)
	}
}

// TestManager_startsAsItComesToLead gets a job between the election and TakeUp.
func TestManager_startsAsItComesToLead(t *testing.T) {
	asked := make(chan struct{})
	ask := sync.OnceFunc(func() { close(asked) })
	m := open(t, newMemory(), job.Options{Resting: true, Leads: func() bool { ask(); return true }},
		job.Kind{Name: "k", Run: func(context.Context, *job.Work) error { return nil }})
	started := make(chan error, 1)
	go func() {
		_, err := m.Start(t.Context(), job.Request{Kind: "k"})
		started <- err
	}()
	select {
	case err := <-started:
		t.Fatalf("it has not waited: %v", err)
	case <-asked:
	}
	if err := errors.Join(m.TakeUp(t.Context()), <-started); err != nil {
		t.Error(err)
	}
}

// slowListing is a Store whose Each waits until proceed is closed.
type slowListing struct {
	*memory
	proceed chan struct{}
}

func (s slowListing) Each(f func(job.Record) error) error {
	<-s.proceed
	return s.memory.Each(f)
}

// TestManager_duringTakeUp sends statements to a new leader that is still reading the stored jobs.
func TestManager_duringTakeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := slowListing{newMemory(), make(chan struct{})}
		s.rows["awaited"] = job.Record{ID: "awaited", Request: job.Request{Kind: "k"}, State: job.Running}
		s.rows["killed"] = job.Record{ID: "killed", Request: job.Request{Kind: "held"}, State: job.Running}
		var runs atomic.Int64
		m := open(t, s, job.Options{Resting: true, Running: 4, Leads: func() bool { return true }},
			job.Kind{Name: "k", Resume: true, Run: func(context.Context, *job.Work) error { return nil }},
			job.Kind{Name: "new", Run: func(context.Context, *job.Work) error { runs.Add(1); return nil }},
			job.Kind{Name: "held", Resume: true, Run: func(ctx context.Context, _ *job.Work) error {
				<-ctx.Done()
				return ctx.Err()
			}})
		var calls sync.WaitGroup
		calls.Go(func() {
			if err := m.TakeUp(t.Context()); err != nil {
				t.Error(err)
			}
			m.Begin()
		})
		synctest.Wait()
		calls.Go(func() {
			r, moved, err := m.WaitAsLeader(t.Context(), "awaited")
			if err != nil || moved || r.State != job.Completed {
				t.Errorf("the wait ended with a job that is %s; moved: %t; %v", r.State, moved, err)
			}
		})
		calls.Go(func() {
			if _, err := m.Kill("killed", "root"); err != nil {
				t.Errorf("the kill failed: %v", err)
			}
		})
		if _, err := m.Start(t.Context(), job.Request{Kind: "new"}); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		close(s.proceed)
		calls.Wait()
		synctest.Wait()
		if r, err := m.Get("killed"); err != nil || r.State != job.Cancelled {
			t.Errorf("the killed job is %s: %v", r.State, err)
		}
		if runs.Load() != 1 {
			t.Errorf("the new job ran %d times", runs.Load())
		}
	})
}
