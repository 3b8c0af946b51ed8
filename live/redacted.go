package live

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// isAlias reports whether v looks like the alias that replaces a user's id, also in history, when
// the user is erased or the id is reused. An old row with an alias may differ from the one that a
// subscriber received, and the update that set the alias appears to change nothing. Such a
// subscriber needs a new snapshot, and a materialized result must be recomputed.

func isAlias(v value.Value) bool {
	return v.Kind() == value.Text &&
		(strings.HasPrefix(v.Str(), "erased-") || strings.HasPrefix(v.Str(), "dropped-"))
}

// mayBeRedacted reports whether the loaded old row has an erased user's alias anywhere.
func (im *images) mayBeRedacted() bool {
	return im.old != nil && slices.ContainsFunc(im.before, isAlias)
}

// hasRedactedAuthor reports whether the loaded old row has an erased user's alias
// in its AUTHOR column. It ignores other columns, so that ordinary text that
// resembles an alias does not cost a subscriber its missed changes.
func (im *images) hasRedactedAuthor(t *ddl.Table) bool {
	i := t.AuthorColumn()
	return i >= 0 && im.old != nil && im.table != nil && isAlias(im.before[i])
}
