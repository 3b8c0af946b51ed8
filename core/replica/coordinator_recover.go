package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// Patience is how long a two-phase commit's record (a prepared write or a decision) may exist
// before Recover assumes that its coordinator has died. It counts from when this process first saw
// the record, because the record's own timestamp may come from a clock that is ahead.
const Patience = 3 * time.Second

// nonLeaderFactor multiplies Patience on nodes that don't lead a decided transaction's first shard.
// They finish the transaction only as a fallback, in case that leader can't reach the other shards.
const nonLeaderFactor = 4

type recordAges struct {
	now       func() time.Time
	firstSeen map[txRecord]time.Time // the records that the previous call of Recover saw
	seen      map[txRecord]time.Time // the records that the current call has seen so far
}

// txRecord identifies a two-phase commit's prepared write (intent) on a shard, or its decision.
type txRecord struct {
	tx       command.Tx
	shard    ident.ShardID
	decision bool
}

// olderThan notes that record k exists, and reports whether it was first seen at least age ago.
func (s *recordAges) olderThan(k txRecord, age time.Duration) bool {
	firstSeen, ok := s.firstSeen[k]
	if !ok {
		firstSeen = s.now()
	}
	s.seen[k] = firstSeen
	return s.now().Sub(firstSeen) >= age
}

// RecoverBy replaces the clock of Recover, so that a test need not wait for Patience.
func (c *Coordinator) RecoverBy(now func() time.Time) { c.ages.now = now }

// Run calls Recover at an interval until ctx ends.
func (c *Coordinator) Run(ctx context.Context, every time.Duration, logger *slog.Logger) {
	var logged time.Time
	for retry.Sleep(ctx, every) == nil {
		if err := c.Recover(ctx); err != nil && ctx.Err() == nil && time.Since(logged) > time.Minute {
			logged = time.Now()
			logger.Warn("failed to resolve transactions that lost their coordinator; will retry",
				"error", err)
		}
	}
}

// Recover finishes the transactions whose coordinator seems to have died; see Patience.
// It resolves the intents on shards that this node leads, and the commit decisions
// whose shards it can all reach. Call it periodically, and never concurrently.
func (c *Coordinator) Recover(ctx context.Context) error {
	c.ages.firstSeen, c.ages.seen = c.ages.seen, make(map[txRecord]time.Time)
	var errs []error
	for id := ident.SystemShard; id <= c.db.Layout().Last(); id++ {
		if Leads(c.log, id) {
			errs = append(errs, c.recoverIntents(ctx, id))
		}
	}
	return errors.Join(append(errs, c.recoverDecisions(ctx))...)
}

// recoverIntents finishes the transactions whose prepared writes on a shard are older than
// Patience. It proposes to abort each, which yields the existing decision if there is one.
func (c *Coordinator) recoverIntents(ctx context.Context, id ident.ShardID) error {
	v := c.db.View()
	list, err := c.machine.Intents(v, id)
	v.Release()
	if err != nil {
		return err
	}
	for _, i := range list {
		if !c.ages.olderThan(txRecord{tx: i.Tx, shard: id}, Patience) {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, finishTimeout)
		d, err := c.decide(bounded, command.Decide{Tx: i.Tx})
		if err == nil {
			_, errs := c.resolveParts(bounded, d, []command.Part{{Shard: id}}, false)
			err = errs[0]
		}
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

const decisionsPerRead = 256

// recoverDecisions resolves old committed transactions, and deletes their decision records.
func (c *Coordinator) recoverDecisions(ctx context.Context) error {
	for after := clock.Seq(0); ; {
		v := c.db.View()
		list, err := c.machine.Decisions(v, after, decisionsPerRead)
		v.Release()
		if err != nil {
			return err
		}
		for i := range list {
			if err := c.recoverDecision(ctx, &list[i]); err != nil {
				return err
			}
		}
		if len(list) < decisionsPerRead {
			return c.deleteResolved(ctx)
		}
		after = list[len(list)-1].Tx.Began
	}
}

func (c *Coordinator) recoverDecision(ctx context.Context, d *apply.Decision) error {
	if !d.Commit { // the record of an abort expires by itself
		return nil
	}
	age := Patience
	for i, p := range d.Parts {
		if !c.log.Holds(p.Shard) && !isEnabled(c.remote) {
			return nil
		}
		if i == 0 && !Leads(c.log, p.Shard) {
			age = nonLeaderFactor * Patience
		}
	}
	if !c.ages.olderThan(txRecord{tx: d.Tx, decision: true}, age) {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	_, errs := c.resolve(bounded, d, d.Parts)
	return errors.Join(errs...)
}

// deleteResolved deletes the decision records of resolved transactions, which otherwise
// wait for the next Decide. If it fails, a later Recover finds the records again.
func (c *Coordinator) deleteResolved(ctx context.Context) error {
	list := c.takeResolved()
	if len(list) == 0 {
		return nil
	}
	out, err := c.proposeDecision(ctx, &command.Decide{Resolved: list}, true)
	return cmp.Or(err, out.Err)
}
