package tabledef

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Portable returns a shallow copy of t without the storages, which another server may not have.
func Portable(t *ddl.Table) *ddl.Table {
	p := *t
	p.Storage, p.UserStorage = "", false
	return &p
}

// Standalone returns a definition that accepts one owner's exported rows on an empty server, and
// keeps them. It has no foreign keys, whose parents may be missing from the export, and no option
// that restricts access, lets rows expire or needs a model.
func Standalone(t *ddl.Table) *ddl.Table {
	columns := slices.Clone(t.Columns)
	for i := range columns {
		columns[i].Embed = nil
	}
	return &ddl.Table{
		Namespace: t.Namespace, Name: t.Name, Kind: ddl.UserTable, Comment: t.Comment,
		Columns: columns, PrimaryKey: t.PrimaryKey, Indexes: t.Indexes, Checks: t.Checks,
		Author: t.Author, Readers: t.Readers, CounterStart: t.CounterStart, Codec: t.Codec,
		MySQL: t.MySQL, Collation: t.Collation, Collated: t.Collated,
		ClauseCollations: t.ClauseCollations,
	}
}
