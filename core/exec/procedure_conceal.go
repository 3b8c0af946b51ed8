package exec

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/internal/privacy"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// watchTables makes a step report if it opens, with the definer's rights, a table that the caller
// may not read. Its values can reach the errors of that step and of all later ones.
func (c *invocation) watchTables(step *access.Rights) {
	if c.procedure.Invoker {
		return
	}
	caller, audit := *step, step.Seen
	caller.ID, caller.Seen = c.caller.id, nil
	step.Seen = func(t *ddl.Table, owner ident.UserID) {
		if owner == access.EveryOwner {
			c.readsHidden = c.readsHidden || caller.CheckOwners(t, result.AllOwners, false) != nil
		} else {
			c.readsHidden = c.readsHidden || caller.CheckTable(t, owner, false) != nil
		}
		if audit != nil {
			audit(t, owner)
		}
	}
}

// concealValues removes the values from a step's error if the caller may not read them. RAISE is
// the way for a procedure to give a reason.
func (c *invocation) concealValues(err error) error {
	if !c.readsHidden {
		return err
	}
	return privacy.ConcealValues(err, "the procedure's tables")
}
