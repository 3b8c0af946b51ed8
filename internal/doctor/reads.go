package doctor

import (
	"context"
	"fmt"
	"regexp"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/text/units"
)

// wastefulStatements selects the statements with at least 100 calls on all nodes together that
// read 100 times as many rows as they return or write. A call must read 1,000 rows if the latest
// plan suggests an index. Counts and LIKE searches scan on purpose, so another scan must read
// 50,000. Once the plan has neither, the statement is fixed, whatever its totals still show.
//
// It leaves out reads of system tables, and the console's grid, whose aliases start with #.
const wastefulStatements = `SELECT statement, source, runs, scanned, results, plan FROM (
  SELECT statement, source, plan, SUM(calls) OVER same AS runs, SUM(rows_read) OVER same AS scanned,
    SUM(rows_returned + rows_written) OVER same AS results,
    ROW_NUMBER() OVER (PARTITION BY statement, source, namespace ORDER BY plan_at DESC) AS age
  FROM system.statement_stats WINDOW same AS (PARTITION BY statement, source, namespace)
) totals
WHERE age = 1 AND runs >= 100 AND scanned >= 100 * results AND statement NOT LIKE '% AS _#%' AND (
  scanned >= 1000 * runs AND plan LIKE '%An index may help%' OR
  scanned >= 50000 * runs AND plan LIKE '%All rows of %' AND plan NOT LIKE '% of system.%')
ORDER BY scanned DESC LIMIT 3`

var suggestedIndex = regexp.MustCompile(`(?m)^An index may help: (CREATE INDEX .*\))$`)

// rowsRead reports frequent statements that read far more rows than they return.
func rowsRead(ctx context.Context, s *Server) (found []Finding, err error) {
	rows, err := s.Query(ctx, wastefulStatements)
	if fault.Is(err, fault.TableNotFound) { // before release 0.5
		return nil, errNotApplicable
	}
	for _, r := range rows {
		f := Finding{Urgency: Hint,
			What: fmt.Sprintf("A statement (%s) ran %s, and read %s to return or write %d: %s",
				r[1], units.Count(number(r[2]), "time"), units.Count(number(r[3]), "row"),
				number(r[4]), fault.Excerpt(r[0], mostShown)),
			Do: "See its plan in the console, and docs/operate/why-is-it-slow.md."}
		if match := suggestedIndex.FindStringSubmatch(r[5]); match != nil {
			f.Do, f.SQL = f.Do+" This index may help:", match[1]
		}
		found = append(found, f)
	}
	return found, err
}
