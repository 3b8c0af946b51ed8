package live

import (
	"math"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// differ tells the difference between two versions of a result.
type differ struct {
	columns []result.Column
	key     []result.Column // what identifies a row; none when only all of it does
	inKey   []bool          // of columns: told by key already
	ordered bool
	// hasKey says that the columns hold the key, so that subscribers can find a row
	// that has moved. Where they don't, a row that moves goes and comes.
	hasKey    bool
	wholeRows bool // as of predicate.Query
	// keyHidden is set if another column has the name of one in key, which is then left out.
	keyHidden bool
	foldedKey bool // a row's key may change its spelling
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

// holdsKey reports whether the whole primary key is among the columns.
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

// move is one step from a version to another: the row now or old alone comes or
// goes, both are a row that changes or moves.
type move struct {
	old, now *entry
	// at is where the row stands after the step, or where it stood when it
	// goes; the steps before have been taken. Of an order only.
	at    int
	moved bool // a row that changes stands elsewhere now
	// appends is set if a computed row only gets more text; see result_append.go.
	appends bool
}

// moves returns the steps from old to now: first what goes, then what comes.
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
	var come []move
	for _, e := range now {
		before := was[e.id]
		if before == nil || !before.same(e) {
			come = append(come, move{old: before, now: e})
		}
		delete(was, e.id)
	}
	var out []move
	for _, e := range old {
		if was[e.id] != nil {
			out = append(out, move{old: e})
		}
	}
	return append(out, come...)
}

// orderedMoves leaves as many rows as possible where they are.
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

// shiftMoves is a shortcut for middleMoves in the most common case: one row leaves at one end, and
// it or another enters at the other end. It returns nil in all other cases.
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

// middleMoves is orderedMoves for the part behind head rows that are in place.
func (d *differ) middleMoves(old, now []*entry, head int) []move {
	if len(old) == 0 && len(now) == 0 {
		return nil
	}
	place := make(map[string]int, len(now)) // in now
	for i, e := range now {
		place[e.id] = i
	}
	var out []move
	was := make([]*entry, len(now)) // in old, by the place in now
	var list []int                  // the rows as they stand, by their place in now
	for i := len(old) - 1; i >= 0; i-- {
		at, stays := place[old[i].id]
		if !stays {
			out = append(out, move{old: old[i], at: head + i})
			continue
		}
		was[at], list = old[i], append(list, at)
	}
	slices.Reverse(list)
	still := unmovedRows(list, func(at int) bool { return was[at].same(now[at]) })
	at := 0 // behind the row before
	for i, e := range now {
		switch {
		case was[i] == nil:
			list = slices.Insert(list, at, i)
			out = append(out, move{now: e, at: head + at})
		case !still[i]:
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

// unmovedRows returns the rows of a list that need not move. Rows that are as they
// were are seldom out of order; then it is those that have changed that move.
func unmovedRows(list []int, same func(at int) bool) map[int]bool {
	next := make([]int, len(list)) // the first unchanged row from here on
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

// longestIncreasing returns a longest part of list that rises, as a set.
func longestIncreasing(list []int) map[int]bool {
	before := make([]int, len(list)) // position of the one before in the best part
	var ends []int                   // position of the least end of a part of each length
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

// event returns what subscribers are told of a step.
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

// setAppend makes e tell of text that was appended to a row that stays in its
// place, and reports whether it is that.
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

// setOld fills Old with the key and the columns whose value differs from now:
// all of them when now is nil, or when there is no key to find the row by.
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
