package row

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// Projection reads some of the columns that a [Reader] reads, and skips the others. It is
// not safe for concurrent use.
type Projection struct {
	reader *Reader
	direct bool // the wanted values are exactly what a payload holds
	wanted []int
	stored []int         // positions of the wanted columns in the stored version, ascending
	values []value.Value // a row of the stored version
}

// Project returns a Projection of the columns at the given positions, which must ascend.
func (r *Reader) Project(columns []int) Projection {
	p := Projection{reader: r, wanted: columns, stored: columns}
	if r.plain {
		labels := r.stored.Labels
		p.direct = labels == nil ||
			!slices.ContainsFunc(columns, func(i int) bool { return labels[i] != nil })
		return p
	}
	p.stored, p.values = nil, make([]value.Value, len(r.stored.Kinds))
	for _, i := range columns {
		if from := r.columns[i].from; from >= 0 {
			p.stored = append(p.stored, from)
		}
	}
	slices.Sort(p.stored)
	return p
}

// Read reads the columns of a record into dst, which has an element for each column of the
// table. It may also overwrite other elements with the record's values.
func (p *Projection) Read(rec *Record, dst []value.Value) error {
	r := p.reader
	if p.direct && r.stored.compact(rec) {
		return serde.DecodeRowColumns(rec.Payload, r.stored.Kinds, p.stored, dst)
	}
	if r.plain {
		return r.stored.DecodeColumns(rec, p.stored, dst)
	}
	if err := r.stored.DecodeColumns(rec, p.stored, p.values); err != nil {
		return err
	}
	for _, i := range p.wanted {
		v, err := r.columns[i].of(p.values)
		if err != nil {
			return r.unreadable(i, err)
		}
		dst[i] = v
	}
	return nil
}

// of returns the column's value in a row of the stored version.
func (c *readColumn) of(stored []value.Value) (value.Value, error) {
	switch {
	case c.from < 0:
		return c.fill, nil
	case c.kind == value.Null:
		return stored[c.from], nil
	}
	return value.Convert(c.kind, stored[c.from])
}

func (r *Reader) unreadable(column int, err error) error {
	return fault.New(fault.Corruption, "read column %d of schema version %d: %v",
		r.columns[column].from+1, r.stored.Version, err)
}
