package doctor

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// columnsWithRepeatedIDs leaves out streams, whose rows expire.
const columnsWithRepeatedIDs = "SELECT t.namespace, t.name, t.kind, c.name, c.repeated_id " +
	"FROM system.columns c JOIN system.tables t ON t.namespace = c.namespace AND " +
	"t.name = c.table_name WHERE c.repeated_id IS NOT NULL AND t.kind IN ('USER', 'SHARED') " +
	"ORDER BY t.namespace, t.name, c.position"

// repeatedIDs reports the columns in which rows still share the id that an earlier release gave to
// all of them. It reads only the tables that have such a column, and stops at the second row.
func repeatedIDs(ctx context.Context, s *Server) (found []Finding, err error) {
	columns, err := s.Query(ctx, columnsWithRepeatedIDs)
	if fault.Is(err, fault.ColumnNotFound) || err == nil && len(columns) == 0 { // or before 0.6
		return nil, errNotApplicable
	} else if err != nil {
		return nil, err
	}
	const guide = "docs/operate/upgrade.md#repeated-ids"
	end := time.Now().Add(searchTime)
	var unfinished []string
	for _, c := range columns {
		table, column := allRows(c[0], c[1], c[2]), "`"+strings.ReplaceAll(c[3], "`", "``")+"`"
		where := fmt.Sprintf("WHERE %s = '%s'", column, strings.ReplaceAll(c[4], "'", "''"))
		search := fmt.Sprintf("SELECT 1 AS `#rows` FROM %s %s LIMIT 2", table, where)
		switch rows, timedOut, err := searchTable(ctx, s, end, search); {
		case timedOut:
			unfinished = append(unfinished, search)
		case err != nil:
			return found, err
		case len(rows) > 1:
			found = append(found, Finding{Urgency: Soon,
				What: fmt.Sprintf("Rows of %s.%s share one id in column %s, because an earlier release "+
					"gave it to all rows when the column was added.", c[0], c[1], c[3]),
				Do:  "See " + guide + ", then give each row its own:",
				SQL: fmt.Sprintf("UPDATE %s SET %s = %s %s", table, column, generatorOf(c[4]), where)})
		}
	}
	if len(unfinished) > 0 {
		found = append(found, Finding{Urgency: Hint, SQL: strings.Join(unfinished, "; "),
			What: "There was no time to search " + units.Count(len(unfinished), "column") +
				" for repeated ids.",
			Do: "See " + guide + ". Run this once; a column needs the repair if it returns two rows:"})
	}
	return found, nil
}

// generatorOf returns the function that has made an id. The column may have lost that default.
func generatorOf(id string) string {
	const uuidLength, ulidLength = 36, 26
	switch len(id) {
	case uuidLength:
		return "UUID_V7()"
	case ulidLength:
		return "ULID()"
	}
	return "SNOWFLAKE_ID()"
}
