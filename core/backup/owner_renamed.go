package backup

import (
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// renamedTable returns the table that a table of the backup has become through RENAME TABLE, or
// nil. Restored copies in other namespaces don't count.
func renamedTable(cat *catalog.Snapshot, was *ddl.Table) *ddl.Table {
	for _, t := range cat.All() {
		if t.State != ddl.Ready || t.Kind != ddl.UserTable || t.DBAOnly != was.DBAOnly ||
			t.CreatedAs == nil && was.CreatedAs == nil ||
			!t.Created.Equal(was.Created) || t.OriginalPath() != was.OriginalPath() {
			continue
		}
		if n, ok := cat.Namespace(t.Namespace); ok && (n.Restore == "" || n.Name == was.Namespace) {
			return t
		}
	}
	return nil
}
