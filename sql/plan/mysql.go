package plan

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// ParseMySQL is like [Cache.Parse] for dialect.ParseMySQL. It also caches the statements that begin
// and end a transaction.
func (c *Cache) ParseMySQL(text string) ([]dialect.Statement, error) {
	if len(text) > maxText || !strings.Contains(text, "?") && !isTransactionControl(text) {
		return dialect.ParseMySQL(text, c.limits)
	}
	return c.parsed.Load("", parseKey{text: text, mysql: true}, c.parse)
}

func isTransactionControl(text string) bool {
	return strings.EqualFold(text, "BEGIN") || strings.EqualFold(text, "START TRANSACTION") ||
		strings.EqualFold(text, "COMMIT") || strings.EqualFold(text, "ROLLBACK")
}
