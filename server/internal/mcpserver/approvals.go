package mcpserver

import (
	"regexp"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

var decisionWords = regexp.MustCompile(`(?i)\b(approve|deny)\W+tool\W+call\b`)

// refuseApprovals returns an error if sql approves or denies a tool call, also inside EXECUTE. The
// point of an approval is that a person gives it, and not a model.
func refuseApprovals(sql string) error {
	text := plan.Summarize(sql)
	// Mentions skips strings, and Normalized removes comments.
	if text.Mentions("", "tool") && decisionWords.MatchString(text.Normalized(nil)) {
		return fault.New(fault.PermissionDenied,
			"tool calls can't be approved or denied over MCP; ask the user to decide in the app")
	}
	return text.Err
}
