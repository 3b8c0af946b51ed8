package embedfill

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

const (
	// maxSearchBytes bounds the versions of a row that are read to find who wrote its text. Each
	// counts changeBytes more than its size.
	maxSearchBytes = 1 << 20
	changeBytes    = 512

	shareEvents = "texts to embed for half of limits.user.model_calls"
	// untracedShare is the key of Filler.shares for all untraced texts. It is no owner's id.
	untracedShare = " untraced"
)

// payer is who pays for embedding a text.
type payer struct {
	budget ident.UserID // a user, the visitors or a group; "" for no limit
	// untraced is set if a group or nobody pays only because the writer is unknown or gone. All such
	// texts have one share of calls and one user's tokens, so a user gains little by waiting until
	// the server has forgotten them.
	untraced bool
}

func (p payer) identity() session.Identity {
	id := server
	if group, ok := p.budget.Group(); ok {
		id.Group = group
	} else {
		id.Payer = p.budget
	}
	return id
}

func isUser(owner ident.UserID) bool {
	_, isGroup := owner.Group()
	return owner != "" && !isGroup
}

// payerOf returns the user who wrote a row's text, or else the row's owner.
func (c *column) payerOf(ctx context.Context, v *store.View, owner ident.UserID, r *unfilledRow) (
	payer, error,
) {
	writer, err := c.writerOf(ctx, v, owner, r)
	if err != nil {
		return payer{}, err
	}
	untraced := writer == ""
	for _, user := range []ident.UserID{writer, owner} {
		if !isUser(user) || user == commit.NoPayer {
			continue
		}
		switch account, err := c.Account(user); {
		case err != nil:
			return payer{}, err
		case account.Dropped:
			untraced = true
		case account.Role == ident.RoleUser:
			return payer{budget: user}, nil
		}
	}
	if isUser(owner) { // a service or a dba
		owner = ""
	}
	return payer{owner, untraced}, nil
}

// writerOf returns commit.PayerAt for the change that wrote a row's text. Later changes of other
// columns don't count, or whoever reacts to a message would pay for it. No user has caused the call
// for a text that is older than the column.
func (c *column) writerOf(ctx context.Context, v *store.View, owner ident.UserID, r *unfilledRow) (
	ident.UserID, error,
) {
	rows, err := c.rows(v)
	if err != nil {
		return "", err
	}
	shard, shardErr := c.Machine.Partition(c.key.shard)
	begun, begunErr := rows.Begun(v)
	trimmed, trimmedErr := rows.Trimmed(v)
	stored, _, storedErr := rows.Peek(v, owner, r.pk)
	if err := errors.Join(shardErr, begunErr, trimmedErr, storedErr); err != nil {
		return "", err
	}
	r = &unfilledRow{pk: r.pk, record: stored, text: r.text} // a segment may have a later schema
	for read := 0; read < maxSearchBytes; read += changeBytes + len(r.record.Payload) {
		seq := r.record.Seq
		schema, err := c.snapshot.Schema(c.table.ID, r.record.Schema)
		if err != nil {
			return "", err
		}
		if seq <= begun || !slices.Contains(schema.IDs, c.key.column) {
			return commit.NoPayer, nil
		}
		var before *unfilledRow
		if seq > trimmed {
			if before, err = c.previous(rows.Changes(ctx, v, owner, seq-1), r); err != nil {
				return "", err
			}
		}
		if before == nil || before.text != r.text {
			return commit.PayerAt(v, shard, seq)
		}
		r = before
	}
	return "", nil
}

// previous returns the version that r has replaced, or nil unless that needed a vector too. It
// closes changes, which must begin at r.
func (c *column) previous(changes *table.Changes, r *unfilledRow) (_ *unfilledRow, err error) {
	defer func() { err = errors.Join(err, changes.Close()) }()
	if !changes.Next() || changes.Entry().Seq != r.record.Seq || changes.Entry().Op == row.Insert {
		return nil, nil
	}
	if e := changes.Entry(); e.Op == row.Append && e.Piece.Column != c.table.Columns[c.source].ID {
		header := row.Record{Seq: e.Prev, Schema: r.record.Schema}
		return &unfilledRow{pk: r.pk, record: header, text: r.text}, nil
	}
	before, _, err := changes.Images()
	if err != nil {
		return nil, err
	}
	return c.decode(r.pk, *before)
}

// payerBytes is the size of each payer's texts in one batch.
type payerBytes map[ident.UserID]int

// withinTokens returns the items that fit into the daily limits of tokens, and adds them to
// accepted. A batch has at most a day's tokens of each payer, from however many groups.
func (c *column) withinTokens(h *model.Handle, items []*batchItem, accepted payerBytes) (
	fitting []*batchItem,
) {
	if today := c.now().Truncate(24 * time.Hour); !today.Equal(c.untracedDay) {
		c.untracedDay, c.untracedBytes = today, 0
	}
	untraced := c.untracedBytes
	for _, item := range items {
		p, size := item.row.payer, len(item.text)
		switch refusal := h.PaidBy(p.identity()).CheckInput(size); {
		case refusal != nil:
			c.awaitHigherLimit(item, refusal.Message)
		case p.untraced && !c.Models.FitsUserLimit(untraced+size):
			c.awaitHigherLimit(item, "the texts of unknown writers have used one user's tokens for "+
				"today (limits.user.model_tokens)")
		case p.budget == "" || c.Models.FitsUserLimit(accepted[p.budget]+size):
			accepted[p.budget] += size
			if fitting = append(fitting, item); p.untraced {
				untraced += size
			}
		}
	}
	return fitting
}

func (c *column) awaitHigherLimit(item *batchItem, reason string) {
	item.row.refusedAt, item.row.due = c.now(), c.now().Add(backoff.Max)
	c.reportProblem("some rows are waiting: " + reason)
}

// chargeAll returns the items that their payers had room for. The others wait.
func (c *column) chargeAll(ctx context.Context, h *model.Handle, items []*batchItem) (
	charged []*batchItem,
) {
	byPayer := make(map[payer][]*batchItem)
	for _, item := range items {
		byPayer[item.row.payer] = append(byPayer[item.row.payer], item)
	}
	for p, items := range byPayer {
		paid, err := c.charge(ctx, h, p, len(items))
		for i, item := range items {
			if item.row.charged = i < paid; !item.row.charged {
				item.row.refusedAt, item.row.due = c.now(), c.retryTime(err)
			} else if p.untraced {
				c.untracedBytes += len(item.text)
			}
		}
		if charged = append(charged, items[:paid]...); err == nil {
			continue
		}
		if q := items[0].queue; isUser(q.owner) && p.budget == q.owner {
			c.pauseOwner(ctx, q, err)
		} else {
			c.reportRefusal(ctx, err)
		}
	}
	return charged
}

// charge counts up to n calls against a payer's limit. With an error, it has counted fewer.
func (c *column) charge(ctx context.Context, h *model.Handle, p payer, n int) (
	paid int, err error,
) {
	share, taken := string(p.budget), n
	if p.untraced {
		share = untracedShare
	}
	if share != "" && c.shares != nil {
		for taken = 0; taken < n; taken++ {
			if err = c.shares.Take(share, shareEvents); err != nil {
				break
			}
		}
		defer func() {
			for range taken - paid {
				c.shares.Refund(share)
			}
		}()
	}
	for paid = taken; paid > 0; paid /= 2 {
		refused := h.PaidBy(p.identity()).Charge(ctx, paid)
		if refused == nil {
			break
		}
		if err = refused; !fault.Is(err, fault.RateLimitExceeded) {
			paid = 0
		}
	}
	return paid, err
}
