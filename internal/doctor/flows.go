package doctor

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

func flows(ctx context.Context, s *Server) (found []Finding, err error) {
	if found, err = pausedRetention(ctx, s); err != nil {
		return nil, err
	}
	rows, err := s.Query(ctx, "SELECT name, message FROM system.flows WHERE status = 'stopped'")
	if err != nil {
		return nil, err
	}
	for _, r := range rows {
		found = append(found, Finding{Urgency: Soon,
			What: fmt.Sprintf("Flow %s has stopped: %s", r[0], r[1]),
			Do:   "Fix the cause, then resume the flow:", SQL: "ALTER FLOW " + r[0] + " RESUME"})
	}
	rows, err = s.Query(ctx, "SELECT flow, COUNT(*), MIN(run_id) FROM system.flow_dead_letters "+
		"GROUP BY flow ORDER BY flow")
	if err != nil {
		return found, err
	}
	for _, r := range rows {
		found = append(found, Finding{Urgency: Soon,
			What: fmt.Sprintf("Flow %s gave up on %s.", r[0], units.Count(number(r[1]), "run")),
			Do: "system.flow_dead_letters has the errors. Fix the cause, then retry each run, " +
				"or all at once as in docs/background/runs.md:",
			SQL: "RETRY FLOW RUN " + literal(r[2])})
	}
	rows, err = s.Query(ctx, "SELECT topic_id, group_id, COUNT(*) FROM system.topic_dead_letters "+
		"GROUP BY topic_id, group_id ORDER BY topic_id, group_id")
	for _, r := range rows {
		found = append(found, Finding{Urgency: Soon,
			What: fmt.Sprintf("Consumer group %s gave up on %s from topic %s.", r[1],
				units.Count(number(r[2]), "message"), r[0]),
			Do:  "See system.topic_dead_letters. Fix the consumer, then retry:",
			SQL: "RETRY TOPIC " + r[0] + " GROUP " + literal(r[1])})
	}
	return found, err
}
