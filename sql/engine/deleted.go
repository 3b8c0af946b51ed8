package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// A deleted row keeps its last values, which not every reader of the table may see. The others
// get its key and system columns, and NULL in all other columns. The values are cleared once the
// record is decoded, so no filter, sort, join or aggregate ever gets them. Nothing below the
// decoder depends on them either: deleted rows are in no secondary index, and conditions are
// pushed down only into segments, which hold live rows.

// deletedRights is implemented by a result.Rights that restricts the contents of deleted rows.
type deletedRights interface {
	SeesDeleted(t *ddl.Table, owner ident.UserID) (bool, error)
}

// restrictDeleted sets t.redacts if the caller may not see the contents of all deleted rows.
func (t *target) restrictDeleted() error {
	rights, ok := t.run.env.Rights.(deletedRights)
	if !ok {
		return nil
	}
	if t.each == nil {
		sees, err := rights.SeesDeleted(t.def, t.owner)
		t.redacts = !sees
		return err
	}
	for _, group := range t.each {
		if err := group.restrictDeleted(); err != nil {
			return err
		}
		t.redacts = t.redacts || group.redacts
	}
	return nil
}

// redact clears the contents of a deleted row, unless the caller is its author.
func (t *target) redact(vals []value.Value) {
	if i := t.def.AuthorColumn(); i >= 0 && vals[i] == value.NewText(string(t.run.env.Author())) {
		return
	}
	for i := range t.def.Columns {
		if !t.def.IsKey(i) {
			vals[i] = value.NullValue
		}
	}
}

// notNull reports whether column i has a value in every row that t returns.
func (t *target) notNull(i int) bool {
	return t.def.IsKey(i) || t.def.Columns[i].NotNull && !t.redacts
}

// redactedTables returns a comment for each table whose deleted rows the statement redacts. Live
// queries with equal texts share a result, so callers with different rights need different texts.
func (run *execution) redactedTables() string {
	var comments []string
	for _, t := range run.tables {
		if t.deleted && t.redacts {
			comments = append(comments, fmt.Sprintf(" /* %s redacted */", t.def.FullName()))
		}
	}
	slices.Sort(comments)
	return strings.Join(slices.Compact(comments), "")
}
