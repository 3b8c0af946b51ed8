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

// closeForKey closes a table that lacks a foreign key for a while, and those that cascade to it.
func (c *comparison) closeForKey(t *tableChange) {
	if t.lacksKey {
		return
	}
	t.closeEarly, t.lacksKey = true, true
	old := c.from.byID[t.oldID]
	if old == nil { // a plain user_files
		return
	}
	for _, k := range old.table.foreignKeys {
		for _, parent := range c.changes {
			if parent.oldID == k.parent && mentions(k.actions, "cascade", "set") {
				c.closeForKey(parent)
			}
		}
	}
}

// closePrograms revokes EXECUTE on the procedures that could break a detached key, because policies
// don't bind them. Flows only get a warning: RESUME would also start one that was paused by hand.
func (c *comparison) closePrograms() {
	var names []string
	for _, t := range c.changes {
		if t.lacksKey {
			names = append(names, t.oldID.name)
		}
	}
	seen := make(map[objectID]bool)
	for i := 0; i < len(names); i++ {
		for _, o := range c.from.objects {
			if o.table != nil || seen[o.id] || !mentions(o.text, names[i]) {
				continue
			}
			seen[o.id], names = true, append(names, o.id.name)
			if o.id.kind == kindProcedure && !o.isInvoker() && len(o.grantees) > 0 {
				c.emit(phaseClose, o.id, "REVOKE EXECUTE ON "+o.id.typed()+" FROM "+commas(o.grantees))
				c.revoked = append(c.revoked, o.id)
			} else if o.id.kind == kindFlow && c.to.byID[o.id] != nil {
				c.Precautions = append(c.Precautions, fmt.Sprintf("%s uses a table whose foreign key is "+
					"removed for a while; if it writes there, run ALTER FLOW %s PAUSE before the migration, "+
					"and RESUME after it", o.id, o.id.path()))
			}
		}
	}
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
