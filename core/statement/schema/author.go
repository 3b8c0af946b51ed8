package schema

import (
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// aliasLength is the length of the longest alias that replaces an erased or dropped author.
const aliasLength = len("dropped-01234567")

// warnOfAuthorPrefixes warns of a change after which aliases would collide in a unique index, so
// that an erasure would fail. previous is nil for a new table.
func warnOfAuthorPrefixes(c *statement.Call, previous, next *ddl.Table) {
	for _, x := range next.Indexes {
		i := slices.Index(x.Columns, next.Author)
		if !x.Unique || i < 0 || x.Part(i).Prefix == 0 || x.Part(i).Prefix >= aliasLength {
			continue
		}
		if previous != nil && previous.Author == next.Author &&
			slices.ContainsFunc(previous.Indexes, func(old ddl.Index) bool { return old.ID == x.ID }) {
			continue
		}
		warn(c, fmt.Sprintf("unique index %s covers only %d characters of the AUTHOR "+
			"column, so ERASE USER fails when aliases collide; index the whole column, or at least "+
			"%d characters", x.Shown(), x.Part(i).Prefix, aliasLength))
	}
}
