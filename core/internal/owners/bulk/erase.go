package bulk

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/mention"
)

// RedactParam returns a parameter of a job with alias in place of a user's id. Only the statement
// and its values can name a user, so the job still protects its sources afterwards.
func RedactParam(name, param string, user ident.UserID, alias string) string {
	if name == paramSQL {
		return mention.ReplaceInSQL(param, user, alias)
	}
	if text, ok := strings.CutPrefix(param, textParam); ok && strings.HasPrefix(name, "$") {
		return textParam + mention.ReplaceInValue(text, user, alias)
	}
	return param
}

// RedactError returns a job's error without the part about an owner, which may quote their rows.
func RedactError(text string, owner ident.UserID, alias string) string {
	label := ". User "
	if _, ok := owner.Group(); ok {
		label = ". Group "
	}
	before, rest, found := strings.Cut(text, label+owner.Shown()+": ")
	if !found {
		return text
	}
	end := len(rest)
	for _, next := range []string{". User ", ". Group "} {
		if i := strings.Index(rest[:end], next); i >= 0 {
			end = i
		}
	}
	return before + label + alias + ": the error was erased" + rest[end:]
}
