package flowrun

import (
	"regexp"

	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// PushQueryFeature names the form that PushesToQuery recognizes. Release 0.5 can't run it.
const PushQueryFeature = "PUSH TO USER SELECT"

var startsWithSelect = regexp.MustCompile(`^(?i)SELECT\b`)

// PushesToQuery reports whether a step is PUSH TO USER SELECT. That query may find nobody, whereas
// a subquery in parentheses is a value, and must not be NULL.
func PushesToQuery(s ast.FlowStep) bool {
	return s.Push != nil && startsWithSelect.MatchString(s.Push.User)
}
