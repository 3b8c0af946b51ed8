package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// rowImage is one version of a row, in the columns of the live table.
type rowImage struct {
	pk      []byte
	seq     clock.Seq
	vals    []value.Value
	entries []row.Entry
	cold    *row.Record // of a live row in a segment: its record with the payload
	lost    bool        // of a live row: its segment is damaged, and vals is nil or a stand-in
}

// rowChange turns the live row old into next. One of them may be nil.
type rowChange struct {
	table     *ddl.Table
	old, next *rowImage
}

// tableDiff compares the owner's rows in a live table with those of the backup.
type tableDiff struct {
	*rollback
	*tablePair
	cat  *catalog.Snapshot
	view *store.View
	emit func(*rowChange) error
	keys *keyCheck // nil except in the dry run
	// restamped is source.is with the present fingerprints of its models.
	restamped *ddl.Table

	rows        table.Table              // the live ones
	damaged     map[ident.SegmentID]bool // segments of the live table
	liveEntries map[string][]row.Entry   // by primary key; only if a segment is damaged
	unique      map[string]bool          // entries of the backup's rows so far
	repaired    int
}

func (d *tableDiff) run(ctx context.Context) (err error) {
	part, ok := d.view.Partition(d.live.Partition(d.shard))
	if !ok {
		return fault.New(fault.TransactionConflict, "table %s was dropped or truncated during "+
			"the restore; run the restore again", d.live.FullName())
	}
	d.rows, d.unique = d.rowsIn(d.view, part), make(map[string]bool)
	if err := d.findDamage(ctx); err != nil {
		return err
	}
	var live *table.Rows
	if len(d.damaged) > 0 {
		live = d.rows.Headers(d.view, d.Owner, table.Span{})
	} else {
		live = d.rows.Scan(ctx, d.view, d.Owner, table.Span{})
	}
	defer func() { err = errors.Join(err, live.Close()) }()
	backup := noRows
	if d.source != nil {
		part, failed := restoredPartition(d.view, d.source.is, d.shard)
		if failed != nil {
			return failed
		}
		hidden := d.rowsIn(d.view, part)
		scan := hidden.Scan(ctx, d.view, d.Owner, table.Span{})
		defer func() { err = errors.Join(err, scan.Close()) }()
		if backup, err = d.backupRows(ctx, hidden, scan); err != nil {
			return err
		}
	}
	if err := d.merge(ctx, live, backup); err != nil {
		return err
	}
	if d.repaired > 0 {
		d.remarkf("%d rows of %s were in lost or damaged segments", d.repaired, d.live.FullName())
	}
	return nil
}

// merge walks both sets of rows in the order of their keys.
func (d *tableDiff) merge(ctx context.Context, live *table.Rows, backup rowSource) (err error) {
	var old, next *rowImage
	for order := 0; ; {
		if order <= 0 {
			if old, err = d.nextLive(ctx, live); err != nil {
				return err
			}
		}
		if order >= 0 {
			if next, err = d.nextOfBackup(ctx, backup); err != nil {
				return err
			}
		}
		switch {
		case old == nil && next == nil:
			return ctx.Err()
		case old == nil:
			order = 1
		case next == nil:
			order = -1
		default:
			order = bytes.Compare(old.pk, next.pk)
		}
		c := &rowChange{table: d.live}
		if order <= 0 {
			c.old = old
		}
		if order >= 0 {
			c.next = next
		}
		if c.old != nil && c.old.lost {
			if err := d.standIn(c); err != nil {
				return err
			}
		} else if order == 0 && slices.Equal(old.vals, next.vals) {
			continue
		}
		if c.next != nil && d.live.RequireOwner(d.Owner) != nil {
			return fault.New(fault.PermissionDenied, "the backup has rows for table %s, which now has "+
				"OWNERS = '%s'; set OWNERS = 'both' for the time of the restore, or use RESTORE "+
				"NAMESPACE ... AS another_name", d.live.FullName(), d.live.Owners)
		}
		d.keys.noteChange(c)
		if err := d.emit(c); err != nil {
			return err
		}
	}
}

func (d *tableDiff) decode(t *ddl.Table, rec row.Record) ([]value.Value, error) {
	reader, err := d.cat.Reader(t, rec.Schema)
	if err != nil {
		return nil, err
	}
	rec.Payload = bytes.Clone(rec.Payload) // values may point into it
	vals := make([]value.Value, len(t.Columns))
	return vals, reader.Read(rec, vals)
}

// nextLive returns the next live row, nil at the end.
func (d *tableDiff) nextLive(ctx context.Context, rows *table.Rows) (_ *rowImage, err error) {
	for rows.Next() {
		rec := rows.Record()
		if rec.Deleted {
			continue
		}
		image := &rowImage{pk: bytes.Clone(rows.PK()), seq: rec.Seq}
		if rec.Cold && d.damaged[rec.Place().Segment] {
			image.lost, image.entries = true, d.liveEntries[string(image.pk)]
			for _, x := range d.live.Indexes {
				if x.Packed {
					image.entries = append(image.entries, fulltext.PackedRemoval(&x))
				}
			}
			return image, nil
		}
		if rec.Cold {
			if rec, _, err = d.rows.Get(ctx, d.view, d.Owner, image.pk); err != nil {
				return nil, err
			}
		}
		if rec.Thawed {
			image.cold = &row.Record{Schema: rec.Schema, Codec: rec.Codec,
				Payload: bytes.Clone(rec.Payload)}
		}
		if image.vals, err = d.decode(d.live, rec); err != nil {
			return nil, err
		}
		stored := fulltext.Row{View: d.view, Part: d.rows.Part, Table: d.live, Owner: d.Owner,
			PK: image.pk, Values: image.vals}
		image.entries, err = stored.Removal()
		return image, err
	}
	return nil, rows.Err()
}

// nextOfBackup returns the next row of the backup, nil at the end. It fails for a row that the live
// table would refuse.
func (d *tableDiff) nextOfBackup(ctx context.Context, next rowSource) (*rowImage, error) {
	for {
		image, err := next()
		if image == nil || err != nil {
			return nil, err
		}
		vals := image.vals
		if err := d.checkRow(ctx, d.live, vals); err != nil {
			return nil, err
		}
		if d.live.ListsFiles() {
			if vals[d.live.Column(ddl.FileSum)].IsNull() {
				continue // an unfinished upload, whose bytes no backup has
			}
			ok, err := d.provideContent(ctx, d.live, vals)
			if err != nil {
				return nil, err
			}
			if !ok {
				continue
			}
		}
		d.keys.noteRow(d.live, vals)
		if image.entries, err = d.live.Entries(vals); err != nil {
			return nil, err
		}
		return image, d.checkUnique(image.entries)
	}
}

// checkUnique refuses rows that break a unique index created after the backup.
func (d *tableDiff) checkUnique(entries []row.Entry) error {
	for _, e := range entries {
		if !e.Unique {
			continue
		}
		key := string(e.Key("", nil))
		if x := d.live.IndexByID(e.Index); d.unique[key] {
			return fault.New(fault.DuplicateKey, "the backup has several rows with %s, which "+
				"violates unique index %s of table %s; drop the index first",
				d.live.EntryText(x, e.Columns), x.Name,
				d.live.FullName())
		}
		d.unique[key] = true
	}
	return nil
}

// findDamage finds the owner's segments that are missing or damaged. It reads the files, because a
// cache may still have the rows of a segment that is gone.
func (d *tableDiff) findDamage(ctx context.Context) error {
	d.damaged = make(map[ident.SegmentID]bool)
	err := manifest.Of(d.view, d.rows.Part, d.Owner, func(e *manifest.Entry) error {
		if e.State != manifest.There || e.Live == 0 || d.intact[e.Path] {
			return nil
		}
		ok, err := d.segmentIntact(ctx, e)
		if err == nil && !ok {
			ok, err = d.Tier.Restore(ctx, e) // another node may have it
		}
		if d.intact[e.Path] = ok; !ok {
			d.damaged[e.ID] = true
		}
		return err
	})
	if err != nil || len(d.damaged) == 0 {
		return err
	}
	// The index entries of a lost row can't be computed from its values.
	d.liveEntries = make(map[string][]row.Entry)
	for _, x := range d.live.Indexes {
		if x.Packed {
			continue
		}
		it := d.rows.ScanIndex(d.view, d.Owner, x.ID, table.Span{})
		for it.Next() {
			d.liveEntries[string(it.PK())] = append(d.liveEntries[string(it.PK())], row.Entry{
				Index: x.ID, Unique: len(it.Key()) == len(it.Columns()), Columns: bytes.Clone(it.Columns()),
			})
		}
		if err := errors.Join(it.Err(), it.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (d *tableDiff) segmentIntact(ctx context.Context, e *manifest.Entry) (bool, error) {
	bucket, err := d.Storages.Bucket(ctx, e.Storage)
	if err != nil {
		return false, err
	}
	file, err := bucket.Open(ctx, e.Path)
	if fault.Is(err, fault.NotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return hasSum(io.NewSectionReader(file.At(ctx), 0, file.Size()), e.Checksum)
}

// hasSum reports whether a file can be read and has a SHA-256 sum.
func hasSum(r io.Reader, sum [sha256.Size]byte) (bool, error) {
	h := sha256.New()
	_, err := io.CopyBuffer(h, r, make([]byte, 1<<20))
	if fault.Is(err, fault.Corruption) {
		return false, nil
	}
	return bytes.Equal(h.Sum(nil), sum[:]), err
}

// standIn supplies the old image of a lost row, which a change of a cold row must carry for the
// history. It is the backup's row if that is the same version, and otherwise only the key.
func (d *tableDiff) standIn(c *rowChange) (err error) {
	d.repaired++
	if c.next != nil && c.next.seq == c.old.seq {
		c.old.vals = c.next.vals
	} else {
		c.old.vals = make([]value.Value, len(d.live.Columns))
		rest := c.old.pk
		for _, k := range d.live.PrimaryKey {
			if c.old.vals[k], rest, err = d.live.Columns[k].Type.CutKey(rest); err != nil {
				return err
			}
		}
	}
	payload, err := d.live.Schema().Encode(c.old.vals)
	c.old.cold = &row.Record{Schema: d.live.Version, Codec: d.live.Codec, Payload: payload}
	return err
}
