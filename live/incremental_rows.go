package live

import (
	"encoding/binary"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// computedRow is a row as predicate.Incremental.Run returns it. Its slices are reused.
type computedRow struct {
	values []value.Value
	sort   string
	keys   []value.Value // the encoded keys by which changes find this row
}

func (r computedRow) storedIn(e *entry) bool {
	return e.sort == r.sort && slices.Equal(e.row, r.values) && slices.Equal(e.routeKeys, r.keys)
}

// rowCollector turns a query's output into stored rows (entries), and reuses the unchanged ones.
type rowCollector struct {
	read     *resultRead
	query    *predicate.Query
	previous map[string]*entry // the entries that may be reused, by id
	repeats  map[string]int    // for each row identity, how many duplicates were collected
	entries  []*entry
	id       []byte
}

func newRowCollector(rr *resultRead, q *predicate.Query, previous []*entry) *rowCollector {
	c := &rowCollector{
		read:     rr,
		query:    q,
		previous: make(map[string]*entry, len(previous)),
		repeats:  make(map[string]int, len(previous)),
	}
	for _, e := range previous {
		c.previous[e.id] = e
	}
	return c
}

func (c *rowCollector) add(row computedRow) error {
	q := c.query
	c.id = appendRowIdentity(c.id[:0], q, row.values)
	repeat := c.repeats[string(c.id)]
	c.id = appendRepeat(c.id, repeat)
	e := c.previous[string(c.id)]
	if e == nil || !row.storedIn(e) {
		n, values := len(row.values), slices.Concat(row.values, row.keys)
		e = &entry{id: string(c.id), repeat: repeat, sort: row.sort,
			row: values[:n:n], routeKeys: values[n:]}
		if err := e.adopt(q, c.read.memory); err != nil {
			return err
		}
	}
	c.repeats[e.identity()]++
	c.entries = append(c.entries, e)
	return nil
}

const repeatSize = 8

// appendRepeat turns a row's identity into a unique entry id, by appending the
// number of earlier rows with the same identity unless that is 0.
func appendRepeat(identity []byte, repeat int) []byte {
	if repeat == 0 {
		return identity
	}
	return binary.BigEndian.AppendUint64(identity, uint64(repeat))
}

// identity returns the entry's id without the number that distinguishes duplicates.
func (e *entry) identity() string {
	if e.repeat == 0 {
		return e.id
	}
	return e.id[:len(e.id)-repeatSize]
}

// renumber numbers duplicates in order, after the stale rows were replaced by the fresh ones.
// Entries are immutable, so one that needs another number is replaced by a copy.
func renumber(rows, stale, fresh []*entry) {
	repeats := make(map[string]int, len(fresh))
	for _, changed := range [...][]*entry{stale, fresh} {
		for _, e := range changed {
			repeats[e.identity()] = 0
		}
	}
	for i, e := range rows {
		identity := e.identity()
		repeat, affected := repeats[identity]
		if !affected {
			continue
		}
		repeats[identity]++
		if e.repeat != repeat {
			copied := *e
			copied.id, copied.repeat = string(appendRepeat([]byte(identity), repeat)), repeat
			rows[i] = &copied
		}
	}
}
