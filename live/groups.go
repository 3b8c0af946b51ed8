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
	"github.com/kalamdb/kalamdb-go/store/table"
)

// groups keeps aggregates. A change takes the row before it out of its group
// and puts the row after it into its own, so it costs two reads of the row. When
// the last row that held a MIN or MAX leaves, the rows are read once more for
// all that have lost theirs.
type groups struct {
	query *predicate.Query
	found map[string]*bucket
	list  []*bucket // as they were met
	rows  int       // that match
	bytes int
	key   []byte

	// extremes is the size of the values of MIN and MAX. Entries share them with the tallies.
	extremes int
}

// bucket is a group of rows, and what is known of them.
type bucket struct {
	keys    []value.Value
	rows    int
	tallies []tally
	changed bool // entry is not of the present tallies
	entry   *entry
}

// groupOverhead is the memory of a group apart from its values.
const groupOverhead = 200

// keep implements keeper.
func (k *groups) keep(
	ctx context.Context, g *glance, since clock.Seq, _ int,
) (entries []*entry, more bool, err error) {
	k.query = g.query
	current := false
	if since > 0 {
		if current, err = k.update(ctx, g, since); err != nil {
			return nil, false, err
		}
	}
	if !current {
		err = k.build(ctx, g)
	} else if slices.ContainsFunc(k.list, (*bucket).lost) {
		err = k.search(ctx, g)
	}
	if err != nil {
		return nil, false, err
	}
	return k.entries(g.hub), false, k.tooLarge(g.hub)
}

func (k *groups) tooLarge(h *Hub) error {
	if len(k.list) <= h.opts.ResultRows && k.bytes <= h.opts.ResultBytes {
		return nil
	}
	return fault.New(fault.ResultTooLarge,
		"the live query's GROUP BY result exceeds the limit of %d groups or %d bytes "+
			"(live.result_rows, live.result_size); narrow the query with WHERE",
		h.opts.ResultRows, h.opts.ResultBytes)
}

// entries returns the groups as rows of the result.
func (k *groups) entries(h *Hub) []*entry {
	total := len(k.query.Groups.Keys) == 0
	if !total {
		k.list = slices.DeleteFunc(k.list, func(one *bucket) bool {
			if one.rows > 0 {
				return false
			}
			k.forget(one)
			return true
		})
	}
	out := make([]*entry, len(k.list))
	for i, one := range k.list {
		if one.changed {
			k.show(one)
		}
		out[i] = one.entry
	}
	return out
}

func (k *groups) forget(one *bucket) {
	k.key = appendKeys(k.key[:0], one.keys)
	delete(k.found, string(k.key))
	k.bytes -= one.size()
}

func (g *bucket) size() int {
	return groupOverhead + rowSize(g.keys) + len(g.tallies)*160
}

// lost reports whether an extreme has left and is to be searched for.
func (g *bucket) lost() bool {
	return slices.ContainsFunc(g.tallies, func(t tally) bool { return t.lost })
}

// show makes the entry of a group that has changed.
func (k *groups) show(one *bucket) {
	now := make([]value.Value, len(one.tallies))
	for i, c := range k.query.Groups.Cells {
		if c.Call == predicate.KeyOf {
			now[i] = one.keys[c.From]
		} else {
			now[i] = one.tallies[i].value(c)
		}
	}
	one.changed = false
	if one.entry != nil && equal(one.entry.row, now) {
		return
	}
	e := &entry{id: string(appendKeys(nil, one.keys)), row: now}
	e.key = keyValues(k.query.Columns, now)
	one.entry = e
}

func appendKeys(dst []byte, keys []value.Value) []byte {
	for _, v := range keys {
		dst = value.AppendKey(dst, v)
	}
	return dst
}

// of returns the group of a row, a new one if need be.
func (k *groups) of(vals []value.Value) *bucket {
	keys := k.query.Groups.Keys
	k.key = k.key[:0]
	for _, c := range keys {
		k.key = value.AppendKey(k.key, vals[c])
	}
	if one := k.found[string(k.key)]; one != nil {
		return one
	}
	one := &bucket{keys: make([]value.Value, len(keys)), changed: true,
		tallies: make([]tally, len(k.query.Groups.Cells))}
	for i, c := range keys {
		one.keys[i] = detached(vals[c])
	}
	k.found[string(k.key)] = one
	k.list = append(k.list, one)
	k.bytes += one.size()
	return one
}

// count puts a row into its group, or takes it out.
func (k *groups) count(vals []value.Value, in bool) {
	one := k.of(vals)
	one.changed = true
	by := 1
	if !in {
		by = -1
	}
	one.rows += by
	k.rows += by
	for i, c := range k.query.Groups.Cells {
		t := &one.tallies[i]
		switch {
		case c.Call == predicate.KeyOf:
		case c.From < 0:
			t.n += int64(by)
		case !vals[c.From].IsNull():
			k.extremes -= len(t.most.Str())
			t.count(c, vals[c.From], in)
			k.extremes += len(t.most.Str())
		}
	}
}

// add puts a row into its group, and charges for what is new: the group, its entry and extremes.
func (k *groups) add(g *glance, vals []value.Value) error {
	before := 2*k.bytes + k.extremes
	k.count(vals, true)
	return g.memory.Grow(int64(2*k.bytes + k.extremes - before))
}

// build reads all rows.
func (k *groups) build(ctx context.Context, g *glance) error {
	k.found, k.list, k.rows, k.bytes = make(map[string]*bucket), nil, 0, 0
	k.extremes = 0
	if len(g.query.Groups.Keys) == 0 {
		k.of(nil)
	}
	return g.each(ctx, func(vals []value.Value) error {
		if err := k.add(g, vals); err != nil {
			return err
		}
		return k.tooLarge(g.hub)
	})
}

// search reads the rows for the extremes that were lost.
func (k *groups) search(ctx context.Context, g *glance) error {
	cells := g.query.Groups.Cells
	for _, one := range k.list {
		for i := range one.tallies {
			if t := &one.tallies[i]; t.lost {
				k.extremes -= len(t.most.Str())
				t.most, t.alike = value.NullValue, 0
			}
		}
	}
	err := g.each(ctx, func(vals []value.Value) error {
		one, before := k.of(vals), k.extremes
		for i := range one.tallies {
			if t := &one.tallies[i]; t.lost && !vals[cells[i].From].IsNull() {
				k.extremes -= len(t.most.Str())
				t.rank(cells[i], vals[cells[i].From])
				k.extremes += len(t.most.Str())
			}
		}
		return g.memory.Grow(int64(k.extremes - before))
	})
	if err != nil {
		return err
	}
	for _, one := range k.list {
		for i := range one.tallies {
			one.tallies[i].lost = false
		}
	}
	return nil
}

// update takes the changes after since. It returns false when history does not
// have them, or has more of them than there are rows.
func (k *groups) update(ctx context.Context, g *glance, since clock.Seq) (ok bool, err error) {
	if ok, err := g.covers(since); err != nil || !ok {
		return false, err
	}
	changes := g.rows.Changes(ctx, g.view, g.user, since)
	defer func() { err = errors.Join(err, changes.Close()) }()
	im := g.images()
	most := k.rows + g.hub.opts.ScanRows
	for n := 1; changes.Next(); n++ {
		if n%ctxEvery == 0 && fair.Yield(ctx) != nil {
			return false, ctx.Err()
		}
		if n > most {
			return false, nil
		}
		if err := k.take(g, changes, &im); err != nil || im.hasRedactedAuthor(g.query.Table) {
			return false, err
		}
	}
	return true, changes.Err()
}

// matchChange decodes the current change, and reports whether its row matches before and after.
func (g *glance) matchChange(changes *table.Changes, im *images) (was, is bool, err error) {
	g.rowsRead++
	if err = im.loadChange(changes, g.query.Table); err == nil {
		was, err = matches(g.query, im.old, im.before)
	}
	if err == nil {
		is, err = matches(g.query, im.new, im.after)
	}
	return was, is, err
}

func (k *groups) take(g *glance, changes *table.Changes, im *images) error {
	was, is, err := g.matchChange(changes, im)
	if err != nil {
		return err
	}
	if was {
		k.count(im.before, false)
	}
	if is {
		return k.add(g, im.after)
	}
	return nil
}

// each gives visit the rows that match.
func (g *glance) each(ctx context.Context, visit func(vals []value.Value) error) error {
	// No path is ordered, so only one is read.
	return g.readBest(ctx, g.query.Path, 0, func(path *predicate.Path, budget int) (bool, error) {
		return g.matching(ctx, path, 0, budget,
			func(_ []byte, _ row.Record, vals []value.Value) (bool, error) { return true, visit(vals) })
	})
}

// match decodes a row, as decodeRow does, and reports whether it is there and matches.
func (g *glance) match(rec row.Record, dst []value.Value) ([]value.Value, bool, error) {
	g.rowsRead++
	if rec.Deleted || rec.Seq < g.expired {
		return dst, false, nil
	}
	if err := g.work.chargeRows(&rec, nil); err != nil {
		return dst, false, err
	}
	dst, err := decodeRow(dst, g.hub.opts.Source, g.query.Table, g.user, rec)
	if err != nil {
		return dst, false, err
	}
	match, err := g.query.Match(asRead(g.query.Table, dst))
	return dst, match, err
}
