package live

import (
	"context"
	"errors"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// aggregates maintains the result of an aggregate query, with or without GROUP
// BY. A change subtracts the old row from its group and adds the new row to its
// group. If that removes the last row with a group's MIN or MAX, one scan of the
// matching rows finds the new values for all such groups.
type aggregates struct {
	query *predicate.Query
	byKey map[string]*bucket
	list  []*bucket // in order of creation
	rows  int       // number of matching rows
	bytes int
	key   []byte

	// extremes is the total size of all groups' MIN and MAX values, in bytes. The result rows share
	// that memory, so it is counted only once.
	extremes int
}

// bucket holds the aggregates of one GROUP BY group.
type bucket struct {
	keys    []value.Value
	rows    int
	cells   []accumulator
	changed bool // the result row in entry is outdated, and must be rebuilt from cells
	entry   *entry
}

// groupOverhead is the memory of a bucket apart from its values, in bytes.
const groupOverhead = 200

func (m *aggregates) maintain(
	ctx context.Context, rr *resultRead, since clock.Seq, _ int,
) (entries []*entry, more bool, err error) {
	m.query = rr.query
	current := false
	if since > 0 {
		if current, err = m.update(ctx, rr, since); err != nil {
			return nil, false, err
		}
	}
	if !current {
		err = m.build(ctx, rr)
	} else if slices.ContainsFunc(m.list, (*bucket).hasStaleExtreme) {
		err = m.findExtremes(ctx, rr)
	}
	if err != nil {
		return nil, false, err
	}
	return m.entries(), false, m.tooLarge(rr.hub)
}

func (m *aggregates) tooLarge(h *Hub) error {
	if len(m.list) <= h.opts.ResultRows && m.bytes <= h.opts.ResultBytes {
		return nil
	}
	return fault.New(fault.ResultTooLarge,
		"the live query's GROUP BY result exceeds the limit of %d groups or %d bytes "+
			"(live.result_rows, live.result_size); narrow the query with WHERE",
		h.opts.ResultRows, h.opts.ResultBytes)
}

// entries returns the result's rows, one per group. With GROUP BY, it first removes empty groups.
func (m *aggregates) entries() []*entry {
	total := len(m.query.Groups.Keys) == 0
	if !total {
		m.list = slices.DeleteFunc(m.list, func(b *bucket) bool {
			if b.rows > 0 {
				return false
			}
			m.removeBucket(b)
			return true
		})
	}
	out := make([]*entry, len(m.list))
	for i, b := range m.list {
		if b.changed {
			m.updateEntry(b)
		}
		out[i] = b.entry
	}
	return out
}

func (m *aggregates) removeBucket(b *bucket) {
	m.key = appendKeys(m.key[:0], b.keys)
	delete(m.byKey, string(m.key))
	m.bytes -= b.size()
}

func (b *bucket) size() int {
	return groupOverhead + rowSize(b.keys) + len(b.cells)*160
}

func (b *bucket) hasStaleExtreme() bool {
	return slices.ContainsFunc(b.cells, func(a accumulator) bool { return a.stale })
}

func (m *aggregates) updateEntry(b *bucket) {
	now := make([]value.Value, len(b.cells))
	for i, c := range m.query.Groups.Cells {
		if c.Call == predicate.KeyOf {
			now[i] = b.keys[c.From]
		} else {
			now[i] = b.cells[i].value(c)
		}
	}
	b.changed = false
	if b.entry != nil && slices.Equal(b.entry.row, now) {
		return
	}
	e := &entry{id: string(appendKeys(nil, b.keys)), row: now}
	e.key = keyValues(m.query.Columns, now)
	b.entry = e
}

func appendKeys(dst []byte, keys []value.Value) []byte {
	for _, v := range keys {
		dst = value.AppendKey(dst, v)
	}
	return dst
}

func (m *aggregates) bucketFor(vals []value.Value) *bucket {
	keys := m.query.Groups.Keys
	m.key = m.key[:0]
	for _, c := range keys {
		m.key = value.AppendKey(m.key, vals[c])
	}
	if b := m.byKey[string(m.key)]; b != nil {
		return b
	}
	b := &bucket{keys: make([]value.Value, len(keys)), changed: true,
		cells: make([]accumulator, len(m.query.Groups.Cells))}
	for i, c := range keys {
		b.keys[i] = detached(vals[c])
	}
	m.byKey[string(m.key)] = b
	m.list = append(m.list, b)
	m.bytes += b.size()
	return b
}

// count adds a row to its GROUP BY group's aggregates if in is true, and otherwise subtracts it.
func (m *aggregates) count(vals []value.Value, in bool) {
	b := m.bucketFor(vals)
	b.changed = true
	by := 1
	if !in {
		by = -1
	}
	b.rows += by
	m.rows += by
	for i, c := range m.query.Groups.Cells {
		a := &b.cells[i]
		switch {
		case c.Call == predicate.KeyOf:
		case c.From < 0:
			a.n += int64(by)
		case !vals[c.From].IsNull():
			m.extremes -= len(a.extreme.Str())
			a.count(c, vals[c.From], in)
			m.extremes += len(a.extreme.Str())
		}
	}
}

// add adds a row to its GROUP BY group, and charges any additional memory to rr.
func (m *aggregates) add(rr *resultRead, vals []value.Value) error {
	before := 2*m.bytes + m.extremes
	m.count(vals, true)
	return rr.memory.Grow(int64(2*m.bytes + m.extremes - before))
}

func (m *aggregates) build(ctx context.Context, rr *resultRead) error {
	defer rr.measureWholeRun()()
	m.byKey, m.list, m.rows, m.bytes = make(map[string]*bucket), nil, 0, 0
	m.extremes = 0
	if len(rr.query.Groups.Keys) == 0 {
		m.bucketFor(nil)
	}
	return rr.forEachMatch(ctx, func(vals []value.Value) error {
		if err := m.add(rr, vals); err != nil {
			return err
		}
		return m.tooLarge(rr.hub)
	})
}

func (m *aggregates) findExtremes(ctx context.Context, rr *resultRead) error {
	cells := rr.query.Groups.Cells
	for _, b := range m.list {
		for i := range b.cells {
			if a := &b.cells[i]; a.stale {
				m.extremes -= len(a.extreme.Str())
				a.extreme, a.ties = value.NullValue, 0
			}
		}
	}
	err := rr.forEachMatch(ctx, func(vals []value.Value) error {
		b, before := m.bucketFor(vals), m.extremes
		for i := range b.cells {
			if a := &b.cells[i]; a.stale && !vals[cells[i].From].IsNull() {
				m.extremes -= len(a.extreme.Str())
				a.offerExtreme(cells[i], vals[cells[i].From])
				m.extremes += len(a.extreme.Str())
			}
		}
		return rr.memory.Grow(int64(m.extremes - before))
	})
	if err != nil {
		return err
	}
	for _, b := range m.list {
		for i := range b.cells {
			b.cells[i].stale = false
		}
	}
	return nil
}

// update applies the changes after since. It returns false if that is impossible or
// a scan would be cheaper; the caller must then call build.
func (m *aggregates) update(ctx context.Context, rr *resultRead, since clock.Seq) (bool, error) {
	most := min(m.rows+rr.hub.opts.ScanRows, rr.historyBudget(m.rows))
	return rr.forEachChange(ctx, since, most, func(im *images, was, is bool) error {
		if was {
			m.count(im.before, false)
		}
		if is {
			return m.add(rr, im.after)
		}
		return nil
	})
}

// forEachChange calls visit for each change after since, with whether its row
// matches the query before and after. It returns false if history has been trimmed
// or redacted, or has more than most changes.
func (rr *resultRead) forEachChange(
	ctx context.Context, since clock.Seq, most int, visit func(im *images, was, is bool) error,
) (ok bool, err error) {
	if ok, err := rr.hasHistory(since); err != nil || !ok {
		return false, err
	}
	changes := rr.rows.Changes(ctx, rr.view, rr.user, since)
	defer func() { err = errors.Join(err, changes.Close()) }()
	im := rr.images()
	for n := 1; changes.Next() && changes.Entry().Seq <= rr.historyEnd; n++ {
		if n > most || n%checkContextEvery == 0 && fair.Yield(ctx) != nil {
			return false, ctx.Err()
		}
		rr.rowsRead++
		if err := im.loadChange(changes, rr.query.Table); err != nil {
			return false, err
		}
		was, is, err := im.matches(rr.query)
		if err == nil {
			err = visit(&im, was, is)
		}
		if err != nil || im.hasRedactedAuthor(rr.query.Table) {
			return false, err
		}
	}
	return true, changes.Err()
}

func (rr *resultRead) forEachMatch(
	ctx context.Context, visit func(vals []value.Value) error,
) error {
	// The access paths are unordered, so readBest scans just one, and visit sees each row once.
	return rr.readBest(ctx, rr.query.Path, 0, func(path *predicate.Path, budget int) (bool, error) {
		return rr.scanMatches(ctx, path, 0, budget,
			func(_ []byte, _ row.Record, vals []value.Value) (bool, error) { return true, visit(vals) })
	})
}

// match decodes rec into dst with decodeRow, and reports whether it matches the
// query. Deleted and expired rows never match.
func (rr *resultRead) match(rec row.Record, dst []value.Value) ([]value.Value, bool, error) {
	rr.rowsRead++
	if rec.Deleted || rec.Seq < rr.expiredBelow {
		return dst, false, nil
	}
	if err := rr.work.chargeRows(&rec, nil); err != nil {
		return dst, false, err
	}
	dst, err := decodeRow(dst, rr.hub.opts.Source, rr.query.Table, rr.user, rec)
	if err != nil {
		return dst, false, err
	}
	match, err := rr.query.Match(queryRow(rr.query.Table, dst))
	return dst, match, err
}
