package doctor

import (
	"context"
	"fmt"

	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// storedFiles reports missing copies of segments, uploads and exports.
func storedFiles(ctx context.Context, s *Server) (found []Finding, err error) {
	// Servers before release 0.4 have neither this metric nor the columns below.
	rows, err := s.Query(ctx,
		"SELECT value FROM system.stats WHERE name = 'cold_copies_missing' AND value > 0")
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return lastScrub(ctx, s)
	}
	rows, err = s.Query(ctx, "SELECT shard, missing_files, lost_files, COALESCE(lost_from, '') "+
		"FROM system.shards WHERE missing_files > 0 ORDER BY shard")
	var missing int64
	for _, r := range rows {
		if number(r[2]) == 0 {
			missing += number(r[1])
			continue
		}
		found = append(found, Finding{Urgency: Urgent,
			What: fmt.Sprintf("Shard %s has no intact copy of %s of %s.",
				r[0], units.Count(number(r[2]), "file"), r[3]),
			Do:  "See docs/operate/monitoring.md#kalamdbfileslost. To look for them in the backups:",
			SQL: runScrub})
	}
	if missing > 0 {
		found = append(found, Finding{Urgency: Soon,
			What: fmt.Sprintf("The replicas lack %s.", units.Count(missing, "file")),
			Do: "Keep all nodes and their disks until the files are copied. " +
				"See docs/operate/monitoring.md#kalamdbfilesmissing.",
			SQL: "SELECT node, missing_files FROM system.nodes"})
	}
	return found, err
}

const runScrub = "RUN FLOW system.scrub_files"

// lastScrub reports the losses of the latest scrub, which a restarted server no longer counts.
func lastScrub(ctx context.Context, s *Server) ([]Finding, error) {
	rows, err := s.Query(ctx, "SELECT COALESCE(error, '') LIKE '%CORRUPTION%', error "+
		"FROM system.jobs WHERE kind = 'scrub' AND status IN ('completed', 'failed') "+
		"ORDER BY finished_at DESC LIMIT 1")
	if err != nil || len(rows) == 0 || !isTrue(rows[0][0]) {
		return nil, err
	}
	return []Finding{{Urgency: Urgent, What: "The last scrub failed with " + rows[0][1],
		Do: "After you have restored or deleted the data, scrub again:", SQL: runScrub}}, nil
}
