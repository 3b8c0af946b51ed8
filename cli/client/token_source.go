package client

import (
	"context"
	"errors"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// sourceLimitKey is the context key for the sourceLimit of the TokenSource's running call.
type sourceLimitKey struct{}

type sourceLimit struct {
	timer *time.Timer
	time  time.Duration
}

// callSource calls the TokenSource, and gives the call up after RequestTimeout. It does not return
// earlier when ctx ends, so that only a call that was given up can overlap with the next.
func (l *login) callSource(ctx context.Context, expired string) (string, error) {
	o := &l.c.opts
	if o.RequestTimeout < 0 {
		return o.TokenSource(ctx, expired)
	}
	limit := sourceLimit{time.NewTimer(o.RequestTimeout), o.RequestTimeout}
	defer limit.timer.Stop()
	ctx, cancel := context.WithCancel(context.WithValue(ctx, sourceLimitKey{}, limit))
	defer cancel()

	var token string
	var err error
	panicked := make(chan any, 1)
	go func() {
		defer func() { panicked <- recover() }()
		token, err = o.TokenSource(ctx, expired)
	}()
	select {
	case p := <-panicked:
		if p != nil {
			return "", fault.New(fault.Internal, "TokenSource panicked: %v", p)
		}
		return token, err
	case <-limit.timer.C:
		return "", fault.Wrap(fault.ForwardFailed, errors.Join(ErrUnreachable, errSilent),
			"TokenSource did not return within %s; check the identity provider", limit.time)
	}
}

// pauseSourceLimit stops the time limit while a Client serves as another's TokenSource. It has
// limits of its own, and its login may wait longer for a server that restarts.
func pauseSourceLimit(ctx context.Context) (resume func()) {
	limit, ok := ctx.Value(sourceLimitKey{}).(sourceLimit)
	if !ok || !limit.timer.Stop() {
		return func() {}
	}
	return func() { limit.timer.Reset(limit.time) }
}
