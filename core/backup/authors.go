package backup

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/redact"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/manifest"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A restore replaces the ids of erased users in the rows of groups, as their erasure did. It does
// so before a row or key reaches the log, whose files would keep the id. Indexes that hold authors
// are therefore rebuilt. A segment that names an erased author is copied, but its rows become hot
// at once, and the file is deleted before the table becomes visible.

// erasedAuthors is the state of that replacement in one restore.
type erasedAuthors struct {
	columns map[*target][]ident.ColumnID // empty if nobody was erased since the full backup
	rekeyed sync.Map                     // has the sumKey of each owner with a replaced key

	reusedEarlier map[ident.UserID]*ddl.User // see findEarlierReuses

	copiesElsewhere bool // other nodes may have copies of deleted segments
}

// findAuthors finds the columns that may hold erased users: the AUTHOR in the backup, and any
// column that has become the AUTHOR since.
func (f *filling) findAuthors() error {
	f.authors.columns = make(map[*target][]ident.ColumnID)
	tags, erased := make(map[string]bool), len(f.gone.reused)+len(f.authors.reusedEarlier) > 0
	for i := range f.gone.erased.Erased {
		if e := &f.gone.erased.Erased[i]; f.isAfterBackup(e) {
			erased = true
			for _, tag := range e.Authors {
				tags[tag] = true
			}
		}
	}
	if !erased {
		return nil
	}
	// Erasures of release 0.3 list no columns.
	for _, tag := range append(f.authorTags(), f.gone.erased.Authors...) {
		tags[tag] = true
	}
	for _, t := range f.tables {
		for _, c := range t.was.Columns {
			if c.ID == t.was.Author || c.Type.Kind == value.Text && tags[redact.ColumnTag(t.was, c.ID)] {
				f.authors.columns[t] = append(f.authors.columns[t], c.ID)
			}
		}
		isAuthor := func(id ident.ColumnID) bool { return slices.Contains(f.authors.columns[t], id) }
		inKey := slices.ContainsFunc(t.was.PrimaryKey, func(i int) bool {
			return isAuthor(t.was.Columns[i].ID)
		})
		for _, x := range t.is.Indexes {
			if inKey || slices.ContainsFunc(x.Columns, isAuthor) || f.generatesFromAuthor(t) {
				delete(f.backedUp[t], x.ID)
			}
		}
	}
	return nil
}

// authorTags returns the sorted tags of this database's AUTHOR columns.
func (b *Backups) authorTags() (tags []string) {
	for _, t := range b.Catalog.Snapshot().All() {
		if t.Author != 0 {
			tags = append(tags, redact.ColumnTag(t, t.Author))
		}
	}
	slices.Sort(tags)
	return slices.Compact(tags)
}

// isAfterBackup reports whether an erasure ended after the full backup was taken.
func (f *filling) isAfterBackup(e *erasure.Erasure) bool {
	return e.UpTo() >= clock.SeqAt(f.links[0].At)
}

// mayNameErased reports whether an owner's rows of a table may have erased authors.
func (f *filling) mayNameErased(t *target, u ident.UserID) bool {
	_, isGroup := u.Group()
	return isGroup && len(f.authors.columns[t]) > 0
}

// aliases returns the function that replaces erased authors in a row written at a seq.
func (f *filling) aliases(t *target, seq clock.Seq) redact.Func {
	return func(column ident.ColumnID, v value.Value) value.Value {
		if v.Kind() != value.Text || !slices.Contains(f.authors.columns[t], column) {
			return v
		}
		left := f.departureOf(ident.UserID(v.Str()), seq)
		e, erased := left.(*erasure.Erasure)
		if left == nil || erased && (!f.isAfterBackup(e) || f.keptKeys(t.was, column, e)) {
			return v
		}
		return value.NewText(left.Author())
	}
}

// departureOf returns how the user who had an id at a seq has left since, or nil.
func (f *filling) departureOf(u ident.UserID, seq clock.Seq) departure {
	reused := f.gone.reused[u]
	covered := seq <= reused
	if next := f.authors.reusedEarlier[u]; next != nil && !seq.Time().After(next.Created) {
		reused, covered = next.Reused, true
	}
	switch e := f.gone.erased.Covering(u, seq); {
	case covered && reused != 0 && (e == nil || reused < e.UpTo()):
		return idReuse(reused)
	case e != nil:
		return e
	}
	return nil
}

// keptKeys reports whether an erasure before the restored time left a key column as it was, because
// it became the AUTHOR only later. The increments then go on changing rows under those keys.
func (f *filling) keptKeys(t *ddl.Table, column ident.ColumnID, e *erasure.Erasure) bool {
	if e.Ended == nil || e.Ended.After(f.as) || column == t.Author && t.Changed.Before(e.Time) {
		return false
	}
	isKey := slices.ContainsFunc(t.PrimaryKey, func(i int) bool { return t.Columns[i].ID == column })
	return isKey && !slices.Contains(e.Authors, redact.ColumnTag(t, column))
}

// replaceAuthors replaces erased authors in a record, and returns its primary key from now on. Of a
// cold row only the key changes.
func (f *filling) replaceAuthors(t *target, u ident.UserID, pk []byte, rec *row.Record) (
	newPK []byte, changed bool, err error,
) {
	if !f.mayNameErased(t, u) {
		return pk, false, nil
	}
	aliases, replaced := f.aliases(t, rec.Seq), make(map[ident.ColumnID]value.Value)
	if !rec.Cold && len(rec.Payload) > 0 && rec.Schema <= t.was.Version {
		changed, err = redact.Record(t.was, rec, func(c ident.ColumnID, v value.Value) value.Value {
			replaced[c] = aliases(c, v)
			return replaced[c]
		})
		if err == nil && changed && f.generatesFromAuthor(t) {
			err = f.regenerate(t, rec, replaced)
		}
		if err != nil {
			return nil, false, err
		}
	}
	newPK, err = redact.Key(t.was, pk, func(c ident.ColumnID, v value.Value) value.Value {
		switch {
		case !slices.Contains(f.authors.columns[t], c):
		case !ignoresCase(t.was, c):
			return aliases(c, v)
		case changed:
			return replaced[c]
		}
		return v
	})
	if newPK == nil {
		return pk, changed, err
	}
	f.authors.rekeyed.Store(sumKey{t.was.ID, u}, true)
	return newPK, true, nil
}

// generatesFromAuthor reports whether a table has a column that is generated from one that became
// the AUTHOR after the backup.
func (f *filling) generatesFromAuthor(t *target) bool {
	return slices.ContainsFunc(t.was.Columns, func(c ddl.Column) bool {
		return slices.Contains(f.authors.columns[t], c.ID) && t.was.GeneratedFrom(c.Name) != nil
	})
}

// regenerate computes the generated columns of a record again from its values, which have aliases.
func (f *filling) regenerate(t *target, rec *row.Record, byID map[ident.ColumnID]value.Value,
) error {
	refuse := func(cause string) error {
		return fault.New(fault.Unsupported, "table %s has a column that is generated from the id of "+
			"an erased user, and %s; restore a moment after the table got its AUTHOR option",
			t.was.FullName(), cause)
	}
	vals := make([]value.Value, len(t.is.Columns))
	for i := range vals {
		vals[i] = byID[t.is.Columns[i].ID]
	}
	if f.ComputeGenerated == nil {
		return refuse("this server cannot compute it")
	}
	if err := f.ComputeGenerated(f.ctx, t.is, vals); err != nil {
		return cmp.Or(f.ctx.Err(), refuse("the alias does not fit ("+fault.From(err).Message+")"))
	}
	for i, v := range vals {
		c := &t.is.Columns[i]
		if t.is.IsKey(i) && !bytes.Equal(c.Type.AppendKey(nil, v), c.Type.AppendKey(nil, byID[c.ID])) {
			return refuse("it is part of the primary key")
		}
		byID[c.ID] = v
	}
	_, err := redact.Record(t.was, rec, func(c ident.ColumnID, _ value.Value) value.Value {
		return byID[c]
	})
	return err
}

// ignoresCase reports whether keys lack the exact spelling of a column, as they may have before it
// became the AUTHOR.
func ignoresCase(t *ddl.Table, id ident.ColumnID) bool {
	return slices.ContainsFunc(t.Columns, func(c ddl.Column) bool {
		return c.ID == id && c.Type.Folded()
	})
}

// hasReplacedKeys reports whether an owner's keys differ from those in the backup's digest.
func (f *filling) hasReplacedKeys(k sumKey) bool {
	_, found := f.authors.rekeyed.Load(k)
	return found
}

// replaceAuthorsInBounds replaces erased authors in the first and last key of a segment. The bounds
// are then wrong, but no row stays in such a segment.
func (f *filling) replaceAuthorsInBounds(t *target, u ident.UserID, e *manifest.Entry) error {
	if !f.mayNameErased(t, u) || slices.ContainsFunc(f.authors.columns[t],
		func(c ident.ColumnID) bool { return ignoresCase(t.was, c) }) {
		return nil
	}
	for _, bound := range []*[]byte{&e.MinKey, &e.MaxKey} {
		next, err := redact.Key(t.was, *bound, f.aliases(t, e.MaxSeq))
		if err != nil {
			return err
		}
		if next != nil {
			*bound = next
		}
	}
	return nil
}

// replaceColdAuthors empties the segments of the full backup that name erased authors.
func (f *filling) replaceColdAuthors() error { return f.replaceStoredAuthors(false) }

// replaceStoredAuthors replaces erased authors in the cold rows that are in place, and optionally
// in the hot ones.
func (f *filling) replaceStoredAuthors(hot bool) error {
	for t := range f.authors.columns {
		err := f.eachShard(t, func(in filledShard) error {
			return in.eachOwner(func(u ident.UserID) error {
				if !f.mayNameErased(t, u) {
					return nil
				}
				return f.replaceInGroup(t, in.rows, in.view, u, hot)
			})
		})
		if err != nil {
			return err
		}
	}
	return f.apply()
}

// segmentsNamingErased returns the segments of a group whose files have an erased author.
func (f *filling) segmentsNamingErased(t *target, p store.Partition, v *store.View, g ident.UserID,
) (map[ident.SegmentID]bool, error) {
	naming := make(map[ident.SegmentID]bool)
	return naming, manifest.Of(v, p, g, func(e *manifest.Entry) error {
		if e.State != manifest.There {
			return nil
		}
		if p.IsRemote() { // remote partitions share an id, and their copies of a segment do too
			defer f.Tier.Forget(p.ID, e.ID)
		}
		return f.Tier.EachWritten(f.ctx, v, p, g, e.ID, f.authors.columns[t], func(r row.Record) error {
			named, err := redact.Record(t.was, &r, f.aliases(t, r.Seq))
			if named {
				naming[e.ID] = true
			}
			return err
		})
	})
}

func (f *filling) replaceInGroup(
	t *target, from table.Table, v *store.View, g ident.UserID, hot bool,
) (err error) {
	naming, err := f.segmentsNamingErased(t, from.Part, v, g)
	if err != nil || len(naming) == 0 && !hot {
		return err
	}
	rows := from.Headers(v, g, table.Span{})
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		rec, pk := rows.Record(), rows.PK()
		moves := naming[rec.Place().Segment]
		if moves {
			if rec, _, err = from.Get(f.ctx, v, g, pk); err != nil {
				return err
			}
		} else if !hot || rec.Cold || rec.Deleted {
			continue
		}
		newPK, changed, err := f.replaceAuthors(t, g, pk, &rec)
		if err != nil {
			return err
		}
		if !bytes.Equal(newPK, pk) {
			f.note(t, g, pk, row.Record{Deleted: true})
		}
		if changed || moves {
			rec.Payload = bytes.Clone(rec.Payload)
			f.note(t, g, newPK, rec)
		}
		if f.late.count >= lateRows || f.late.bytes >= lateBytes {
			if err := f.apply(); err != nil {
				return err
			}
		}
	}
	return nil
}
