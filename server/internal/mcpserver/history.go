package mcpserver

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

const defaultChangesLimit = 20

// labelFor returns the label of a call of execute.
func (c *toolCall) labelFor(a *executeArguments) (string, error) {
	switch {
	case a.Label != "" || a.DryRun:
		return a.Label, nil
	case a.RequestID == "":
		return labels.Generate("mcp"), nil
	}
	// A repeated call gets the label of the first. The statement is part of it, because an id may be
	// used again for another change once the server has forgotten it.
	call, err := marshal([]any{a.RequestID, strings.Trim(a.SQL, "; \t\r\n"), a.Params})
	sum := sha256.Sum256(call)
	return "mcp-" + hex.EncodeToString(sum[:8]), err
}

// reportLabel adds the label of a committed write to its output.
func (c *toolCall) reportLabel(out *output, label string) {
	warning := slices.IndexFunc(out.Warnings, func(w string) bool {
		return strings.HasPrefix(w, labels.CannotUndo)
	})
	switch out.Label = label; {
	case warning >= 0:
		out.CannotUndo = strings.TrimPrefix(out.Warnings[warning], labels.CannotUndo)
		out.Warnings = slices.Delete(slices.Clone(out.Warnings), warning, warning+1)
	case !c.Engine.KeepsHistory():
		out.CannotUndo = "no table has HISTORY; to make later changes undoable, its creator or a " +
			"dba can run ALTER TABLE t SET (HISTORY = '30d')"
	}
}

type changesArguments struct {
	Table     string `json:"table"`
	Label     string `json:"label"`
	Namespace string `json:"namespace"`
	Group     string `json:"group"`
	Limit     *int   `json:"limit"`
}

func (c *toolCall) changes(ctx context.Context, a *changesArguments) (*output, error) {
	limit, err := c.rowLimit("limit", a.Limit, defaultChangesLimit)
	if err != nil {
		return nil, err
	}
	sql := "SHOW CHANGES"
	if a.Table != "" {
		table, err := parseTableName(a.Table, a.Namespace)
		if err != nil {
			return nil, err
		}
		sql += " IN " + table.sql()
	}
	if a.Label != "" {
		sql += " LABEL " + quote.String(a.Label)
	}
	out := newOutput(c.MaxBytes)
	st := statement{sql: fmt.Sprintf("%s LIMIT %d", sql, limit+1), group: a.Group}
	err = c.run(ctx, st, func(res *engine.Result) error {
		rows, err := result.All(ctx, res.Rows)
		if err != nil {
			return err
		}
		slices.Reverse(rows) // so that the limits cut off the oldest
		newestFirst := *res
		newestFirst.Rows = result.Given(rows)
		return out.fill(ctx, &newestFirst, limit)
	})
	switch {
	case out.Truncated:
		out.truncate("older changes are left out, or long values are cut; pass table or label, or " +
			"query SHOW CHANGES with LIMIT and OFFSET")
	case !c.Engine.KeepsHistory():
		out.Message = "no table has HISTORY, so no changes are recorded"
	}
	return out, err
}

type undoArguments struct {
	Label         string `json:"label"`
	Group         string `json:"group"`
	SkipConflicts bool   `json:"skip_conflicts"`
	DryRun        bool   `json:"dry_run"`
}

func (c *toolCall) undo(ctx context.Context, a *undoArguments) (*output, error) {
	if !c.Writes {
		return nil, errNoWrites
	}
	if a.Label == "" {
		return nil, fault.New(fault.InvalidParameter,
			"the argument label is missing; execute returns it, and the tool changes lists the labels")
	}
	sql := "UNDO CHANGES LABEL " + quote.String(a.Label)
	if a.SkipConflicts {
		sql += " SKIP CONFLICTS"
	}
	st := statement{sql: sql, group: a.Group, mayWrite: true, dryRun: a.DryRun}
	return c.runCapped(ctx, st, c.MaxRows)
}

// fillChanges copies the last result of a dry run until it reaches a limit, and counts the rest.
func (o *output) fillChanges(ctx context.Context, res *engine.Result, maxRows int) error {
	o.Message, o.Changes = "this was a dry run, so nothing was changed", []json.RawMessage{}
	count, shortened := 0, false
	for ; ; count++ {
		row, err := res.Rows.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if count == maxRows || count > len(o.Changes) {
			continue
		}
		change, err := encodeChange(res.Columns, row)
		if err == nil && count == 0 && len(change) >= o.freeBytes {
			// Escapes may double each of the two images.
			change, err = encodeChange(res.Columns, shorten(row, max(o.freeBytes/8, minShortened)))
			shortened = true
		}
		if err != nil {
			return err
		}
		if o.reserve(len(change) + len(",")) {
			o.Changes = append(o.Changes, change)
		}
	}
	if o.ChangeCount = new(count); shortened || count > len(o.Changes) {
		o.truncate("%d of %d changes are shown, and long values may be cut", len(o.Changes), count)
	}
	return nil
}

// encodeChange returns a row as a JSON object.
func encodeChange(columns []result.Column, row []value.Value) (encoded []byte, err error) {
	separator := byte('{')
	for i, v := range row {
		encoded = append(value.AppendJSONString(append(encoded, separator), columns[i].Name), ':')
		if encoded, err = value.AppendJSON(encoded, v); err != nil {
			return nil, err
		}
		separator = ','
	}
	return append(encoded, '}'), nil
}
