package live

import (
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// differ computes the difference between two versions of a materialized result.
type differ struct {
	columns []result.Column
	key     []result.Column // the columns that identify a row; empty if there is no key
	inKey   []bool          // for each of columns, whether key includes it
	ordered bool
	// hasKey is set if columns include the whole key, so that subscribers can find a
	// row that has moved. Otherwise a move is sent as a Delete and an Insert.
	hasKey    bool
	wholeRows bool // send an updated row in full, even if text was only appended
	// keyHidden is set if the query uses a key column's name for another value.
	// Event.Old then has the projected row instead of the key.
	keyHidden bool
	foldedKey bool // the key is case-insensitive, so its spelling can change
}

func newDiffer(q *predicate.Query) differ {
	d := differ{columns: q.Columns, inKey: make([]bool, len(q.Columns)), wholeRows: q.Whole}
	if q.Window != nil {
		d.ordered, d.foldedKey = true, q.Table.HasFoldedKey()
		for _, k := range q.Table.PrimaryKey {
			c, _ := keyColumn(q, k)
			d.key = append(d.key, c)
		}
		for i := range q.Columns {
			d.inKey[i] = isKeyColumn(q, &q.Columns[i])
		}
		d.hasKey, d.keyHidden = holdsKey(q), q.Shadowed != nil
		return d
	}
	d.ordered = q.Rerun != nil && q.Rerun.Ordered
	for i, c := range q.Columns {
		if c.Key {
			d.key, d.inKey[i] = append(d.key, c), true
		}
	}
	d.hasKey = len(d.key) > 0
	return d
}

func holdsKey(q *predicate.Query) bool {
	for _, k := range q.Table.PrimaryKey {
		name := q.Table.Columns[k].Shown()
		if !slices.ContainsFunc(q.Columns, func(c result.Column) bool {
			return c.Name == name && isKeyColumn(q, &c)
		}) {
			return false
		}
	}
	return true
}

// move is one step of the difference between two versions: an insert if old is
// nil, a delete if now is nil, and otherwise an update.
type move struct {
	old, now *entry
	// at is the row's index after the step, or before it for a delete, with all
	// earlier steps applied. It is set only for ordered results.
	at    int
	moved bool // the updated row has changed its position
	// appends is set if the update of a computed row only adds text to the end of one column.
	appends bool
}

// moves returns the steps that turn old into now, to be applied in order.
func (d *differ) moves(old, now []*entry) []move {
	if d.foldedKey {
		if rest := withoutRespelled(old, now); len(rest) < len(old) {
			return append(d.orderedMoves(old, rest), d.orderedMoves(rest, now)...)
		}
	}
	if d.ordered {
		return d.orderedMoves(old, now)
	}
	for len(old) > 0 && len(now) > 0 && old[0].same(now[0]) {
		old, now = old[1:], now[1:]
	}
	for len(old) > 0 && len(now) > 0 && old[len(old)-1].same(now[len(now)-1]) {
		old, now = old[:len(old)-1], now[:len(now)-1]
	}
	was := make(map[string]*entry, len(old))
	for _, e := range old {
		was[e.id] = e
	}
	var upserts []move
	for _, e := range now {
		before := was[e.id]
		if before == nil || !before.same(e) {
			upserts = append(upserts, move{old: before, now: e})
		}
		delete(was, e.id)
	}
	var out []move
	for _, e := range old {
		if was[e.id] != nil {
			out = append(out, move{old: e})
		}
	}
	return append(out, upserts...)
}

// orderedMoves returns the steps for an ordered result, moving as few rows as possible.
func (d *differ) orderedMoves(old, now []*entry) []move {
	var out, tail []move
	head := 0
	for ; head < min(len(old), len(now)) && old[head].id == now[head].id; head++ {
		if !old[head].same(now[head]) {
			out = append(out, move{old: old[head], now: now[head], at: head})
		}
	}
	for len(old) > head && len(now) > head && old[len(old)-1].id == now[len(now)-1].id {
		o, n := old[len(old)-1], now[len(now)-1]
		if old, now = old[:len(old)-1], now[:len(now)-1]; !o.same(n) {
			tail = append(tail, move{old: o, now: n, at: len(now)})
		}
	}
	middle := d.shiftMoves(old[head:], now[head:], head)
	if middle == nil {
		middle = d.middleMoves(old[head:], now[head:], head)
	}
	return append(append(out, middle...), tail...)
}

// shiftMoves returns the steps from old to now in the most common case, and otherwise nil: one row
// leaves at one end, and it or another enters at the other. head is added to all positions.
func (d *differ) shiftMoves(old, now []*entry, head int) []move {
	last := len(old) - 1
	var from, to int
	switch {
	case len(old) != len(now) || last < 2:
		return nil
	case slices.EqualFunc(old[:last], now[1:], (*entry).same):
		from = last
	case slices.EqualFunc(old[1:], now[:last], (*entry).same):
		to = last
	default:
		return nil
	}
	if d.hasKey && old[from].id == now[to].id {
		return []move{{old: old[from], now: now[to], at: head + to, moved: true}}
	}
	return []move{{old: old[from], at: head + from}, {now: now[to], at: head + to}}
}

// middleMoves returns the steps for the rows between the common prefix and suffix
// of two ordered versions. head is the length of the prefix.
func (d *differ) middleMoves(old, now []*entry, head int) []move {
	if len(old) == 0 && len(now) == 0 {
		return nil
	}
	newIndex := make(map[string]int, len(now)) // each row's index in now, by id
	for i, e := range now {
		newIndex[e.id] = i
	}
	var out []move
	was := make([]*entry, len(now)) // the old entry for each row of now, or nil
	var list []int                  // the subscriber's current rows, as indexes into now
	for i := len(old) - 1; i >= 0; i-- {
		at, stays := newIndex[old[i].id]
		if !stays {
			out = append(out, move{old: old[i], at: head + i})
			continue
		}
		was[at], list = old[i], append(list, at)
	}
	slices.Reverse(list)
	unmoved := unmovedRows(list, func(at int) bool { return was[at].same(now[at]) })
	at := 0 // the index in list after the previously placed row
	for i, e := range now {
		switch {
		case was[i] == nil:
			list = slices.Insert(list, at, i)
			out = append(out, move{now: e, at: head + at})
		case !unmoved[i]:
			from := slices.Index(list, i)
			list = slices.Delete(list, from, from+1)
			if from < at {
				at--
			}
			list = slices.Insert(list, at, i)
			if d.hasKey {
				out = append(out, move{old: was[i], now: e, at: head + at, moved: true})
			} else {
				out = append(out, move{old: was[i], at: head + from}, move{now: e, at: head + at})
			}
		default:
			at += slices.Index(list[at:], i)
			if !was[i].same(e) {
				out = append(out, move{old: was[i], now: e, at: head + at})
			}
		}
		at++
	}
	return out
}

// unmovedRows returns the elements of list, which are the rows' new indexes in
// their old order, that can stay in place. If the unchanged rows are still in
// order, as is usual, they all stay and only changed rows move.
func unmovedRows(list []int, same func(at int) bool) map[int]bool {
	next := make([]int, len(list)) // the new index of the first unchanged row in list[i:]
	after := math.MaxInt
	for i := len(list) - 1; i >= 0; i-- {
		if same(list[i]) {
			if list[i] > after {
				return longestIncreasing(list)
			}
			after = list[i]
		}
		next[i] = after
	}
	set := make(map[int]bool, len(list))
	last := -1
	for i, at := range list {
		if at > last && at <= next[i] {
			set[at], last = true, at
		}
	}
	return set
}

// longestIncreasing returns the elements of a longest increasing subsequence of list.
func longestIncreasing(list []int) map[int]bool {
	before := make([]int, len(list)) // index of each element's predecessor in its subsequence
	var ends []int                   // for each length, the index of the smallest last element
	for i, n := range list {
		at, _ := slices.BinarySearchFunc(ends, n, func(e, n int) int { return list[e] - n })
		before[i] = -1
		if at > 0 {
			before[i] = ends[at-1]
		}
		if at == len(ends) {
			ends = append(ends, i)
		} else {
			ends[at] = i
		}
	}
	set := make(map[int]bool, len(ends))
	if len(ends) > 0 {
		for i := ends[len(ends)-1]; i >= 0; i = before[i] {
			set[list[i]] = true
		}
	}
	return set
}

func (d *differ) event(m *move, seq clock.Seq, why MatchReason) *Event {
	e := &Event{Seq: seq, Columns: d.columns, Reason: why, Type: Update}
	if d.ordered {
		e.Ordered, e.Position = true, m.at
	}
	if m.now != nil {
		e.Rows, e.id = [][]value.Value{m.now.row}, m.now.id
	}
	switch {
	case m.old == nil:
		e.Type = Insert
	case m.now == nil:
		e.Type, e.id = Delete, m.old.id
		d.setOld(e, m.old, nil)
	case m.appends:
		d.setComputedAppend(e, m)
	case !d.setAppend(e, m):
		d.setOld(e, m.old, m.now)
	}
	e.measure()
	return e
}

func (d *differ) setAppend(e *Event, m *move) bool {
	if d.wholeRows || !d.hasKey || m.moved {
		return false
	}
	i := appendedColumn(d.columns, m.old.row, m.now.row, m.now.text, m.now.seq)
	if i < 0 {
		return false
	}
	e.Append = newAppend(&d.columns[i], m.old.row[i], m.now.row[i])
	columns, vals := slices.Clone(d.key), make([]value.Value, 0, len(d.key)+1)
	for _, v := range m.now.key {
		vals = append(vals, detached(v))
	}
	for i, c := range d.columns {
		if c.Key && !d.inKey[i] {
			columns, vals = append(columns, c), append(vals, detached(m.now.row[i]))
		}
	}
	e.Columns = append(columns, seqColumn)
	e.Rows = [][]value.Value{append(vals, value.NewBigInt(int64(m.now.seq)))}
	return true
}

// setOld sets e.Old to the key and the previous values of the columns that
// changed. It includes all columns if now is nil or the result has no key.
func (d *differ) setOld(e *Event, old, now *entry) {
	if d.keyHidden {
		e.OldColumns, e.Old = d.columns, [][]value.Value{old.row}
		return
	}
	columns := slices.Clone(d.key)
	vals := slices.Clone(old.key)
	for i := range old.row {
		if d.inKey[i] || now != nil && len(d.key) > 0 && old.row[i] == now.row[i] {
			continue
		}
		columns = append(columns, d.columns[i])
		vals = append(vals, old.row[i])
	}
	e.OldColumns, e.Old = columns, [][]value.Value{vals}
}
