package flowrun

import "regexp"

// PushQueryFeature names the form that IsPushQuery recognizes. Release 0.5 can't run it.
const PushQueryFeature = "PUSH TO USER SELECT"

var startsWithSelect = regexp.MustCompile(`^(?i)SELECT\b`)

// IsPushQuery reports whether the user of a PUSH step is a query, which may find nobody. A subquery
// in parentheses is a value instead, and must not be NULL.
func IsPushQuery(user string) bool { return startsWithSelect.MatchString(user) }
