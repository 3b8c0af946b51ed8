package doctor

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/records/keysize"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

const (
	// A check that reads rows takes at most searchTime. Each table has less than it takes to be
	// logged as a slow statement, so a large one does not hide the others.
	searchTime      = 3 * time.Second
	tableSearchTime = 750 * time.Millisecond
	// dangerousKey is the length from which a few thousand keys can exhaust a small server's memory.
	dangerousKey = 64 << 10
)

// tablesWithTextKeys selects the tables whose key's type allows more than a number of bytes, with
// an expression for the key's length. It leaves out streams, whose rows expire.
const tablesWithTextKeys = "SELECT t.namespace, t.name, t.kind, GROUP_CONCAT(CONCAT('LENGTH(`', " +
	"REPLACE(c.column_name, '`', '``'), '`)') SEPARATOR ' + ') " +
	"FROM information_schema.mysql_columns c " +
	"JOIN system.tables t ON t.namespace = c.table_schema AND t.name = c.table_name " +
	"WHERE c.column_key = 'PRI' AND c.character_octet_length IS NOT NULL AND " +
	"t.kind IN ('USER', 'SHARED') AND t.name <> 'user_files' GROUP BY t.namespace, t.name, t.kind " +
	"HAVING SUM(c.character_octet_length) > %d ORDER BY t.namespace, t.name"

// longKeys reports the tables with primary keys beyond the default of limits.key_size. It uses
// plain SQL, so that it also works on a server of release 0.5, before the upgrade.
func longKeys(ctx context.Context, s *Server) (found []Finding, err error) {
	tables, err := s.Query(ctx, fmt.Sprintf(tablesWithTextKeys, keysize.Default))
	if err != nil {
		return nil, err
	}
	if len(tables) == 0 {
		return nil, errNotApplicable
	}
	const guide = "docs/operate/upgrade.md#long-primary-keys"
	end := time.Now().Add(searchTime)
	var unfinished []string
	for _, t := range tables {
		// The alias keeps the statement out of the findings of rowsRead.
		search := fmt.Sprintf("SELECT COUNT(*) AS `#rows`, MAX(%s) AS longest FROM %s "+
			"WHERE %[1]s > %[3]d", t[3], allRows(t[0], t[1], t[2]), keysize.Default)
		switch rows, timedOut, err := searchTable(ctx, s, end, search); {
		case timedOut:
			unfinished = append(unfinished, search)
		case err != nil:
			return found, err
		case len(rows) > 0 && number(rows[0][0]) > 0:
			f := Finding{Urgency: Hint,
				What: fmt.Sprintf("Table %s.%s has %s with a primary key of more than 8 KiB, up to %d "+
					"bytes.", t[0], t[1], units.Count(number(rows[0][0]), "row"), number(rows[0][1])),
				Do: "They keep working, but take memory, and new ones need a higher limits.key_size. " +
					"See " + guide + "."}
			if number(rows[0][1]) > dangerousKey {
				f.Urgency = Soon
			}
			found = append(found, f)
		}
	}
	if len(unfinished) > 0 {
		found = append(found, Finding{Urgency: Hint, SQL: strings.Join(unfinished, "; "),
			What: "There was no time to search " + units.Count(len(unfinished), "table") +
				" for long primary keys.",
			Do: "See " + guide + ". For data from release 0.5 or earlier, run this once:"})
	}
	return found, nil
}

// allRows returns the name for the rows of all owners in a USER or SHARED table.
func allRows(namespace, table, kind string) string {
	if kind == "USER" {
		return "`" + namespace + "`.*.`" + table + "`"
	}
	return "`" + namespace + "`.`" + table + "`"
}

// searchTable runs a query for at most tableSearchTime, and not beyond end.
func searchTable(ctx context.Context, s *Server, end time.Time, query string) (
	rows [][]string, timedOut bool, err error,
) {
	limited, cancel := context.WithTimeout(ctx, min(time.Until(end), tableSearchTime))
	defer cancel()
	rows, err = s.Query(limited, query)
	return rows, err != nil && limited.Err() != nil, err
}
