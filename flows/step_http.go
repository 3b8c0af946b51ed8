package flows

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/flows/internal/httpcall"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// errCalls refuses calls to other roles, who could have the server sign any message.
var errCalls = fault.New(fault.PermissionDenied, "only flows created by a dba can make HTTP calls")

// atCall reports whether a run's next action calls a service, and applies the timeout itself.
func (r *run) atCall() bool {
	step := r.step()
	return callsService(step) && (step.When == "" || r.Passed)
}

// withTimeout limits a context to the flow's timeout.
func (r *run) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if r.of.Timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, r.of.Timeout,
		fmt.Errorf("no response within the flow's timeout of %s", r.of.Timeout))
}

// call executes an HTTP step. ctx has no deadline, since the timeout covers neither the wait for
// the rate limit nor the whole of a stream.
func (t *stream) call(ctx context.Context, r *run, id session.Identity, step *ast.FlowStep) (
	record, error,
) {
	id, err := t.awaitCall(ctx, r, id)
	switch {
	case err != nil:
		return nil, err
	case r.Tool == nil && !access.Manages(id.Role):
		return nil, errCalls
	case step.HTTP.Stream != nil:
		return t.callStream(ctx, r, id, step)
	}
	ctx, cancel := r.withTimeout(ctx)
	defer cancel()
	c, err := t.newCall(ctx, r, id, step)
	if err == nil && r.Tool != nil {
		err = t.admitToolRequest(ctx, r, id)
	}
	if err != nil {
		return nil, err
	}
	return c.Do(ctx)
}

// awaitCall waits for the run's turn, and returns its identity as of then.
func (t *stream) awaitCall(ctx context.Context, r *run, id session.Identity) (
	session.Identity, error,
) {
	waited, err := t.awaitTurn(ctx, r)
	if err != nil || !waited {
		return id, err
	}
	if err := t.checkErased(r); err != nil {
		return id, err
	}
	return t.identity(r)
}

// newCall computes and signs a request. Its webhook-id is the same in each attempt, so that the
// receiver can recognize a repeat.
func (t *stream) newCall(ctx context.Context, r *run, id session.Identity, step *ast.FlowStep) (
	c *httpcall.Call, err error,
) {
	var values record
	if list := httpcall.RequestValues(step.HTTP); list != "" {
		if values, err = t.sql(ctx, r, id, "SELECT "+list); err != nil {
			return nil, err
		}
	}
	secretOf := func(name string) (string, error) { return t.secret(r.Flow, name) }
	if c, err = t.httpClient.NewCall(ctx, step.HTTP, values, secretOf); err != nil {
		return nil, err
	}
	secret, err := secretOf(webhookSecret)
	if err != nil {
		return nil, err
	}
	c.Sign(cmp.Or(secret, t.opts.Secret), r.callID())
	return c, nil
}

// judgeStatus is stream.judge for a call that is retried after a status. REQUIRES: t.mu is held.
func (t *stream) judgeStatus(r *run, e *httpcall.StatusError) (again time.Duration) {
	if e.IsBusy() && r.refusals < freeRefusals {
		r.refusals++
	} else {
		r.Attempts++
	}
	backoff := retry.Backoff{Min: max(r.of.Backoff, time.Millisecond), Max: mostBackoff}
	if e.RetryAfter == 0 {
		return t.retryAfter(r, backoff.Delay(r.Attempts+r.refusals), e)
	}
	r.NotBefore = t.Now().Add(e.RetryAfter).UTC()
	return t.retryAfter(r, max(e.RetryAfter, backoff.Delay(r.Attempts)), e)
}

// setCallOptions takes over the options final and rate.
func (v *Version) setCallOptions(o *ast.FlowOptions) error {
	if o.Final != nil {
		if _, err := httpcall.ParseStatuses(*o.Final); err != nil {
			return err
		}
		v.Final = *o.Final
	}
	if o.Rate != nil {
		if _, err := parseRate(*o.Rate); err != nil {
			return err
		}
		v.Rate = *o.Rate
	}
	return nil
}
