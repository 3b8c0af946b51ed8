package embedfill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

const (
	batchSize = 64
	// maxTextFailures is how often a text may fail while the model works, before it is refused.
	maxTextFailures = 12
	// probeText shows whether a model works at all.
	probeText = "test"
)

// textBackoff spreads those attempts over more than five hours.
var textBackoff = retry.Backoff{Min: 10 * time.Second, Max: 2 * time.Hour}

// server is who calls the model. Whoever declared the column had the right to.
var server = session.Identity{Caller: system.RootUser, Role: ident.RoleDBA}

// batchItem is a text in a batch.
type batchItem struct {
	queue  *ownerQueue
	row    *pendingRow
	text   string
	vector value.Value // NULL until the model has returned it
}

// step looks for rows, and fills one batch. It reports whether another step may find work at once.
func (c *column) step(ctx context.Context) (progressed bool, err error) {
	if !c.started {
		if err := c.start(ctx); err != nil {
			return false, err
		}
	}
	if progressed, err = c.findOwners(ctx); err != nil {
		return false, err
	}
	due, found := c.dueQueues(ctx)
	m := c.modelState()
	if len(due) == 0 || c.now().Before(m.until) {
		return progressed || found, nil
	}
	h, err := c.openModel(ctx)
	if err != nil {
		c.pauseModel(ctx, err, 0)
		return false, nil
	}
	if !h.Matches(c.definition().Embed) || h.CanFill(c.definition()) != nil {
		return false, c.errOtherModel()
	}
	var batch []*batchItem
	for _, q := range due {
		items, err := c.takeDue(ctx, h, q, batchSize/len(due))
		if err != nil {
			c.pauseOwner(ctx, q, err)
		}
		batch = append(batch, items...)
	}
	unknown := slices.DeleteFunc(slices.Clone(batch), func(item *batchItem) bool {
		return !item.vector.IsNull()
	})
	if failure := c.embed(ctx, h, unknown); failure != nil && ctx.Err() == nil {
		c.pauseModel(ctx, h.Fault(failure), failure.RetryAfter)
	}
	c.storeAll(ctx, batch)
	return true, nil
}

// dueQueues finds pending rows, and returns up to batchSize queues that have due ones. The random
// order of the map gives each owner the same chance.
func (c *column) dueQueues(ctx context.Context) (due []*ownerQueue, progressed bool) {
	layout, now := c.Tables.DB.Layout(), c.now()
	for owner, q := range c.owners {
		if c.table.ShardIn(layout, owner) != c.key.shard { // the new shard scans its rows
			delete(c.owners, owner)
			continue
		}
		if now.Before(q.until) {
			continue
		}
		found, err := c.findRows(ctx, q)
		if progressed = progressed || found; err != nil {
			c.pauseOwner(ctx, q, err)
			continue
		}
		q.revisitSkipped(now)
		if len(q.pending) == 0 && !q.hasChanges && !q.scanning && q.skipped.count == 0 {
			delete(c.owners, owner)
		}
		for _, p := range q.pending {
			if !now.Before(p.due) {
				due = append(due, q)
				break
			}
		}
		if len(due) == batchSize {
			break
		}
	}
	return due, progressed
}

func (c *column) openModel(ctx context.Context) (*model.Handle, error) {
	name := c.definition().Embed.Model
	var d model.Definition
	seq, err := c.Tables.Get(catalog.KeptModels, name, &d)
	if err != nil {
		return nil, err
	}
	if c.modelState().changed = d.Changed; seq == 0 {
		return nil, fault.New(fault.NotFound, "model %s does not exist; define it with CREATE MODEL",
			name)
	}
	return c.Models.Open(ctx, model.Caller{Rights: server, Payer: server}, name)
}

// errOtherModel is the error for a model that is not the one of the column's definition.
func (c *column) errOtherModel() error {
	if c.Catalog.Snapshot() != c.snapshot {
		return fault.New(fault.TransactionConflict, "the model has just changed")
	}
	return fault.New(fault.PreconditionFailed, "the column was declared for another definition of "+
		"the model; drop it and add it again")
}

func (c *column) pauseModel(ctx context.Context, err error, atLeast time.Duration) {
	c.modelState().extend(c.now(), atLeast)
	c.reportError(ctx, err)
}

func (c *column) pauseOwner(ctx context.Context, q *ownerQueue, err error) {
	if c.reportRefusal(ctx, err); fault.Is(err, fault.RateLimitExceeded) {
		q.until = c.retryTime(err)
	} else {
		q.extend(c.now(), 0)
	}
}

// retryTime returns when to repeat a refused charge. The wait is bounded, as limits can be raised.
func (c *column) retryTime(err error) time.Time {
	return c.now().Add(min(max(fault.From(err).RetryAfter, backoff.Min), backoff.Max))
}

// reportRefusal is reportError, but does not log that a limit was reached.
func (c *column) reportRefusal(ctx context.Context, err error) {
	if fault.Is(err, fault.RateLimitExceeded) {
		c.reportProblem("some owners' rows are waiting: " + fault.From(err).Message)
	} else {
		c.reportError(ctx, err)
	}
}

// takeDue returns up to limit of an owner's due texts, and charges their payers. Texts that were
// not refused come first, and of those the newest. It may return some together with an error.
func (c *column) takeDue(ctx context.Context, h *model.Handle, q *ownerQueue, limit int) (
	items []*batchItem, err error,
) {
	if dropped, err := c.forgetDropped(q); dropped || err != nil {
		return nil, err
	}
	var due []*pendingRow
	for _, p := range q.pending {
		if !c.now().Before(p.due) {
			due = append(due, p)
		}
	}
	slices.SortFunc(due, func(a, b *pendingRow) int {
		return cmp.Or(a.refusedAt.Compare(b.refusedAt), cmp.Compare(b.seq, a.seq))
	})
	keys := make([][]byte, min(len(due), limit))
	for i := range keys {
		keys[i] = due[i].pk
	}
	var unpaid []*batchItem
	var payerErr error
	v := c.Tables.DB.View()
	err = c.reload(ctx, v, q, keys, func(p *pendingRow, r *unfilledRow) {
		switch item := (&batchItem{q, p, r.text, p.vector}); {
		case len(r.text) > model.MaxTextBytes:
			c.refuse(item, fmt.Sprintf("it is longer than %d bytes", model.MaxTextBytes))
		case p.charged:
			items = append(items, item)
		case payerErr == nil:
			p.payer, payerErr = c.payerOf(ctx, v, q.owner, r)
			unpaid = append(unpaid, item)
		}
	})
	v.Release()
	if err = cmp.Or(err, payerErr); err != nil {
		return items, err
	}
	return append(items, c.chargeAll(ctx, h, unpaid)...), nil
}

// forgetDropped empties the queue of a dropped or erased user, whose rows may still be stored.
func (c *column) forgetDropped(q *ownerQueue) (dropped bool, err error) {
	if !isUser(q.owner) {
		return false, nil
	}
	account, err := c.Account(q.owner)
	if err != nil || !account.Dropped {
		return false, err
	}
	clear(q.pending)
	q.scanning, q.hasChanges, q.skipped = false, false, skippedRows{}
	return true, nil
}

// unchanged returns the items whose rows still have their texts. A text that was edited, deleted
// or erased during an earlier request must not be sent any more.
func (c *column) unchanged(ctx context.Context, items []*batchItem) []*batchItem {
	keys := make(map[*ownerQueue][][]byte)
	for _, item := range items {
		keys[item.queue] = append(keys[item.queue], item.row.pk)
	}
	v := c.Tables.DB.View()
	defer v.Release()
	current := make(map[*pendingRow]bool)
	for q := range keys {
		dropped, err := c.forgetDropped(q)
		if !dropped && err == nil {
			err = c.reload(ctx, v, q, keys[q], func(p *pendingRow, _ *unfilledRow) { current[p] = true })
		}
		if err != nil {
			c.pauseOwner(ctx, q, err)
		}
	}
	return slices.DeleteFunc(slices.Clone(items), func(item *batchItem) bool {
		return !current[item.row]
	})
}

// embed gets the vectors of items, or postpones or refuses single texts. It returns a failure that
// is not due to the texts.
//
// A status does not show whether a text is to blame: some servers answer 500 to a long text, and
// some 400 to everything. So a failure is followed by a probe, and only if that succeeds is the
// batch halved to find the text.
func (c *column) embed(ctx context.Context, h *model.Handle, items []*batchItem) *modelapi.Error {
	if len(items) == 0 {
		return nil
	}
	texts, payers := make([]string, len(items)), make([]session.Identity, len(items))
	for i, item := range items {
		texts[i], payers[i] = item.text, item.row.payer.identity()
	}
	if n := modelapi.BatchSize(texts); n < len(texts) { // so that a failure loses only one request
		return c.embedBoth(ctx, h, items[:n], items[n:])
	}
	vectors, failure := c.call(ctx, h, texts, payers...)
	if failure == nil {
		for i, item := range items {
			item.vector = vectors[i]
		}
		return nil
	}
	if failure.Status == http.StatusTooManyRequests || failure.RetryAfter > 0 {
		return failure
	}
	if _, outage := c.call(ctx, h, []string{probeText}, server); outage != nil {
		return outage
	}
	if half := len(items) / 2; half > 0 {
		return c.embedBoth(ctx, h, items[:half], items[half:])
	}
	p, reason := items[0].row, fault.From(h.Fault(failure)).Message
	if p.failures++; failure.BadInput || p.failures == maxTextFailures {
		c.refuse(items[0], reason)
	} else if p.failures > 1 { // the first failure is most likely chance
		p.due = c.now().Add(textBackoff.Delay(p.failures - 1))
		c.reportProblem("a text has failed, and will be tried again: " + reason)
	}
	return nil
}

func (c *column) embedBoth(
	ctx context.Context, h *model.Handle, a, b []*batchItem,
) *modelapi.Error {
	if failure := c.embed(ctx, h, c.unchanged(ctx, a)); failure != nil {
		return failure
	}
	return c.embed(ctx, h, c.unchanged(ctx, b))
}

// call makes one request. A success ends the model's outage, if it had one.
func (c *column) call(
	ctx context.Context, h *model.Handle, texts []string, payers ...session.Identity,
) ([]value.Value, *modelapi.Error) {
	vectors, err := h.EmbedFor(ctx, texts, payers)
	if failure, ok := errors.AsType[*modelapi.Error](err); ok {
		return nil, failure
	} else if err != nil { // no tokens were reserved; the delay keeps the texts from being blamed
		return nil, &modelapi.Error{Message: err.Error(), Err: err, Retryable: true,
			RetryAfter: c.retryTime(err).Sub(c.now())}
	}
	if m := c.modelState(); m.failures > 0 {
		m.pause, m.problem = pause{}, ""
	}
	return vectors, nil
}

// refuse leaves a row without a vector, until it is next written.
func (c *column) refuse(item *batchItem, reason string) {
	delete(item.queue.pending, string(item.row.pk))
	c.refused++
	c.Logger.Warn("a text gets no embedding", "table", c.table.FullName(),
		"column", c.definition().Name, "reason", reason)
	c.reportProblem("a text gets no vector: " + reason)
}
