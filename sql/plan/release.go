package plan

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/sql/internal/builtin"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
)

// NewInRelease parses a query, a write or a list of expressions, which must have passed the
// dialect's limit on depth. syntaxOf04 describes something in it that release 0.3 refuses, and
// resultOf04 something for which that release computes another value. Each is "" if there is none,
// or if the text does not parse.
//
// Deprecated: a database can no longer be rolled back to release 0.3.
func NewInRelease(sql string) (syntaxOf04, resultOf04 string) {
	usage, ok := syntax.Inspect(sql)
	if !ok {
		usage, _ = syntax.Inspect("SELECT " + sql)
	}
	for _, call := range usage.Calls {
		if call.Name == builtin.Embed {
			return "EMBED", ""
		}
		for i, e := range call.Args {
			if arg, ok := e.(*syntax.Arg); ok && arg.Hex && builtin.TakesNumber(call.Name, i) {
				return usage.SyntaxOf04, "a hexadecimal argument of " + strings.ToUpper(call.Name)
			}
		}
	}
	return usage.SyntaxOf04, ""
}
