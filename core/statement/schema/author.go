package schema

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// aliasLength is the length of the longest alias that replaces an erased or dropped author.
const aliasLength = len("dropped-01234567")

// checkAuthorPrefixes refuses a change after which aliases would collide in a unique index, so that
// an erasure would fail. previous is nil for a new table. Indexes that release 0.3 accepted stay.
func checkAuthorPrefixes(previous, next *ddl.Table) error {
	for _, x := range next.Indexes {
		i := slices.Index(x.Columns, next.Author)
		if !x.Unique || i < 0 || x.Part(i).Prefix == 0 || x.Part(i).Prefix >= aliasLength {
			continue
		}
		if previous != nil && previous.Author == next.Author &&
			slices.ContainsFunc(previous.Indexes, func(old ddl.Index) bool { return old.ID == x.ID }) {
			continue
		}
		return fault.New(fault.Unsupported, "unique index %s covers only %d characters of the AUTHOR "+
			"column, so the aliases of erased users would collide; index the whole column, or at least "+
			"%d characters", x.Shown(), x.Part(i).Prefix, aliasLength)
	}
	return nil
}
