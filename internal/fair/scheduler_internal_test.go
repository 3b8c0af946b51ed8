package fair

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// In these tests a wait on the fake clock stands for computing.

func busy() int { return 0 }

func newTask(ctx context.Context, s *Scheduler, user ident.UserID) (context.Context, *Task) {
	t := new(Task)
	t.Init(s, user, ident.RoleUser)
	return new(Context).With(ctx, t), t
}

func TestScheduler_sharesByUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduler(1, busy)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var many, one atomic.Int64
		var wg sync.WaitGroup
		compute := func(user ident.UserID, steps *atomic.Int64) {
			ctx, task := newTask(ctx, s, user)
			defer task.Pause()
			for Yield(ctx) == nil {
				<-time.After(time.Millisecond)
				steps.Add(1)
			}
		}
		for range 10 {
			wg.Go(func() { compute("many", &many) })
		}
		wg.Go(func() { compute("one", &one) })
		wg.Wait()
		if many.Load()+one.Load() > 1100 || one.Load() < 300 {
			t.Errorf("in 1000 ms on one slot, ten tasks of a user ran %d ms and another user's task %d ms", many.Load(), one.Load())
		}
		s.mu.Lock() // the last poll may still be running
		defer s.mu.Unlock()
		if len(s.holders)+len(s.queues)+s.turns.Len() != 0 {
			t.Error("ended tasks are still known")
		}
	})
}

func TestTask_getsWholeSlicesOnABusyServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const others, step, work = 10 * timeSlice, timeSlice / 100, 50 * timeSlice
		s, yields := newScheduler(1, busy), 0
		s.gosched = func() {
			yields++
			<-time.After(others)
		}
		ctx, task := s.Start(t.Context(), "a")
		defer task.Pause()
		ctx, cancel := WithRunTimeout(ctx, 2*work, time.Hour)
		defer cancel()
		for range work / step {
			<-time.After(step)
			task.Yield(ctx)
		}
		if yields != int(work/timeSlice) {
			t.Errorf("the task yielded %d times in %d time slices", yields, work/timeSlice)
		}
		if ctx.Err() != nil {
			t.Error("other goroutines' time counted against the task's timeout")
		}
	})
}

func TestScheduler_shortTasksNeverWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduler(1, busy)
		s.Start(t.Context(), "heavy")
		ctx, task := newTask(t.Context(), s, "quiet")
		for range 4 {
			task.Yield(ctx)
			<-time.After(time.Millisecond)
			Pause(ctx)
			<-time.After(10 * time.Millisecond) // waits for the log
		}
		if task.scheduled.Load() {
			t.Error("the task asked for a slot")
		}
	})
}

func TestScheduler_takesSlotsBack(t *testing.T) {
	for name, c := range map[string]struct {
		idleFrom, want time.Duration
	}{
		"from a task that blocks":       {10*time.Millisecond - 1, 10 * time.Millisecond},
		"from a task that never yields": {time.Hour, lease},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				s := newScheduler(1, func() int { return min(1, int(time.Since(began)/c.idleFrom)) })
				s.Start(t.Context(), "a")
				s.Start(t.Context(), "b")
				if waited := time.Since(began); waited != c.want {
					t.Errorf("the next task waited for %s, want %s", waited, c.want)
				}
			})
		})
	}
}

func TestLend(t *testing.T) {
	for slots, want := range map[int]int{1: 1, 2: 1, 4: 3} {
		synctest.Test(t, func(t *testing.T) {
			s := newScheduler(slots, busy)
			ctx, _ := newTask(t.Context(), s, "writer")
			endFirst, endSecond := Lend(ctx), Lend(ctx)
			var running atomic.Int32
			for range slots {
				go func() {
					s.Start(t.Context(), "reader")
					running.Add(1)
				}()
			}
			for _, end := range []func(){endFirst, endSecond} {
				if synctest.Wait(); int(running.Load()) != want {
					t.Errorf("%d tasks run on %d slots, want %d", running.Load(), slots, want)
				}
				end()
			}
			if synctest.Wait(); int(running.Load()) != slots {
				t.Errorf("%d tasks run on %d slots after the loan", running.Load(), slots)
			}
			<-time.After(pollEvery) // lets the last poll end
		})
	}
}

// The server raises GOMAXPROCS far above the number of processors.
func TestNewScheduler_ignoresExtraThreads(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4 * runtime.NumCPU()))
	if slots := NewScheduler().slots; slots > runtime.NumCPU() {
		t.Errorf("%d slots on %d processors", slots, runtime.NumCPU())
	}
	if idle := idleProcessors(); idle > runtime.NumCPU() {
		t.Errorf("%d of %d processors are idle", idle, runtime.NumCPU())
	}
}

func TestWithRunTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for waited, want := range map[time.Duration]time.Duration{0: time.Second, time.Second: 2 * time.Second, time.Hour: 5 * time.Second} {
			ctx, task := newTask(t.Context(), newScheduler(1, busy), "a")
			began := time.Now()
			ctx, cancel := WithRunTimeout(ctx, time.Second, 5*time.Second)
			task.waited.Add(int64(waited))
			<-ctx.Done()
			cancel()
			if took := time.Since(began); took != want || !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
				t.Errorf("after waiting %s it ended at %s with %v", waited, took, context.Cause(ctx))
			}
		}
	})
}

// The runtime must know the metrics; reading an unknown one panics.
func TestIdleProcessors(t *testing.T) {
	if n := idleProcessors(); n < 0 {
		t.Errorf("%d processors are idle", n)
	}
}

func TestTask_UserIsWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduler(1, busy)
		_, holder := s.Start(t.Context(), "a")
		ctx, long := newTask(t.Context(), s, "b")
		go long.TakeTurn(ctx)
		synctest.Wait()
		_, ofB := newTask(t.Context(), s, "b")
		_, ofC := newTask(t.Context(), s, "c")
		if !ofB.UserIsWaiting() || ofC.UserIsWaiting() {
			t.Errorf("while b waits: b %t, c %t", ofB.UserIsWaiting(), ofC.UserIsWaiting())
		}
		holder.Pause()
		if ofB.UserIsWaiting() {
			t.Error("b still waits although the slot was freed")
		}
	})
}

func TestScheduler_firstTurnAfterTheGracePeriodComesNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScheduler(1, busy)
		_, holder := s.Start(t.Context(), "a")
		served := make(chan string, 2)
		go func() {
			_, task := s.Start(t.Context(), "heavy")
			served <- "heavy"
			task.Pause()
		}()
		go func() {
			ctx, task := newTask(t.Context(), s, "quiet")
			for range 3 {
				task.Yield(ctx)
				<-time.After(grace)
			}
			served <- "quiet"
			task.Pause()
		}()
		<-time.After(3 * grace)
		holder.Pause()
		if first, second := <-served, <-served; first != "quiet" {
			t.Errorf("%s was served before %s", first, second)
		}
	})
}
