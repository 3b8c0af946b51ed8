// Package embedfill fills the columns that are declared with EMBED ... USING.
//
// A write that changes a text sets its vector to NULL, so nothing here affects whether a result is
// right, only when a row gets its vector. Each node works on the shards that it leads:
//
//   - find.go finds the rows that have a text and no vector. It scans a new column once, and then
//     follows the shard's journal, so writers don't have to report anything.
//   - payer.go charges the writer of each text, and skipped.go passes over those who must wait.
//   - batch.go collects texts that have stopped changing.
//   - request.go sends them to the model, and handles its failures.
//   - store.go writes a vector if the row still has the text that was sent.
//   - cursor.go stores how far the journal has been dealt with, which saves the next leader a scan.
//
// Each request has a goroutine, which ends before the periodic task returns.
// See docs/adr/0094-embedding-columns.md.
package embedfill

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/internal/limits/ratelimit"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/table"
)

const (
	pollInterval = 500 * time.Millisecond
	// problemTime is how long SHOW MODELS shows a failure that is not repeated.
	problemTime = 10 * time.Minute
)

// backoff delays the work for a model, a column or an owner after a failure.
var backoff = retry.Backoff{Min: time.Second, Max: 2 * time.Minute}

// Dependencies are what a Filler works with. Only Cold may be nil.
type Dependencies struct {
	Tables  *system.Tables
	Machine *apply.Machine
	Catalog *catalog.Catalog
	Cold    table.Cold
	Models  *model.Service
	// CallsPerHour is the limit of each owner's model calls, or less than 1 for none.
	CallsPerHour int
	Account      func(ident.UserID) (access.Target, error)
	// TryCommit commits writes, and returns false if one of their rows is in use or has changed.
	TryCommit func(context.Context, *store.View, *writeset.Set) (bool, error)
	Logger    *slog.Logger
}

// Filler fills the columns in the shards that this node leads. Only one goroutine may use it.
type Filler struct {
	Dependencies
	seed maphash.Seed
	// shares limits filling to half of each payer's calls. It is nil if those have no limit.
	shares *ratelimit.Buckets
	// untracedBytes is the size of the untraced texts that were charged on untracedDay; see payer.
	untracedBytes int
	untracedDay   time.Time

	snapshot *catalog.Snapshot
	tables   []*ddl.Table // those of snapshot that have columns to fill
	columns  map[columnKey]*column
	models   map[string]*modelState
	cursors  map[ident.ShardID]*storedCursors

	steps   int64
	running int // requests that have yet to be received from ended
	ended   chan *request

	filled, refused int64
	heldVectors     int // at least the number that pending rows hold
	longKeyBytes    int // at least the size of their long keys
}

// modelState is the recent history of a model's calls.
type modelState struct {
	pause
	changed   time.Time // of the definition that was last seen
	problem   string
	problemAt time.Time

	requests []*request // running, oldest first
	maxTexts int        // of a new batch; a failure halves it, and a success adds one
}

// pause delays work after failures.
type pause struct {
	until    time.Time
	failures int // in a row
}

func (p *pause) extend(now time.Time, atLeast time.Duration) {
	p.failures++
	p.until = now.Add(max(backoff.Delay(p.failures), min(atLeast, time.Hour)))
}

// New returns a Filler, which works when its Entry is scheduled.
func New(deps Dependencies) *Filler {
	f := &Filler{Dependencies: deps, seed: maphash.MakeSeed(), columns: make(map[columnKey]*column),
		models: make(map[string]*modelState), cursors: make(map[ident.ShardID]*storedCursors),
		ended: make(chan *request)}
	if deps.CallsPerHour > 0 {
		f.shares = ratelimit.New(max(deps.CallsPerHour/2, 1), time.Hour, f.now)
	}
	return f
}

// Entry returns the filler's periodic task.
func (f *Filler) Entry() schedule.Entry {
	return schedule.Entry{Name: "fill embedding columns", Times: schedule.Every(pollInterval),
		Place: schedule.EveryNode, Run: f.run}
}

func (f *Filler) now() time.Time { return f.Tables.Clock.Time() }

// run works until nothing is due or running. The columns of a model take turns.
func (f *Filler) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		for cancel(); f.running > 0; {
			f.finish(ctx, <-f.ended)
		}
	}()
	byTurn := func(a, b *column) int { return cmp.Compare(a.lastStep, b.lastStep) }
	for busy := true; (busy || f.running > 0) && ctx.Err() == nil; {
		f.finishEnded(ctx, !busy)
		busy = false
		f.followCatalog()
		if err := f.followModels(); err != nil {
			return err
		}
		for _, c := range slices.SortedFunc(maps.Values(f.columns), byTurn) {
			if f.now().Before(c.until) || !c.modelState().hasRoom() {
				continue
			}
			f.steps++
			c.lastStep = f.steps
			progressed, err := c.step(ctx)
			if err != nil {
				c.extend(f.now(), 0)
				c.reportError(ctx, err)
				continue
			}
			c.failures, busy = 0, busy || progressed
		}
		f.recountLongKeys()
		f.publishStatus()
		f.saveCursors(ctx)
	}
	return ctx.Err()
}

// send starts a request with as many items as fit. The others stay pending.
func (c *column) send(ctx context.Context, h *model.Handle, items []*batchItem, isRetry bool) {
	if len(items) == 0 {
		return
	}
	r := &request{column: c, model: c.modelState(), handle: h, isRetry: isRetry, started: time.Now()}
	for _, item := range items {
		r.texts, r.payers = append(r.texts, item.text), append(r.payers, item.row.payer.identity())
		r.throttled = r.throttled || item.row.throttled
	}
	n := h.BatchSize(r.texts)
	r.items, r.texts, r.payers = slices.Clone(items[:n]), r.texts[:n], r.payers[:n]
	r.markRunning(true)
	r.model.requests = append(r.model.requests, r)
	c.running++
	go func() {
		r.run(ctx)
		c.ended <- r
	}()
}

// finishEnded finishes the requests that have ended. If idle, it first waits a while for one.
func (f *Filler) finishEnded(ctx context.Context, idle bool) {
	if idle {
		select {
		case r := <-f.ended:
			f.finish(ctx, r)
		case <-time.After(pollInterval):
		}
	}
	for range f.running {
		select {
		case r := <-f.ended:
			f.finish(ctx, r)
		default:
		}
	}
}

// followCatalog updates the set of columns to the catalogue and to the shards that this node leads.
func (f *Filler) followCatalog() {
	if snapshot := f.Catalog.Snapshot(); snapshot != f.snapshot {
		f.snapshot, f.tables = snapshot, nil
		for _, t := range snapshot.All() {
			if t.State == ddl.Ready && t.HasEmbed() {
				f.tables = append(f.tables, t)
			}
		}
	}
	if len(f.tables) == 0 && len(f.columns) == 0 {
		return
	}
	current := make(map[columnKey]*column)
	for _, t := range f.tables {
		for _, shard := range t.ShardsIn(f.Tables.DB.Layout()) {
			if !replica.Leads(f.Tables.Log, shard) {
				continue
			}
			for i := range t.Columns {
				if t.Columns[i].Embed == nil {
					continue
				}
				key := columnKey{t.ID, t.Columns[i].ID, shard}
				c := f.columns[key]
				if c == nil {
					c = &column{Filler: f, key: key, owners: make(map[ident.UserID]*ownerQueue)}
				}
				c.define(t, i)
				current[key] = c
			}
		}
	}
	f.columns = current
}

// followModels ends the pause of a model whose definition has changed.
func (f *Filler) followModels() error {
	for name, m := range f.models {
		if m.failures == 0 {
			continue
		}
		var d model.Definition
		if _, err := f.Tables.Get(catalog.KeptModels, name, &d); err != nil {
			return err
		}
		if !d.Changed.Equal(m.changed) {
			*m = modelState{changed: d.Changed, requests: m.requests, maxTexts: batchSize}
		}
	}
	return nil
}

// modelState returns the state of the column's model.
func (c *column) modelState() *modelState {
	name := c.definition().Embed.Model
	if c.models[name] == nil {
		c.models[name] = &modelState{maxTexts: batchSize}
	}
	return c.models[name]
}

// reportProblem shows in SHOW MODELS why some of the column's rows are not filled.
func (c *column) reportProblem(reason string) {
	m := c.modelState()
	m.problem = fmt.Sprintf("column %s of table %s: %s", c.definition().Name, c.table.FullName(),
		reason)
	m.problemAt = c.now()
}

// reportError logs and shows a failure, unless it is only due to a concurrent change.
func (c *column) reportError(ctx context.Context, err error) {
	if ctx.Err() != nil || fault.Is(err, fault.TransactionConflict) || store.IsMoved(err) ||
		fault.Is(err, fault.NotLeader) || fault.Is(err, fault.TableNotFound) {
		return
	}
	c.Logger.Warn("can't fill an embedding column at the moment", "table", c.table.FullName(),
		"column", c.definition().Name, "error", err)
	c.reportProblem(fault.From(err).Message)
}

// publishStatus updates the metrics and problems, and forgets the models that no column uses.
func (f *Filler) publishStatus() {
	if len(f.columns) == 0 && len(f.models) == 0 && f.Models.Filling().Pending == 0 {
		return
	}
	status := model.FillStatus{Filled: f.filled, Refused: f.refused, Problems: map[string]string{}}
	used := make(map[string]bool)
	f.heldVectors = 0
	for _, c := range f.columns {
		used[c.definition().Embed.Model] = true
		for _, q := range c.owners {
			status.Pending += int64(len(q.pending) + q.skipped.count)
			f.heldVectors += min(q.heldVectors, len(q.pending))
		}
	}
	maps.DeleteFunc(f.models, func(name string, _ *modelState) bool { return !used[name] })
	for name, m := range f.models {
		if m.problem != "" && (m.failures > 0 || f.now().Sub(m.problemAt) < problemTime) {
			status.Problems[name] = m.problem
		}
	}
	f.Models.ReportFilling(status)
}
