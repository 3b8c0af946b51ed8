package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// RowChange is a change of one row, from a dry run or from a table's history.
type RowChange struct {
	Table     string
	Operation string // INSERT, UPDATE or DELETE
	// Old is nil for an INSERT, and New for a DELETE. Both are nil if the caller may not read the
	// table. Their schemas have names, but no types.
	Old, New *Row

	// The other fields are zero for a dry run.
	Label, Author string
	ChangedAt     time.Time
}

// ChangesOptions selects the changes that [Client.Changes] lists.
type ChangesOptions struct {
	Table string // such as "app.notes"; the default is all tables with HISTORY
	Label string
	// Limit keeps only that many of the newest changes, after skipping Offset. 0 keeps all.
	Limit, Offset int

	Namespace, As, Group string // as in Request
}

// Changes lists changes in tables with HISTORY, oldest first.
func (c *Client) Changes(ctx context.Context, o ChangesOptions) ([]RowChange, error) {
	r := Request{SQL: "SHOW CHANGES", Namespace: o.Namespace, As: o.As, Group: o.Group}
	if o.Table != "" {
		parts := sqltext.NameParts(o.Table)
		if len(parts) != 1 && len(parts) != 2 {
			return nil, fault.New(fault.InvalidParameter,
				"%q is not a table name such as app.notes", fault.Excerpt(o.Table, 64))
		}
		if r.SQL += " IN " + sqltext.Ident(parts[0]); len(parts) == 2 {
			r.SQL += "." + sqltext.Ident(parts[1])
		}
	}
	if o.Label != "" {
		r.SQL, r.Params = r.SQL+" LABEL $1", []any{o.Label}
	}
	if o.Limit != 0 {
		r.SQL += fmt.Sprintf(" LIMIT %d OFFSET %d", o.Limit, o.Offset)
	} else if o.Offset != 0 {
		return nil, fault.New(fault.InvalidParameter, "Offset needs a Limit")
	}
	rs, err := c.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	return rs.Results[0].Changes()
}

// Changes decodes the result of SHOW CHANGES.
func (r *Result) Changes() ([]RowChange, error) {
	changes := make([]RowChange, len(r.Rows))
	for i, row := range r.Rows {
		var encoded encodedChange
		err := json.Unmarshal(row.AppendJSON(nil), &encoded)
		if err == nil {
			changes[i], err = encoded.decode()
		}
		if err != nil {
			return nil, fault.Wrap(fault.TypeMismatch, err, "the result is not that of SHOW CHANGES")
		}
	}
	return changes, nil
}

// UndoOptions are the options of [Client.Undo].
type UndoOptions struct {
	// SkipConflicts leaves the rows that were changed since as they are, and undoes the others.
	SkipConflicts bool
	// Label is the label of the undo itself. The default is a new one.
	Label  string
	DryRun bool

	As, Group, RequestID string // as in Request
}

// UndoResult is the result of [Client.Undo].
type UndoResult struct {
	Label           string // of the undo itself; undo it to redo
	Undone, Skipped int64
	Conflicts       []UndoConflict // the first 100 skipped rows
	Changes         []RowChange    // of a dry run
	Warnings        []string       // about the parts of the label that were not undone
}

// UndoConflict is a row that an undo has skipped.
type UndoConflict struct {
	Table  string `json:"table_name"`
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

// Undo reverts the user's changes with a label in one commit. If rows were changed since, it fails
// with [fault.UndoConflict], unless SkipConflicts is set.
func (c *Client) Undo(ctx context.Context, label string, o UndoOptions) (*UndoResult, error) {
	r := Request{SQL: "UNDO CHANGES LABEL $1", Params: []any{label}, Label: o.Label,
		DryRun: o.DryRun, As: o.As, Group: o.Group, RequestID: o.RequestID}
	if o.SkipConflicts {
		r.SQL += " SKIP CONFLICTS"
	}
	rs, err := c.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	if len(rs.Results[0].Rows) != 1 {
		return nil, fault.New(fault.AlreadyApplied,
			"the undo was applied, but the server no longer has its result; see SHOW CHANGES")
	}
	row, u := rs.Results[0].Rows[0], &UndoResult{Changes: rs.Changes, Warnings: rs.Warnings}
	var errs [4]error
	u.Label, errs[0] = row.String("label")
	u.Undone, errs[1] = row.Int64("undone")
	u.Skipped, errs[2] = row.Int64("skipped")
	errs[3] = row.JSON("conflicts", &u.Conflicts)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, notFromServer(err)
	}
	return u, nil
}

// encodedChange is a change as the server sends it. Its rows stay JSON, so no number is rounded.
type encodedChange struct {
	Table     string          `json:"table_name"`
	Operation string          `json:"operation"`
	Old       json.RawMessage `json:"old_row"`
	New       json.RawMessage `json:"new_row"`
	Label     string          `json:"label"`
	Author    string          `json:"author"`
	ChangedAt time.Time       `json:"changed_at"`
}

func (e *encodedChange) decode() (RowChange, error) {
	if e.Operation == "" {
		return RowChange{}, errors.New("a change has no operation")
	}
	oldRow, err1 := rowOfObject(e.Old)
	newRow, err2 := rowOfObject(e.New)
	return RowChange{Table: e.Table, Operation: e.Operation, Old: oldRow, New: newRow,
		Label: e.Label, Author: e.Author, ChangedAt: e.ChangedAt}, errors.Join(err1, err2)
}

// rowOfObject returns a row with the members of a JSON object, in their order, or nil for null.
func rowOfObject(object json.RawMessage) (*Row, error) {
	if isNull(object) {
		return nil, nil
	}
	dec := json.NewDecoder(bytes.NewReader(object))
	if start, err := dec.Token(); err != nil || start != json.Delim('{') {
		return nil, errors.New("a changed row is not a JSON object")
	}
	var columns []wire.Column
	var values []json.RawMessage
	for dec.More() {
		name, err := dec.Token()
		var raw json.RawMessage
		if err == nil {
			err = dec.Decode(&raw)
		}
		if err != nil {
			return nil, err
		}
		columns = append(columns, wire.Column{Name: fmt.Sprint(name), Index: len(columns)})
		values = append(values, raw)
	}
	return &Row{schema: newSchema(columns), values: values}, nil
}
