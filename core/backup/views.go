package backup

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// moveViews adapts the views of a namespace that is restored under another name, so that they
// read its tables and not the original's.
func moveViews(n *ddl.Namespace) (err error) {
	for _, v := range n.Views {
		if v.Namespace == n.Name {
			continue
		}
		if v.Query, err = dialect.RenameNamespaceIn(v.Query, v.Namespace, n.Name); err != nil {
			return fault.Wrap(fault.Corruption, err, "read the query of view %s", v.FullName())
		}
		v.Namespace = n.Name
	}
	return nil
}
