// Package redact replaces values in stored records and keys without making a new version of the
// row. Erasures and restores use it for the ids of erased authors, and compaction for the values of
// dropped columns. It starts no goroutines.
package redact

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Func returns the replacement for a column's value, or v itself to keep it.
type Func func(column ident.ColumnID, v value.Value) value.Value

// SchemaOf returns a schema version of a table. The error is retryable if t is out of date.
func SchemaOf(t *ddl.Table, version ident.SchemaVersion) (*row.Schema, error) {
	schema, ok := t.SchemaOf(version)
	switch {
	case ok:
		return schema, nil
	case version > t.Version:
		return nil, fault.New(fault.TransactionConflict,
			"table %s was altered while its rows were being read; try again", t.FullName())
	}
	return nil, fault.New(fault.Corruption, "table %s has a row with unknown schema version %d",
		t.FullName(), version)
}

// Record replaces values in a record that is not cold, and reports whether any has changed. The
// record keeps its schema version.
func Record(t *ddl.Table, rec *row.Record, replace Func) (changed bool, err error) {
	schema, err := SchemaOf(t, rec.Schema)
	if err != nil {
		return false, err
	}
	vals := make([]value.Value, len(schema.IDs))
	if err := schema.Decode(*rec, vals); err != nil {
		return false, err
	}
	for i, id := range schema.IDs {
		if next := replace(id, vals[i]); next != vals[i] {
			vals[i], changed = next, true
		}
	}
	if changed {
		rec.Codec, rec.Values = schema.Codec, nil
		rec.Payload, err = schema.Encode(vals)
	}
	return changed, err
}

// Key replaces values in an encoded primary key. It returns nil if none has changed.
func Key(t *ddl.Table, pk []byte, replace Func) (next []byte, err error) {
	for rest, i := pk, 0; i < len(t.PrimaryKey); i++ {
		c := &t.Columns[t.PrimaryKey[i]]
		v, after, err := c.Type.CutKey(rest)
		if err != nil {
			return nil, fault.Wrap(fault.Corruption, err, "read a primary key of table %s", t.FullName())
		}
		if other := replace(c.ID, v); other != v {
			next = c.Type.AppendKey(next, other)
		} else {
			next = append(next, rest[:len(rest)-len(after)]...)
		}
		rest = after
	}
	if bytes.Equal(next, pk) {
		return nil, nil
	}
	return next, nil
}

// ColumnTag identifies a column across renames, TRUNCATE, rewrites and restores, which change the
// id or the name of its table. It is a hash of the table's first version and the column's id.
func ColumnTag(t *ddl.Table, column ident.ColumnID) string {
	first := t.Versions()[0]
	text := fmt.Appendf(nil, "%d %d", first.Changed.UnixNano(), column)
	for _, c := range first.Columns {
		text = append(text, " "+c.Name...)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8])
}
