package flows

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// This file is the part of a round that the leader of a shard of users does; see round.go.

const (
	// A batch has roundBatchRuns runs in all shards together, or the flow's concurrency in each.
	roundBatchRuns = 512
	maxBatchRuns   = 1024 // in one shard
	maxBatchOwners = 2048 // that are looked at, with or without a run

	// How long a leader waits for a batch, to measure its cost. Calls take time without being load,
	// so they go on while the round rests.
	batchWait     = 2 * time.Second
	callBatchWait = 200 * time.Millisecond
	batchStall    = time.Second // without any run ending
	batchPoll     = 20 * time.Millisecond

	ownerInfix   = "-o"                         // in the id of an owner's run, before the owner's hash
	cursorSuffix = flowrun.PageInfix + "owners" // of the name of a cursor's document
	afterIDs     = "~"                          // sorts after each character of an id
)

// roundOrder asks the leader of a shard for the next batch of a round.
type roundOrder struct {
	Round   string `json:"id"`
	Version int    `json:"version,omitempty"`
	Event   event  `json:"event,omitzero"`
	Forget  bool   `json:"forget,omitempty"` // remove the cursor instead
}

// batchReport answers a roundOrder.
type batchReport struct {
	flowrun.ShardProgress
	Busy time.Duration `json:"busy,omitempty"` // how long the batch took; 0 if there was none
	// The shard's count of commits, before and after the batch.
	CommitsBefore uint64 `json:"commits_before,omitempty"`
	CommitsAfter  uint64 `json:"commits_after,omitempty"`
}

// batch is one roundOrder in one shard.
type batch struct {
	*Service
	order   *roundOrder
	shard   ident.ShardID
	root    ident.ShardID // the initial shard that it descends from, or itself
	prefix  string        // of the ids of the round's runs in the root and its descendants
	flow    *Flow
	version *Version
	stream  *stream        // nil if the flow has no runs here
	fence   writeset.Write // of the shard's lease, which a split ends

	cursor   flowrun.RoundCursor
	cursorAt clock.Seq // of its document; 0 for none

	condition *ddl.Table
}

// roundHere executes an order in a shard that this node leads.
func (s *Service) roundHere(ctx context.Context, id ident.ShardID, order *roundOrder) (
	report batchReport, err error,
) {
	round, ok := flowrun.ParseID(order.Round)
	if !ok {
		return report, fault.New(fault.MalformedRequest, "%.60q is not the id of a round", order.Round)
	}
	unique := strings.SplitN(order.Round, "-", 3)[2]
	b := &batch{Service: s, order: order, shard: id, root: rootOf(s.DB.Layout(), id)}
	b.prefix = fmt.Sprintf("%d-%d-%s%s", round.Flow, b.root, unique, ownerInfix)
	page := run{Run: flowrun.Run{Cursor: &b.cursor}}
	if b.cursorAt, err = s.On(id).Get(catalog.KeptOpenRuns, b.cursorName(), &page); err != nil {
		return report, err
	}
	if page.Event.Shard != id { // it is inherited, and the shard that wrote it reports these
		b.cursor.Started, b.cursor.Skipped = 0, 0
	}
	if order.Forget {
		if b.cursorAt > 0 {
			err = s.On(id).Write(ctx, catalog.KeptOpenRuns.Delete(b.cursorName(), b.cursorAt))
		}
		return report, err
	}
	if err := b.prepare(ctx, round.Flow); err != nil {
		return report, err
	}
	report.CommitsBefore = s.Log.Changes(id)
	if report.Busy, err = b.run(ctx); err != nil {
		return report, err
	}
	report.CommitsAfter = s.Log.Changes(id)
	c := &b.cursor
	report.ShardProgress = flowrun.ShardProgress{Started: c.Started, Skipped: c.Skipped,
		Listed: c.Listed, Finished: c.Listed && len(c.Pending) == 0}
	return report, nil
}

func (b *batch) cursorName() string { return b.prefix + cursorSuffix }

// prepare finds the round's version, and the flow's runs in the shard.
func (b *batch) prepare(ctx context.Context, flow int) (err error) {
	if b.flow, err = b.latest(ctx, flow); err == nil && b.flow == nil {
		if err = b.load(); err == nil { // it may be new to this node
			b.flow = b.Service.flow(flow)
		}
	}
	if err != nil {
		return err
	}
	if b.flow != nil {
		b.version = b.flow.version(b.order.Version)
	}
	if b.version == nil || b.version.Each == nil {
		return errNoRun(b.order.Round)
	}
	sh := b.loadedShard(b.shard)
	for ; sh == nil; sh = b.loadedShard(b.shard) { // a new leader needs a moment
		if !b.Leads(b.shard) {
			return replica.NotLeading(b.shard)
		}
		if err := retry.Sleep(ctx, batchPoll); err != nil {
			return err
		}
	}
	b.stream, b.fence = b.streamIn(b.shard, flow), sh.fence
	return nil
}

// loadedShard returns nil unless this node runs the flows of a shard, and has read their stored
// runs.
func (s *Service) loadedShard(id ident.ShardID) *shard {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sh := s.shards[id]; sh != nil && sh.loaded.Load() {
		return sh
	}
	return nil
}

// run starts as many runs as there is room for, waits for them, and returns how long that took.
func (b *batch) run(ctx context.Context) (busy time.Duration, err error) {
	began := time.Now()
	if b.cursor.Pending, err = b.stillPending(b.cursor.Pending, 0); err != nil {
		return 0, err
	}
	earlier := slices.Clone(b.cursor.Pending)
	size := min(max(roundBatchRuns/b.DB.Layout().Count, b.flow.Concurrency), maxBatchRuns)
	if b.cursor.Listed || len(earlier) >= size || b.flow.Paused || b.stream.isOverloaded() {
		return 0, nil
	}
	writes, err := b.plan(ctx, size)
	if err != nil {
		return 0, err
	}
	w, err := catalog.KeptOpenRuns.Put(b.cursorName(), &flowrun.Run{ID: b.cursorName(),
		Flow: b.flow.ID, Name: b.flow.FullName(), Version: b.version.Number, State: flowrun.Page,
		Cursor: &b.cursor,
		Event:  event{Shard: b.shard, Seq: b.order.Event.Seq, Time: b.order.Event.Time}}, b.cursorAt)
	if err != nil {
		return 0, err
	}
	out, err := b.On(b.shard).Commit(ctx, nil, append(writes, w, b.fence)...)
	if err != nil {
		return 0, err
	}
	left, lastEnd, err := b.await(ctx, b.cursor.Pending[len(earlier):], out.Seq)
	b.cursor.Pending = append(earlier, left...)
	return max(lastEnd.Sub(began), time.Millisecond), err
}

// isOverloaded reports whether a stream, which may be nil, takes no new runs.
func (t *stream) isOverloaded() bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.overloaded()
}

// await waits for the runs that were stored at a seq. It returns those that are still pending, and
// the last time at which the batch was seen to make progress.
func (b *batch) await(ctx context.Context, runs []string, storedAt clock.Seq) (
	pending []string, lastEnd time.Time, err error,
) {
	limit := batchWait
	if slices.ContainsFunc(b.version.Steps, func(s ast.FlowStep) bool { return callsService(&s) }) {
		limit = callBatchWait
	}
	began := time.Now()
	for lastEnd = began; len(runs) > 0 && err == nil; runs = pending {
		if time.Since(began) > limit || time.Since(lastEnd) > batchStall {
			break
		}
		if err = retry.Sleep(ctx, batchPoll); err == nil {
			pending, err = b.stillPending(runs, storedAt)
		}
		if len(pending) < len(runs) {
			lastEnd = time.Now()
		}
	}
	return runs, lastEnd, err
}

// stillPending returns those of the runs that are queued or in their first attempt. Documents up to
// the seq queuedAt are known to be queued.
func (b *batch) stillPending(hashes []string, queuedAt clock.Seq) (pending []string, err error) {
	v := b.DB.View()
	defer v.Release()
	open := catalog.KeptOpenRuns.On(b.shard)
	for _, hash := range hashes {
		r := struct{ State flowrun.State }{flowrun.Queued}
		seq, err := open.Seq(b.DB, v, b.prefix+hash)
		if err == nil && seq > queuedAt {
			_, err = open.Get(b.DB, v, b.prefix+hash, &r)
		}
		if err != nil {
			return nil, err
		}
		if seq > 0 && (r.State == flowrun.Queued || r.State == flowrun.Running) {
			pending = append(pending, hash)
		}
	}
	return pending, nil
}

// plan moves the cursor on until size runs are pending, and returns the writes of the new ones.
func (b *batch) plan(ctx context.Context, size int) (writes []writeset.Write, err error) {
	v := b.DB.View()
	defer v.Release()
	c := &b.cursor
	if b.cursorAt == 0 && b.checksOverlap() && b.stream.hasRuns() {
		if c.Earlier, err = b.unfinishedRounds(v); err != nil {
			return nil, err
		}
	}
	owners, err := b.listOwners(v, b.shard, b.version.Each, c.Next)
	if err != nil {
		return nil, err
	}
	for seen, bytes := 0, 0; ; seen++ {
		if c.Next, err = owners.next(ctx); err != nil {
			return nil, err
		}
		if c.Listed = c.Next == ""; c.Listed || len(c.Pending) == size || seen == maxBatchOwners ||
			bytes > largeWrite {
			return writes, nil
		}
		r, err := b.runFor(ctx, v, c.Next)
		if err != nil {
			return nil, err
		}
		if r == nil {
			continue
		}
		w, err := catalog.KeptOpenRuns.Put(r.ID, r, 0)
		if err != nil {
			return nil, err
		}
		writes, bytes = append(writes, w), bytes+len(w.Payload)
		if c.Started++; r.After == "" { // or it would hold up the round while it is queued
			c.Pending = append(c.Pending, strings.TrimPrefix(r.ID, b.prefix))
		}
	}
}

// ownerRunID returns the id of an owner's run in the round with that prefix.
func ownerRunID(prefix string, owner ident.UserID) string {
	sum := sha256.Sum256([]byte(prefix + string(owner)))
	return fmt.Sprintf("%s%x", prefix, sum[:12])
}

// runFor returns an owner's run, or nil if the owner gets none in this round.
func (b *batch) runFor(ctx context.Context, v *store.View, owner ident.UserID) (*run, error) {
	e := b.order.Event
	e.Shard, e.Owner = b.shard, owner
	if gone, err := b.erased(&e); gone || err != nil {
		return nil, err
	}
	r := b.flow.run(ownerRunID(b.prefix, owner), e)
	r.Version = b.version.Number
	// Only a deposed leader's late request, after the cursor was removed, finds a run here.
	if stored, err := b.isStored(v, r); stored || err != nil {
		return nil, err
	}
	holds, err := b.conditionHolds(ctx, e)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		r.fail(b.Now(), errCondition(err))
		return r, nil
	case !holds:
		return nil, nil
	}
	previous, err := b.previousRun(v, owner)
	switch {
	case err != nil:
		return nil, err
	case previous == nil:
	case b.version.Overlap == ast.OverlapQueue && previous.After == "":
		r.After = previous.ID
	default:
		b.cursor.Skipped++
		return nil, nil
	}
	return r, nil
}

func (b *batch) isStored(v *store.View, r *run) (bool, error) {
	seq, err := catalog.KeptOpenRuns.On(b.shard).Seq(b.DB, v, r.ID)
	if err == nil && seq == 0 {
		seq, err = catalog.KeptRuns.On(b.shard).Seq(b.DB, v, r.FinalName())
	}
	return seq > 0, err
}

// conditionHolds evaluates the flow's WHEN for an owner's event.
func (b *batch) conditionHolds(ctx context.Context, e event) (holds bool, err error) {
	if b.version.When == "" {
		return true, nil
	}
	if b.condition == nil {
		if b.condition, err = b.flow.conditionTable(b.version, nil); err != nil {
			return false, err
		}
	}
	e.About = nil // a condition can't use the arguments of RUN FLOW
	return b.holds(ctx, b.condition, &e, nil)
}

// checksOverlap reports whether an owner's unfinished run matters. RUN FLOW ignores overlap.
func (b *batch) checksOverlap() bool {
	return b.order.Event.Action == scheduleAction && b.version.Overlap != ast.OverlapAllow
}

// previousRun returns an owner's latest run of an earlier round that has not ended, or nil.
func (b *batch) previousRun(v *store.View, owner ident.UserID) (*run, error) {
	const fewRounds = 8 // beyond that, memory is asked first
	if len(b.cursor.Earlier) > fewRounds && !b.stream.mayHaveRunsOf(owner) {
		return nil, nil
	}
	for _, prefix := range slices.Backward(b.cursor.Earlier) {
		r := new(run)
		seq, err := catalog.KeptOpenRuns.On(b.shard).Get(b.DB, v, ownerRunID(prefix, owner), r)
		if err != nil || seq > 0 && r.State != flowrun.Failed {
			return r, err
		}
	}
	return nil, nil
}

// hasRuns reports whether a stream, which may be nil, has unfinished runs.
func (t *stream) hasRuns() bool {
	if t == nil {
		return false
	}
	runs, _ := t.status()
	return runs > 0
}

// mayHaveRunsOf reports whether a stream, which may be nil, has unfinished runs of an owner or of
// another with the same key.
func (t *stream) mayHaveRunsOf(owner ident.UserID) bool {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.shares[flowrun.KeyOf(owner)] != nil
}

// unfinishedRounds returns the prefixes of the flow's rounds that have unfinished runs in the
// shard, oldest first. It skips the rest of a round once it has found one.
func (b *batch) unfinishedRounds(v *store.View) (prefixes []string, err error) {
	all := fmt.Sprintf("%d-%d-", b.flow.ID, b.root)
	for from := all; ; {
		err := catalog.KeptOpenRuns.On(b.shard).Between(b.DB, v, from, all+afterIDs, false,
			func(name string, _ clock.Seq, decode func(any) error) error {
				round, _, ofOwner := strings.Cut(name, ownerInfix)
				var r struct{ State flowrun.State }
				if err := decode(&r); err != nil || !ofOwner ||
					r.State == flowrun.Failed || r.State == flowrun.Page {
					return err
				}
				prefixes, from = append(prefixes, round+ownerInfix), round+ownerInfix+afterIDs
				return errEnough
			})
		if !errors.Is(err, errEnough) {
			return prefixes, err
		}
	}
}

// redactCursor moves a cursor that points at an erased user on to the next owner.
func (s *Service) redactCursor(shard ident.ShardID, d *catalog.Document, page *run,
	erased ident.UserID,
) (bool, error) {
	c := page.Cursor
	if c.Next != erased {
		return false, nil
	}
	v := s.DB.View()
	defer v.Release()
	everybody := &ast.FlowOwners{Users: true} // the table of IN may be gone
	owners, err := s.listOwners(v, shard, everybody, justAfter(erased))
	if err == nil {
		c.Next, err = owners.next(s.life)
	}
	if err != nil {
		return false, err
	}
	c.Listed = c.Next == ""
	d.Text, err = json.Marshal(page)
	return true, err
}
