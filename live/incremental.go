package live

import (
	"context"
	"errors"
	"slices"
	"sort"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/liveshare"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// incremental maintains the result of a re-evaluated query by recomputing only the rows that
// changes affect; see predicate.Incremental.
//
// An update reads the history of each followed table since the previous view, and collects the
// keys of the relevant changes: the dirty keys. It runs the query once for each of them on the
// current view, removes the rows that have a dirty key, and merges the recomputed rows in. Rows are
// recomputed and never adjusted, so neither the order of the changes nor seeing one twice matters.
// If the dirty keys can't be determined, or there are too many, it runs the whole query instead.
//
// These invariants hold after each update:
//
//  1. The rows are in the order of their sort keys.
//  2. If truncated is not set, they are all rows of the query. Otherwise they include every row
//     that sorts before boundary, and none that sorts after it. A recomputed row beyond boundary
//     is dropped, because unknown rows may precede it.
//  3. If truncated is set, there is at least one row after those that subscribers see, so it is
//     always known whether the window can be extended. A whole run restores this when the reserve
//     is used up, unless that row causes an error.
//  4. Rows with equal identities are numbered in order, as a whole run would number them.
//
// An update makes a few passes over the digests of the rows. An index from keys to rows would
// avoid that, but each version of a result needs its own list anyway, and the index would take
// memory for every user and query. Stored join state, as in DBSP, was rejected for that reason too.
type incremental struct {
	query *predicate.Query
	plan  *predicate.Incremental

	// discard is the number of leading rows that are not stored: those of a very large OFFSET.
	// Without them, a change can't be applied incrementally.
	discard int
	// The statement's own result is the limit rows after the first skip stored ones.
	skip, limit int
	capacity    int // maximum number of stored rows

	rows      []*entry   // shared with versions, so never modified
	digests   rowDigests // of rows; empty from a whole run until the next update
	truncated bool
	boundary  string

	shared   sharedTables
	ranWhole bool // the last update ran the whole query

	publishedBytes int // of the sharedUpdate that the last update computed, if any

	total total // if the rows are partial aggregates
}

// incrementalPlan returns how q is updated incrementally, or nil if it is not.
func incrementalPlan(q *predicate.Query) *predicate.Incremental {
	if q.Rerun == nil {
		return nil
	}
	return q.Rerun.Incremental
}

func newIncremental(q *predicate.Query, opts *Options) *incremental {
	k := &incremental{query: q, plan: q.Rerun.Incremental, limit: all, capacity: all}
	if k.plan.Total != nil {
		k.query = partialQuery(q)
	}
	if k.plan.Windowed {
		k.skip, k.limit = k.plan.Offset, k.plan.Limit
	}
	if k.skip > opts.WindowRows {
		k.discard, k.skip = k.skip, 0
	}
	return k
}

// keep implements keeper.
func (k *incremental) keep(ctx context.Context, g *glance, since clock.Seq, most int) (
	entries []*entry, more bool, err error,
) {
	if k.plan.Total != nil {
		entries, err = k.keepTotal(ctx, g, since)
		return entries, false, err
	}
	return k.keepRows(ctx, g, since, most)
}

func (k *incremental) keepRows(ctx context.Context, g *glance, since clock.Seq, most int) (
	entries []*entry, more bool, err error,
) {
	if opts := &g.hub.opts; k.plan.Windowed {
		// One row more than ResultRows is enough to refuse the result.
		most = min(most, max(opts.WindowRows, addSaturating(k.skip+1, opts.ResultRows)))
		k.capacity = addSaturating(most, reserveFor(most))
	}
	var shared *sharedUpdate
	updated := false
	if since > 0 {
		k.publishedBytes = 0
		shared = k.familyUpdate(ctx, g, since)
		if updated, err = k.update(ctx, g, since, shared); err != nil {
			return nil, false, err
		}
	}
	if k.ranWhole = !updated || k.truncated && len(k.rows) <= most; k.ranWhole {
		if err := k.runWhole(ctx, g, most); err != nil {
			return nil, false, err
		}
	} else if shared != nil {
		g.applied = shared.to
	}
	if len(k.rows) <= most {
		return k.rows, k.truncated, nil // as after an error in the row just beyond the window
	}
	return slices.Clone(k.rows[:most]), true, nil // a copy, so that it does not pin the reserve
}

// runWhole replaces all rows. Subscribers see the first most of them.
func (k *incremental) runWhole(ctx context.Context, g *glance, most int) error {
	c := newRowCollector(g, k.query, k.rows)
	k.digests = rowDigests{}
	discard, size := k.discard, resultSize{}
	limited, cancel := g.hub.withRerunTimeout(ctx)
	defer cancel()
	err := k.run(limited, g, predicate.Part{}, func(row computedRow) error {
		if discard > 0 {
			discard--
			return nil
		}
		if at := len(c.entries) - k.skip; at >= 0 && at < k.limit {
			if size.add(row.values); size.exceeds(&g.hub.opts) {
				return resultTooLarge(&g.hub.opts)
			}
		}
		return c.add(row)
	})
	if n := len(c.entries); k.mayBeBeyondWindow(err) && n >= max(most, 1) {
		k.truncated, k.boundary = true, c.entries[n-1].sort
		k.rows = k.truncate(c.entries)
		return nil
	}
	if err != nil {
		return g.hub.rerunError(ctx, limited, err)
	}
	k.truncated, k.boundary = false, ""
	k.rows = k.truncate(c.entries)
	return nil
}

// mayBeBeyondWindow reports whether an error may come from a row that the statement itself,
// with its LIMIT, never evaluates. Such an error only cuts the reserve short.
func (k *incremental) mayBeBeyondWindow(err error) bool {
	return k.plan.Windowed && (fault.Is(err, fault.InvalidSQL) ||
		fault.Is(err, fault.ValueOutOfRange) || fault.Is(err, fault.TypeMismatch))
}

// update applies the changes after since, which are those of shared unless that is nil. It returns
// false if that takes a whole run.
func (k *incremental) update(
	ctx context.Context, g *glance, since clock.Seq, shared *sharedUpdate,
) (ok bool, err error) {
	var dirty *dirtyKeys
	if shared != nil {
		dirty = shared.dirty
	} else if dirty, ok, err = k.findDirtyKeys(ctx, g, since); err != nil || !ok {
		return false, err
	}
	if len(dirty.parts) == 0 {
		return true, nil
	}
	if len(k.digests.rows) == 0 {
		k.digests.replace(0, 0, k.rows, k.plan.Routes)
	}
	stale, from, to := k.staleRows(dirty)
	c := newRowCollector(g, k.query, stale)
	if ok, err := k.recompute(ctx, g, dirty, shared, c); err != nil || !ok {
		return false, err
	}
	if len(stale) == 0 && len(c.entries) == 0 {
		return true, nil
	}
	k.replaceRows(from, to, stale, c.entries)
	if size := k.digests.shownSize(k.skip, k.limit); size.exceeds(&g.hub.opts) {
		return false, resultTooLarge(&g.hub.opts)
	}
	return true, nil
}

// replaceRows removes the stale rows, which lie in k.rows[from:to], and adds the fresh ones.
func (k *incremental) replaceRows(from, to int, stale, fresh []*entry) {
	slices.SortStableFunc(fresh, func(a, b *entry) int { return strings.Compare(a.sort, b.sort) })
	rows := k.rows
	after := func(e *entry) int {
		if n := len(rows); n > 0 && rows[n-1].sort <= e.sort { // most new rows are the last
			return n
		}
		return sort.Search(len(rows), func(i int) bool { return rows[i].sort > e.sort })
	}
	if len(fresh) > 0 {
		from, to = min(from, after(fresh[0])), max(to, after(fresh[len(fresh)-1]))
	}
	from, to = k.digests.withDuplicates(from, to, slices.Concat(stale, fresh))
	merged := mergeRows(rows[from:to], stale, fresh)
	renumber(merged, stale, fresh)
	k.rows = k.truncate(slices.Concat(rows[:from], merged, rows[to:]))
	k.digests.replace(from, to, merged, k.plan.Routes)
	k.digests.replace(len(k.rows), len(k.digests.rows), nil, k.plan.Routes)
}

// errTooManyRows stops the runs for dirty keys when they return more than a result may hold.
var errTooManyRows = errors.New("live: too many rows were recomputed")

// recompute collects the rows of the dirty keys. It returns false if they exceed the limits on size
// or time. A whole run may still be within them, so that is not an error.
func (k *incremental) recompute(
	ctx context.Context, g *glance, dirty *dirtyKeys, shared *sharedUpdate, c *rowCollector,
) (bool, error) {
	limited, locations := ctx, g.locate(dirty)
	if shared == nil || slices.Contains(locations, liveshare.Unknown) { // otherwise nothing runs
		var cancel context.CancelFunc
		limited, cancel = g.hub.withRerunTimeout(ctx)
		defer cancel()
	}
	var size resultSize
	for i, part := range dirty.parts {
		collect := func(row computedRow) error {
			// A row with dirty keys for several routes is returned once for each of them.
			if dirty.firstRoute(row.keys) < part.Route || k.truncated && row.sort > k.boundary {
				return nil
			}
			if size.add(row.values); size.exceeds(&g.hub.opts) {
				return errTooManyRows
			}
			return c.add(row)
		}
		var err error
		if at := locations[i]; at == liveshare.Inside && shared != nil {
			err = shared.visitRows(i, collect)
		} else if at != liveshare.Outside {
			err = k.run(limited, g, part, collect)
		}
		switch {
		case err == nil:
		case size.exceeds(&g.hub.opts), timedOut(ctx, limited), k.mayBeBeyondWindow(err):
			return false, nil
		default:
			return false, err
		}
	}
	return true, nil
}

// run calls visit for each row of a part of the result. For a window, it asks for one row more
// than is stored, which shows whether there are others.
func (k *incremental) run(
	ctx context.Context, g *glance, part predicate.Part, visit func(computedRow) error,
) error {
	if k.plan.Windowed {
		part.Limit = addSaturating(addSaturating(k.discard, k.capacity), 1)
	}
	n, malformed := len(k.query.Columns), false
	columns, err := k.plan.Run(ctx, g.view, part, func(row []value.Value) error {
		if len(row) != n+1+k.plan.Routes {
			malformed = true // reported below, once it is known whether the schema has changed
			return nil
		}
		return visit(computedRow{values: row[:n], sort: row[n].Str(), keys: row[n+1:]})
	})
	switch {
	case err != nil:
		return err
	case !sameColumns(columns, k.query.Columns):
		return errSchema
	case malformed:
		return fault.New(fault.Internal, "the rows of a live query lack their hidden columns")
	}
	return nil
}

// truncate drops the rows that exceed the capacity, and moves the boundary accordingly.
func (k *incremental) truncate(rows []*entry) []*entry {
	if len(rows) <= k.capacity {
		return rows
	}
	k.truncated, k.boundary = true, rows[k.capacity-1].sort
	return slices.Delete(rows, k.capacity, len(rows))
}

// mergeRows returns a new list of rows without stale, which is a subsequence of them, and with
// fresh, which is sorted. A fresh row takes the position of a stale one with the same sort key, so
// that it does not move among rows that sort equally.
func mergeRows(rows, stale, fresh []*entry) []*entry {
	merged := make([]*entry, 0, len(rows)-len(stale)+len(fresh))
	for _, e := range rows {
		for len(fresh) > 0 && fresh[0].sort < e.sort {
			merged, fresh = append(merged, fresh[0]), fresh[1:]
		}
		if len(stale) == 0 || stale[0] != e {
			merged = append(merged, e)
			continue
		}
		stale = stale[1:]
		if len(fresh) > 0 && fresh[0].sort == e.sort {
			merged, fresh = append(merged, fresh[0]), fresh[1:]
		}
	}
	return append(merged, fresh...)
}

// addSaturating returns a+b, or all if that overflows. Neither may be negative.
func addSaturating(a, b int) int { return a + min(b, all-a) }
