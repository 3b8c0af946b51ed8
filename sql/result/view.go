package result

import (
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// viewRights is implemented by a Rights that hides some views from the caller.
type viewRights interface {
	MaySeeView(v *ddl.View) bool
}

// OpenView checks that the caller may know of a view; a hidden view answers as a missing table.
// The rights to its tables are checked by [Env.Open].
func (env *Env) OpenView(v *ddl.View) error {
	// No shard is told when a view changes, so a node of a cluster must have the newest catalogue.
	definitions, err := env.Catalog.Table(system.Namespace, string(system.Namespaces))
	if err == nil {
		err = env.ReadsOwner(definitions, "", false)
	}
	if rights, ok := env.Rights.(viewRights); err == nil && ok && !rights.MaySeeView(v) {
		return env.Catalog.Missing(v.Namespace, string(v.Name))
	}
	return err
}
