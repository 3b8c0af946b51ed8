package embedfill

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

const batchSize = 64

// textBackoff spreads the attempts at a failing text over more than five hours.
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

// step looks for rows, and sends one batch. It reports whether another step may find work at once.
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
	next := slices.IndexFunc(c.retries, func(b retryBatch) bool {
		return !c.now().Before(b.due) && !(hasOneOwner(b.items) && b.items[0].queue.retrying)
	})
	m := c.modelState()
	if len(due) == 0 && next < 0 || c.now().Before(m.until) {
		return progressed || found, nil
	}
	h, err := c.openModel(ctx)
	if err != nil {
		c.modelState().extend(c.now(), 0)
		c.reportError(ctx, err)
		return false, nil
	}
	if !h.Matches(c.definition().Embed) || h.CanFill(c.definition()) != nil {
		return false, c.errOtherModel()
	}
	if c.retried = next >= 0 && (len(due) == 0 || !c.retried); c.retried {
		c.send(ctx, h, c.unchanged(ctx, c.retries[next].items), true)
		c.retries = slices.Delete(c.retries, next, next+1)
		return true, nil
	}
	var batch, held []*batchItem
	accepted := make(payerBytes)
	for _, q := range due {
		items, err := c.takeDue(ctx, h, q, m.maxTexts/len(due), accepted)
		if err != nil {
			c.pauseOwner(ctx, q, err)
		}
		for _, item := range items {
			switch {
			case !item.vector.IsNull():
				held = append(held, item)
			case item.row.failures > 0: // it must not fail another batch
				c.queueRetry(len(c.retries), time.Time{}, item)
			default:
				batch = append(batch, item)
			}
		}
	}
	c.send(ctx, h, batch, false)
	c.storeAll(ctx, held)
	return true, nil
}

// dueQueues finds pending rows, and returns the queues with due ones for a batch. The random
// order of the map gives each owner the same chance.
func (c *column) dueQueues(ctx context.Context) (due []*ownerQueue, progressed bool) {
	layout, now, limit := c.Tables.DB.Layout(), c.now(), c.modelState().maxTexts
	for owner, q := range c.owners {
		if c.table.ShardIn(layout, owner) != c.key.shard { // the new shard scans its rows
			clear(q.pending)
			delete(c.owners, owner)
			continue
		}
		if q.sending || now.Before(q.until) {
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
			if !p.batched && !now.Before(p.due) {
				due = append(due, q)
				break
			}
		}
		if len(due) == limit {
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

func (c *column) pauseOwner(ctx context.Context, q *ownerQueue, err error) {
	if c.reportRefusal(ctx, err); fault.Is(err, fault.RateLimitExceeded) {
		q.until = c.retryTime(err)
	} else {
		q.extend(c.now(), 0)
	}
}

// retryTime returns when to repeat a refused charge. The wait is bounded, as limits can be raised.
func (c *column) retryTime(err error) time.Time {
	return c.now().Add(boundedWait(fault.From(err).RetryAfter))
}

func boundedWait(d time.Duration) time.Duration { return min(max(d, backoff.Min), backoff.Max) }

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
func (c *column) takeDue(ctx context.Context, h *model.Handle, q *ownerQueue, limit int,
	accepted payerBytes,
) (items []*batchItem, err error) {
	if dropped, err := c.forgetDropped(q); dropped || err != nil {
		return nil, err
	}
	var due []*pendingRow
	for _, p := range q.pending {
		if !p.batched && !c.now().Before(p.due) {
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
	return append(items, c.chargeAll(ctx, h, c.withinTokens(h, unpaid, accepted))...), nil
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

// unchanged reads the texts of a retry again. It leaves out those that were edited, deleted or
// erased since the earlier request, which must not be sent any more.
func (c *column) unchanged(ctx context.Context, items []*batchItem) []*batchItem {
	keys := make(map[*ownerQueue][][]byte)
	for _, item := range items {
		if item.row.batched = false; item.queue.pending[string(item.row.pk)] == item.row {
			keys[item.queue] = append(keys[item.queue], item.row.pk)
		}
	}
	v := c.Tables.DB.View()
	defer v.Release()
	texts := make(map[*pendingRow]string)
	for q := range keys {
		dropped, err := c.forgetDropped(q)
		if !dropped && err == nil {
			err = c.reload(ctx, v, q, keys[q], func(p *pendingRow, r *unfilledRow) { texts[p] = r.text })
		}
		if err != nil {
			c.pauseOwner(ctx, q, err)
		}
	}
	return slices.DeleteFunc(slices.Clone(items), func(item *batchItem) bool {
		item.text = texts[item.row]
		return item.text == ""
	})
}

// refuse leaves a row without a vector, until it is next written.
func (c *column) refuse(item *batchItem, reason string) {
	delete(item.queue.pending, string(item.row.pk))
	c.refused++
	c.Logger.Warn("a text gets no embedding; see SHOW MODELS", "table", c.table.FullName(),
		"column", c.definition().Name, "bytes", len(item.text))
	c.reportProblem("a text gets no vector: " + reason)
}
