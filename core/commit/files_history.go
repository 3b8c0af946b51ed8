package commit

import (
	"encoding/json"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// keepInHistory returns a note that protects the content of the file row old from garbage
// collection while the table's history can still restore it. Package labels has the invariants.
func (w *Writer) keepInHistory(one *writeset.Write, old []value.Value) ([]command.Write, error) {
	t := one.Table
	sum := old[t.Column(ddl.FileSum)]
	if t.History == 0 || sum.IsNull() {
		return nil, nil
	}
	put, err := catalog.KeptUploads.Of(one.User).Put(
		labels.FileNoteName(sum.Str(), old[t.Column(ddl.FileID)].Str(), w.Clock.Now()),
		labels.FileNote{Sum: sum.Str(), Size: old[t.Column(ddl.FileSize)].Int(), Table: t.ID}, 0)
	return system.Planned([]writeset.Write{put}), err
}

// restoresFile reports whether a write to a files table is an UNDO that restores an earlier row.
func (st *Statement) restoresFile(one *writeset.Write) bool {
	return st.Origin != nil && st.Origin.Kind == row.ByUndo && one.Op != row.Delete
}

// reclaimContent returns the write that protects the content of a file that UNDO restores from
// garbage collection. It fails if the content is gone.
func (w *Writer) reclaimContent(st *Statement, one *writeset.Write, old []value.Value) (
	[]command.Write, error,
) {
	vals, err := w.newRow(one)
	if err != nil {
		return nil, err
	}
	column := one.Table.Column(ddl.FileSum)
	if old != nil && old[column] == vals[column] {
		return nil, w.mayChangeFile(one, old)
	}
	sum, contents := vals[column].Str(), catalog.KeptContents.On(w.shardOf(one.User)).Of(one.User)
	var content map[string]json.RawMessage // the content's stored record, a files.Content
	seq, err := contents.Get(w.DB, st.View, sum, &content)
	if err != nil {
		return nil, err
	}
	if seq == 0 {
		return nil, fault.New(fault.FileNotFound, "a file of table %s cannot be restored, because its "+
			"content is no longer stored; upload it again", one.Table.FullName())
	}
	var uses int64
	if text := content["uses"]; text != nil {
		if err := json.Unmarshal(text, &uses); err != nil {
			return nil, fault.Wrap(fault.Corruption, err, "decode a file record")
		}
	}
	content["uses"] = strconv.AppendInt(nil, uses+1, 10)
	put, err := contents.Put(sum, content, seq)
	return system.Planned([]writeset.Write{put}), err
}
