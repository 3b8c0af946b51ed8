package exec

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
	"github.com/kalamdb/kalamdb-go/store"
)

// PassedRolesCheck returns the check that checkPassedRoles adds to a member's live query. No hub
// calls it, so a test can change several roles between two calls, as a node that catches up does.
func PassedRolesCheck(db *store.DB, id session.Identity, g ident.GroupID, t *ddl.Table) func() error {
	x := &Executor{groups: group.Reader{DB: db}}
	x.Env.DB = db
	spec := live.Spec{User: g.Owner(), Member: id.Acting(), Query: &predicate.Query{Table: t},
		May: func() error { return nil }}
	(&run{x: x, id: id}).checkPassedRoles(&spec)
	return spec.May
}
