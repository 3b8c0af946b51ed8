// Package rowbatch runs an UPDATE or DELETE for the server's own upkeep on one owner's rows, in
// batches of bounded size. Each batch is an ordinary statement, so indexes, foreign keys, live
// queries and flows see it like any other write.
//
// A changed row must no longer meet the statement's condition. The work can then be repeated after
// a crash, and needs none of the checkpoints that package bulk keeps for users' statements.
//
// The package starts no goroutines, and holds no view of the store while a statement runs.
package rowbatch

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/redact"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// A batch ends at the first of these bounds.
const (
	batchRows   = 256
	batchBytes  = 1 << 20
	scannedRows = 100_000
)

// Write is a statement for the rows that meet a condition on one column.
type Write struct {
	DB    *store.DB
	Rows  table.Table
	Table *ddl.Table
	Owner ident.UserID

	// Condition finds the rows. Its Meets is required.
	Condition row.Condition
	// Statement has no WHERE clause. Where is Condition in SQL, which protects a row that has
	// changed since it was found. Both may use Params.
	Statement, Where string
	Params           []value.Value

	// Exec runs a statement for Owner, and returns the number of changed rows.
	Exec func(ctx context.Context, sql string, params []value.Value) (int64, error)
	// Refused, if set, receives the error of each row that can't be changed even by itself. The
	// other rows are then still changed. Without it, such an error ends Run.
	Refused func(error)
}

// foundRow is the primary key of a row, encoded and as values.
type foundRow struct {
	pk  []byte
	key []value.Value
}

// Count returns the number of rows that meet the condition.
func (w *Write) Count(ctx context.Context) (n int64, err error) {
	for from, more := []byte(nil), true; more && err == nil; more = from != nil {
		var found []foundRow
		v := w.DB.View()
		found, from, err = w.find(ctx, v, from)
		v.Release()
		n += int64(len(found))
	}
	return n, err
}

// Run changes the rows, and returns how many it has changed, also after an error.
func (w *Write) Run(ctx context.Context) (changed int64, err error) {
	for from, more := []byte(nil), true; more; more = from != nil {
		var batches [][]foundRow
		if batches, from, err = w.nextBatches(ctx, from); err != nil {
			return changed, err
		}
		for _, batch := range batches {
			n, err := w.change(ctx, batch)
			if changed += n; err != nil {
				return changed, err
			}
		}
	}
	return changed, nil
}

// find returns the next matching rows from a key on, and the key to continue at, or nil at the end.
// Of cold rows it reads only the key and the condition's column.
func (w *Write) find(ctx context.Context, v *store.View, from []byte) (
	found []foundRow, next []byte, err error,
) {
	t := w.Table
	need := table.Need{Values: true, Filter: &row.Filter{Conditions: []row.Condition{w.Condition}}}
	var tested int
	for i, c := range t.Columns {
		if c.ID == w.Condition.Column {
			tested = i
		}
		if c.ID == w.Condition.Column || t.IsKey(i) {
			need.Columns = append(need.Columns, c.ID)
		}
	}
	rows := w.Rows.Scan(ctx, v, w.Owner, table.Span{Lo: from})
	defer func() { err = cmp.Or(err, rows.Close(), ctx.Err()) }()
	rows.Need(need)
	var reader *row.Reader
	vals := make([]value.Value, len(t.Columns))
	for scanned := 0; rows.Next(); scanned++ {
		if len(found) == batchRows || scanned == scannedRows {
			return found, bytes.Clone(rows.PK()), nil
		}
		rec := rows.Record()
		if rec.Deleted {
			continue
		}
		if reader == nil || !reader.Reads(rec) {
			if reader, err = w.reader(rec.Schema); err != nil {
				return nil, nil, err
			}
		}
		if err := reader.Read(rec, vals); err != nil {
			return nil, nil, err
		}
		if w.Condition.Meets(vals[tested]) {
			found = append(found, foundRow{bytes.Clone(rows.PK()), keyValues(t, vals)})
		}
	}
	return found, nil, nil
}

func (w *Write) reader(version ident.SchemaVersion) (*row.Reader, error) {
	stored, err := redact.SchemaOf(w.Table, version)
	if err != nil {
		return nil, err
	}
	return w.Table.Reader(stored)
}

// keyValues copies the primary key, so that it does not keep the rest of the row in memory.
func keyValues(t *ddl.Table, vals []value.Value) []value.Value {
	key := make([]value.Value, len(t.PrimaryKey))
	for i, at := range t.PrimaryKey {
		key[i] = vals[at]
		if k := key[i].Kind(); k == value.Text || k == value.Bytes || k == value.UUID {
			key[i] = value.NewString(k, strings.Clone(key[i].Str()))
		}
	}
	return key
}

// nextBatches finds the next rows and divides them by size. That takes reading cold rows in full,
// as the statement will.
func (w *Write) nextBatches(ctx context.Context, from []byte) (
	batches [][]foundRow, next []byte, err error,
) {
	v := w.DB.View()
	defer v.Release()
	found, next, err := w.find(ctx, v, from)
	if err != nil {
		return nil, nil, err
	}
	keys := make([][]byte, len(found))
	for i := range found {
		keys[i] = found[i].pk
	}
	rows := w.Rows.RowsByKey(ctx, v, w.Owner, keys, table.Need{Transient: true})
	for first, end, size := 0, 1, 0; rows.Next(); end++ {
		if size += len(rows.Record().Payload); size >= batchBytes || end == len(found) {
			batches, first, size = append(batches, found[first:end]), end, 0
		}
	}
	return batches, next, cmp.Or(rows.Err(), rows.Close())
}

// change runs the statement for a batch. It halves a batch that is refused, because cascades and
// index entries can make it too large, and because one row must not hold up the others.
func (w *Write) change(ctx context.Context, batch []foundRow) (int64, error) {
	sql, params := w.statement(batch)
	n, err := w.Exec(ctx, sql, params)
	switch {
	case err == nil || !dependsOnRows(err):
		return n, err
	case len(batch) > 1:
		if n, err = w.change(ctx, batch[:len(batch)/2]); err != nil {
			return n, err
		}
		rest, err := w.change(ctx, batch[len(batch)/2:])
		return n + rest, err
	case w.Refused != nil:
		w.Refused(err)
		return 0, nil
	}
	return 0, err
}

// dependsOnRows reports whether a statement might succeed for fewer rows.
func dependsOnRows(err error) bool {
	switch fault.CodeOf(err) {
	case fault.RateLimitExceeded, fault.ResultTooLarge, fault.PayloadTooLarge, fault.InUse,
		fault.ForeignKeyViolation, fault.CheckViolation, fault.NotNullViolation, fault.DuplicateKey:
		return true
	}
	return false
}

func (w *Write) statement(batch []foundRow) (string, []value.Value) {
	params := slices.Clone(w.Params)
	keys, terms := make([]string, len(batch)), make([]string, len(w.Table.PrimaryKey))
	for i, r := range batch {
		for j, at := range w.Table.PrimaryKey {
			params = append(params, r.key[j])
			terms[j] = quote.Ident(w.Table.Columns[at].Name) + " = $" + strconv.Itoa(len(params))
		}
		keys[i] = strings.Join(terms, " AND ")
	}
	// COALESCE hides the condition from the planner. Through an index on its column, every batch
	// would read all rows that are left.
	return fmt.Sprintf("%s WHERE COALESCE(%s, FALSE) AND (%s)", w.Statement, w.Where,
		strings.Join(keys, " OR ")), params
}
