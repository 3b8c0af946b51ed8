package live

import (
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// When a user is erased, or a dropped user's id is reused, an alias replaces the id in history too.
// An old row with an alias may therefore differ from the one that a subscriber received, and the
// update that set the alias appears to change nothing. Such a subscriber needs a new snapshot, and
// a materialized result must be computed again.

func isAlias(v value.Value) bool {
	return v.Kind() == value.Text &&
		(strings.HasPrefix(v.Str(), "erased-") || strings.HasPrefix(v.Str(), "dropped-"))
}

// mayBeRedacted reports whether the loaded old row has an alias in any column.
func (im *images) mayBeRedacted() bool {
	return im.old != nil && slices.ContainsFunc(im.before, isAlias)
}

// hasRedactedAuthor is like mayBeRedacted, but checks only the AUTHOR column. Row queries use it,
// because an ordinary text must not cost them the changes that they have missed.
func (im *images) hasRedactedAuthor(t *ddl.Table) bool {
	i := t.AuthorColumn()
	return i >= 0 && im.old != nil && im.table != nil && isAlias(im.before[i])
}
