package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/text/units"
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
		"b.scope = 'database' AND b.status NOT IN ('queued', 'running') ORDER BY b.id DESC")
	if err != nil {
		return nil, err
	}
	var last []string // that is there
	var hours int64   // since the latest moment; an older continuous backup may have it
	for _, r := range rows {
		switch {
		case r[0] != "completed":
		case last == nil:
			last, hours = r, number(r[1])
		default:
			hours = min(hours, number(r[1]))
		}
	}
	// After the clock was set back, only the server knows the age of a backup that is dated ahead.
	age, err := stat(ctx, s, "backup_age_seconds")
	if err != nil {
		return nil, err
	}
	hours = max(hours, age/3600)
	const maxHours = 48
	advice, sql := "Set backup.schedule and backup.storage. See docs/operate/backup.md.", ""
	if last == nil || hours > maxHours {
		schedule, err := s.Query(ctx,
			"SELECT value FROM system.settings WHERE name = 'backup.schedule' AND value <> ''")
		if err != nil {
			return nil, err
		}
		if len(schedule) > 0 {
			advice, sql = "Backups are scheduled. To start one now:", "RUN FLOW system.backup"
		}
	}
	failed, err := stat(ctx, s, "backup_trials_failed")
	if err != nil {
		return nil, err
	}
	if failed > 0 && (last == nil || last[2] == "" || isTrue(last[2])) {
		found = append(found, Finding{Urgency: Urgent,
			What: fmt.Sprintf("%s failed the trial restore.", units.Count(failed, "backup")),
			Do:   "See docs/operate/monitoring.md#kalamdbbackupdamaged.",
			SQL:  "SELECT id, storage, path, trial FROM system.backups WHERE NOT restorable"})
	}
	if last == nil {
		found = append(found, Finding{Urgency: Soon, What: "There is no backup of this database.",
			Do: advice, SQL: sql})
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
	if hours > maxHours {
		found = append(found, Finding{Urgency: Urgent,
			What: fmt.Sprintf("The last backup is %d days old.", hours/24), Do: advice, SQL: sql})
	}
	switch {
	case last[2] == "":
		found = append(found, Finding{Urgency: Hint,
			What: "The last backup hasn't been tested with a restore yet.",
			Do:   "The backup.verify setting controls how often it is tested. To test it now:",
			SQL:  "RUN FLOW system.try_backups"})
	case !isTrue(last[2]):
		found = append(found, Finding{Urgency: Urgent,
			What: fmt.Sprintf("Backup %s can't be restored: %s", last[5], last[3]),
			Do:   "Take a new backup. See docs/operate/backup.md."})
	}
	if last[4] == "filesystem" {
		found = append(found, Finding{Urgency: Hint,
			What: "Backups go to a folder. If it is on the server's own disk, you can lose both at once.",
			Do:   "Copy them to another machine, or use cloud storage. See docs/operate/backup.md."})
	}
	return found, nil
}

// stat returns a value of system.stats, or 0 if the server's release lacks it.
func stat(ctx context.Context, s *Server, name string) (int64, error) {
	rows, err := s.Query(ctx, "SELECT value FROM system.stats WHERE name = '"+name+"'")
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	return number(rows[0][0]), nil
}

func backupEncryption(ctx context.Context, s *Server) ([]Finding, error) {
	n, err := stat(ctx, s, "backups_unencrypted")
	if err != nil {
		return nil, err
	}
	if n == 0 {
		return nil, errNotApplicable // there may be no backup, or the release lacks the metric
	}
	return []Finding{{Urgency: Soon,
		What: fmt.Sprintf("Password hashes and second-factor keys can be read in %s.",
			units.Count(n, "unencrypted backup")),
		Do: "Set backup.key, back up to a new path, and then drop the unencrypted backups. " +
			"See docs/operate/secrets.md."}}, nil
}

func shipping(ctx context.Context, s *Server) ([]Finding, error) {
	delay, err := stat(ctx, s, "backup_shipping_delay_seconds")
	if err != nil || delay <= 10 {
		return nil, err
	}
	return []Finding{{Urgency: Urgent,
		What: fmt.Sprintf("A continuous backup is %s behind.", time.Duration(delay)*time.Second),
		Do:   "See docs/operate/monitoring.md#kalamdbbackupbehind.",
		SQL:  "SELECT id, storage, path, reaches, error FROM system.backups WHERE kind = 'continuous'",
	}}, nil
}

func erasures(ctx context.Context, s *Server) ([]Finding, error) {
	age, err := stat(ctx, s, "erasure_age_seconds")
	if err != nil || age <= 3600 {
		return nil, err
	}
	return []Finding{{Urgency: Urgent,
		What: fmt.Sprintf("An erasure is still unfinished after %s.", time.Duration(age)*time.Second),
		Do:   "See docs/operate/monitoring.md#kalamdberasurestuck.",
		SQL:  "SELECT job_id, status, error FROM system.jobs WHERE kind = 'erase'",
	}}, nil
}
