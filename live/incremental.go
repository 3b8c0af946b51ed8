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
// An update reads the history of each of its tables since the previous view, and collects the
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
	// The query's OFFSET and LIMIT: its result is the limit rows after the first skip stored ones.
	skip, limit int
	capacity    int // maximum number of stored rows

	rows      []*entry   // the stored rows; published results share it, so never modify it
	digests   rowDigests // compact hashes of rows; built by the next incremental update
	truncated bool
	boundary  string

	shared   sharedTables
	ranWhole bool // the last update ran the whole query

	publishedBytes int // bytes that the last update cached for similar queries, if any

	total total // combines rows into the result, if they are partial aggregates
}

func incrementalPlan(q *predicate.Query) *predicate.Incremental {
	if q.Rerun == nil {
		return nil
	}
	return q.Rerun.Incremental
}

func newIncremental(q *predicate.Query, opts *Options) *incremental {
	m := &incremental{query: q, plan: q.Rerun.Incremental, limit: unlimited, capacity: unlimited}
	if m.plan.Total != nil {
		m.query = partialQuery(q)
	}
	if m.plan.Windowed {
		m.skip, m.limit = m.plan.Offset, m.plan.Limit
	}
	if m.skip > opts.WindowRows {
		m.discard, m.skip = m.skip, 0
	}
	return m
}

func (m *incremental) maintain(ctx context.Context, rr *resultRead, since clock.Seq, most int) (
	entries []*entry, more bool, err error,
) {
	if m.plan.Total != nil {
		entries, err = m.maintainTotal(ctx, rr, since)
		return entries, false, err
	}
	return m.maintainRows(ctx, rr, since, most)
}

func (m *incremental) maintainRows(ctx context.Context, rr *resultRead, since clock.Seq, most int) (
	entries []*entry, more bool, err error,
) {
	if opts := &rr.hub.opts; m.plan.Windowed {
		// Cap the stored rows: one more than ResultRows shows that the result is too large.
		most = min(most, max(opts.WindowRows, addSaturating(m.skip+1, opts.ResultRows)))
		m.capacity = addSaturating(most, reserveFor(most))
	}
	var shared *sharedUpdate
	updated := false
	if since > 0 {
		m.publishedBytes = 0
		shared = m.familyUpdate(ctx, rr, since)
		if updated, err = m.update(ctx, rr, since, shared); err != nil {
			return nil, false, err
		}
	}
	if m.ranWhole = !updated || m.truncated && len(m.rows) <= most; m.ranWhole {
		if err := m.runWhole(ctx, rr, most); err != nil {
			return nil, false, err
		}
	} else if shared != nil {
		rr.applied = shared.to
	}
	if len(m.rows) <= most {
		// No spare rows are stored. More may still exist (m.truncated), if evaluating the row just
		// beyond the LIMIT failed.
		return m.rows, m.truncated, nil
	}
	return slices.Clone(m.rows[:most]), true, nil // a copy, so as not to pin the spare rows
}

// runWhole runs the whole query and replaces all stored rows. Subscribers see only the first most
// rows. The rest are spares, so an error in one of those only reduces their number.
func (m *incremental) runWhole(ctx context.Context, rr *resultRead, most int) error {
	defer rr.measureWholeRun()()
	c := newRowCollector(rr, m.query, m.rows)
	m.digests = rowDigests{}
	discard, size := m.discard, resultSize{}
	limited, cancel := rr.hub.withRerunTimeout(ctx)
	defer cancel()
	err := m.run(limited, rr, predicate.Part{}, func(row computedRow) error {
		if discard > 0 {
			discard--
			return nil
		}
		if at := len(c.entries) - m.skip; at >= 0 && at < m.limit {
			if size.add(row.values); size.exceeds(&rr.hub.opts) {
				return resultTooLarge(&rr.hub.opts)
			}
		}
		return c.add(row)
	})
	if n := len(c.entries); m.mayBeBeyondWindow(err) && n >= max(most, 1) {
		m.truncated, m.boundary = true, c.entries[n-1].sort
		m.rows = m.truncate(c.entries)
		return nil
	}
	if err != nil {
		return rr.hub.rerunError(ctx, limited, err)
	}
	m.truncated, m.boundary = false, ""
	m.rows = m.truncate(c.entries)
	return nil
}

// mayBeBeyondWindow reports whether err may come from a spare row, stored beyond the query's LIMIT,
// which a plain SELECT would never evaluate. Such an error must not fail the query.
func (m *incremental) mayBeBeyondWindow(err error) bool {
	return m.plan.Windowed && (fault.Is(err, fault.InvalidSQL) ||
		fault.Is(err, fault.ValueOutOfRange) || fault.Is(err, fault.TypeMismatch))
}

// update applies the changes after since, by recomputing the rows with the affected keys. It takes
// those keys from shared, unless that is nil. It returns false if the whole query must be run.
func (m *incremental) update(
	ctx context.Context, rr *resultRead, since clock.Seq, shared *sharedUpdate,
) (ok bool, err error) {
	var dirty *dirtyKeys
	if shared != nil {
		dirty = shared.dirty
	} else if dirty, ok, err = m.findDirtyKeys(ctx, rr, since); err != nil || !ok {
		return false, err
	}
	if len(dirty.parts) == 0 {
		return true, nil
	}
	if len(m.digests.rows) == 0 {
		m.digests.replace(0, 0, m.rows, m.plan.Routes)
	}
	stale, from, to := m.staleRows(dirty)
	c := newRowCollector(rr, m.query, stale)
	if ok, err := m.recompute(ctx, rr, dirty, shared, c); err != nil || !ok {
		return false, err
	}
	if len(stale) == 0 && len(c.entries) == 0 {
		return true, nil
	}
	m.replaceRows(from, to, stale, c.entries)
	if size := m.digests.shownSize(m.skip, m.limit); size.exceeds(&rr.hub.opts) {
		return false, resultTooLarge(&rr.hub.opts)
	}
	return true, nil
}

// replaceRows removes the stale rows, which lie in m.rows[from:to], and adds the fresh ones.
func (m *incremental) replaceRows(from, to int, stale, fresh []*entry) {
	slices.SortStableFunc(fresh, func(a, b *entry) int { return strings.Compare(a.sort, b.sort) })
	rows := m.rows
	after := func(e *entry) int {
		if n := len(rows); n > 0 && rows[n-1].sort <= e.sort { // usually a new row sorts last
			return n
		}
		return sort.Search(len(rows), func(i int) bool { return rows[i].sort > e.sort })
	}
	if len(fresh) > 0 {
		from, to = min(from, after(fresh[0])), max(to, after(fresh[len(fresh)-1]))
	}
	from, to = m.digests.withDuplicates(from, to, slices.Concat(stale, fresh))
	merged := mergeRows(rows[from:to], stale, fresh)
	renumber(merged, stale, fresh)
	m.rows = m.truncate(slices.Concat(rows[:from], merged, rows[to:]))
	m.digests.replace(from, to, merged, m.plan.Routes)
	m.digests.replace(len(m.rows), len(m.digests.rows), nil, m.plan.Routes)
}

// errTooManyRows stops an incremental update that yields more rows than a result may hold.
var errTooManyRows = errors.New("live: too many rows were recomputed")

// recompute adds to c the current result rows for each key in dirty. It returns false if they
// exceed the limits on size or time. That is not an error, as the whole query may still fit them.
func (m *incremental) recompute(
	ctx context.Context, rr *resultRead, dirty *dirtyKeys, shared *sharedUpdate, c *rowCollector,
) (bool, error) {
	limited, locations := ctx, rr.locate(dirty)
	// Set a timeout only if a query will run. None does if shared already has all the rows.
	if shared == nil || slices.Contains(locations, liveshare.Unknown) {
		var cancel context.CancelFunc
		limited, cancel = rr.hub.withRerunTimeout(ctx)
		defer cancel()
	}
	var size resultSize
	for i, part := range dirty.parts {
		collect := func(row computedRow) error {
			// Skip a row that was already collected under another of its keys (an earlier route),
			// or that sorts after the last stored row, where unknown rows may precede it.
			if dirty.firstRoute(row.keys) < part.Route || m.truncated && row.sort > m.boundary {
				return nil
			}
			if size.add(row.values); size.exceeds(&rr.hub.opts) {
				return errTooManyRows
			}
			return c.add(row)
		}
		var err error
		if at := locations[i]; at == liveshare.Inside && shared != nil {
			err = shared.visitRows(i, collect)
		} else if at != liveshare.Outside {
			err = m.run(limited, rr, part, collect)
		}
		switch {
		case err == nil:
		case size.exceeds(&rr.hub.opts), timedOut(ctx, limited), m.mayBeBeyondWindow(err):
			return false, nil
		default:
			return false, err
		}
	}
	return true, nil
}

// run calls visit for each result row that part selects. For a query with ORDER BY and LIMIT, it
// asks for one row more than is stored, which shows whether there are others.
func (m *incremental) run(
	ctx context.Context, rr *resultRead, part predicate.Part, visit func(computedRow) error,
) error {
	if m.plan.Windowed {
		part.Limit = addSaturating(addSaturating(m.discard, m.capacity), 1)
	}
	n, malformed := len(m.query.Columns), false
	columns, err := m.plan.Run(ctx, rr.view, part, func(row []value.Value) error {
		if len(row) != n+1+m.plan.Routes {
			malformed = true // an error, unless the check below finds that the schema changed
			return nil
		}
		return visit(computedRow{values: row[:n], sort: row[n].Str(), keys: row[n+1:]})
	})
	switch {
	case err != nil:
		return err
	case !sameColumns(columns, m.query):
		return errSchemaChanged
	case malformed:
		return fault.New(fault.Internal, "the rows of a live query lack their hidden columns")
	}
	return nil
}

func (m *incremental) truncate(rows []*entry) []*entry {
	if len(rows) <= m.capacity {
		return rows
	}
	m.truncated, m.boundary = true, rows[m.capacity-1].sort
	return slices.Delete(rows, m.capacity, len(rows))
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

// addSaturating returns a+b, or unlimited if that overflows. Neither may be negative.
func addSaturating(a, b int) int { return a + min(b, unlimited-a) }
