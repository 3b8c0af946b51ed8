package live

import (
	"bytes"
	"errors"
	"slices"
)

// mergedRows merges the iterators over a path's key prefixes, such as one for
// each value of an IN list. It orders the rows by the rest of their keys.
type mergedRows struct {
	*pathRows // the iterator with the current row; nil before the first

	all     []*pathRows
	waiting []*pathRows // the other iterators that have a row, sorted by that row
}

// Next moves to the next record.
func (m *mergedRows) Next() bool {
	consumed := m.all
	if m.pathRows != nil {
		consumed = []*pathRows{m.pathRows}
	}
	for _, p := range consumed {
		if p.Next() {
			at, _ := slices.BinarySearchFunc(m.waiting, p, compareSuffixes)
			m.waiting = slices.Insert(m.waiting, at, p)
		} else if p.Err() != nil {
			return false
		}
	}
	if len(m.waiting) == 0 {
		return false
	}
	m.pathRows = m.waiting[0]
	m.waiting = slices.Delete(m.waiting, 0, 1)
	return true
}

func compareSuffixes(a, b *pathRows) int {
	if a.reverse {
		a, b = b, a
	}
	return bytes.Compare(a.Key()[a.prefix:], b.Key()[b.prefix:])
}

// Close closes all iterators, and returns their errors.
func (m *mergedRows) Close() (err error) {
	for _, p := range m.all {
		err = errors.Join(err, p.Close())
	}
	return err
}
