package flows

import (
	"fmt"

	"github.com/kalamdb/kalamdb-go/flows/internal/literals"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// warnOfCreatorRows returns a warning for a scheduled write that looks as if it applied to all
// owners, but changes only the rows of the flow's creator.
func (n *nameResolver) warnOfCreatorRows(tables *catalog.Snapshot) string {
	v := n.version
	step := &v.Steps[n.step]
	if v.Cron == "" || v.Each != nil || v.As != "" || step.SQL == "" {
		return ""
	}
	p, err := n.prepare(step.SQL)
	if err != nil {
		return "" // checkQuery reports it
	}
	parsed, _, err := literals.ParseWithStandIns(p)
	if err != nil || len(parsed) != 1 || parsed[0].As != "" || parsed[0].Group != "" {
		return ""
	}
	switch parsed[0].Kind {
	case dialect.Insert, dialect.Replace, dialect.Update, dialect.Delete:
	default:
		return ""
	}
	target := plan.Summarize(parsed[0].Text).Uses().Target
	t, err := tables.Table(target.In(n.namespace))
	if err != nil || target.Owner != "" || !t.PerUser() {
		return ""
	}
	return fmt.Sprintf("step %s writes only the rows that %s has in %s; to run it for every user and "+
		"group, add FOR EACH OWNER IN %[3]s after the schedule, or write %s.user.%s to keep it as it is",
		step.Name, v.By, t.FullName(), t.Namespace, t.Name)
}
