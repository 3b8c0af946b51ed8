package schema

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// periodInMinutes finds the unit in the statement's text, because '60m' and '1h' parse alike.
var periodInMinutes = regexp.MustCompile(`(?i)\b(RETAIN|HISTORY)\W+\d+ *m *['"]`)

// warnOfMinutes warns of a period such as '6m', which is easily taken for months.
func warnOfMinutes(c *statement.Call, t *ddl.Table) {
	if c.Statement == nil {
		return
	}
	for _, match := range periodInMinutes.FindAllStringSubmatch(c.Statement.Text, -1) {
		option, period := strings.ToUpper(match[1]), t.History
		if option == "RETAIN" {
			period = t.Retain
		}
		if n := int64(period / time.Minute); n > 0 {
			warn(c, fmt.Sprintf("%s = '%dm' means minutes, not months; for months, run ALTER TABLE %s "+
				"SET (%[1]s = '%[4]dd')", option, n, t.FullName(), (n*366+11)/12))
		}
	}
}
