package route

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// A request in a hosted session is cancelled by a second call, not by dropping its own call. Its
// response ends with the session's state, without which the session would have to be closed: KILL
// QUERY or max_execution_time would cost the transaction and all locks.

// interruptTime is how long the response may take after a request was cancelled.
const interruptTime = 2 * time.Second

// interrupts cancels the requests of a hosted session by their numbers. A cancellation may arrive
// before its request, or after the next one has begun.
type interrupts struct {
	mu        sync.Mutex
	cancelled uint64 // the highest request number that was cancelled
	running   uint64
	cancel    context.CancelFunc // cancels the request with the number in running
}

// begin registers the request with the given number as running, and returns its context. That is
// already cancelled if the request's cancellation arrived first.
func (in *interrupts) begin(ctx context.Context, number uint64) (
	context.Context, context.CancelFunc,
) {
	ctx, cancel := context.WithCancel(ctx)
	in.mu.Lock()
	in.running, in.cancel = number, cancel
	early := number != 0 && number <= in.cancelled
	in.mu.Unlock()
	if early {
		cancel()
	}
	return ctx, cancel
}

func (in *interrupts) interrupt(number uint64) {
	in.mu.Lock()
	in.cancelled = max(in.cancelled, number)
	running, cancel := in.running, in.cancel
	in.mu.Unlock()
	if running == number && cancel != nil {
		cancel()
	}
}

// interruptInSession handles funcInterrupt: it cancels a hosted session's request.
func (r *Router) interruptInSession(
	_ context.Context, c *remote.Call, send func(*remote.Step) error,
) error {
	var args sessionRequest
	if err := json.Unmarshal(c.Args, &args); err != nil {
		return malformed(err)
	}
	found, _ := r.hosted.Load(args.Session)
	if hosted, ok := found.(*hostedSession); ok {
		hosted.interrupts.interrupt(args.Number)
	}
	return send(&remote.Step{Done: true})
}

// interruptible returns the context for the call of the session's latest request. When ctx ends,
// the request is interrupted, and the call has interruptTime to finish. The caller must call end
// after the call.
func (s *remoteSession) interruptible(ctx context.Context) (_ context.Context, end func()) {
	callCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	number, finished := s.sent, make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(finished)
		defer cancel()
		grace, stop := context.WithTimeout(callCtx, interruptTime)
		defer stop()
		// Give the host time to respond. If the interrupt failed, drop the call at once instead.
		if s.interrupt(grace, number) == nil {
			<-grace.Done()
		}
	})
	return callCtx, func() {
		cancel()
		if !stop() {
			<-finished
		}
	}
}

func (s *remoteSession) interrupt(ctx context.Context, number uint64) error {
	args, err := json.Marshal(sessionRequest{Session: s.id, Number: number})
	if err != nil {
		return err
	}
	call := &remote.Call{Func: funcInterrupt, Args: args}
	return s.router.opts.Wire.Call(ctx, s.node, call, func(step *remote.Step) error {
		if step.Error != nil {
			return detail.Decode(step.Error)
		}
		return nil
	})
}
