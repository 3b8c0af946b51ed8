package commit

import (
	"cmp"
	"context"
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A FILE column holds the id of a file that belongs to the row's owner, and a file can't be
// deleted while a row refers to it. To make a concurrent reference and deletion conflict,
// every new reference rewrites the file's reference note, and a deletion expects that note
// to be unchanged. The loser is planned again and sees the winner. Deleting a file without a
// note writes no note, so the first reference also expects the file's row to be unchanged.

// NewFile is a file that a statement commits with its rows. Its content is already stored.
type NewFile struct {
	ID     string
	Sum    string           // checksum of the content
	Row    []writeset.Write // the insert into the files table
	Beside []command.Write  // the writes that record the file's content, from core/files

	referenced bool // a row of the statement refers to the file
}

// storedContents identifies the contents of a statement's new files, which have one owner.
type storedContents struct {
	Owner ident.UserID `json:"owner"`
	Sums  []string     `json:"sha256"`
}

// contentsOf returns the owner and checksums of those new files that a row refers to, or nil.
func contentsOf(files []NewFile) (c *storedContents) {
	for _, f := range files {
		if !f.referenced {
			continue
		}
		if c == nil {
			c = &storedContents{Owner: f.Row[0].User}
		}
		c.Sums = append(c.Sums, f.Sum)
	}
	return c
}

// EarlierFiles returns the owner and the checksums of the files that the earlier attempt
// of a retried request stored. It returns no checksums if the request is not a retry.
func (a *Answer) EarlierFiles() (ident.UserID, []string) {
	if a.files == nil {
		return "", nil
	}
	return a.files.Owner, a.files.Sums
}

func (st *Statement) findNewFile(id string) *NewFile {
	for i := range st.Files {
		if st.Files[i].ID == id {
			return &st.Files[i]
		}
	}
	return nil
}

// newFileWrites returns the rows of st.Files in the files table, and all the command's writes
// for those files. It fails if the statement writes rows, but none refers to one of the files.
func (w *Writer) newFileWrites(st *Statement) (
	rows []writeset.Write, all []command.Write, err error,
) {
	for i := range st.Files {
		f := &st.Files[i]
		switch {
		case f.referenced:
		case st.Planned.Writes == nil || st.Planned.Writes.Len() == 0:
			continue
		default:
			return nil, nil, fault.New(fault.TypeMismatch,
				"FILE('name') can only be stored in a column of type FILE; nothing was written")
		}
		writes := system.Planned(f.Row)
		if f.Row[0].Table.History > 0 { // label the file's row too, so that UNDO removes it
			f.Row[0].Origin, writes[0].Origin = st.Origin, st.Origin
		}
		if err := w.indexWrites(st.View, f.Row, writes); err != nil {
			return nil, nil, err
		}
		rows, all = append(rows, f.Row...), append(append(all, writes...), f.Beside...)
	}
	return rows, all, nil
}

// HeldPrefix, followed by a file id, names the note in catalog.KeptUploads that
// is written whenever a row begins to refer to that file.
const HeldPrefix = "held "

// referenceWrites returns the notes and conditions for the new values that a
// statement puts into FILE columns. It fails if such a file does not exist.
func (w *Writer) referenceWrites(ctx context.Context, st *Statement, pending *writeset.Set) (
	notes []command.Write, err error,
) {
	type fileKey struct {
		namespace ident.NamespaceID
		owner     ident.UserID
		file      string
	}
	seen := make(map[fileKey]bool)
	for one := range st.Planned.Writes.All() {
		if one.Op != row.Insert && one.Op != row.Update || !one.Table.Refers() {
			continue
		}
		vals, err := w.newRow(one)
		if err != nil {
			return nil, err
		}
		var old []value.Value
		if one.Op == row.Update {
			if _, old, err = w.currentRow(ctx, st, pending, one); err != nil {
				return nil, err
			}
		}
		for c := range one.Table.Columns {
			id := vals[c]
			same := old != nil && old[c] == id
			if !one.Table.Columns[c].Type.File || id.IsNull() || same {
				continue
			}
			file := fileKey{one.Table.Namespace, one.User, id.Str()}
			if seen[file] {
				continue
			}
			seen[file] = true
			note, err := w.referenceFile(st, pending, one, &one.Table.Columns[c], id)
			if err != nil {
				return nil, err
			}
			notes = append(notes, note...)
		}
	}
	return notes, nil
}

// referenceFile returns the writes that protect file id from a concurrent deletion,
// when column c begins to refer to it. It fails if the row's owner has no such file.
func (w *Writer) referenceFile(
	st *Statement, pending *writeset.Set, one *writeset.Write, c *ddl.Column, id value.Value,
) ([]command.Write, error) {
	v, fileNotes := st.View, w.fileNotesOf(one.User)
	if f := st.findNewFile(id.Str()); f != nil && f.Row[0].User == one.User &&
		f.Row[0].Table.Namespace == one.Table.Namespace {
		f.referenced = true
		put, err := fileNotes.Put(HeldPrefix+id.Str(), struct{}{}, 0)
		return system.Planned([]writeset.Write{put}), err
	}
	// These errors don't quote the file id: it may come from a column that the caller can't SELECT.
	missing := fault.New(fault.FileNotFound, "column %s must hold a file id, but its value is not "+
		"the id of a file owned by %s; upload the file first, and use its id from %s.%s, or use "+
		"NULL for a file that was deleted",
		c.Name, detail.Owner(one.User),
		one.Table.Namespace, ddl.FilesTable)
	t, err := w.Catalog.Snapshot().Table(one.Table.Namespace, string(ddl.FilesTable))
	if fault.Is(err, fault.TableNotFound) || err == nil && !t.ListsFiles() {
		return nil, missing
	}
	if err != nil {
		return nil, err
	}
	part, ok := v.Partition(t.Partition(t.ShardIn(v.Layout(), one.User)))
	if !ok {
		return nil, missing
	}
	pk := value.AppendKey(nil, id)
	rec, found, err := table.Table{Part: part}.Peek(v, one.User, pk)
	if err != nil {
		return nil, err
	}
	exists := found && !rec.Deleted
	own := cmp.Or(st.Planned.Writes.Lookup(t.ID, one.User, pk), lookup(pending, t, one.User, pk))
	if own != nil && own.Op != 0 { // this commit also writes the file's row, as UNDO does
		exists = own.Op != row.Delete
	}
	if !exists {
		return nil, missing
	}
	seq, err := fileNotes.Seq(w.DB, v, HeldPrefix+id.Str())
	if err != nil {
		return nil, err
	}
	put, err := fileNotes.Put(HeldPrefix+id.Str(), struct{}{}, seq)
	notes := system.Planned([]writeset.Write{put})
	// The first reference has no note that a concurrent deletion would change, so require the
	// file's row to be unchanged. If the commit writes that row, the write checks it already.
	if seq == 0 && (own == nil || own.Op == 0) {
		notes = append(notes, command.Write{Table: t.ID, Schema: t.Version, Op: command.Check,
			User: one.User, PK: pk, Expect: rec.Seq})
	}
	return notes, err
}

func (w *Writer) fileNotesOf(owner ident.UserID) *catalog.Kept {
	return catalog.KeptUploads.On(w.shardOf(owner)).Of(owner)
}

func lookup(set *writeset.Set, t *ddl.Table, owner ident.UserID, pk []byte) *writeset.Write {
	if set == nil {
		return nil
	}
	return set.Lookup(t.ID, owner, pk)
}

// checkUnreferenced fails if a row refers to the file that is being deleted. Otherwise it returns
// a write that deletes the file's reference note, and conflicts with any concurrent new reference.
func (w *Writer) checkUnreferenced(ctx context.Context, st *Statement, pending *writeset.Set,
	file *writeset.Write, id value.Value,
) ([]command.Write, error) {
	fileNotes := w.fileNotesOf(file.User)
	seq, err := fileNotes.Seq(w.DB, st.View, HeldPrefix+id.Str())
	if err != nil {
		return nil, err
	}
	gone := system.Planned([]writeset.Write{fileNotes.Delete(HeldPrefix+id.Str(), seq)})
	if seq == 0 { // no committed row has ever referred to the file
		gone[0].Op = command.Check
	}
	for _, t := range w.Catalog.Snapshot().Tables(file.Table.Namespace) {
		if !t.Refers() {
			continue
		}
		// Copy st, or else escape analysis would move every write's Statement to the heap.
		r := referenceSearch{Writer: w, st: new(*st), pending: pending, table: t,
			owner: file.User, file: id}
		found, err := r.inPending()
		if err == nil && !found && seq != 0 {
			found, err = r.inStored(ctx)
		}
		if found {
			err = fault.New(fault.InUse, "a row of table %s refers to the file, so "+
				"nothing was deleted; delete the row first", t.FullName())
		}
		if err != nil {
			return nil, err
		}
	}
	return gone, nil
}

// referenceSearch searches an owner's rows of a table for one that refers to a file. It
// sees the rows as they will be after the statement and the transaction's pending writes.
type referenceSearch struct {
	*Writer
	st      *Statement
	pending *writeset.Set
	table   *ddl.Table
	owner   ident.UserID
	file    value.Value
}

func (r *referenceSearch) inPending() (bool, error) {
	for one := range r.pending.All() {
		if one.Table.ID != r.table.ID || one.User != r.owner || one.Op == row.Delete {
			continue
		}
		rec := row.Record{Schema: one.Table.Version, Codec: one.Table.Codec, Payload: one.Payload}
		if found, err := r.refers(one.PK, rec); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

func (r *referenceSearch) inStored(ctx context.Context) (found bool, err error) {
	part, ok := r.st.View.Partition(r.table.Partition(r.shardOf(r.owner)))
	if !ok {
		return false, nil
	}
	v := r.st.View
	rows := table.Table{Part: part, Cold: r.cold(v)}.Scan(ctx, v, r.owner, table.Span{})
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		rec := rows.Record()
		if rec.Deleted || lookup(r.pending, r.table, r.owner, rows.PK()) != nil {
			continue
		}
		if found, err := r.refers(rows.PK(), rec); found || err != nil {
			return found, err
		}
	}
	return false, rows.Err()
}

func (r *referenceSearch) refers(pk []byte, rec row.Record) (bool, error) {
	switch own := r.st.Planned.Writes.Lookup(r.table.ID, r.owner, pk); {
	case own == nil:
	case own.Op == row.Delete:
		return false, nil
	case own.Op == row.Update:
		rec = row.Record{Schema: own.Table.Version, Codec: own.Table.Codec, Payload: own.Payload}
	}
	vals, err := r.decodeRow(r.table, rec)
	if err != nil {
		return false, err
	}
	for c := range r.table.Columns {
		if r.table.Columns[c].Type.File && vals[c] == r.file {
			return true, nil
		}
	}
	return false, nil
}
