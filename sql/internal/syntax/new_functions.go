package syntax

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

var functionsOf06 = []string{"current_group", "is_member"}

// functionOf06 returns the name of the function that is called at token i, if release 0.5 lacks it.
// Otherwise it returns "", as for a table, index or procedure of that name.
func (l *tokenList) functionOf06(i int) string {
	if l.kind(i+1) != dialect.LeftParen || !slices.Contains(functionsOf06, l.lower(i)) {
		return ""
	}
	isName := l.kind(i-1) == dialect.Dot || l.is(i-1, "ON") && l.is(i-3, "INDEX", "EXISTS") ||
		l.is(i-1, "CALL", "EXISTS", "INDEX", "INTO", "KEY", "PROCEDURE", "RECURSIVE", "REFERENCES",
			"TABLE", "UNIQUE", "VIEW", "WITH")
	if isName {
		return ""
	}
	return strings.ToUpper(l.lower(i))
}
