package commit

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// A files table has one row per uploaded file, which core/files writes together with a
// record of the content. SQL statements may only delete rows, change their metadata, and
// restore them with UNDO. A write that detaches a content from its row stores a Loose
// note in the same command, so that the sweep can delete the content once no row uses it.

// Loose is a note for the file garbage collector: a file's row has released a content or upload.
type Loose struct {
	Sum    string `json:"sha256,omitempty"` // checksum of the content
	Upload string `json:"of,omitempty"`     // id of an unfinished upload
}

// LoosePrefix begins the names of Loose notes in catalog.KeptUploads.
const LoosePrefix = "loose "

// fileWrites validates a statement's references to files and its changes to files
// tables, and returns the bookkeeping writes to commit with it, such as Loose notes
// for the sweep. pending holds the earlier writes of its transaction, or is nil.
func (w *Writer) fileWrites(ctx context.Context, st *Statement, pending *writeset.Set) (
	notes []command.Write, err error,
) {
	if notes, err = w.referenceWrites(ctx, st, pending); err != nil {
		return nil, err
	}
	for one := range st.Planned.Writes.All() {
		if one.Table.Name != ddl.FilesTable || !one.Table.ListsFiles() {
			continue
		}
		_, old, err := w.currentRow(ctx, st, pending, one)
		if err != nil {
			return nil, err
		}
		var reclaimed []command.Write
		if st.restoresFile(one) {
			reclaimed, err = w.reclaimContent(st, one, old)
		} else if !st.Stores {
			err = w.mayChangeFile(one, old)
		}
		if err != nil {
			return nil, err
		}
		if notes = append(notes, reclaimed...); old == nil {
			continue
		}
		if one.Op == row.Delete {
			held, err := w.checkUnreferenced(ctx, st, pending, one, old[one.Table.Column(ddl.FileID)])
			if err != nil {
				return nil, err
			}
			notes = append(notes, held...)
		}
		note, err := w.releasedContent(one, old)
		if err != nil {
			return nil, err
		}
		if note == (Loose{}) {
			continue
		}
		// Name the note by the time, not the row's seq, which a restored copy of the row shares.
		id := old[one.Table.Column(ddl.FileID)].Str()
		name := fmt.Sprintf("%s%s %s", LoosePrefix, id, w.Clock.Now())
		put, err := catalog.KeptUploads.Of(one.User).Put(name, note, 0)
		if err != nil {
			return nil, err
		}
		historyNotes, err := w.keepInHistory(one, old)
		if err != nil {
			return nil, err
		}
		notes = append(append(notes, system.Planned([]writeset.Write{put})...), historyNotes...)
	}
	return notes, nil
}

// releasedContent returns the content or upload that a write detaches from file row old, if any.
func (w *Writer) releasedContent(one *writeset.Write, old []value.Value) (Loose, error) {
	t := one.Table
	sum := old[t.Column(ddl.FileSum)]
	if one.Op != row.Delete {
		vals, err := w.newRow(one)
		if err != nil || vals[t.Column(ddl.FileSum)] == sum || sum.IsNull() {
			return Loose{}, err
		}
	}
	if sum.IsNull() {
		return Loose{Upload: old[t.Column(ddl.FileID)].Str()}, nil
	}
	return Loose{Sum: sum.Str()}, nil
}

// newRow decodes the row that an insert or update writes.
func (w *Writer) newRow(one *writeset.Write) ([]value.Value, error) {
	return w.decodeRow(one.Table, row.Record{
		Schema: one.Table.Version, Codec: one.Table.Codec, Payload: one.Payload,
	})
}

// mayChangeFile fails if a write to a files table inserts a row, or changes a
// column that only the server may set. old is the current row, or nil.
func (w *Writer) mayChangeFile(one *writeset.Write, old []value.Value) error {
	switch {
	case one.Op == row.Delete:
		return nil
	case old == nil || one.Op == row.Append:
		return fault.New(fault.PermissionDenied, "upload files with PUT "+
			"/v1/files/%s/folder/name; in %s you can only update the metadata column and delete "+
			"rows", one.Table.Namespace,
			one.Table.FullName())
	}
	vals, err := w.newRow(one)
	if err != nil {
		return err
	}
	for i := range one.Table.Columns {
		if c := one.Table.Columns[i].Name; ddl.OfFile(c) && vals[i] != old[i] {
			return fault.New(fault.PermissionDenied, "column %s of %s is set by the server; "+
				"update only the metadata column, or upload the file again",
				c, one.Table.FullName())
		}
	}
	return nil
}

func (w *Writer) addFiles(ctx context.Context, tx *Transaction, st *Statement) error {
	notes, err := w.fileWrites(ctx, st, &tx.set)
	if err != nil {
		return err
	}
	for _, n := range append(notes, st.Beside...) {
		tx.addExtraWrite(w.shardOf(n.User), n)
	}
	return nil
}

func (w *Writer) shardOf(owner ident.UserID) ident.ShardID {
	return w.DB.Layout().Of(owner)
}

// addExtraWrite adds a condition or a system table write to the transaction's
// command for a shard. It replaces an earlier one with the same key.
func (tx *Transaction) addExtraWrite(shard ident.ShardID, one command.Write) {
	if tx.extraWrites == nil {
		tx.extraWrites = make(map[ident.ShardID]map[lockKey]command.Write)
	}
	if tx.extraWrites[shard] == nil {
		tx.extraWrites[shard] = make(map[lockKey]command.Write)
	}
	k := lockKey{one.Table, one.User, string(one.PK)}
	tx.saveExtraWrite(shard, k, &one)
	tx.extraWrites[shard][k] = one
}
