package table

import (
	"cmp"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Swap lists rows of a user whose payloads were copied to a segment. Applying it
// does not change the result of any read.
type Swap struct {
	User    ident.UserID
	Segment ident.SegmentID
	Rows    []Moved
}

// Moved is a row whose payload was copied to a segment. It is ignored if the row's
// seq or location has changed since the copy.
type Moved struct {
	PK      []byte
	Seq     clock.Seq
	From    ident.SegmentID // the row's segment before the copy; 0 for a hot row
	Ordinal uint32
}

// coldBytes is the typical size of a cold row's record.
const coldBytes = 28

// Swap points the rows of s to their new segment, whose file must be complete (manifest.There), and
// returns how many it has staged. It skips rows that have changed since they were copied.
func (t Table) Swap(v *store.View, b *store.Batch, s Swap, seq clock.Seq) (done int, err error) {
	e, found, err := manifest.Get(v, b, t.Part, s.User, s.Segment)
	if err != nil || !found || e.State != manifest.There {
		return 0, err
	}
	lost, colder := make(map[ident.SegmentID]uint32), 0
	rows := neighbours{table: t, view: v, batch: b}
	b.Grow(len(s.Rows))
	key := row.UserPrefix(s.User, 0)
	prefix, records := len(key), make([]byte, 0, len(s.Rows)*coldBytes)
	defer func() { err = cmp.Or(err, rows.close()) }()
	for i := range s.Rows {
		m := &s.Rows[i]
		key = append(key[:prefix], m.PK...)
		rec, found, err := rows.present(key)
		switch {
		case err != nil:
			return 0, err
		case !found || rec.Deleted || rec.Seq != m.Seq || rec.Place().Segment != m.From,
			m.From == s.Segment:
			continue
		case rec.Cold:
			lost[m.From]++
		default:
			colder++
		}
		from := len(records)
		records = row.AppendRecord(records,
			rec.At(row.Place{Segment: s.Segment, Ordinal: m.Ordinal}))
		b.Put(t.Part, key, records[from:len(records):len(records)])
		done++
	}
	if done == 0 {
		return 0, nil
	}
	e.Live += uint32(done)
	manifest.Put(b, t.Part, s.User, &e)
	if err := t.add(v, b, counterCold, colder); err != nil {
		return 0, err
	}
	for id, n := range lost { // map order is safe: any order gives all replicas the same result
		if err := t.lose(v, b, s.User, id, n, seq); err != nil {
			return 0, err
		}
	}
	return done, nil
}

// Lose stages that a cold row no longer points to its segment, because it was changed or deleted at
// seq. A segment that loses its last row is marked for deletion (manifest.Dying).
func (t Table) Lose(
	v *store.View, b *store.Batch, u ident.UserID, id ident.SegmentID, seq clock.Seq,
) error {
	if err := t.add(v, b, counterCold, -1); err != nil {
		return err
	}
	return t.lose(v, b, u, id, 1, seq)
}

func (t Table) lose(
	v *store.View, b *store.Batch, u ident.UserID, id ident.SegmentID, n uint32, seq clock.Seq,
) error {
	e, found, err := manifest.Get(v, b, t.Part, u, id)
	if err != nil || !found {
		return err // an unknown segment is ignored here; reading one of its rows reports it
	}
	e.Live -= min(n, e.Live)
	if e.DeadSince == 0 {
		e.DeadSince = seq
	}
	if e.Live == 0 && e.State == manifest.There {
		e.State = manifest.Dying
	}
	manifest.Put(b, t.Part, u, &e)
	return nil
}

// EditSegment stages a change of a segment's state, and reports whether it is allowed: to Pending
// for a new segment, from Pending to There (file complete), to Dying (file to be deleted) from
// Pending or once no row points to it, and from Dying to the zero State, which removes the entry.
func (t Table) EditSegment(
	v *store.View, b *store.Batch, u ident.UserID, next manifest.Entry,
) (done bool, err error) {
	e, found, err := manifest.Get(v, b, t.Part, u, next.ID)
	if err != nil {
		return false, err
	}
	switch next.State {
	case manifest.Pending:
		done = !found
		next.Live, next.DeadSince = 0, 0
	case manifest.There:
		done = found && e.State == manifest.Pending
		next.Live, next.DeadSince = 0, 0
	case manifest.Dying:
		done = found && (e.State == manifest.Pending || e.State == manifest.There && e.Live == 0)
		next = e
		next.State = manifest.Dying
	default:
		if done = found && e.State == manifest.Dying; done {
			manifest.Remove(b, t.Part, u, next.ID)
		}
		return done, nil
	}
	if done {
		manifest.Put(b, t.Part, u, &next)
	}
	return done, nil
}
