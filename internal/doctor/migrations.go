package doctor

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/storedsql/migrationlock"
)

const continueMigration = "Run kalam migrate again, which continues the migration or releases " +
	"its lock; see docs/data/migrations.md."

// unfinishedMigrations reports the locks that interrupted migrations have left behind, including
// the checks and options named kalam_closed with which the files of release 0.5 close a table.
func unfinishedMigrations(ctx context.Context, s *Server) (found []Finding, err error) {
	rows, err := s.Query(ctx, fmt.Sprintf("SELECT name, options FROM system.namespaces "+
		"WHERE options IS NOT NULL AND (locked_at IS NULL OR locked_at < NOW() - INTERVAL %d SECOND "+
		"OR locked_at > NOW() + INTERVAL %[1]d SECOND)",
		int(migrationlock.MaxAge.Seconds())))
	if fault.Is(err, fault.ColumnNotFound) { // release 0.5 does not record the age
		return nil, errNotApplicable
	} else if err != nil {
		return nil, err
	}
	report := func(format string, args ...any) {
		found = append(found,
			Finding{Urgency: Urgent, What: fmt.Sprintf(format, args...), Do: continueMigration})
	}
	for _, row := range rows {
		var options map[string]string
		if err := json.Unmarshal([]byte(row[1]), &options); err != nil {
			return nil, fmt.Errorf("read the options of namespace %s: %w", row[0], err)
		}
		if len(migrationlock.Tables(options)) > 0 {
			report("A migration has left its lock on namespace %s, so these tables refuse the app's "+
				"writes: %s.", row[0], options[migrationlock.Option])
		}
		if options["kalam_closed"] != "" {
			report("Namespace %s refuses uploads, because its migration is unfinished.", row[0])
		}
	}
	rows, err = s.Query(ctx, "SELECT table_schema, table_name "+
		"FROM information_schema.table_constraints WHERE constraint_name = 'kalam_closed'")
	for _, row := range rows {
		report("Table %s.%s refuses writes, because its migration is unfinished.", row[0], row[1])
	}
	return found, err
}
