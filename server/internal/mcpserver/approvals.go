package mcpserver

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// refuseApprovals returns an error if sql approves or denies a tool call, also inside EXECUTE. The
// point of an approval is that a person gives it, and not a model.
func refuseApprovals(sql string) error {
	tokens, err := dialect.Lex(sql, dialect.Limits{MaxBytes: len(sql)})
	for i := 2; i < len(tokens); i++ {
		if verb := tokens[i-2]; (verb.Is(sql, "APPROVE") || verb.Is(sql, "DENY")) &&
			tokens[i-1].Is(sql, "TOOL") && tokens[i].Is(sql, "CALL") {
			return fault.New(fault.PermissionDenied,
				"tool calls can't be approved or denied over MCP; ask the user to decide in the app")
		}
	}
	return err
}
