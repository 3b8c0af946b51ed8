package rowcheck

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/row"
	"github.com/kalamdb/kalamdb-go/store/table"
)

// UnverifiedLinks returns the foreign keys of t that its rows have to be verified against. t need
// not be in the catalogue.
func UnverifiedLinks(cat *catalog.Snapshot, t *ddl.Table) (links []*ddl.Link) {
	for i := range t.ForeignKeys {
		if k := &t.ForeignKeys[i]; k.Unverified && !k.Trusted {
			links = append(links, cat.Link(t, k))
		}
	}
	return links
}

// MissingParent returns the first of the links through which an owner's row refers to no row in
// the view, or nil.
func MissingParent(db *store.DB, v *store.View, links []*ddl.Link, owner ident.UserID,
	vals []value.Value,
) (*ddl.Link, error) {
	for _, l := range links {
		key := l.ChildKey(vals)
		if key == nil {
			continue
		}
		if found, err := HasParent(db, v, l, owner, key); err != nil {
			return nil, err
		} else if !found {
			return l, nil
		}
	}
	return nil, nil //nolint:nilnil // no parent is missing
}

// HasParent reports whether the row that an owner's child refers to by key exists in the view.
func HasParent(db *store.DB, v *store.View, l *ddl.Link, owner ident.UserID, key []byte) (
	bool, error,
) {
	if l.Parent == nil {
		return false, nil
	}
	if !l.Parent.PerUser() {
		owner = ""
	}
	part, ok := db.Partition(l.Parent.Partition(l.Parent.ShardIn(db.Layout(), owner)))
	if !ok {
		return false, fault.New(fault.TransactionConflict, "table %s was dropped or truncated "+
			"while rows were being verified; run the statement again", l.Parent.FullName())
	}
	rows := table.Table{Part: part}
	if l.ParentIndex != 0 {
		entry := row.Entry{Index: l.ParentIndex, Unique: true, Columns: key}
		_, found, err := rows.Owner(v, nil, owner, entry)
		return found, err
	}
	rec, found, err := rows.Peek(v, owner, key)
	return found && !rec.Deleted, err
}

// inLinks reports whether the column at a position belongs to one of the keys.
func inLinks(links []*ddl.Link, column int) bool {
	return slices.ContainsFunc(links, func(l *ddl.Link) bool {
		return slices.Contains(l.ChildColumns, column)
	})
}
