package backup

import (
	"bytes"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// Read one by one, each change of a cold row or of another node's shard costs a request. A
// continuous backup that had fallen behind could then be slower than the writes, and never catch
// up. So the rows of a long history are read ahead, in the order of their keys.
const (
	singleReads     = 8 // changes that are read before it pays to read ahead
	maxChangesAhead = 1024
	maxBytesAhead   = 8 << 20
)

// rowsAhead has the rows after the next changes of an owner. It may lack any of them.
type rowsAhead struct {
	asked int
	upTo  clock.Seq // the last change that was looked at
	rows  map[clock.Seq]*row.Record
	bytes int
}

// add keeps a row, and reports whether there is room for more.
func (a *rowsAhead) add(rec *row.Record) bool {
	a.rows[rec.Seq] = rec
	a.bytes += len(rec.Payload)
	return a.bytes < maxBytesAhead
}

// after is like c.After.
func (f *changeFrame) after(c *table.Changes) (*row.Record, error) {
	seq := c.Entry().Seq
	if f.ahead.asked++; f.ahead.asked > singleReads && seq > f.ahead.upTo {
		f.readAhead(seq)
	}
	if rec := f.ahead.rows[seq]; rec != nil {
		return rec, nil
	}
	return c.After()
}

// readAhead reads the rows after the changes from a seq on. It stops at an error, which the single
// read then reports if that row is needed.
func (f *changeFrame) readAhead(from clock.Seq) {
	f.ahead.rows, f.ahead.bytes = make(map[clock.Seq]*row.Record), 0
	var cold []*row.Record
	for _, e := range f.nextEntries(from) {
		rec, found, err := f.from.Peek(f.view, f.owner, e.PK)
		if err == nil && (!found || rec.Seq != e.Seq) {
			rec, found, err = f.olderVersion(e)
		}
		switch {
		case err != nil:
			return
		case !found || rec.Seq != e.Seq:
		case rec.Cold:
			cold = append(cold, &rec)
		case !f.ahead.add(&rec):
			return
		}
	}
	// The size of a cold row is unknown, so the fetches start small.
	for n, room := singleReads, f.from.Cold != nil; room && len(cold) > 0; n *= 2 {
		some := cold[:min(n, len(cold))]
		if f.from.Cold.Fetch(f.ctx, f.view, f.from.Part, f.owner, nil, some) != nil {
			return
		}
		for _, rec := range some {
			room = f.ahead.add(rec)
		}
		cold = cold[len(some):]
	}
}

// nextEntries returns the changes from a seq on, without appends, in the order of their keys.
func (f *changeFrame) nextEntries(from clock.Seq) (list []table.Entry) {
	changes := f.from.Changes(f.ctx, f.view, f.owner, from-1)
	defer changes.Close() //nolint:errcheck // the caller's own walk reports it
	for n := 0; n < maxChangesAhead && changes.Next(); n++ {
		e := changes.Entry()
		if f.ahead.upTo = e.Seq; e.Op != row.Append {
			e.PK = bytes.Clone(e.PK)
			list = append(list, e)
		}
	}
	slices.SortStableFunc(list, func(a, b table.Entry) int { return bytes.Compare(a.PK, b.PK) })
	return list
}

// olderVersion reads the row after a change that a later one has overwritten.
func (f *changeFrame) olderVersion(e table.Entry) (rec row.Record, found bool, err error) {
	raw, found, err := f.view.Get(f.from.Part, row.VersionKey(f.owner, e.PK, e.Seq))
	if err == nil && found {
		rec, err = row.ParseRecord(raw)
	}
	return rec, found, err
}
