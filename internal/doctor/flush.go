package doctor

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// newestRows reports the tables whose newest rows are flushed to a remote storage. A policy with
// keep:0 is deliberate.
func newestRows(ctx context.Context, s *Server) (found []Finding, err error) {
	setting, err := s.Query(ctx, "SELECT value FROM system.settings WHERE name = 'flush.keep_rows'")
	if err != nil {
		return nil, err
	}
	if len(setting) == 0 { // a server before release 0.5
		return nil, errNotApplicable
	}
	tables, err := s.Query(ctx, "SELECT namespace, name, flush_policy, use_user_storage "+
		"FROM system.tables WHERE storage <> 'local' OR use_user_storage AND "+
		"namespace <> 'kalam_migrate' AND "+ // its user_files is empty
		"EXISTS (SELECT 1 FROM system.storages WHERE id <> 'local' AND users > 0) "+
		"ORDER BY namespace, name")
	var bySetting, byPolicy []string
	for _, t := range tables {
		name, policy := t[0]+"."+t[1], t[2]
		switch {
		case policy == "none" || strings.Contains(policy, "keep:"):
		case policy != "default" || isTrue(t[3]):
			byPolicy = append(byPolicy, name)
		case setting[0][0] == "0":
			bySetting = append(bySetting, name)
		}
	}
	suggest := func(names []string, advice string) {
		if len(names) == 0 {
			return
		}
		found = append(found, Finding{Urgency: Hint,
			What: "After a flush, even the newest rows need the storage in " +
				units.Count(len(names), "table") + ", such as " + names[0] + ".",
			Do: "Unless a program expects all rows in the files, " + advice +
				". See docs/operate/storage.md#newest-rows."})
	}
	suggest(bySetting, "set flush.keep_rows to 200")
	suggest(byPolicy, "add keep:200 to the FLUSH_POLICY")
	return found, err
}

// rowsInUse suggests flush.idle_time where it is off by default. It does not wait for slow reads,
// because rows that have become cold stay cold.
func rowsInUse(ctx context.Context, s *Server) ([]Finding, error) {
	settings, err := s.Query(ctx, "SELECT name FROM system.settings "+
		"WHERE name = 'flush.idle_time' AND value = '0s' AND source = 'default' "+
		"OR name = 'storage.engine' AND value IN ('pebble', 'badger') ORDER BY name")
	if err != nil || len(settings) != 2 || settings[0][0] != "flush.idle_time" {
		return nil, err
	}
	tables, err := s.Query(ctx, "SELECT namespace, name FROM system.tables "+
		"WHERE flush_policy = 'default' AND NOT use_user_storage ORDER BY namespace, name")
	if err != nil || len(tables) == 0 {
		return nil, err
	}
	return []Finding{{Urgency: Hint,
		What: "Automatic flushes also take the rows that are in use in " +
			units.Count(len(tables), "table") + ", such as " + tables[0][0] + "." + tables[0][1] +
			". Random reads of a large table then cost many times as much.",
		Do: `Set flush.idle_time to "168h", or to "0s" if a program expects recent rows in the ` +
			"files. Rows that are cold already stay so until they are written. " +
			"See docs/operate/storage.md#idle-rows."}}, nil
}
