package owner

import (
	"context"
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/rowcheck"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/quote"
)

// An archive comes from its user, so it must not get around foreign keys. Every reference is
// checked before anything is written, and parents are loaded before their children, with the usual
// checks. Tables that refer to themselves or to each other have no such order: they are loaded
// without the checks and verified afterwards, and the import is undone if that fails.

// parentsFirst orders the tables for loading, and marks the keys that no order satisfies.
func parentsFirst(tables []*tableImport) (ordered []*tableImport) {
	visited := make(map[*tableImport]bool)
	var visit func(m *tableImport)
	visit = func(m *tableImport) {
		visited[m], m.parents = true, make(map[*ddl.Link]*tableImport)
		for i := range m.t.ForeignKeys {
			l := m.Catalog.Snapshot().Link(m.t, &m.t.ForeignKeys[i])
			m.links = append(m.links, l)
			at := slices.IndexFunc(tables, func(o *tableImport) bool {
				return l.Parent != nil && o.t.ID == l.Parent.ID && o.t.Version == l.Parent.Version
			})
			if at < 0 {
				continue
			}
			parent := tables[at]
			if m.parents[l] = parent; !visited[parent] {
				visit(parent)
			} else if !slices.Contains(ordered, parent) {
				m.cyclic, parent.cyclic = true, true
			}
		}
		ordered = append(ordered, m)
	}
	for _, m := range tables {
		if !visited[m] {
			visit(m)
		}
	}
	return ordered
}

// widen returns a row of the file in the columns of the table; those that it lacks are NULL.
func (m *tableImport) widen(row []value.Value) []value.Value {
	vals := make([]value.Value, len(m.t.Columns))
	for i, c := range m.columns {
		vals[c] = row[i]
	}
	return vals
}

func keySum(key []byte) [16]byte {
	sum := sha256.Sum256(key)
	return [16]byte(sum[:])
}

// checkParents verifies that the parent of each row is in the archive, or is stored already. It
// keeps 16 bytes for each row of one parent table at a time.
func (m *tableImport) checkParents(ctx context.Context) error {
	for _, l := range m.links {
		archived := make(map[[16]byte]struct{})
		if parent := m.parents[l]; parent != nil {
			if err := parent.each(ctx, func(rows [][]value.Value) error {
				for _, r := range rows {
					archived[keySum(l.ParentKey(parent.widen(r)))] = struct{}{}
				}
				return nil
			}); err != nil {
				return err
			}
		}
		if err := m.each(ctx, func(rows [][]value.Value) error {
			return m.checkBatch(l, archived, rows)
		}); err != nil {
			return err
		}
	}
	return nil
}

func (m *tableImport) checkBatch(l *ddl.Link, archived map[[16]byte]struct{}, rows [][]value.Value,
) error {
	v := m.DB.View()
	defer v.Release()
	for _, r := range rows {
		vals := m.widen(r)
		key := l.ChildKey(vals)
		if _, ok := archived[keySum(key)]; ok || key == nil {
			continue
		}
		if found, err := rowcheck.HasParent(m.DB, v, l, m.from.Owner, key); err != nil {
			return err
		} else if !found {
			return l.MissingParent(vals)
		}
	}
	return nil
}

// verifyParents checks the rows that were loaded without the checks of foreign keys.
func (m *tableImport) verifyParents(ctx context.Context) error {
	for _, l := range m.links {
		if l.Parent == nil {
			continue // checkParents has found no reference
		}
		var refers, matches []string
		for i, at := range l.ChildColumns {
			column := "c." + quote.Ident(m.t.Columns[at].Name)
			refers = append(refers, column+" IS NOT NULL")
			matches = append(matches, "p."+quote.Ident(l.Key.ParentColumns[i])+" = "+column)
		}
		found, err := m.query(ctx, m.from.Owner, "SELECT 1 FROM "+nameOf(m.t)+" c WHERE c."+
			names.ColSeq+" > $1 AND "+strings.Join(refers, " AND ")+" AND NOT EXISTS (SELECT 1 FROM "+
			nameOf(l.Parent)+" p WHERE "+strings.Join(matches, " AND ")+") LIMIT 1",
			value.NewBigInt(int64(m.from.Began)))
		if err != nil {
			return err
		}
		if len(found.Rows) > 0 {
			return fault.New(fault.ForeignKeyViolation, "a row of %s violates foreign key %s, because "+
				"its parent was removed during the import; run the import again", m.t.FullName(), l.Key.Name)
		}
	}
	return nil
}
