package embedfill

import (
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
)

// A model normally gets one request at a time, since a local one gains nothing from more. Another
// may start when all are older than stallTime, so a text on which it hangs holds up only its batch.
//
// A status does not show whether the texts are to blame: some servers answer 500 to a long text,
// and some 400 to everything. So a failure is followed by a probe. If that fails too, the model is
// paused. Otherwise the batch is split, first between owners, and its parts take turns with new
// batches.
const (
	maxRequests = 4 // for each model
	stallTime   = time.Second
	probeText   = "test"
	// maxTextFailures is how often a text may fail while the model works, before it is refused.
	maxTextFailures = 12
)

// request is a batch on its way to the model. Its goroutine uses no state of the Filler.
type request struct {
	column  *column
	model   *modelState
	handle  *model.Handle
	items   []*batchItem
	isRetry bool
	started time.Time

	texts     []string
	payers    []session.Identity
	throttled bool // one of the texts has met the provider's rate limit before

	vectors []value.Value
	failure *modelapi.Error
	outage  bool // the failure is not due to the texts
}

// retryBatch is a part of a failed batch.
type retryBatch struct {
	items []*batchItem // without their texts
	due   time.Time
}

// hasRoom reports whether another request may start.
func (m *modelState) hasRoom() bool {
	n := len(m.requests)
	return n == 0 || n < maxRequests && time.Since(m.requests[n-1].started) >= stallTime
}

// markRunning keeps the request's rows, and further such requests of its owners, from being sent.
func (r *request) markRunning(running bool) {
	for _, item := range r.items {
		if item.row.batched = running; !r.isRetry {
			item.queue.sending = running
		} else if hasOneOwner(r.items) {
			item.queue.retrying = running
		}
	}
}

// hasOneOwner relies on each owner's items being adjacent.
func hasOneOwner(items []*batchItem) bool { return items[0].queue == items[len(items)-1].queue }

// run makes the request, and the probe if one is needed.
func (r *request) run(ctx context.Context) {
	defer func() { // the scheduler recovers only the task's own goroutine
		if p := recover(); p != nil {
			r.column.Logger.Error("a request to a model panicked", "panic", p,
				"stack", string(debug.Stack()))
			r.failure, r.outage = &modelapi.Error{Message: "internal error; see the server log"}, true
		}
	}()
	r.vectors, r.failure = r.call(ctx, r.texts, r.payers...)
	switch e := r.failure; {
	case e == nil, e.Kind == modelapi.TooLarge && len(r.texts) > 1:
	case asksToWait(e) && (!r.throttled || e.Status != http.StatusTooManyRequests):
		r.outage = true
	default: // includes a second 429, since the batch may have more tokens than a minute allows
		if _, e := r.call(ctx, []string{probeText}, server); e != nil {
			r.failure, r.outage = e, true
		}
	}
}

func asksToWait(e *modelapi.Error) bool {
	return e.Kind != modelapi.TooLarge && (e.Status == http.StatusTooManyRequests || e.RetryAfter > 0)
}

func (r *request) call(ctx context.Context, texts []string, payers ...session.Identity) (
	[]value.Value, *modelapi.Error,
) {
	vectors, err := r.handle.EmbedFor(ctx, texts, payers)
	if failure, ok := errors.AsType[*modelapi.Error](err); ok || err == nil {
		return vectors, failure
	}
	// No tokens were reserved. The delay keeps the texts from being blamed.
	return nil, &modelapi.Error{Message: err.Error(), Err: err, Retryable: true,
		RetryAfter: boundedWait(fault.From(err).RetryAfter)}
}

// finish stores the vectors of a request that has ended, or deals with its failure.
func (f *Filler) finish(ctx context.Context, r *request) {
	c, m := r.column, r.model
	f.running--
	m.requests = slices.DeleteFunc(m.requests, func(other *request) bool { return other == r })
	r.markRunning(false)
	if f.followCatalog(); ctx.Err() != nil || f.columns[c.key] != c {
		return
	}
	if !r.outage && m.failures > 0 && !f.now().Before(m.until) {
		m.pause, m.problem = pause{}, ""
	}
	if r.failure == nil {
		for i, item := range r.items {
			item.vector = r.vectors[i]
		}
		m.maxTexts = min(m.maxTexts+1, batchSize)
		c.storeAll(ctx, r.items)
		return
	}
	if r.outage && asksToWait(r.failure) {
		for _, item := range r.items {
			item.row.throttled = true
		}
	} else if !r.isRetry && len(r.items) > 1 {
		m.maxTexts = max(m.maxTexts/2, 1)
	}
	switch {
	case r.outage:
		m.changed = r.handle.Changed
		c.modelState().extend(c.now(), r.failure.RetryAfter)
		c.reportProblem(fault.From(r.handle.Fault(r.failure)).Message) // Fault logs it
	case len(r.items) > 1:
		c.split(r.items, r.failure)
	default:
		m.maxTexts = batchSize // the size was not the cause
		c.failText(r.items[0], r.failure, fault.From(r.handle.Fault(r.failure)).Message)
	}
}

// split queues the halves of a failed batch. Those of several owners go first.
func (c *column) split(items []*batchItem, failure *modelapi.Error) {
	var starts []int // of each owner's items
	for i, item := range items {
		if i == 0 || item.queue != items[i-1].queue {
			starts = append(starts, i)
		}
	}
	half, at, due := len(items)/2, len(c.retries), time.Time{}
	if len(starts) > 1 {
		half, at = starts[len(starts)/2], 0
	} else if asksToWait(failure) {
		due = c.now().Add(boundedWait(failure.RetryAfter))
	}
	c.queueRetry(at, due, items[half:]...)
	c.queueRetry(at, due, items[:half]...)
}

func (c *column) queueRetry(at int, due time.Time, items ...*batchItem) {
	for _, item := range items {
		item.text, item.row.batched = "", true
	}
	c.retries = slices.Insert(c.retries, at, retryBatch{items, due})
}

// failText postpones or refuses a text that has failed alone. A rate limit never refuses one.
func (c *column) failText(item *batchItem, failure *modelapi.Error, reason string) {
	p := item.row
	if item.queue.pending[string(p.pk)] != p { // it was edited meanwhile
		return
	}
	if p.failures++; failure.BadInput || p.failures >= maxTextFailures && !asksToWait(failure) {
		c.refuse(item, reason)
	} else if p.failures > 1 { // the first failure is most likely chance
		p.due = c.now().Add(textBackoff.Delay(p.failures - 1))
		c.reportProblem("a text has failed, and will be tried again: " + reason)
	}
}
