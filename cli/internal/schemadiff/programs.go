package schemadiff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
)

func (o *object) isInvoker() bool {
	head, _, _ := strings.Cut(strings.Join(sqltext.Words(o.text), "\x00"), "\x00do\x00")
	return strings.Contains(head, "\x00security\x00invoker")
}

// warnOfWaitingRuns comments on the step that has just replaced a flow, if the old version may use
// a name that is gone.
func (c *comparison) warnOfWaitingRuns(old *object) {
	if old.id.kind == kindFlow && slices.ContainsFunc(c.changes, func(t *tableChange) bool {
		return mentions(old.text, t.oldID.name) && (t.vanishes() || mentions(old.text, t.removed...))
	}) {
		note := fmt.Sprintf("waiting runs of %s keep the old version, which uses a renamed or dropped "+
			"name; once they have failed, run RETRY FLOW %s CURRENT VERSION", old.id, old.id.path())
		c.last(phasePrograms).Note, c.Warnings = note, append(c.Warnings, note)
	}
}
