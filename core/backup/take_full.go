package backup

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/remoteshard"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/shardfiles"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/fulltext"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/internal/outbound/readahead"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// writeFull writes all that the scope has, shard by shard.
func (t *taking) writeFull() error {
	ids := slices.Sorted(maps.Keys(t.defs))
	for i := range t.To {
		s := ident.ShardID(i)
		for _, k := range storedstate.Tables(t.backsUp) {
			if p, ok := t.view.Partition(k.Table().Partition(s)); ok {
				if err := t.pairs(k.Table(), p, nil); err != nil {
					return err
				}
			}
		}
		for _, id := range ids {
			if p, ok := t.parts[shardOf{id, s}]; ok {
				if err := t.table(t.defs[id], p); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// table adds what a table has in a shard: rows, entries of its indexes, and files of cold rows.
func (t *taking) table(def *ddl.Table, p store.Partition) error {
	if err := t.pairs(def, p, def.Indexes); err != nil {
		return err
	}
	if err := t.writeHistory(def, p); err != nil {
		return err
	}
	if def.ListsFiles() {
		if err := t.contents(def, p); err != nil {
			return err
		}
	}
	return spread(t.ctx, func(give func(ownedSegment) error) error {
		err := manifest.All(t.view, p, t.Owner, func(u ident.UserID, e *manifest.Entry) error {
			if t.Owner != "" && u != t.Owner {
				return errEnd
			}
			if e.State != manifest.There || e.Live == 0 {
				return nil
			}
			if skip, err := t.skips(p, u); skip || err != nil {
				return err
			}
			t.pace(t.ctx)
			return give(ownedSegment{*e, def, u, p.IsRemote()})
		})
		if errors.Is(err, errEnd) {
			err = nil
		}
		return err
	}, t.segment)
}

// skips reports whether an owner's rows in a partition are left out because they are being removed.
// What is left of them in the view may be rows without index entries, or the reverse.
func (t *taking) skips(p store.Partition, u ident.UserID) (bool, error) {
	if t.leaving(u) {
		return true, nil
	}
	return table.Table{Part: p}.Erasing(t.view, u)
}

var errEnd = errors.New("end")

// span is a part of a partition's keys.
type span struct{ lo, hi []byte }

func prefixed(prefix []byte) span { return span{prefix, row.PrefixEnd(prefix)} }

// spans returns where the scope has keys in the partition of a table.
func (t *taking) spans(def *ddl.Table, indexes []ddl.Index) (list []span) {
	for _, id := range fulltext.Spaces(indexes...) {
		switch {
		case def.IndexByID(id).Building:
		case t.Owner != "":
			list = append(list, prefixed(row.IndexPrefix(t.Owner, id, 0)))
		default:
			lo, hi := row.IndexSpace(id)
			list = append(list, span{lo, hi})
		}
	}
	if t.Owner != "" && def.Kind != ddl.SystemTable {
		return append(list, prefixed(row.UserPrefix(t.Owner, 0)), prefixed(row.SegmentPrefix(t.Owner)))
	}
	lo, hi := row.RowSpace()
	list = append(list, span{lo, hi})
	if def.Kind != ddl.SystemTable {
		lo, hi = row.SegmentSpace()
		list = append(list, span{lo, hi})
	}
	return list
}

// pairs adds the pairs of a partition, and then the deleted rows of a table.
func (t *taking) pairs(def *ddl.Table, p store.Partition, indexes []ddl.Index) error {
	f := &pairFrame{taking: t, table: def.ID, part: p}
	sums := &sums{taking: t, table: def.ID}
	withDeleted := make(map[ident.UserID]bool)
	for _, s := range t.spans(def, indexes) {
		it := t.view.Scan(p, store.Range{Lo: s.lo, Hi: s.hi})
		for it.Next() && f.err == nil {
			key, val := it.Key(), it.Value()
			if f.leavesOut(key) {
				continue
			}
			if u, pk, err := row.SplitKey(key); err == nil {
				rec, err := row.ParseRecord(val)
				if rec.Deleted && t.withHistory {
					withDeleted[u] = true
				}
				ok := err == nil && !rec.Deleted
				if ok {
					ok, err = t.filter(def, u, pk, &rec)
				}
				if !ok || err != nil {
					f.err = err
					continue
				}
				t.rows.Add(1)
				sums.add(u, pk, rec.Seq)
				// A run may be stored in pieces, and filter may have changed a document.
				if rec.Run != 0 || def.Kind == ddl.SystemTable {
					val = row.AppendRecord(nil, rec)
				}
			}
			f.add(key, val)
		}
		if err := errors.Join(f.err, it.Close()); err != nil {
			return err
		}
	}
	if err := f.flush(); err != nil || def.Kind == ddl.SystemTable {
		return err
	}
	for _, u := range slices.Sorted(maps.Keys(withDeleted)) {
		if err := t.writeDeleted(def, p, u); err != nil {
			return err
		}
	}
	return sums.flush()
}

// ownerOf returns whose pair a key is of.
func ownerOf(key []byte) (ident.UserID, error) {
	if u, _, err := row.SplitKey(key); err == nil {
		return u, nil
	}
	if u, _, err := row.SplitSegmentKey(key); err == nil {
		return u, nil
	}
	return row.EntryUser(key)
}

// pairFrame collects the pairs of a frame.
type pairFrame struct {
	*taking
	last  ident.UserID // who was looked at last
	gone  bool         // whether that one is being erased
	table ident.TableID
	part  store.Partition
	first []byte
	buf   []byte
	err   error
}

// leavesOut reports whether a pair is not backed up, which may be because of an error in f.err.
func (f *pairFrame) leavesOut(key []byte) bool {
	var u ident.UserID
	if u, f.err = ownerOf(key); f.err != nil {
		return true
	}
	if u == "" {
		stale := false
		if _, pk, err := row.SplitKey(key); err == nil {
			stale, f.err = f.isStaleCopy(f.table, f.part, pk)
		}
		return stale || f.err != nil
	}
	if u != f.last {
		f.last = u
		f.gone, f.err = f.skips(f.part, u)
	}
	return f.gone || f.err != nil
}

func (f *pairFrame) add(key, val []byte) {
	if len(f.buf) == 0 {
		f.first = append(f.first[:0], key...)
	}
	f.buf = appendBytes(appendBytes(f.buf, key), val)
	if len(f.buf) >= frameBytes {
		f.err = f.flush()
	}
}

func (f *pairFrame) flush() error {
	if len(f.buf) == 0 || f.err != nil {
		return f.err
	}
	err := f.w.frame(spot{kind: framePairs, table: f.table, key: f.first}, f.buf)
	f.buf = f.buf[:0]
	f.pace(f.ctx)
	return errors.Join(err, f.ctx.Err())
}

// owners calls f with those who have records in a partition, of the scope.
func (t *taking) owners(p store.Partition, f func(ident.UserID) error) error {
	if t.Owner != "" {
		return f(t.Owner)
	}
	return eachOwner(t.view, p, f)
}

// eachOwner calls f with the owners who have records in a partition.
func eachOwner(v *store.View, p store.Partition, f func(ident.UserID) error) error {
	for lo, hi := row.RowSpace(); ; {
		it := v.Scan(p, store.Range{Lo: lo, Hi: hi})
		if !it.Next() {
			return it.Close()
		}
		u, _, err := row.SplitKey(it.Key())
		if err = errors.Join(err, it.Close()); err != nil {
			return err
		}
		if err := f(u); err != nil {
			return err
		}
		lo = row.PrefixEnd(row.UserPrefix(u, 0))
	}
}

// kept is a file of an owner, by its sum.
type kept struct {
	owner ident.UserID
	sum   string
}

// contents has the contents of owners' files be in the backup.
func (t *taking) contents(def *ddl.Table, p store.Partition) error {
	return spread(t.ctx, func(give func(kept) error) error {
		return t.owners(p, func(u ident.UserID) error { return t.eachKept(def, p, u, give) })
	}, func(ctx context.Context, k kept) error { return t.content(ctx, def, k) })
}

// eachKept calls do with the files of an owner that have a content.
func (t *taking) eachKept(
	def *ddl.Table, p store.Partition, u ident.UserID, do func(kept) error,
) (err error) {
	if skip, err := t.skips(p, u); skip || err != nil {
		return err
	}
	rows := t.rowsIn(t.view, p).Scan(t.ctx, t.view, u, table.Span{})
	defer func() { err = errors.Join(err, rows.Close()) }()
	vals := make([]value.Value, len(def.Columns))
	for rows.Next() {
		rec := rows.Record()
		if rec.Deleted {
			continue
		}
		sum, err := contentOf(def, &rec, vals)
		if err == nil && sum != "" {
			err = do(kept{u, sum})
		}
		if err != nil {
			return err
		}
	}
	return rows.Err()
}

// contentOf returns the sum of the content of a file, "" for one that is being uploaded. vals is
// for the values of the row.
func contentOf(def *ddl.Table, rec *row.Record, vals []value.Value) (string, error) {
	stored, err := schemaOf(def, rec)
	if err != nil {
		return "", err
	}
	reader, err := def.Reader(stored)
	if err == nil {
		err = reader.Read(*rec, vals)
	}
	if err != nil {
		return "", err
	}
	sum := vals[def.Column(ddl.FileSum)]
	if sum.IsNull() {
		return "", nil
	}
	return strings.Clone(sum.Str()), nil
}

// schemaOf returns the schema that a row of a table was written with.
func schemaOf(def *ddl.Table, rec *row.Record) (*row.Schema, error) {
	stored, ok := def.SchemaOf(rec.Schema)
	if !ok {
		return nil, fault.New(fault.Corruption, "a row of table %s has unknown schema version %d",
			def.FullName(), rec.Schema)
	}
	return stored, nil
}

// content has the content of a file be in the backup.
func (t *taking) content(ctx context.Context, def *ddl.Table, k kept) error {
	sum, err := parseSum(k.sum)
	if err != nil {
		return err
	}
	if s := def.ShardIn(t.view.Layout(), k.owner); remoteshard.InView(t.view, s) {
		if ok, err := t.addRemoteContent(ctx, s, k); ok || err != nil {
			return err
		}
	}
	err = t.pool.add(ctx, sum, func() (io.Reader, error) {
		return t.Files.ContentAt(ctx, t.view, k.owner, k.sum)
	})
	if isLost(err) {
		if t.Kind == Full {
			if err := t.checkStored(ctx, def, k); err != nil {
				return err
			}
		}
		return fault.Wrap(fault.CodeOf(err), err, "can't back up the file of %s with sha256 = '%s' in "+
			"table %s; delete the file, or recover it with RESTORE USER", detail.Owner(k.owner), k.sum,
			def.FullName())
	}
	return err
}

// isLost reports whether an error means that a file is missing or damaged.
func isLost(err error) bool {
	return fault.Is(err, fault.NotFound) || fault.Is(err, fault.Corruption)
}

// ownedSegment is a segment with its table and owner.
type ownedSegment struct {
	manifest.Entry
	table  *ddl.Table
	owner  ident.UserID
	remote bool
}

// segment adds a file of cold rows to the backup.
func (t *taking) segment(ctx context.Context, s ownedSegment) error {
	if s.remote {
		file := shardfiles.Single(shardfiles.Object{Storage: s.Storage, Path: s.Path, Bytes: s.Bytes,
			Checksum: s.Checksum})
		ok, err := t.addFromReplicas(ctx, s.table.ShardIn(t.view.Layout(), s.owner), file)
		if ok || err != nil {
			return err
		}
	}
	open := func() (io.Reader, error) {
		bucket, err := t.Storages.Bucket(ctx, s.Storage)
		if err != nil {
			return nil, err
		}
		return readahead.Whole(ctx, bucket, s.Path, s.Bytes)
	}
	err := t.pool.add(ctx, s.Checksum, open)
	if isLost(err) { // another node may have an intact copy
		if ok, failed := t.Tier.Restore(ctx, &s.Entry); ok {
			err = t.pool.add(ctx, s.Checksum, open)
		} else if failed != nil {
			err = failed
		}
	}
	if !isLost(err) {
		return err
	}
	if err := t.checkInUse(ctx, s); err != nil {
		return err
	}
	advice := "recover its rows with RESTORE NAMESPACE ... AS"
	if s.owner != "" {
		advice = "recover its rows with RESTORE USER '" + s.owner.Shown() + "' FROM STORAGE"
	}
	return fault.Wrap(fault.CodeOf(err), err, "can't back up segment %s:%s of table %s; %s, and run "+
		"CHECK TABLE to find any other damage", s.Storage, s.Path, s.table.FullName(), advice)
}
