package live

import (
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Bounds on how many changed keys one update recomputes. Between them, the limit is half the number
// of stored rows: beyond that, running the whole query is likely to be cheaper than a run per key.
const (
	minDirtyKeys = 32
	maxDirtyKeys = 1024
)

// dirtyKeys is the set of keys whose result rows must be recomputed.
type dirtyKeys struct {
	parts   []predicate.Part  // for each key, the selector of the result rows that have it
	encoded []map[string]bool // the encoded keys, in one set for each route (list of key columns)
	filter  hashFilter        // a fast pre-check on the hashes of the encoded keys
	bytes   int
	buffer  []byte
}

// add adds to d the key of the result rows that a row of the source table s affects, if it has one.
func (d *dirtyKeys) add(s *predicate.Source, row []value.Value) {
	key, ok := s.Key(row)
	if !ok {
		return
	}
	d.buffer = appendKeys(d.buffer[:0], key)
	if d.encoded[s.Route][string(d.buffer)] {
		return
	}
	if d.encoded[s.Route] == nil {
		d.encoded[s.Route] = make(map[string]bool)
	}
	d.encoded[s.Route][string(d.buffer)] = true
	d.filter.add(digestHash(string(d.buffer)))
	d.bytes += len(d.buffer) + rowSize(key)
	// Copy the key, as it may alias the reused row. A nil copy would select all rows.
	d.parts = append(d.parts, predicate.Part{Route: s.Route, Key: append([]value.Value{}, key...)})
}

// firstRoute returns the first route (list of key columns) for which a result row's key is in d, or
// the number of routes if there is none. keys has the row's key for each route.
func (d *dirtyKeys) firstRoute(keys []value.Value) int {
	for route, dirty := range d.encoded {
		if dirty[keys[route].Str()] {
			return route
		}
	}
	return len(d.encoded)
}

func (d *dirtyKeys) covers(e *entry) bool { return d.firstRoute(e.routeKeys) < len(d.encoded) }

// findDirtyKeys returns the keys that the changes after since affect. It returns false if the
// whole query must be run instead.
func (m *incremental) findDirtyKeys(ctx context.Context, rr *resultRead, since clock.Seq) (
	*dirtyKeys, bool, error,
) {
	if slices.ContainsFunc(m.query.Follows(), hasTTL) { // history omits expiry, so rerun the query
		return nil, false, nil
	}
	if changed, err := m.shared.changed(ctx, rr); err != nil || changed {
		return nil, false, err
	}
	dirty := &dirtyKeys{encoded: make([]map[string]bool, m.plan.Routes)}
	if !m.addMemberKeys(dirty, rr.members) {
		return nil, false, nil
	}
	for _, t := range m.query.Follows() {
		if ok, err := m.scanHistory(ctx, rr, t, since, dirty); err != nil || !ok {
			return nil, false, err
		}
	}
	return dirty, true, nil
}

func hasTTL(t *ddl.Table) bool { return t.TTL > 0 }

// scanHistory adds to dirty the keys that the changes to t after since affect. It
// returns false if the whole query must be run instead.
func (m *incremental) scanHistory(
	ctx context.Context, rr *resultRead, t *ddl.Table, since clock.Seq, dirty *dirtyKeys,
) (ok bool, err error) {
	opts := &rr.hub.opts
	rows, err := rr.openTable(t)
	if err != nil {
		return false, err
	}
	if floor, err := rows.HistoryFloor(rr.view, rr.user); err != nil || since < floor {
		return false, err
	}
	changes := rows.Changes(ctx, rr.view, rr.user, since)
	defer func() { err = errors.Join(err, changes.Close()) }()
	im := rr.images()
	maxKeys := min(max(len(m.rows)/2, minDirtyKeys), maxDirtyKeys)
	// Only changes to other rows use the budget, since a whole run also delays the next update.
	budget := rr.historyBudget(len(m.rows))
	for n := 1; changes.Next() && changes.Entry().Seq <= rr.historyEnd; n++ {
		if n%yieldEvery == 0 && fair.Yield(ctx) != nil {
			return false, ctx.Err()
		}
		if n > opts.ScanRows {
			return false, nil
		}
		if err := im.loadChange(changes, t); err != nil || im.hasRedactedAuthor(t) {
			return false, err
		}
		if !wakes(rr.query, t, &im) {
			if budget--; budget < 0 {
				return false, nil
			}
			continue
		}
		routed := m.addKeys(dirty, t, &im)
		if !routed || len(dirty.parts) > maxKeys || dirty.bytes > opts.BatchBytes {
			return false, nil
		}
	}
	return true, nil
}

// addKeys adds to dirty the keys that the change in im, to table t, affects. It
// returns false if the change may affect any row of the result.
func (m *incremental) addKeys(dirty *dirtyKeys, t *ddl.Table, im *images) bool {
	for i := range m.plan.Sources {
		s := &m.plan.Sources[i]
		if s.Table != t.ID || !changesReadColumn(s, im) {
			continue
		}
		was, is := sourceMatches(s, im)
		if (was || is) && (s.Route < 0 || m.discard > 0) {
			return false
		}
		if was {
			dirty.add(s, im.before)
		}
		if is {
			dirty.add(s, im.after)
		}
	}
	return true
}

// changesReadColumn reports whether a change is an insert, a delete, or an update of a column that
// the source reads.
func changesReadColumn(s *predicate.Source, im *images) bool {
	return im.old == nil || im.new == nil ||
		slices.ContainsFunc(s.Reads, func(c int) bool { return im.before[c] != im.after[c] })
}

// sourceMatches reports whether the row can contribute to the result before and after a change.
// A row on which the filter fails counts as matching: the statement may never evaluate the filter
// on that row, and if it does, the run reports the error.
func sourceMatches(s *predicate.Source, im *images) (was, is bool) {
	match := func(row []value.Value) bool {
		if s.Match == nil {
			return true
		}
		ok, err := s.Match(row)
		return ok || err != nil
	}
	return im.old != nil && match(im.before), im.new != nil && match(im.after)
}

// relevance classifies a change to t for an incremental query: matches reports whether the row
// passes the filter of some source, and affects whether the result may have changed.
func relevance(plan *predicate.Incremental, t *ddl.Table, im *images) (matches, affects bool) {
	for i := range plan.Sources {
		s := &plan.Sources[i]
		if s.Table != t.ID {
			continue
		}
		if was, is := sourceMatches(s, im); was || is {
			matches, affects = true, affects || changesReadColumn(s, im)
		}
	}
	return matches, affects
}

// sharedTables detects changes to the SHARED tables that a query reads. Such a change does not
// trigger an update, but the next update must apply it to all rows, not only to the dirty ones.
type sharedTables struct {
	// For each SHARED table, a seq of its shard that the previous and the current view include.
	previous, current []clock.Seq
}

// advance saves the previous seqs of the tables' shards, and reads the current ones.
// Call it before opening the view for an update, so that the view includes them.
func (s *sharedTables) advance(source Source, tables []*ddl.Table) {
	s.previous, s.current = s.current, s.previous[:0]
	for _, t := range tables {
		view, applied := source.View(source.Shard(t, ""))
		view.Release()
		s.current = append(s.current, applied)
	}
}

// changed reports whether one of the SHARED tables may have changed between the
// previous update's view and that of rr.
func (s *sharedTables) changed(ctx context.Context, rr *resultRead) (bool, error) {
	source := rr.hub.opts.Source
	for i, t := range rr.query.Rerun.Reads {
		part, ok := source.Partition(t, source.Shard(t, ""))
		if !ok || hasTTL(t) {
			return true, nil
		}
		rows := table.Table{Part: part}
		if floor, err := rows.Trimmed(rr.view); err != nil || s.previous[i] < floor {
			return true, err
		}
		changes := rows.Changes(ctx, rr.view, "", s.previous[i])
		changed := changes.Next()
		if err := changes.Close(); err != nil || changed {
			return true, err
		}
	}
	return false, nil
}
