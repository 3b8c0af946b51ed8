package exec

import (
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// groupCheckingRights notes a table of groups that is read without a group. Every execution checks
// the rights to its tables, so this covers views and cached plans.
type groupCheckingRights struct {
	access.Rights
	run *run
}

// CheckTable implements result.Rights.
func (g *groupCheckingRights) CheckTable(t *ddl.Table, owner ident.UserID, write bool) error {
	if t.Owners == ddl.GroupOwners && !write {
		r := g.run
		if r.stepOf != nil {
			r = r.stepOf.caller
		}
		if r.id.Group == "" && owner == r.id.User() {
			r.owners.groupTable = t
		}
	}
	return g.Rights.CheckTable(t, owner, write)
}

// withGroupWarning adds the warning about a forgotten group, if there is one, to a copy of a list.
func (r *run) withGroupWarning(warnings []string) []string {
	t := r.owners.groupTable
	if t == nil {
		return warnings
	}
	return append(slices.Clip(warnings), fmt.Sprintf("%s has OWNERS = 'groups', but this read names "+
		"no group; name one with the client's option group, X-Group-ID or EXECUTE IN GROUP, or read "+
		"all of your groups from %s.groups.%s", t.FullName(), t.Namespace, t.Name))
}
