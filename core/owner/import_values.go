package owner

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/tabledef"
)

// recomputes reports whether an import ignores the archive's values for the table's column at a
// position. The expression of a generated column, or a model, may have changed since the export.
func (m *tableImport) recomputes(column int) bool {
	c := &m.t.Columns[column]
	return c.Generated != nil && !m.t.IsKey(column) || c.Embed != nil
}

// convert changes the values of an archive's row to the types of the table's columns, so that they
// can be compared with stored rows and keys.
func (m *tableImport) convert(row []value.Value) error {
	for i, c := range m.columns {
		v, rounded, err := tabledef.Convert(row[i], &m.t.Columns[c])
		switch {
		case m.recomputes(c) && err != nil:
			v = value.NullValue
		case err != nil:
			return fault.Wrap(fault.CodeOf(err), err, "table %s rejects a row of the export, with the "+
				"key %s", m.t.FullName(), shown(row, m.key))
		case rounded && !m.recomputes(c):
			m.rounded++
		}
		row[i] = v
	}
	return nil
}

// uniqueCheck returns a function that finds duplicates among the archive's own rows, which
// tryInsert can't see across batches. It keeps 16 bytes for each row and unique key.
func (m *tableImport) uniqueCheck() func(row []value.Value) error {
	seen := make(map[[16]byte]struct{})
	add := func(key []byte, row []value.Value, columns []int) error {
		sum := keySum(key)
		if _, ok := seen[sum]; ok {
			return fault.New(fault.DuplicateKey, "the export has two rows with the value %s "+
				"for (%s), which must be unique in table %s",
				shown(row, columns), m.names(columns), m.t.FullName())
		}
		seen[sum] = struct{}{}
		return nil
	}
	return func(row []value.Value) error {
		vals := m.widen(row)
		if err := add(append([]byte("primary"), m.t.KeyOf(vals)...), row, m.key); err != nil {
			return err
		}
		entries, err := m.t.OrdinaryEntries(vals)
		for _, e := range entries {
			if !e.Unique || err != nil {
				continue
			}
			if at := m.t.Positions(m.t.IndexByID(e.Index)); !slices.ContainsFunc(at, m.recomputes) {
				err = add(e.Key("", nil), row, m.inFile(at))
			}
		}
		return err
	}
}
