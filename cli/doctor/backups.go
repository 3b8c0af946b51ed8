package doctor

import (
	"context"
	"fmt"
)

func backups(ctx context.Context, s *Server) (found []Finding, err error) {
	rows, err := s.Query(ctx, "SELECT COUNT(*) FROM system.tables WHERE kind <> 'SYSTEM'")
	if err != nil {
		return nil, err
	}
	if number(rows[0][0]) == 0 {
		return nil, errNotApplicable // there is nothing to back up
	}
	rows, err = s.Query(ctx, "SELECT b.status, TIMESTAMPDIFF(HOUR, GREATEST(b.created_at, "+
		"COALESCE(b.reaches, b.created_at)), NOW()), b.restorable, COALESCE(b.trial, ''), s.type, b.id "+
		"FROM system.backups b LEFT JOIN system.storages s ON s.id = b.storage WHERE "+
		"b.scope = 'database' AND b.status NOT IN ('queued', 'running') ORDER BY b.created_at DESC")
	if err != nil {
		return nil, err
	}
	const make = "Set backup.schedule and backup.storage. See docs/backup.md."
	var last []string // that is there
	for _, r := range rows {
		if r[0] == "completed" {
			last = r
			break
		}
	}
	if last == nil {
		found = append(found, Finding{Urgency: Soon, What: "There is no backup of this database.",
			Do: make})
	}
	if len(rows) > 0 && rows[0][0] == "failed" {
		found = append(found, Finding{Urgency: Urgent,
			What: fmt.Sprintf("The last backup, %s, failed.", rows[0][5]),
			Do:   "Find out why:",
			SQL:  "SELECT finished_at, error FROM system.jobs WHERE kind = 'backup' AND status = 'failed'"})
	}
	if last == nil {
		return found, nil
	}
	if hours := number(last[1]); hours > 48 {
		found = append(found, Finding{Urgency: Soon,
			What: fmt.Sprintf("The last backup is %d days old.", hours/24), Do: make})
	}
	switch {
	case last[2] == "":
		found = append(found, Finding{Urgency: Hint,
			What: "The last backup hasn't been tested with a restore yet.",
			Do:   "backup.verify sets how often the server tests it. To test it now:",
			SQL:  "RUN FLOW system.try_backups"})
	case !isTrue(last[2]):
		found = append(found, Finding{Urgency: Urgent,
			What: fmt.Sprintf("Backup %s can't be restored: %s", last[5], last[3]),
			Do:   "Take a new backup. See docs/backup.md."})
	}
	if last[4] == "filesystem" {
		found = append(found, Finding{Urgency: Hint,
			What: "Backups go to a folder. If it is on the server's own disk, you can lose both at once.",
			Do:   "Copy them to another machine, or use cloud storage. See docs/backup.md."})
	}
	return found, nil
}
