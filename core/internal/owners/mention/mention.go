// Package mention finds a user's id in SQL and in the saved results of requests.
//
// Users choose their ids, so an id can also be a role, a table, a number or any other word. Unlike
// ident.UserID.NamedIn, this package therefore looks only at the positions that can hold an id. It
// does not search for what others wrote about a user. It has no state and starts no goroutines.
package mention

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/detail"
)

// InValue reports whether a text value is a user's id, or quotes it as JSON or a message does.
func InValue(text string, user ident.UserID) bool { return ReplaceInValue(text, user, "") != text }

// ReplaceInValue returns a text value with alias in each place that InValue finds.
func ReplaceInValue(text string, user ident.UserID, alias string) string {
	if text == string(user) {
		return alias
	}
	return replaceInText(text, user, alias)
}

// replaceInText replaces an id in a text that has no marks, such as a value or a comment.
func replaceInText(text string, user ident.UserID, alias string) string {
	text, _ = detail.Marks("").Replace(text, user, alias)
	return text
}
