package backup

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// late are rows that have changed since the full backup, and are still to be written: as they were
// last, each once.
type late struct {
	rows  map[shardOf]map[docKey]row.Record
	count int
	bytes int
}

// What is collected before it is written. It is in memory.
const (
	lateRows  = 50_000
	lateBytes = 32 << 20
)

// increments takes the changes since the full backup.
func (f *filling) increments() error {
	wanted := func(s *spot) bool {
		u := ident.UserID(s.key)
		return s.kind == frameChanges && f.tables[s.table] != nil && f.of(u) && f.sample.hasOwner(u)
	}
	return f.eachFrame(1, wanted, func(b *backup, s *spot, body []byte) error {
		t, u := f.tables[s.table], ident.UserID(s.key)
		void := f.gone.upTo(u)
		err := b.eachChange(body, func(c *changed) error {
			if c.seq <= void {
				return nil
			}
			return f.change(t, u, c)
		})
		if err == nil && (f.late.count >= lateRows || f.late.bytes >= lateBytes) {
			err = f.apply()
		}
		return cmp.Or(err, f.ctx.Err())
	})
}

// change notes a change of a row, unless it came later than what is restored.
func (f *filling) change(t *target, u ident.UserID, c *changed) error {
	if c.flags&changeErased != 0 {
		if c.seq > f.until {
			return nil
		}
		return f.erase(t, u, c.seq)
	}
	rec, ok, err := c.at(f.until, t.was)
	if err != nil || !ok {
		return err
	}
	if rec.Schema > t.was.Version && !rec.Deleted {
		return errLaterSchema(t.was)
	}
	if f.history == nil {
		rec.Run = 0
	}
	pk, _, err := f.replaceAuthors(t, u, c.pk, &rec)
	if err != nil {
		return err
	}
	f.note(t, u, pk, rec)
	return nil
}

// errLaterSchema is the error of a row that a flush of release 0.2, or an erasure, has converted to
// a later schema before a backup had it.
func errLaterSchema(t *ddl.Table) error {
	return fault.New(fault.NotFound, "some rows of table %s were backed up only after a later "+
		"ALTER TABLE had converted them; restore to a time after that ALTER TABLE, or to the "+
		"time of the previous backup", t.FullName())
}

func (f *filling) note(t *target, u ident.UserID, pk []byte, rec row.Record) {
	at := shardOf{t.was.ID, t.is.ShardIn(f.DB.Layout(), u)}
	if f.late.rows == nil {
		f.late.rows = make(map[shardOf]map[docKey]row.Record)
	}
	rows := f.late.rows[at]
	if rows == nil {
		rows = make(map[docKey]row.Record)
		f.late.rows[at] = rows
	}
	k := docKey{u, string(pk)}
	if _, known := rows[k]; !known {
		f.late.count++
	}
	f.late.bytes += len(rec.Payload)
	rows[k] = rec
}

// erase removes what an owner had in a table up to a seq.
func (f *filling) erase(t *target, u ident.UserID, upTo clock.Seq) error {
	if k := (sumKey{t.was.ID, u}); f.history != nil {
		f.history.removed[k] = max(f.history.removed[k], upTo)
	}
	if err := f.apply(); err != nil {
		return err
	}
	return f.inShard(t, t.is.ShardIn(f.DB.Layout(), u), func(in filledShard) error {
		rows := in.rows.Headers(in.view, u, table.Span{})
		for rows.Next() {
			if rec := rows.Record(); rec.Seq <= upTo {
				f.note(t, u, rows.PK(), row.Record{Seq: upTo, Deleted: true})
			}
		}
		return rows.Close()
	})
}

// apply writes the rows that were collected.
func (f *filling) apply() error {
	rows := f.late.rows
	f.late = late{}
	for at, list := range rows {
		t := f.tables[at.table]
		err := f.inShard(t, at.shard, func(in filledShard) error { return f.applyTo(t, in, list) })
		if err != nil {
			return err
		}
	}
	return nil
}

// revision is what changes in one shard of a table.
type revision struct {
	*filling
	t    *target
	from table.Table
	view *store.View
	gone []*batch // what is removed, before others come
	put  []*batch
	lost map[segmentOf]uint32 // rows that are in their files no more
	vals []value.Value
}

type segmentOf struct {
	owner ident.UserID
	id    ident.SegmentID
}

func (f *filling) applyTo(t *target, in filledShard, list map[docKey]row.Record) error {
	s := in.shard
	r := &revision{filling: f, t: t, from: in.rows, view: in.view,
		lost: make(map[segmentOf]uint32), vals: make([]value.Value, len(t.is.Columns))}
	// In the order of keys, one read of a remote shard serves many rows.
	for _, k := range slices.SortedFunc(maps.Keys(list), func(a, b docKey) int {
		return cmp.Or(cmp.Compare(a.owner, b.owner), cmp.Compare(a.pk, b.pk))
	}) {
		if err := r.row(s, k.owner, []byte(k.pk), list[k]); err != nil {
			return err
		}
	}
	if err := r.segments(s); err != nil {
		return err
	}
	for _, b := range slices.Concat(r.gone, r.put) {
		if err := f.send(f.ctx, b); err != nil {
			return err
		}
	}
	f.told(int64(len(list)))
	return nil
}

// last returns the last batch of a list, or a further one where that is full.
func (r *revision) last(list *[]*batch, s ident.ShardID) *batch {
	n := len(*list)
	if n == 0 || (*list)[n-1].bytes >= placeBytes {
		*list = append(*list, newBatch(shardOf{r.t.is.ID, s}))
		n++
	}
	return (*list)[n-1]
}

// row puts a row in the place of the one that is there.
func (r *revision) row(s ident.ShardID, u ident.UserID, pk []byte, rec row.Record) error {
	old, found, err := r.from.Peek(r.view, u, pk)
	if err != nil || !found && rec.Deleted {
		return err
	}
	gone, put := r.last(&r.gone, s), r.last(&r.put, s)
	put.seq = max(put.seq, rec.Seq)
	if found {
		gone.place.Rows--
		if !old.Deleted {
			r.groupRows.add(u, -1)
		}
		if old.Cold {
			gone.place.Cold--
			r.lost[segmentOf{u, old.Place().Segment}]++
		}
		if err := r.removeEntries(gone, u, pk); err != nil {
			return err
		}
	}
	if rec.Deleted {
		gone.remove(row.Key(u, pk))
		return nil
	}
	put.place.Rows++
	r.groupRows.add(u, 1)
	put.put(command.Pair{Key: row.Key(u, pk), Value: row.AppendRecord(nil, rec)})
	entries, err := r.entries(&rec)
	for _, e := range entries {
		put.put(command.Pair{Key: e.Key(u, pk), Value: e.Value(pk)})
	}
	return err
}

func (r *revision) entries(rec *row.Record) ([]row.Entry, error) {
	if len(r.t.indexed.Indexes) == 0 {
		return nil, nil
	}
	if err := r.decode(rec); err != nil {
		return nil, err
	}
	return r.t.indexed.Entries(r.vals)
}

// decode reads a record into r.vals.
func (r *revision) decode(rec *row.Record) error {
	reader, err := r.Catalog.Snapshot().Reader(r.t.is, rec.Schema)
	if err != nil {
		return err
	}
	return reader.Read(*rec, r.vals)
}

// removeEntries removes what indexes have of the row that is there. A unique entry may be another
// row's by now.
func (r *revision) removeEntries(b *batch, u ident.UserID, pk []byte) error {
	if len(r.t.indexed.Indexes) == 0 {
		return nil
	}
	old, found, err := r.from.Get(r.ctx, r.view, u, pk)
	if err != nil || !found {
		return err
	}
	if err := r.decode(&old); err != nil {
		return err
	}
	stored := fulltext.Row{View: r.view, Part: r.from.Part, Table: r.t.indexed, Owner: u, PK: pk,
		Values: r.vals}
	entries, err := stored.Removal()
	if err != nil {
		return err
	}
	for _, e := range entries {
		if textblock.IsRecent(e.Index) { // a segment may have the row
			b.put(command.Pair{Key: e.Key(u, pk), Value: e.Value(pk)})
			continue
		}
		if e.Unique {
			holder, found, err := r.from.Owner(r.view, new(store.Batch), u, e)
			if err != nil {
				return err
			}
			if !found || string(holder) != string(pk) {
				continue
			}
		}
		b.remove(e.Key(u, pk))
	}
	return nil
}

// segments tells the manifest how many rows files have lost.
func (r *revision) segments(s ident.ShardID) error {
	for of, n := range r.lost {
		e, found, err := manifest.Get(r.view, nil, r.from.Part, of.owner, of.id)
		if err != nil || !found {
			return err
		}
		e.Live -= min(n, e.Live)
		if e.DeadSince == 0 {
			e.DeadSince = r.Clock.Now()
		}
		put := r.last(&r.put, s)
		if e.Live == 0 {
			e.State = manifest.Dying
			put.put(command.Pair{Key: row.UnsettledKey(of.owner, of.id)})
		}
		put.put(command.Pair{Key: row.SegmentKey(of.owner, of.id), Value: e.Append(nil)})
	}
	return nil
}
