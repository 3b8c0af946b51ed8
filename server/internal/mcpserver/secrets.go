package mcpserver

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// refuseSecrets returns an error if sql creates a webhook or configures a model, also inside
// EXECUTE or a flow. An assistant that follows instructions in a row could give their author an
// address with a known secret, or send users' texts to the author's account at a provider.
func refuseSecrets(role ident.Role, sql string) error {
	if !access.Manages(role) { // the engine refuses the other roles
		return nil
	}
	text := plan.Summarize(sql)
	if text.Defines("MODEL") {
		return fault.New(fault.PermissionDenied, "models can't be created or altered over MCP, because "+
			"they hold a secret; ask a dba to run the statement in the shell or the console")
	}
	if text.Defines("WEBHOOK") {
		return fault.New(fault.PermissionDenied, "webhooks can't be created over MCP, because they "+
			"need a secret; ask a dba to run the statement in the shell or the console")
	}
	return text.Err
}
