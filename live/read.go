package live

import (
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/privacy/sqlwarn"
	"github.com/kalamdb/kalamdb-go/internal/records/cost"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// GoneError is the error that a [Source] returns for a table that no longer exists. It
// ends the subscription with Reason, which should be the reason that a later call to
// [Hub.EndTable] will pass.
type GoneError struct{ Reason EndReason }

// Error implements error.
func (e *GoneError) Error() string {
	return "live: the table is no longer available: " + string(e.Reason)
}

var errTableDropped error = &GoneError{TableDropped}

// errTrimmed stops a read because history no longer has the changes that it
// needs. The subscriber then receives a Resync.
var errTrimmed = errors.New("live: the required history has been trimmed")

// yieldEvery is how many rows a snapshot or replay filters between two calls of fair.Yield. It is
// low because a filter can be slow.
const yieldEvery = 8

// errUnknownCursor stops a resume because the cursor does not belong to this
// history. The subscriber then receives a Resync.
var errUnknownCursor = errors.New("live: the cursor does not belong to this history")

// tableRead is one read of the rows that a query subscribes to. It holds a view until it is closed.
type tableRead struct {
	ownerRows
	hub          *Hub
	query        *predicate.Query
	applied      clock.Seq // the view contains the shard's commits up to this seq
	expiredBelow clock.Seq // rows with a lower seq have expired
	work         workspace // accounts for the read's temporary memory
	rowsRead     int64     // rows and changes read, apart from those the query engine reads
}

// storeRead is a tableRead for one subscription's Poll or Trace.
type storeRead struct {
	tableRead
	sub *Subscription
}

func (r *tableRead) openView(h *Hub, shard ident.ShardID, g *queryGroup) error {
	part, ok := h.opts.Source.Partition(g.query.Table, shard)
	if !ok {
		return errTableDropped
	}
	r.hub, r.query, r.user = h, g.query, g.key.feed.user
	r.rows = table.Table{Part: part, Cold: h.opts.Cold}
	r.view, r.applied = h.opts.Source.View(shard)
	r.expiredBelow = h.opts.Guard.ExpiredBelow(h.opts.Now(), g.query.Table.TTL)
	return nil
}

func (r *tableRead) images() images {
	return images{source: r.hub.opts.Source, work: &r.work, owner: r.user}
}

func (r *tableRead) close() {
	r.work.close()
	r.view.Release()
}

// read does one bounded read of the store for a subscription that is not live: it
// validates a cursor, loads a page or replays changes. No lock may be held.
func (s *Subscription) read(ctx context.Context, current state, most int) error {
	if !s.hub.beginRead() {
		return nil
	}
	defer s.hub.reads.Done()
	err := s.withLargeRows(ctx, func() error { return s.readWithSlot(ctx, current, most) })
	return s.handleReadResult(ctx, err)
}

func (s *Subscription) readWithSlot(ctx context.Context, current state, most int) error {
	slot, err := s.hub.reading.Acquire(ctx, s.claim())
	if err != nil {
		return err
	}
	defer slot.Release()
	return s.compute(ctx, func(ctx context.Context, usage *cost.Usage) error {
		err := s.readState(ctx, current, most, usage)
		for _, m := range s.out {
			switch m := m.(type) {
			case Batch:
				usage.RowsReturned += int64(len(m.Rows))
			case Changed:
				usage.RowsReturned++
			}
		}
		return err
	})
}

func (s *Subscription) claim() fair.Claim {
	return fair.Claim{User: s.owner, Role: ident.RoleUser}
}

// compute runs work in the subscriber's share of processor time, and charges the subscriber for it.
func (s *Subscription) compute(ctx context.Context, work cost.Work) error {
	ctx, task := s.hub.scheduler.Start(ctx, s.owner)
	defer task.Pause()
	if s.group.query.Rerun != nil {
		ctx = sqlwarn.WithSet(ctx, &s.group.warnings)
	}
	if s.meter == nil {
		return work(ctx, new(cost.Usage))
	}
	return s.meter.Measure(ctx, work)
}

// handleReadResult acts on the outcome of a read. It rechecks the subscriber's
// access, and if err is not nil, restarts or ends the subscription. It returns an
// error only if ctx has ended, in which case the read can be repeated.
func (s *Subscription) handleReadResult(ctx context.Context, err error) error {
	var gone *GoneError
	switch {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case err == nil && s.withinPublished():
		return nil
	case !s.Settle(): // Settle has ended s, which lost access; that may also have caused err
	case err == nil:
		return nil
	case errors.Is(err, errTrimmed):
		s.restart(HistoryTrimmed)
		return nil
	case errors.Is(err, errUnknownCursor):
		s.restart(CursorUnknown)
		return nil
	case errors.Is(err, errSchemaChanged):
		s.finish(SchemaChanged, nil)
	case errors.As(err, &gone):
		s.finish(gone.Reason, nil)
	case s.part && fault.Is(err, fault.RateLimitExceeded):
		// This subscription reads one group for a query over all groups, and has hit a limit. With
		// SUBSCRIPTION_LIMIT, that query omits the group instead of failing.
		s.finish(Failed, fault.New(fault.SubscriptionLimit, "%s", fault.From(err).Message))
	case s.call != nil:
		s.finish(Failed, fault.From(s.call.StepError(err)))
	default:
		s.finish(Failed, fault.From(err))
	}
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	s.emitEndLocked()
	return nil
}

func (s *Subscription) readState(
	ctx context.Context, current state, most int, u *cost.Usage,
) error {
	r, err := s.openRead(ctx)
	if err != nil {
		return err
	}
	defer r.close()
	defer func() { u.RowsRead += r.rowsRead }()
	switch current {
	case resuming:
		return r.resume(ctx)
	case loading:
		return r.load(ctx)
	}
	if s.opts.Policy == Conflate {
		return r.conflate(ctx, most)
	}
	return r.replay(ctx, most)
}

// openRead starts a read on the current view. The caller must close it.
func (s *Subscription) openRead(ctx context.Context) (*storeRead, error) {
	r := &storeRead{sub: s}
	if err := r.openView(s.hub, s.shard.id, s.group); err != nil {
		return nil, err
	}
	r.query = r.work.open(ctx, s, r.query)
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	if s.shard.firstViewSeq == 0 {
		s.shard.firstViewSeq = r.applied
	}
	return r, nil
}

// checkHistory returns errTrimmed unless the view still has every change after
// seq, and every row version that was current at seq.
func (r *storeRead) checkHistory(seq clock.Seq) error {
	floor, err := r.rows.HistoryFloor(r.view, r.user)
	if err == nil && seq < floor {
		err = errTrimmed
	}
	return err
}

// restart sends a Resync, so that the subscriber discards its rows, and starts a new snapshot.
func (s *Subscription) restart(why ResyncReason) {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	s.restartLocked(why)
}

func (s *Subscription) restartLocked(why ResyncReason) {
	s.snap, s.held, s.round = newSnapshot(s.opts.LastRows), nil, nil
	if s.visible != nil {
		s.visible = &visibleSet{}
	}
	s.opts.From = nil
	s.out = append(s.out, Resync{Reason: why})
	s.setStateLocked(loading, 0)
}

func (s *Subscription) setState(next state, pos clock.Seq) {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	s.setStateLocked(next, pos)
}

func (s *Subscription) setStateLocked(next state, pos clock.Seq) {
	if s.state == ended {
		return
	}
	s.state, s.pos = next, pos
	if next == lagging {
		s.base = pos
	}
}
