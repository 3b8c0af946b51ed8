package doctor

import "context"

// pausedRetention reports that RETAIN is not enforced, which is easy to forget after a restore.
func pausedRetention(ctx context.Context, s *Server) ([]Finding, error) {
	rows, err := s.Query(ctx,
		"SELECT status FROM system.flows WHERE name = 'system.delete_old_rows'")
	if err != nil || len(rows) == 0 || rows[0][0] != "paused" {
		return nil, err
	}
	return []Finding{{Urgency: Soon,
		What: "Tables with RETAIN keep their expired rows, because the deletion is paused.",
		Do:   "Resume it:", SQL: "ALTER FLOW system.delete_old_rows RESUME"}}, nil
}
