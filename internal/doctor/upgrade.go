package doctor

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// oldDefinitions names the stored CHECKs and flows whose meaning has changed since release 0.2.
func oldDefinitions(ctx context.Context, s *Server) (found []Finding, err error) {
	rows, err := s.Query(ctx, "SELECT kind, name, fails, message, statement "+
		"FROM system.upgrade_warnings ORDER BY kind, name")
	if fault.Is(err, fault.TableNotFound) { // a server before release 0.4
		return nil, errNotApplicable
	}
	for _, r := range rows {
		kind, name, message := r[0], r[1], r[3]
		f := Finding{Urgency: Soon, SQL: r[4],
			What: fmt.Sprintf("The %s %s may not do what it did in release 0.2: %s.", kind, name, message),
			Do:   "Review it, then define it again, which also verifies the existing rows:"}
		if r[2] == "true" {
			f.Urgency = Urgent
			f.What = fmt.Sprintf("The %s %s is from an earlier release and now fails: %s.", kind, name,
				message)
		}
		if kind == "flow" {
			f.Do = "Review its definition in system.flows, then send it as CREATE OR REPLACE FLOW."
		}
		found = append(found, f)
	}
	return found, err
}
