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

// Columns of type FILE hold ids of files that the owner of the row has. A file is not deleted while
// a row refers to it. Whoever refers to a file writes a note about it, and whoever deletes one has
// the note as a condition, so that of two at once the later one begins anew and sees the other.
// Deleting a file that has no note yet changes none, so the first reference also has the file's row
// as a condition.

// NewFile is a file that a statement stores, whose content is there.
type NewFile struct {
	ID     string
	Sum    string           // of the content
	Row    []writeset.Write // of the table of files
	Beside []command.Write  // what core/files keeps of the content

	held bool // a row refers to it
}

// storedContents identifies the contents of a statement's new files, which have one owner.
type storedContents struct {
	Owner ident.UserID `json:"owner"`
	Sums  []string     `json:"sha256"`
}

// contentsOf returns the contents of the files that rows refer to, or nil.
func contentsOf(files []NewFile) (c *storedContents) {
	for _, f := range files {
		if !f.held {
			continue
		}
		if c == nil {
			c = &storedContents{Owner: f.Row[0].User}
		}
		c.Sums = append(c.Sums, f.Sum)
	}
	return c
}

// EarlierFiles returns the owner and the checksums of the files that an earlier copy of the request
// stored. It returns no checksums unless the request is a repetition.
func (a *Answer) EarlierFiles() (ident.UserID, []string) {
	if a.files == nil {
		return "", nil
	}
	return a.files.Owner, a.files.Sums
}

// brings returns the new file with an id, nil for none.
func (st *Statement) brings(id string) *NewFile {
	for i := range st.Files {
		if st.Files[i].ID == id {
			return &st.Files[i]
		}
	}
	return nil
}

// store returns the writes that store the new files of a statement. It refuses one whose rows do
// not refer to them.
func (w *Writer) store(st *Statement) (rows []writeset.Write, all []command.Write, err error) {
	for i := range st.Files {
		f := &st.Files[i]
		switch {
		case f.held:
		case st.Planned.Writes == nil || st.Planned.Writes.Len() == 0:
			continue
		default:
			return nil, nil, fault.New(fault.TypeMismatch,
				"FILE('name') can only be stored in a column of type FILE; nothing was written")
		}
		writes := system.Planned(f.Row)
		if f.Row[0].Table.History > 0 { // otherwise an undo of the rows leaves the file
			f.Row[0].Origin, writes[0].Origin = st.Origin, st.Origin
		}
		if err := w.indexWrites(st.View, f.Row, writes); err != nil {
			return nil, nil, err
		}
		rows, all = append(rows, f.Row...), append(append(all, writes...), f.Beside...)
	}
	return rows, all, nil
}

// HeldPrefix begins the names of these notes in catalog.KeptUploads.
const HeldPrefix = "held "

// refer refuses rows that refer to files which are not there, and returns the notes that go with
// the others.
func (w *Writer) refer(ctx context.Context, st *Statement, pending *writeset.Set) (
	notes []command.Write, err error,
) {
	type held struct {
		namespace ident.NamespaceID
		owner     ident.UserID
		file      string
	}
	seen := make(map[held]bool)
	for one := range st.Planned.Writes.All() {
		if one.Op != row.Insert && one.Op != row.Update || !one.Table.Refers() {
			continue
		}
		vals, err := w.written(one)
		if err != nil {
			return nil, err
		}
		var old []value.Value
		if one.Op == row.Update {
			if _, old, err = w.before(ctx, st, pending, one); err != nil {
				return nil, err
			}
		}
		for c := range one.Table.Columns {
			id := vals[c]
			same := old != nil && old[c] == id
			if !one.Table.Columns[c].Type.File || id.IsNull() || same {
				continue
			}
			file := held{one.Table.Namespace, one.User, id.Str()}
			if seen[file] {
				continue
			}
			seen[file] = true
			note, err := w.hold(st, pending, one, &one.Table.Columns[c], id)
			if err != nil {
				return nil, err
			}
			notes = append(notes, note...)
		}
	}
	return notes, nil
}

// hold returns the note that a row refers to a file, which has to be there.
func (w *Writer) hold(
	st *Statement, pending *writeset.Set, one *writeset.Write, c *ddl.Column, id value.Value,
) ([]command.Write, error) {
	v, kept := st.View, w.held(one.User)
	if f := st.brings(id.Str()); f != nil && f.Row[0].User == one.User &&
		f.Row[0].Table.Namespace == one.Table.Namespace {
		f.held = true
		put, err := kept.Put(HeldPrefix+id.Str(), struct{}{}, 0)
		return system.Planned([]writeset.Write{put}), err
	}
	// The errors in this file quote no id, because the caller may lack SELECT on its source.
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
	if own != nil && own.Op != 0 { // an undo restores or removes a file together with its rows
		exists = own.Op != row.Delete
	}
	if !exists {
		return nil, missing
	}
	seq, err := kept.Seq(w.DB, v, HeldPrefix+id.Str())
	if err != nil {
		return nil, err
	}
	put, err := kept.Put(HeldPrefix+id.Str(), struct{}{}, seq)
	notes := system.Planned([]writeset.Write{put})
	if seq == 0 && (own == nil || own.Op == 0) { // a write of the row has the same condition
		notes = append(notes, command.Write{Table: t.ID, Schema: t.Version, Op: command.Check,
			User: one.User, PK: pk, Expect: rec.Seq})
	}
	return notes, err
}

func (w *Writer) held(owner ident.UserID) *catalog.Kept {
	return catalog.KeptUploads.On(w.shardOf(owner)).Of(owner)
}

// lookup returns the write of a row in a set that may be nil.
func lookup(set *writeset.Set, t *ddl.Table, owner ident.UserID, pk []byte) *writeset.Write {
	if set == nil {
		return nil
	}
	return set.Lookup(t.ID, owner, pk)
}

// unreferred refuses to delete a file to which a row refers. It returns what has to hold when
// the file is deleted: that nobody has referred to it since.
func (w *Writer) unreferred(ctx context.Context, st *Statement, pending *writeset.Set,
	file *writeset.Write, id value.Value,
) ([]command.Write, error) {
	kept := w.held(file.User)
	seq, err := kept.Seq(w.DB, st.View, HeldPrefix+id.Str())
	if err != nil {
		return nil, err
	}
	gone := system.Planned([]writeset.Write{kept.Delete(HeldPrefix+id.Str(), seq)})
	if seq == 0 { // no stored row ever has
		gone[0].Op = command.Check
	}
	for _, t := range w.Catalog.Snapshot().Tables(file.Table.Namespace) {
		if !t.Refers() {
			continue
		}
		// With a copy, the Statement of every other write stays on the stack.
		r := referrers{Writer: w, st: new(*st), pending: pending, table: t, owner: file.User, file: id}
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

// referrers searches an owner's rows of a table for one that refers to a file. Rows that the
// statement itself changes count as it leaves them.
type referrers struct {
	*Writer
	st      *Statement
	pending *writeset.Set
	table   *ddl.Table
	owner   ident.UserID
	file    value.Value
}

func (r *referrers) inPending() (bool, error) {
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

func (r *referrers) inStored(ctx context.Context) (found bool, err error) {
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

func (r *referrers) refers(pk []byte, rec row.Record) (bool, error) {
	switch own := r.st.Planned.Writes.Lookup(r.table.ID, r.owner, pk); {
	case own == nil:
	case own.Op == row.Delete:
		return false, nil
	case own.Op == row.Update:
		rec = row.Record{Schema: own.Table.Version, Codec: own.Table.Codec, Payload: own.Payload}
	}
	vals, err := r.values(r.table, rec)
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
