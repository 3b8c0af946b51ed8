package run

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

type loopIterator struct {
	frame       *expr.Frame
	op          *rel.Join
	left, right Iterator
	inRow       bool // right is open for the current left row
	matched     bool
}

func nestedLoop(op *rel.Join, left, right factory) factory {
	return func(x *Execution) Iterator {
		return &loopIterator{frame: &x.Frame, op: op, left: left(x), right: right(x)}
	}
}

func (it *loopIterator) Open() {
	it.inRow = false
	it.left.Open()
}

func (it *loopIterator) Next() bool {
	for {
		if !it.inRow {
			if !it.left.Next() {
				return false
			}
			it.inRow, it.matched = true, false
			it.right.Open()
		}
		if it.right.Next() {
			if it.matched = true; it.op.Kind != rel.AntiJoin {
				return true
			}
		}
		if it.inRow = false; !it.matched && it.op.Kind != rel.InnerJoin {
			for _, reg := range it.op.Nulls {
				it.frame.Regs[reg] = value.NullValue
			}
			return true
		}
	}
}

// lookupIterator implements [rel.HashLookup].
//
// With a probe plan, the hash table is only an optimization. So it is dropped if it would take
// much of the statement's memory, or if a row causes an error, since no lookup may ever ask for
// that row. The exception is a build plan that shares results: its errors end the statement.
type lookupIterator struct {
	frame        *expr.Frame
	op           *rel.HashLookup
	free         expr.Set // of the build plan
	keys, probes *hashKey
	build, probe Iterator
	optional     bool // an error while building only drops the table

	bound   bindings
	state   lookupState
	lookups int
	fetches int // cold fetches of the probe plan since the last fill
	table   keyTable
	rows    rowBuffer
	// The rows of a key form a list, in the order of the input.
	first, last []int32 // by key
	next        []int32 // by row; -1 at the end
	at          int32
}

type lookupState uint8

const (
	waiting lookupState = iota
	building
	complete
	dropped
)

func (c *Compiler) hashLookup(n *rel.Node, op *rel.HashLookup, inputs []factory) factory {
	keys, probes := c.hashKey(op.Keys, op.Domains), c.hashKey(op.Probes, op.Domains)
	optional := len(inputs) > 1 && !sharesResults(n.Inputs[0]) && rel.Subqueries(op.Keys...) == nil
	return func(x *Execution) Iterator {
		it := &lookupIterator{frame: &x.Frame, op: op, free: n.Inputs[0].Free, keys: keys, probes: probes,
			optional: optional, rows: rowBuffer{regs: op.Carry}}
		it.build = &lazyIterator{x: x, new: inputs[0]}
		if len(inputs) > 1 {
			it.probe = inputs[1](x)
		}
		return it
	}
}

// sharesResults reports whether a plan has a subquery or a stored CTE. Other plans use their
// results too, so an error that leaves one incomplete can't be ignored.
func sharesResults(plan *rel.Node) (shares bool) {
	plan.Walk(func(n *rel.Node) {
		_, stored := n.Op.(*rel.CTEScan)
		shares = shares || stored || rel.Subqueries(n.Op.Exprs()...) != nil
	})
	return shares
}

func (it *lookupIterator) Open() {
	f := it.frame
	if it.bound.update(f, it.free) {
		it.clear(waiting)
		it.lookups, it.fetches = 0, 0
	}
	if it.lookups++; it.state == waiting && it.lookups > it.op.Patience {
		it.state = building
		it.build.Open()
	}
	switch {
	case it.state != building:
	case !it.optional:
		it.fill()
	case !f.Attempt(it.fill):
		it.clear(dropped)
	}
	if it.at = -1; it.state != complete {
		it.probe.Open()
	} else if key := it.table.find(f, it.probes); key >= 0 {
		it.at = it.first[key]
	}
}

func (it *lookupIterator) clear(state lookupState) {
	it.table.reset(it.frame)
	it.rows.reset(it.frame)
	it.first, it.last, it.next, it.state = nil, nil, nil, state
}

// rowsPerFetch is about how many rows can be scanned and hashed in the time that one cold row
// takes to fetch.
const rowsPerFetch = 2048

// fill adds the next rows of the build plan to the table.
func (it *lookupIterator) fill() {
	f := it.frame
	rows := it.op.Pace * (1 + it.fetches*rowsPerFetch)
	it.fetches = 0
	for n := 0; rows == 0 || n < rows; n++ {
		if !it.build.Next() {
			it.state = complete
			return
		}
		key := it.table.find(f, it.keys)
		if it.table.hasNull {
			continue
		}
		rowSize, keySize := it.rows.size(f), 0
		if key < 0 {
			keySize = it.table.size()
		}
		if it.probe != nil && !f.TryGrow(rowSize+keySize) {
			it.clear(dropped)
			return
		} else if it.probe == nil && !f.Grow(rowSize+keySize) {
			it.state = complete
			return
		}
		row := int32(it.rows.len)
		it.rows.addCharged(f, rowSize)
		if it.next = append(it.next, -1); key >= 0 {
			it.next[it.last[key]], it.last[key] = row, row
		} else {
			it.table.addCharged()
			it.first, it.last = append(it.first, row), append(it.last, row)
		}
	}
}

func (it *lookupIterator) Next() bool {
	if it.state != complete {
		before := it.frame.ColdFetches
		found := it.probe.Next()
		it.fetches += it.frame.ColdFetches - before
		return found
	}
	if it.at < 0 || !it.frame.Tick() {
		return false
	}
	it.rows.load(it.frame, int(it.at))
	it.at = it.next[it.at]
	return true
}

// lazyIterator creates an iterator only if it is ever opened.
type lazyIterator struct {
	Iterator
	x   *Execution
	new factory
}

func (it *lazyIterator) Open() {
	if it.Iterator == nil {
		it.Iterator = it.new(it.x)
	}
	it.Iterator.Open()
}
